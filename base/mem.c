/* SPDX-License-Identifier: Apache-2.0 */
/* A block consists of a head of 16 bytes and the caller's bytes.  A freed block
 * goes to a list that the freeing thread keeps for each size class.  A list
 * that is two batches long gives one batch to the shared depot; an empty list
 * takes a batch from there.  So the depot's lock is taken once for each batch,
 * even if one thread always allocates and another always frees.
 *
 * Limits for each class: a thread keeps at most two batches, the depot at most
 * DEPOT_BYTES_MAX.  Further blocks are returned to malloc. */
#include "base/mem.h"

#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define RECYCLE 0
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) ||     \
    __has_feature(memory_sanitizer)
#define RECYCLE 0
#endif
#endif
#ifndef RECYCLE
#define RECYCLE 1
#endif

/* malloc refuses more, and a sanitizer's would end the program. */
#define SIZE_BYTES_MAX ((size_t)PTRDIFF_MAX)

/* Counts down to the allocation that fails; 0 and less: none fails. */
static _Atomic long fail_after;

static bool should_fail(void)
{
    if (atomic_load_explicit(&fail_after, memory_order_relaxed) <= 0) {
        return false;
    }
    return atomic_fetch_sub_explicit(&fail_after, 1, memory_order_relaxed) == 1;
}

void hti_alloc_fail_after(long n)
{
    atomic_store_explicit(&fail_after, n, memory_order_relaxed);
}

#if RECYCLE

/* Classes of 64, 96, 128, 192, 256, ... bytes, head included. */
#define CLASS_MIN_SHIFT 6
#define CLASS_MAX_SHIFT 21 /* for large messages: see hti_buf_new() */
/* A larger block is a batch by itself, and only the depot keeps it. */
#define CLASS_THREAD_MAX (2 * (17 - CLASS_MIN_SHIFT)) /* 128 KiB */
#define CLASS_COUNT      (2 * (CLASS_MAX_SHIFT - CLASS_MIN_SHIFT) + 1)
#define CLASS_NONE       UINT32_MAX /* too large: use malloc directly */
#define BATCH_BYTES      16384
#define BATCH_MAX        64
#define BATCH_MIN        4
/* Up to this size a table finds the list.  The caller's bytes of each class are
 * a multiple of the step. */
#define SMALL_BYTES_MAX 2032
#define SMALL_STEP      16
#define DEPOT_BYTES_MAX (4u * 1024 * 1024)

#define MAGIC_USED      0x48544d55u
#define MAGIC_FREE      0x48544d46u

struct block {
    uint32_t class;
    uint32_t magic;           /* detects a second free */
    struct block *next_batch; /* valid for a batch's first block in the depot */
    /* Stored in the caller's bytes, while the block is free. */
    struct block *next;
};
#define HEAD_BYTES offsetof(struct block, next)
_Static_assert(HEAD_BYTES == 16, "blocks are aligned as malloc's are");

struct list {
    struct block *first;
    struct block *spare; /* a whole batch, or NULL */
    unsigned count;      /* of first; at most a batch */
    unsigned batch;      /* class_batch() of its class */
};

struct cache {
    struct list lists[CLASS_COUNT];
    struct list *small[SMALL_BYTES_MAX / SMALL_STEP + 1]; /* by size */
};

struct depot {
    pthread_mutex_t lock;
    struct block *batches;
    unsigned count;
};

static struct depot depots[CLASS_COUNT];
static pthread_once_t depots_once = PTHREAD_ONCE_INIT;
static pthread_key_t cache_key;
static _Thread_local struct cache *cache;

static uint32_t class_of(size_t total)
{
    unsigned shift;

    if (total <= (1u << CLASS_MIN_SHIFT)) {
        return 0;
    }
    if (total > (1u << CLASS_MAX_SHIFT)) {
        return CLASS_NONE;
    }
    /* 2^shift < total <= 2^(shift + 1); the middle class has
     * 3 * 2^(shift - 1). */
    shift = 31u - (unsigned)__builtin_clz((unsigned)total - 1);
    if (total <= (3u << (shift - 1))) {
        return 2 * (shift - CLASS_MIN_SHIFT) + 1;
    }
    return 2 * (shift - CLASS_MIN_SHIFT) + 2;
}

static size_t class_bytes(uint32_t class)
{
    size_t base = (size_t)1 << (CLASS_MIN_SHIFT + class / 2);

    return class % 2 == 0 ? base : base + base / 2;
}

static unsigned class_batch(uint32_t class)
{
    size_t n = BATCH_BYTES / class_bytes(class);

    if (class > CLASS_THREAD_MAX) {
        return 1;
    }
    return n > BATCH_MAX ? BATCH_MAX : n < BATCH_MIN ? BATCH_MIN : (unsigned)n;
}

static void free_chain(struct block *block)
{
    while (block != NULL) {
        struct block *next = block->next;

        free(block);
        block = next;
    }
}

/* Adds a batch to the depot, or returns it to malloc if the depot is full. */
static void depot_put(uint32_t class, struct block *batch)
{
    struct depot *depot = &depots[class];
    size_t bytes = class_bytes(class) * class_batch(class);

    pthread_mutex_lock(&depot->lock);
    if (depot->count < DEPOT_BYTES_MAX / bytes) {
        batch->next_batch = depot->batches;
        depot->batches = batch;
        depot->count++;
        batch = NULL;
    }
    pthread_mutex_unlock(&depot->lock);
    free_chain(batch);
}

static struct block *depot_take(uint32_t class)
{
    struct depot *depot = &depots[class];
    struct block *batch;

    pthread_mutex_lock(&depot->lock);
    batch = depot->batches;
    if (batch != NULL) {
        depot->batches = batch->next_batch;
        depot->count--;
    }
    pthread_mutex_unlock(&depot->lock);
    return batch;
}

/* Runs when the thread ends.  The depot takes whole batches only; the rest goes
 * to malloc. */
static void cache_free(void *arg)
{
    struct cache *c = arg;

    cache = NULL;
    for (uint32_t class = 0; class < CLASS_COUNT; class ++) {
        struct list *list = &c->lists[class];

        if (list->spare != NULL) {
            depot_put(class, list->spare);
        }
        free_chain(list->first);
    }
    free(c);
}

static void depots_init(void)
{
    for (uint32_t class = 0; class < CLASS_COUNT; class ++) {
        pthread_mutex_init(&depots[class].lock, NULL);
    }
    if (pthread_key_create(&cache_key, cache_free) != 0) {
        abort();
    }
}

/* Returns NULL without memory; the caller then works without a cache. */
static __attribute__((noinline)) struct cache *cache_new(void)
{
    struct cache *c;

    pthread_once(&depots_once, depots_init);
    c = calloc(1, sizeof *c);
    if (c == NULL || pthread_setspecific(cache_key, c) != 0) {
        free(c);
        return NULL;
    }
    for (uint32_t class = 0; class < CLASS_COUNT; class ++) {
        c->lists[class].batch = class_batch(class);
    }
    for (size_t size = 0; size <= SMALL_BYTES_MAX; size += SMALL_STEP) {
        c->small[size / SMALL_STEP] = &c->lists[class_of(size + HEAD_BYTES)];
    }
    cache = c;
    return c;
}

static inline struct cache *cache_get(void)
{
    return cache != NULL ? cache : cache_new();
}

static struct block *block_new(size_t bytes, uint32_t class)
{
    struct block *block = malloc(bytes);

    if (block != NULL) {
        block->class = class;
    }
    return block;
}

static inline struct block *list_pop(struct list *list)
{
    struct block *block = list->first;
    uintptr_t next = (uintptr_t)block->next;

    list->first = block->next;
    list->count--;
    /* The next block has often left the first cache, and is written soon. */
    __builtin_prefetch((void *)next, 1);
    __builtin_prefetch((void *)(next + 64), 1);
    __builtin_prefetch((void *)(next + 128), 1);
    return block;
}

static inline void list_push(struct list *list, struct block *block)
{
    block->next = list->first;
    list->first = block;
    list->count++;
}

static inline void *hand_out(struct block *block)
{
    block->magic = MAGIC_USED;
    return (char *)block + HEAD_BYTES;
}

static struct block *block_take(uint32_t class)
{
    struct cache *c = cache_get();
    struct list *list;

    if (c == NULL) {
        return block_new(class_bytes(class), class);
    }
    list = &c->lists[class];
    if (list->first == NULL) {
        list->first = list->spare != NULL ? list->spare : depot_take(class);
        list->spare = NULL;
        if (list->first == NULL) {
            return block_new(class_bytes(class), class);
        }
        list->count = list->batch;
    }
    return list_pop(list);
}

static __attribute__((noinline)) void *alloc_slowly(size_t size)
{
    struct block *block;
    uint32_t class;

    if (size > SIZE_BYTES_MAX - HEAD_BYTES || should_fail()) {
        return NULL;
    }
    class = class_of(size + HEAD_BYTES);
    block = class != CLASS_NONE ? block_take(class)
                                : block_new(size + HEAD_BYTES, CLASS_NONE);
    return block != NULL ? hand_out(block) : NULL;
}

void *hti_alloc(size_t size)
{
    struct cache *c = cache;

    if (size <= SMALL_BYTES_MAX && c != NULL &&
        atomic_load_explicit(&fail_after, memory_order_relaxed) <= 0) {
        struct list *list = c->small[(size + SMALL_STEP - 1) / SMALL_STEP];

        if (list->first != NULL) {
            return hand_out(list_pop(list));
        }
    }
    return alloc_slowly(size);
}

static __attribute__((noinline)) void free_slowly(struct block *block)
{
    struct cache *c = block->class != CLASS_NONE ? cache_get() : NULL;
    struct list *list;

    if (c == NULL) {
        free(block);
        return;
    }
    if (block->class > CLASS_THREAD_MAX) {
        block->next = NULL;
        depot_put(block->class, block);
        return;
    }
    list = &c->lists[block->class];
    if (list->count == list->batch) {
        if (list->spare != NULL) {
            depot_put(block->class, list->spare);
        }
        list->spare = list->first;
        list->first = NULL;
        list->count = 0;
    }
    list_push(list, block);
}

void hti_free(void *data)
{
    struct cache *c = cache;
    struct block *block;

    if (data == NULL) {
        return;
    }
    block = (struct block *)(void *)((char *)data - HEAD_BYTES);
    assert(block->magic == MAGIC_USED);
    block->magic = MAGIC_FREE;
    if (c != NULL && block->class <= CLASS_THREAD_MAX &&
        c->lists[block->class].count < c->lists[block->class].batch) {
        list_push(&c->lists[block->class], block);
    } else {
        free_slowly(block);
    }
}

#else /* let the sanitizer see every block */

void *hti_alloc(size_t size)
{
    if (size > SIZE_BYTES_MAX || should_fail()) {
        return NULL;
    }
    return malloc(size > 0 ? size : 1);
}

void hti_free(void *data)
{
    free(data);
}

#endif

void *hti_zalloc(size_t size)
{
    void *data = hti_alloc(size);

    if (data != NULL) {
        memset(data, 0, size);
    }
    return data;
}

struct hti_buf *hti_buf_new(size_t cap)
{
    struct hti_buf *buf;

    if (cap > SIZE_BYTES_MAX - sizeof *buf || should_fail()) {
        return NULL;
    }
    /* Large buffers are recycled too.  glibc returns a large block to the
     * system when it is freed, and the next one then costs a page fault for
     * every 4 KiB, which takes longer than copying the data. */
    buf = hti_alloc(sizeof *buf + cap);
    if (buf != NULL) {
        atomic_init(&buf->refs, 1);
        buf->cap = cap;
    }
    return buf;
}

struct hti_buf *hti_buf_ref(struct hti_buf *buf)
{
    /* Relaxed is enough, because the caller already holds a reference. */
    atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);
    return buf;
}

struct hti_buf *hti_buf_unref(struct hti_buf *buf)
{
    /* acq_rel: all holders must be done reading before the buffer is freed. */
    if (buf != NULL &&
        atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel) == 1) {
        hti_free(buf);
    }
    return NULL;
}
