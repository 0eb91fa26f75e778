/* SPDX-License-Identifier: Apache-2.0 */
/* kv.h - declares what the subcommands of `hardtack kv` share: their options,
 * and the functions that call the replicated key-value store.  Those functions
 * retry a call while the store has no Raft leader. */
#ifndef CLI_STORE_KV_H
#define CLI_STORE_KV_H

#include "cli/shell/cli.h"
#include "hardtack/kv.pb-c.h"

struct kv {
    struct cli cli;
    const char *store;  /* NULL: "kv" */
    const char *prefix; /* NULL: not given */
    const char *expect; /* a value; NULL: not given */
    /* This is a text, because an option that is a number cannot be 0. */
    const char *expect_revision; /* NULL: not given */
    uint64_t revision;           /* its value; 0 with --absent */
    uint64_t from_revision, lease;
    uint32_t ttl_ms, limit; /* 0: none given */
    bool absent, remove, stale, raw, keys_only, previous;

    char request_client[33];
    Hardtack__Kv__RequestId request; /* the last one */
};

#define KV_STORE_OPTION                                                        \
    {                                                                          \
        .name = "store", CLI_OPTION(TEXT, kv, store), .value = "NAME",         \
        .standard_text = "kv", .help = "The name of the store."                \
    }

/* Calls the store, and retries until it answers or --timeout has passed.
 * Retrying is safe, because a write either has a request id or is idempotent.
 * If a write may have been done, the error says "unknown".  Prints errors, and
 * returns an exit code. */
int kv_call(struct kv *kv,
            const char *method,
            const ProtobufCMessage *request,
            bool writes,
            ProtobufCMessage **ret_out);
/* Calls the store once, without retrying.  extra_ms is added to the timeout,
 * for a request that waits in the store. */
int kv_call_once(struct kv *kv,
                 const char *method,
                 const ProtobufCMessage *request,
                 uint32_t extra_ms,
                 ProtobufCMessage **ret_out);
/* Return a new request id.  Valid until the next call. */
Hardtack__Kv__RequestId *kv_request_id(struct kv *kv);
/* Return the value, which is bytes or text. */
ht_bytes kv_value(const Hardtack__Kv__KeyValue *pair);
/* Read a value from an argument; "-" reads standard input.  The caller frees
 * *ret_data.  Prints errors.  Returns an exit code. */
int kv_read_value(const char *text, uint8_t **ret_data, size_t *ret_len);

/* The commands. */
int kv_get(void *in);
int kv_put(void *in);
int kv_del(void *in);
int kv_cas(void *in);
int kv_ls(void *in);
int kv_watch(void *in);
int kv_txn(void *in);
int kv_status(void *in);
int kv_lease(void *in);
int kv_restore(void *in);
/* Implements `hardtack raft verify`.  Its argument needs to be only a struct
 * cli. */
int raft_verify(void *in);

#endif /* CLI_STORE_KV_H */
