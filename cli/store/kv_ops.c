/* SPDX-License-Identifier: Apache-2.0 */
/* kv_ops.c - implements the get, put, del, cas, ls and lease subcommands of
 * `hardtack kv`. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/report/setting.h"
#include "cli/shell/out.h"
#include "cli/shell/pb_json.h"
#include "cli/shell/table.h"
#include "cli/store/kv.h"

/* The maximum number of bytes of a value to show in a table. */
#define SHOWN_MAX 60
#define PAGE      500

static void print_value(ht_bytes value, bool raw)
{
    say_value(value.data, value.len);
    if (!raw) {
        say("\n");
    }
}

/* Prints a reply as JSON, and frees it.  Returns an exit code. */
static int finish_json(ProtobufCMessage *reply)
{
    int code = pb_json_print(pb_json(reply));

    protobuf_c_message_free_unpacked(reply, NULL);
    return code;
}

int kv_get(void *in)
{
    struct kv *kv = in;
    Hardtack__Kv__GetRequest request = HARDTACK__KV__GET_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    const Hardtack__Kv__GetReply *reply;
    int code;

    request.key = (char *)kv->cli.arguments[0];
    request.stale = kv->stale;
    request.as_text = kv->cli.client.json;
    code = kv_call(kv, "Get", &request.base, false, &message);
    if (code != EXIT_OK) {
        return code;
    }
    reply = (const void *)message;
    code = reply->found ? EXIT_OK : EXIT_FAILED;
    if (kv->cli.client.json) {
        int printed = finish_json(message);
        return printed != EXIT_OK ? printed : code;
    }
    if (reply->found) {
        print_value(kv_value(reply->kv), kv->raw);
    } else {
        cli_error("there is no key \"%s\"", kv->cli.arguments[0]);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return code;
}

/* Prints the key's previous value, if --previous was given. */
static void print_previous(const struct kv *kv,
                           const Hardtack__Kv__KeyValue *previous)
{
    if (kv->previous && previous != NULL) {
        print_value(kv_value(previous), false);
    }
}

int kv_put(void *in)
{
    struct kv *kv = in;
    Hardtack__Kv__PutRequest request = HARDTACK__KV__PUT_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    const Hardtack__Kv__PutReply *reply;
    int code = kv_read_value(kv->cli.arguments[1], &request.value.data,
                             &request.value.len);

    if (code != EXIT_OK) {
        return code;
    }
    request.data_case = HARDTACK__KV__PUT_REQUEST__DATA_VALUE;
    request.key = (char *)kv->cli.arguments[0];
    request.lease = kv->lease;
    request.ttl_ms = kv->ttl_ms;
    request.want_previous = kv->previous;
    request.as_text = kv->cli.client.json;
    request.request = kv_request_id(kv);
    code = kv_call(kv, "Put", &request.base, true, &message);
    free(request.value.data);
    if (code != EXIT_OK) {
        return code;
    }
    if (kv->cli.client.json) {
        return finish_json(message);
    }
    reply = (const void *)message;
    print_previous(kv, reply->previous);
    if (!kv->previous) {
        say("revision %" PRIu64 "\n", reply->revision);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return EXIT_OK;
}

/* Deletes one key, or all keys with a given prefix.  The store deletes up to a
 * thousand keys per request, so a prefix may need several requests. */
int kv_del(void *in)
{
    struct kv *kv = in;
    ProtobufCMessage *message = NULL;
    uint64_t deleted = 0;
    uint64_t revision = 0;
    bool more = true;

    while (more) {
        Hardtack__Kv__DelRequest request = HARDTACK__KV__DEL_REQUEST__INIT;
        const Hardtack__Kv__DelReply *reply;
        int code;

        request.what_case = kv->prefix != NULL
                                ? HARDTACK__KV__DEL_REQUEST__WHAT_PREFIX
                                : HARDTACK__KV__DEL_REQUEST__WHAT_KEY;
        request.key =
            (char *)(kv->prefix != NULL ? kv->prefix : kv->cli.arguments[0]);
        request.want_previous = kv->previous;
        request.as_text = kv->cli.client.json;
        request.request = kv_request_id(kv);
        code = kv_call(kv, "Del", &request.base, true, &message);
        if (code != EXIT_OK && deleted > 0) {
            return cli_fail("%" PRIu64 " keys were deleted before that",
                            deleted);
        }
        if (code != EXIT_OK) {
            return code;
        }
        reply = (const void *)message;
        deleted += reply->deleted;
        revision = reply->revision;
        more = reply->more;
        print_previous(kv, kv->cli.client.json ? NULL : reply->previous);
        if (kv->cli.client.json && !more && deleted == reply->deleted) {
            return finish_json(message);
        }
        protobuf_c_message_free_unpacked(message, NULL);
    }
    if (kv->cli.client.json) {
        return pb_json_print(json_pack("{s:I, s:I}", "deleted",
                                       (json_int_t)deleted, "revision",
                                       (json_int_t)revision));
    }
    if (!kv->previous) {
        say("%" PRIu64 " deleted\n", deleted);
    }
    return EXIT_OK;
}

static int print_cas(const struct kv *kv, ProtobufCMessage *message)
{
    const Hardtack__Kv__SwapReply *reply = (const void *)message;
    int code = reply->swapped ? EXIT_OK : EXIT_FAILED;

    if (kv->cli.client.json) {
        int printed = finish_json(message);
        return printed != EXIT_OK ? printed : code;
    }
    if (reply->swapped) {
        say("revision %" PRIu64 "\n", reply->revision);
    } else if (reply->kv == NULL) {
        cli_error("not as expected: there is no key \"%s\"",
                  kv->cli.arguments[0]);
    } else {
        ht_bytes value = kv_value(reply->kv);

        cli_error("not as expected: \"%s\" has revision %" PRIu64
                  " and holds %.*s",
                  kv->cli.arguments[0], reply->kv->revision, (int)value.len,
                  (const char *)value.data);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return code;
}

/* Sets the condition of a compare-and-swap from --expect, --expect-revision or
 * --absent. */
static void expect(const struct kv *kv, Hardtack__Kv__SwapRequest *request)
{
    if (kv->expect != NULL) {
        request->expected_case =
            HARDTACK__KV__SWAP_REQUEST__EXPECTED_EXPECT_VALUE;
        request->expect_value.data = (uint8_t *)(uintptr_t)kv->expect;
        request->expect_value.len = strlen(kv->expect);
        return;
    }
    request->expected_case =
        HARDTACK__KV__SWAP_REQUEST__EXPECTED_EXPECT_REVISION;
    request->expect_revision = kv->revision;
}

int kv_cas(void *in)
{
    struct kv *kv = in;
    Hardtack__Kv__SwapRequest request = HARDTACK__KV__SWAP_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    uint8_t *value = NULL;
    size_t len = 0;
    int code = EXIT_OK;

    request.key = (char *)kv->cli.arguments[0];
    expect(kv, &request);
    if (kv->remove) {
        request.data_case = HARDTACK__KV__SWAP_REQUEST__DATA_REMOVE;
        request.remove = true;
    } else {
        code = kv_read_value(kv->cli.arguments[1], &value, &len);
        request.data_case = HARDTACK__KV__SWAP_REQUEST__DATA_VALUE;
        request.value.data = value;
        request.value.len = len;
    }
    request.lease = kv->lease;
    request.ttl_ms = kv->ttl_ms;
    request.as_text = kv->cli.client.json;
    request.request = kv_request_id(kv);
    if (code == EXIT_OK) {
        code = kv_call(kv, "CompareAndSwap", &request.base, true, &message);
    }
    free(value);
    return code == EXIT_OK ? print_cas(kv, message) : code;
}

/* ---- ls ----------------------------------------------------------------- */

static void add_row(struct table *table, const Hardtack__Kv__KeyValue *pair)
{
    ht_bytes value = kv_value(pair);
    char shown[SHOWN_MAX + 3];

    table_text(table, pair->key);
    table_number(table, pair->revision);
    table_number(table, pair->version);
    if (pair->ttl_ms != 0) {
        table_duration(table, pair->ttl_ms);
    } else {
        table_text(table, "-");
    }
    if (pair->lease != 0) {
        table_number(table, pair->lease);
    } else {
        table_text(table, "-");
    }
    if (value.len <= SHOWN_MAX) {
        table_value(table, value.data, value.len);
        return;
    }
    memcpy(shown, value.data, SHOWN_MAX);
    memset(shown + SHOWN_MAX, '.', 3); /* mark the value as truncated */
    table_value(table, shown, sizeof(shown));
}

struct listing {
    struct table table;
    json_t *json;
    uint64_t count;
};

static void list_page(const struct kv *kv,
                      struct listing *listing,
                      const Hardtack__Kv__RangeReply *reply)
{
    for (size_t i = 0; i < reply->n_kvs; i++) {
        if (kv->cli.client.json) {
            (void)json_array_append_new(listing->json,
                                        pb_json(&reply->kvs[i]->base));
        } else if (kv->keys_only) {
            say("%s\n", reply->kvs[i]->key);
        } else {
            add_row(&listing->table, reply->kvs[i]);
        }
    }
    listing->count += reply->n_kvs;
}

static int list_pages(struct kv *kv, struct listing *listing)
{
    Hardtack__Kv__RangeRequest request = HARDTACK__KV__RANGE_REQUEST__INIT;
    char *after = strdup("");
    bool more = true;
    int code = after != NULL ? EXIT_OK : cli_fail("out of memory");

    request.prefix = (char *)(kv->cli.count > 0 ? kv->cli.arguments[0] : "");
    request.keys_only = kv->keys_only;
    request.stale = kv->stale;
    request.as_text = true;
    while (code == EXIT_OK && more) {
        ProtobufCMessage *message = NULL;
        uint64_t left = kv->limit - listing->count;

        request.after = after;
        request.limit =
            kv->limit != 0 && left < PAGE ? (uint32_t)left : (uint32_t)PAGE;
        code = kv_call(kv, "Range", &request.base, false, &message);
        if (code == EXIT_OK) {
            const Hardtack__Kv__RangeReply *reply = (const void *)message;

            list_page(kv, listing, reply);
            more =
                reply->more && (kv->limit == 0 || listing->count < kv->limit);
            free(after);
            after = strdup(reply->next);
            code = after != NULL ? EXIT_OK : cli_fail("out of memory");
        }
        protobuf_c_message_free_unpacked(message, NULL);
    }
    free(after);
    return code;
}

int kv_ls(void *in)
{
    struct kv *kv = in;
    struct listing listing = {.count = 0};
    int code;

    table_init(&listing.table, "KEY|>REVISION|>VERSION|TTL|LEASE|VALUE");
    listing.json = json_array();
    code = list_pages(kv, &listing);
    if (code == EXIT_OK && kv->cli.client.json) {
        code = pb_json_print(json_incref(listing.json));
    } else if (code == EXIT_OK && !kv->keys_only) {
        table_print(&listing.table, stdout);
    }
    json_decref(listing.json);
    table_fini(&listing.table);
    return code;
}

/* ---- leases ------------------------------------------------------------- */

static int print_lease(const struct kv *kv, ProtobufCMessage *message)
{
    const Hardtack__Kv__LeaseReply *reply = (const void *)message;

    if (kv->cli.client.json) {
        return finish_json(message);
    }
    say("lease %" PRIu64 ", %" PRIu64 " of %" PRIu64 " ms remain\n",
        reply->lease, reply->remaining_ms, reply->ttl_ms);
    for (size_t i = 0; i < reply->n_keys; i++) {
        say("  %s\n", reply->keys[i]);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return EXIT_OK;
}

static int lease_grant(struct kv *kv, ProtobufCMessage **ret_out)
{
    Hardtack__Kv__LeaseGrantRequest request =
        HARDTACK__KV__LEASE_GRANT_REQUEST__INIT;
    uint32_t ms = 0;

    if (!hti_read_ms(kv->cli.arguments[1], &ms)) {
        return cli_usage("kv lease: \"%s\": expected a time such as 30s",
                         kv->cli.arguments[1]);
    }
    request.ttl_ms = ms;
    request.request = kv_request_id(kv);
    return kv_call(kv, "LeaseGrant", &request.base, true, ret_out);
}

int kv_lease(void *in)
{
    struct kv *kv = in;
    static const struct {
        const char *word;
        const char *method;
    } what[] = {{"keep", "LeaseKeepAlive"},
                {"revoke", "LeaseRevoke"},
                {"info", "LeaseInfo"}};
    Hardtack__Kv__LeaseRequest request = HARDTACK__KV__LEASE_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    const char *method = NULL;
    char *end = NULL;
    int code;

    if (strcmp(kv->cli.arguments[0], "grant") == 0) {
        code = lease_grant(kv, &message);
        return code == EXIT_OK ? print_lease(kv, message) : code;
    }
    for (size_t i = 0; i < sizeof(what) / sizeof(what[0]); i++) {
        if (strcmp(kv->cli.arguments[0], what[i].word) == 0) {
            method = what[i].method;
        }
    }
    request.lease = strtoull(kv->cli.arguments[1], &end, 10);
    if (method == NULL || *end != '\0' || request.lease == 0) {
        return cli_usage("kv lease %s %s: expected grant TIME, or keep, revoke "
                         "or info and the NUMBER of a lease",
                         kv->cli.arguments[0], kv->cli.arguments[1]);
    }
    request.want_keys = true;
    code = kv_call(kv, method, &request.base, strcmp(method, "LeaseInfo") != 0,
                   &message);
    return code == EXIT_OK ? print_lease(kv, message) : code;
}
