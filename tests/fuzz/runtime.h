/* SPDX-License-Identifier: Apache-2.0 */
/* runtime.h - a runtime without threads or a network, whose clock the fuzzer
 * sets. */
#ifndef TESTS_FUZZ_RUNTIME_H
#define TESTS_FUZZ_RUNTIME_H

#include <string.h>

#include "actor/runtime.h"
#include "tests/fuzz/fuzz.h"

/* Reset both before each input, so that every input runs deterministically. */
static uint64_t now_ms, chance;

static inline uint64_t host_now(void *)
{
    return now_ms * 1000000;
}

static inline void host_random(void *, void *buf, size_t len)
{
    memset(buf, (int)(++chance % 251), len);
}

static inline void host_wake(void *, unsigned)
{
}

static inline void no_log(ht_log_level, const char *, const char *, void *)
{
}

static inline void run(ht_node *node)
{
    while (hti_sched_round(node, 0, 64).more) {
    }
}

static inline ht_node *runtime_new(void)
{
    static const struct hti_host_ops host = {.now_ns = host_now,
                                             .random = host_random,
                                             .wake = host_wake,
                                             .pool_inline = true};
    struct hti_rt_config config = {.name = "a@h",
                                   .scheds = 1,
                                   .single_threaded = true,
                                   .local_handle = 1,
                                   .host = &host};
    ht_node *node = NULL;

    hti_log_init(&config.log, no_log, NULL, HT_LOG_DEBUG);
    require(hti_rt_new(&config, &node) == HT_OK);
    hti_sched_enter(node, 0);
    return node;
}

#endif /* TESTS_FUZZ_RUNTIME_H */
