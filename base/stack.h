/* SPDX-License-Identifier: Apache-2.0 */
/* stack.h - a stack on which a function can be suspended, and resumed later.
 *
 * Thread: any, one at a time.  A function may be resumed on another thread than
 * it was suspended on.  Compilers keep the address of a thread-local variable
 * across a call, so none of the suspended functions may use one afterwards.
 * They may call functions that do, if those are in another file or are marked
 * HTI_AFTER_WAIT (words.h). */
#ifndef HTI_BASE_STACK_H
#define HTI_BASE_STACK_H

#include <stddef.h>

#include "base/words.h"

/* Only the pages that were used take memory. */
#define HTI_STACK_BYTES ((size_t)256 * 1024)

struct hti_stack;

/* NULL: no memory, or the process has too many mappings. */
struct hti_stack *hti_stack_new(void (*fn)(void *arg), void *arg);
/* fn must not be suspended. */
void hti_stack_free(struct hti_stack *stack);

/* Resume fn if it is suspended, or else call it, until it returns or suspends
 * itself. */
void hti_stack_run(struct hti_stack *stack, int value);
/* In fn: let hti_stack_run() return.  Returns the value of the one that resumes
 * fn, so that this can be a tail call. */
int hti_stack_suspend(struct hti_stack *stack);

#endif /* HTI_BASE_STACK_H */
