/* SPDX-License-Identifier: Apache-2.0 */
/* mover.c - runs the code of user.c as a coroutine that resumes on a new thread
 * after each wait.  It needs only base/os/stack.c, so that scripts/test-stack
 * can build it with each compiler and for each processor. */
#undef NDEBUG
#include <assert.h>
#include <errno.h>
#include <pthread.h>

#include "base/os/stack.h"
#include "tests/actor/errno/user.h"

static struct hti_stack *stack;
static bool is_done;

void move_to_another_thread(void)
{
    (void)hti_stack_suspend(stack);
}

static void run_user(void *)
{
    use_errno();
    is_done = true;
}

/* Resumes the coroutine, and starts the next thread when it waits.  This thread
 * stays alive, so that a stale address still refers to its errno. */
static void *take_turn(void *unused)
{
    pthread_t next;

    hti_stack_run(stack, 0);
    if (!is_done) {
        errno = EDOM;
        assert(pthread_create(&next, NULL, take_turn, NULL) == 0);
        assert(pthread_join(next, NULL) == 0);
        assert(errno == EDOM);
    }
    return unused;
}

int main(void)
{
    stack = hti_stack_new(run_user, NULL);
    assert(stack != NULL);
    (void)take_turn(NULL);
    hti_stack_free(stack);
    return 0;
}
