/* SPDX-License-Identifier: Apache-2.0 */
/* one_machine.h - gives each test a new state machine of the store. */
#ifndef TESTS_KV_ONE_MACHINE_H
#define TESTS_KV_ONE_MACHINE_H

#include "tests/kv/machine.h"

static struct machine m;

static inline int setup(void **)
{
    machine_start(&m);
    return 0;
}

static inline int teardown(void **)
{
    machine_end(&m);
    return 0;
}

static inline void put_tied(const char *key, uint64_t lease, uint64_t ttl_ms)
{
    PutRequest put = HARDTACK__KV__PUT_REQUEST__INIT;
    PutReply *reply;

    put.key = (char *)(uintptr_t)key;
    put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_TEXT;
    put.text = (char *)"t";
    put.lease = lease;
    put.ttl_ms = ttl_ms;
    machine_put_more(&m, &put, &reply);
    if (reply != NULL) {
        hardtack__kv__put_reply__free_unpacked(reply, NULL);
    }
}

#endif /* TESTS_KV_ONE_MACHINE_H */
