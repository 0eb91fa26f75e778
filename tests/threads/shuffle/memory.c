/* SPDX-License-Identifier: Apache-2.0 */
/* memory.c - replaces the atomic operations, and models weakly ordered memory.
 *
 * With half of the seeds, a load may be *stale*: it returns the value from
 * before the latest store, where C11 allows that.  Vector clocks tell whether
 * the store happens before the load.  Once a second thread has seen a store,
 * all threads see it, as on arm64. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <unistd.h>

#include "tests/threads/shuffle/internal.h"

/* With more threads or addresses than these, no load is stale. */
#define CLOCK_THREADS 48
#define CELLS_MAX     32768
/* Every thread sees a store after so many steps. */
#define STALE_STEPS 3000

/* It has, for each thread, the step up to which its stores are visible. */
struct clock {
    uint64_t steps[CLOCK_THREADS];
};

struct version {
    uint64_t value;
    struct clock released; /* A load that acquires the value sees this much. */
};

/* A cell describes the latest store to an address. */
struct cell {
    const volatile void *address;
    struct version before, latest;
    uint64_t step; /* It is 0 once all threads see the store. */
    const struct thread *writer;
    int order;
    bool is_recent;
    struct cell *next_recent;
};

static struct clock clocks[CLOCK_THREADS];
static uint64_t all_synced_step;
/* This list has each cell whose store some thread may not see yet. */
static struct cell *recent;

static struct clock *my_clock(void)
{
    return &clocks[me - shuffle.threads];
}

static void raise_to(uint64_t *number, uint64_t least)
{
    *number = least > *number ? least : *number;
}

static void merge(struct clock *into, const struct clock *from)
{
    for (unsigned i = 0; i < shuffle.threads_count; i++) {
        raise_to(&into->steps[i], from->steps[i]);
    }
}

/* Returns NULL if loads are never stale in this run. */
static struct cell *cell_of(const volatile void *address)
{
    static struct cell cells[CELLS_MAX];
    static uint16_t table[UINT16_MAX + 1], used;
    uint16_t at =
        (uint16_t)((uintptr_t)address * UINT64_C(0x9e3779b97f4a7c15) >> 48);

    if (me == NULL || !shuffle.has_stale_loads ||
        shuffle.threads_count > CLOCK_THREADS || used + 1 == CELLS_MAX) {
        return NULL;
    }
    while (table[at] != 0 && cells[table[at]].address != address) {
        at++;
    }
    if (table[at] == 0) {
        table[at] = ++used;
        cells[used].address = address;
    }
    return &cells[table[at]];
}

static void acquire(const struct version *version, int order)
{
    if (order != __ATOMIC_RELAXED && order != __ATOMIC_RELEASE) {
        merge(my_clock(), &version->released);
    }
}

/* Notes that this thread has read the value that is in the memory. */
static void note_read(const volatile void *address, uint64_t value, int order)
{
    struct cell *cell = cell_of(address);

    if (cell == NULL) {
        return;
    }
    /* A plain store, or one through another mapping, has changed the value.
     * Its order is unknown, so assume the strongest. */
    if (cell->latest.value != value) {
        cell->latest.value = value;
        cell->step = 0;
        memory_sync();
    }
    if (cell->writer != me) {
        cell->step = 0;
    }
    acquire(&cell->latest, order);
}

static void note_write(const volatile void *address,
                       uint64_t before,
                       uint64_t after,
                       int order)
{
    struct cell *cell = cell_of(address);

    if (cell == NULL) {
        return;
    }
    if (!cell->is_recent) {
        cell->is_recent = true;
        cell->next_recent = recent;
        recent = cell;
    }
    merge(&cell->before.released, &cell->latest.released);
    cell->before.value = before;
    cell->latest.value = after;
    cell->writer = me;
    cell->order = order;
    cell->step = my_clock()->steps[me - shuffle.threads] = ++shuffle.steps;
    if (order >= __ATOMIC_RELEASE) {
        for (unsigned i = 0; i < shuffle.threads_count; i++) {
            raise_to(&my_clock()->steps[i], me->synced_step);
        }
        merge(&cell->latest.released, my_clock());
    }
}

static bool must_see(const struct cell *cell, int order)
{
    return cell->step <= me->synced_step || cell->step <= all_synced_step ||
           cell->step <= my_clock()->steps[cell->writer - shuffle.threads] ||
           cell->step + STALE_STEPS <= shuffle.steps ||
           (order == __ATOMIC_SEQ_CST && cell->order == __ATOMIC_SEQ_CST);
}

/* Returns what a load gets if the memory has this value. */
static uint64_t
load(const volatile void *address, uint64_t value, int order, uintptr_t caller)
{
    const struct cell *cell = cell_of(address);

    if (cell == NULL || cell->latest.value != value ||
        cell->before.value == value || must_see(cell, order) ||
        shuffle_random(4) == 0) {
        note_read(address, value, order);
        return value;
    }
    if (shuffle.traces) {
        dprintf(STDERR_FILENO,
                "%" PRIu64 " us: thread %td loads the stale %#" PRIx64
                " at %p\n",
                shuffle.now_ns / 1000, me - shuffle.threads, cell->before.value,
                (void *)(caller - 1));
    }
    acquire(&cell->before, order);
    return cell->before.value;
}

void memory_acquire(const void *lock)
{
    note_read(lock, 0, __ATOMIC_ACQUIRE);
}

void memory_release(const void *lock)
{
    note_write(lock, 0, 0, __ATOMIC_RELEASE);
}

void memory_sync(void)
{
    me->synced_step = shuffle.steps;
}

void memory_sync_all(void)
{
    all_synced_step = shuffle.steps;
}

/* Makes the stores to a block visible to all threads. */
static void settle(uintptr_t block, size_t size)
{
    struct cell **link = &recent, *cell;

    while ((cell = *link) != NULL) {
        if ((uintptr_t)cell->address - block < size ||
            cell->step + STALE_STEPS <= shuffle.steps) {
            cell->step = 0;
            cell->is_recent = false;
            *link = cell->next_recent;
        } else {
            link = &cell->next_recent;
        }
    }
}

/* The linker puts this in the place of free().  C11 orders a free() before the
 * next allocation of that memory, so its next owner gets no stale value. */
void free_in_model(void *block) __asm__("__wrap_free");
void real_free(void *block) __asm__("__real_free");

void free_in_model(void *block)
{
    if (me != NULL && block != NULL) {
        settle((uintptr_t)block, malloc_usable_size(block));
    }
    real_free(block);
}

/* ---- the functions that the compiler calls ------------------------------ */

/* Each passes its operation on to the sanitizer, if the program has that.
 *
 * The caller's caller tells the uses of an inline function apart.  Finding it
 * needs frame pointers, which code has without optimisation. */
#pragma GCC diagnostic ignored "-Wframe-address"
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#define STEP()                                                                 \
    step(CALLER, me != NULL ? (uintptr_t)__builtin_return_address(1) : 0)

#define DEFINE_LOAD(T, name)                                                   \
    T name(const volatile T *at, int order)                                    \
    {                                                                          \
        STEP();                                                                \
        return (T)load(at, REAL(name) != NULL ? REAL(name)(at, order) : *at,   \
                       order, CALLER);                                         \
    }

#define DEFINE_STORE(T, name)                                                  \
    void name(volatile T *at, T value, int order)                              \
    {                                                                          \
        STEP();                                                                \
        note_write(at, *at, value, order);                                     \
        if (REAL(name) != NULL) {                                              \
            REAL(name)(at, value, order);                                      \
        } else {                                                               \
            *at = value;                                                       \
        }                                                                      \
    }

#define DEFINE_CHANGE(T, name, builtin)                                        \
    T name(volatile T *at, T value, int order)                                 \
    {                                                                          \
        T old;                                                                 \
        STEP();                                                                \
        old = REAL(name) != NULL ? REAL(name)(at, value, order)                \
                                 : builtin(at, value, order);                  \
        note_read(at, old, order);                                             \
        note_write(at, old, *at, order);                                       \
        return old;                                                            \
    }

#define DEFINE_COMPARE(T, name)                                                \
    int name(volatile T *at, T *old, T value, int order, int order_of_failure) \
    {                                                                          \
        int ok;                                                                \
        STEP();                                                                \
        ok = REAL(name) != NULL                                                \
                 ? REAL(name)(at, old, value, order, order_of_failure)         \
                 : __atomic_compare_exchange_n(at, old, value, false, order,   \
                                               order_of_failure);              \
        note_read(at, *old, ok ? order : order_of_failure);                    \
        if (ok) {                                                              \
            note_write(at, *old, value, order);                                \
        }                                                                      \
        return ok;                                                             \
    }

#define DEFINE_ATOMICS(T, prefix)                                              \
    DEFINE_LOAD(T, prefix##_load)                                              \
    DEFINE_STORE(T, prefix##_store)                                            \
    DEFINE_CHANGE(T, prefix##_exchange, __atomic_exchange_n)                   \
    DEFINE_CHANGE(T, prefix##_fetch_add, __atomic_fetch_add)                   \
    DEFINE_CHANGE(T, prefix##_fetch_sub, __atomic_fetch_sub)                   \
    DEFINE_CHANGE(T, prefix##_fetch_and, __atomic_fetch_and)                   \
    DEFINE_CHANGE(T, prefix##_fetch_or, __atomic_fetch_or)                     \
    DEFINE_COMPARE(T, prefix##_compare_exchange_strong)                        \
    DEFINE_COMPARE(T, prefix##_compare_exchange_weak)

DEFINE_ATOMICS(uint8_t, __tsan_atomic8)
DEFINE_ATOMICS(uint16_t, __tsan_atomic16)
DEFINE_ATOMICS(uint32_t, __tsan_atomic32)
DEFINE_ATOMICS(uint64_t, __tsan_atomic64)
