/* SPDX-License-Identifier: Apache-2.0 */
/* shuffle.h - runs the threads of a program one at a time, in an order that a
 * seed chooses, and on a simulated clock.
 *
 * Code that is compiled with -fsanitize=thread calls a function for each atomic
 * operation.  This folder defines those functions, and the functions of the C
 * library that block or read a clock.  Each such call is a *step*, at which
 * another thread may take over.  So the product needs no hooks. */
#ifndef TESTS_THREADS_SHUFFLE_SHUFFLE_H
#define TESTS_THREADS_SHUFFLE_SHUFFLE_H

#include <stdint.h>

/* Marks a function that takes the place of a library's. */
#define REPLACES __attribute__((visibility("default")))

/* Takes over the calling thread, and each thread that starts from now on.  With
 * traces, each long delay and each stale load is printed with its address. */
void shuffle_begin(uint64_t seed, bool traces);
/* From now on, the program is aborted if all threads wait for longer than this
 * in sum without progress.  So no heartbeat or timeout can hide a lost wake. */
void shuffle_set_patience(unsigned ms);
void shuffle_add_patience(unsigned ms);
void shuffle_note_progress(void);
/* Returns a number below n that depends only on the seed. */
unsigned shuffle_random(unsigned n);
/* Returns the number of steps so far. */
uint64_t shuffle_steps(void);

#endif /* TESTS_THREADS_SHUFFLE_SHUFFLE_H */
