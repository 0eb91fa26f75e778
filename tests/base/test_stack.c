/* SPDX-License-Identifier: Apache-2.0 */
/* The switch between stacks.  This needs nothing but base/os/stack.c and the C
 * library, so that scripts/test-stack can build it for other processors. */
#undef NDEBUG
#include <assert.h>
#include <fenv.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/stack.h"

#define ROUNDS 100

static struct hti_stack *stack, *inner;

/* Has more values than there are registers, and needs them after each call. */
static __attribute__((noinline)) double juggle(uint64_t seed,
                                               void (*between)(int round))
{
#define EACH(F) F(1) F(2) F(3) F(4) F(5) F(6) F(7) F(8) F(9) F(10) F(11) F(12)
#define BEGIN(i)                                                               \
    uint64_t n##i = seed + (i);                                                \
    double d##i = (double)(seed * (i));
#define STEP(i)                                                                \
    seed ^= n##i = n##i * 31 + seed;                                           \
    sum += d##i += (double)(seed % 1000);
    double sum = 0;
    EACH(BEGIN)

    for (int round = 0; round < ROUNDS; round++) {
        if (between != NULL) {
            between(round);
        }
        EACH(STEP)
    }
    return sum;
}

static void run(int round)
{
    hti_stack_run(stack, -round);
}

static void suspend(int round)
{
    int value = hti_stack_suspend(stack);

    assert(value == -(round + 1));
}

static void juggle_inside(void *result)
{
    assert((uintptr_t)__builtin_frame_address(0) % (2 * sizeof(void *)) == 0);
    *(double *)result = juggle(1, suspend);
}

static void test_both_sides_keep_their_registers(void)
{
    double result = 0;

    stack = hti_stack_new(juggle_inside, &result);
    for (int use = 0; use < 3; use++) {
        result = 0;
        assert(juggle(2, run) == juggle(2, NULL) && result == 0);
        run(ROUNDS);
        assert(result == juggle(1, NULL));
    }
    hti_stack_free(stack);
}

static void round_up(void *seen)
{
    (void)fesetround(FE_UPWARD);
    hti_stack_suspend(stack);
    *(int *)seen = fegetround();
}

static void test_both_sides_keep_their_rounding(void)
{
    int seen = -1;

    stack = hti_stack_new(round_up, &seen);
    hti_stack_run(stack, 0);
    assert(fegetround() == FE_TONEAREST);
    (void)fesetround(FE_DOWNWARD);
    hti_stack_run(stack, 0);
    assert(seen == FE_UPWARD && fegetround() == FE_DOWNWARD);
    (void)fesetround(FE_TONEAREST);
    hti_stack_free(stack);
}

static thread_local int thread_number;

static HTI_AFTER_WAIT void check_thread(int number)
{
    sigset_t blocked;

    (void)pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    assert(thread_number == number);
    assert(sigismember(&blocked, SIGUSR1) == number % 2);
}

static void wander(void *steps)
{
    for (int number = 1; number <= 4; number++) {
        hti_stack_suspend(stack);
        check_thread(number);
        ++*(int *)steps;
    }
}

static void *resume(void *number)
{
    sigset_t set;

    thread_number = *(int *)number;
    sigemptyset(&set);
    sigaddset(&set, SIGUSR1);
    pthread_sigmask(thread_number % 2 ? SIG_BLOCK : SIG_UNBLOCK, &set, NULL);
    hti_stack_run(stack, 0);
    return NULL;
}

static void test_it_goes_on_in_other_threads(void)
{
    int steps = 0;

    stack = hti_stack_new(wander, &steps);
    hti_stack_run(stack, 0);
    for (int number = 1; number <= 4; number++) {
        pthread_t thread;
        int rc = pthread_create(&thread, NULL, resume, &number);

        assert(rc == 0);
        pthread_join(thread, NULL);
        assert(steps == number);
    }
    hti_stack_free(stack);
}

static void jump(void *steps)
{
    jmp_buf back;

    if (setjmp(back) == 0) {
        hti_stack_suspend(inner);
        longjmp(back, 1);
    }
    ++*(int *)steps;
}

static void run_inner(void *steps)
{
    hti_stack_run(inner, 0);
    ++*(int *)steps;
}

static void test_one_stack_begins_another(void)
{
    int steps = 0;

    stack = hti_stack_new(run_inner, &steps);
    inner = hti_stack_new(jump, &steps);
    hti_stack_run(stack, 0);
    hti_stack_free(stack);
    assert(steps == 1);
    hti_stack_run(inner, 0);
    assert(steps == 2);
    hti_stack_free(inner);
}

static void fill(void *result)
{
    char most[HTI_STACK_BYTES * 3 / 4];
    char *volatile at = most;

    memset(at, 1, sizeof(most));
    *(char **)result = __builtin_frame_address(0);
}

static void test_it_has_its_size_and_a_guard(void)
{
    char *top = NULL, line[512], rights[5] = "";
    unsigned long from = 0, to = 0, below;
    FILE *maps;

    stack = hti_stack_new(fill, &top);
    hti_stack_run(stack, 0);
    below = (uintptr_t)top - HTI_STACK_BYTES;
    maps = fopen("/proc/self/maps", "r");
    assert(maps != NULL);
    while ((below < from || below >= to) && fgets(line, sizeof(line), maps)) {
        char *at;

        from = strtoul(line, &at, 16);
        to = strtoul(at + 1, &at, 16);
        memcpy(rights, at + 1, 4);
    }
    assert(below >= from && below < to && strcmp(rights, "---p") == 0);
    fclose(maps);
    hti_stack_free(stack);
}

int main(void)
{
    test_both_sides_keep_their_registers();
    test_both_sides_keep_their_rounding();
    test_it_goes_on_in_other_threads();
    test_one_stack_begins_another();
    test_it_has_its_size_and_a_guard();
    return 0;
}
