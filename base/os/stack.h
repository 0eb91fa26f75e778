/* SPDX-License-Identifier: Apache-2.0 */
/* stack.h - a separate stack, on which a function can be suspended and resumed
 * later (a coroutine).
 *
 * Thread: any, but only one thread at a time for each stack.  A function may
 * resume on another thread than it was suspended on.  Compilers may keep the
 * address of a thread-local variable across a call, and that address would then
 * be the old thread's.  So a function must not use a thread-local variable
 * after it resumes.  It may call functions that do, as long as they cannot be
 * inlined: they must be in another file, or be marked HTI_AFTER_WAIT
 * (error_message.h).
 *
 * A coroutine and the code that resumes it each keep their own floating-point
 * mode, such as the direction of rounding, and the C++ exceptions that they are
 * handling. */
#ifndef BASE_OS_STACK_H
#define BASE_OS_STACK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/os/error_message.h"

/* Programs are promised 256 KiB.  The rest is a margin, so that the reserve of
 * hti_stack_has_room() does not refuse what fits into that size.  Only the
 * pages that were used take memory. */
#define HTI_STACK_BYTES ((size_t)320 * 1024)

struct hti_stack;

/* Creates a stack that will run fn(arg).  Returns NULL if memory is short or
 * the process has too many mappings. */
struct hti_stack *hti_stack_new(void (*fn)(void *arg), void *arg);
/* fn must not be suspended. */
void hti_stack_free(struct hti_stack *stack);

/* Resume fn if it is suspended, or else call it, until it returns or suspends
 * itself. */
void hti_stack_run(struct hti_stack *stack, int value);
/* Suspends fn, which must be the caller, and makes hti_stack_run() return.  It
 * returns the value that is passed to the next hti_stack_run(), so that it can
 * be a tail call. */
int hti_stack_suspend(struct hti_stack *stack);
/* Suspends fn between two pieces of work that have nothing in common.  The next
 * piece begins with the floating-point mode of the thread that runs it. */
void hti_stack_rest(struct hti_stack *stack);

/* Returns whether the caller can use so many more bytes of its stack, and still
 * leave a reserve: a tenth of the stack, but at most 64 KiB.  The caller runs
 * on the given stack, which may be NULL, or on the stack of its thread.  On any
 * other stack, such as that of a program's own coroutine, the result is true.
 */
bool hti_stack_has_room(const struct hti_stack *stack, size_t bytes);

/* The exceptions of a thread, as the Itanium C++ ABI describes them. */
struct hti_exceptions {
    void *caught;
    unsigned uncaught;
};
typedef struct hti_exceptions *(*hti_exceptions_fn)(void);
/* Points to the C++ runtime's function that returns the exceptions of the
 * calling thread.  It is NULL if no C++ runtime was found. */
extern _Atomic hti_exceptions_fn hti_stack_exceptions;
/* Looks for a C++ runtime.  Call it before code that may have been loaded since
 * the last call runs on a stack. */
void hti_stack_find_cxx(void);

#endif /* BASE_OS_STACK_H */
