/* SPDX-License-Identifier: Apache-2.0 */
/* journal - keeps the lines of its input in the replicated store, for an hour.
 *
 *   some-server | journal log/ localhost:4697 cookie
 *
 * It never holds up the program that writes the lines.  Those that arrive
 * during one write go into the next one together.  If the store is too slow for
 * that, the oldest lines are dropped.
 *
 * Link with: pkg-config --libs hardtack-raft */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <hardtack.h>
#include <hardtack/kv.h>

/* The variant of a cast is its key.  A call asks whether all is written. */
static ht_err write_lines(ht_actor *self,
                          const ht_msg *const *msgs,
                          const ht_call *calls,
                          size_t count)
{
    const ht_kv_put_opts for_an_hour = {.ttl_ms = 3600000};
    ht_kv_txn txn = HT_KV_TXN_INIT;
    ht_err err;

    for (size_t i = 0; i < count && calls[i].id == 0; i++) {
        ht_bytes line = ht_msg_args(msgs[i]);

        ht_kv_txn_put(&txn, ht_msg_variant(msgs[i]), line.data, line.len,
                      &for_an_hour);
    }
    err = calls[0].id == 0 ? ht_kv_commit(ht_actor_node(self), NULL, &txn, NULL)
                           : HT_OK;
    if (err)
        fprintf(stderr, "journal: lines may be missing: %s %s\n",
                ht_strerror(err), ht_kv_reason());
    (void)ht_reply_ok(self, calls[count - 1], NULL, 0);
    return HT_OK;
}

static ht_err copy_input(ht_node *node, const char *prefix)
{
    static const ht_behavior behavior = {.handle_batch = write_lines,
                                         .batch_max = 100};
    const ht_actor_spec spec = {.behavior = &behavior,
                                .local_only = true,
                                .waits = true,
                                .when_full = HT_DROP_OLDEST};
    char line[4096], key[256];
    ht_reply written = {0};
    ht_ref writer;
    ht_err err = ht_spawn(node, &spec, &writer);

    for (uint64_t n = 1; !err && fgets(line, sizeof(line), stdin); n++) {
        snprintf(key, sizeof(key), "%.200s%012" PRIu64, prefix, n);
        err = ht_cast(node, writer, key, line, strcspn(line, "\n"));
    }
    if (!err)
        err = ht_call_wait(node, writer, "", NULL, 0, HT_INFINITE, &written);
    ht_reply_fini(&written);
    return err;
}

int main(int argc, char **argv)
{
    ht_node *node = NULL;
    ht_err err;

    if (argc != 4) {
        fprintf(stderr, "usage: journal PREFIX ADDRESS COOKIE-FILE\n");
        return 2;
    }
    err = ht_node_start(
        &(ht_config){.name = "journal", .cookie_file = argv[3], .hidden = true},
        &node);
    if (!err)
        err = ht_connect_wait(node, argv[2], NULL);
    if (!err)
        err = copy_input(node, argv[1]);
    if (err)
        fprintf(stderr, "journal: %s %s\n", ht_strerror(err), ht_start_error());
    else
        printf("%" PRIu64 " lines were dropped\n", ht_node_dropped(node));
    ht_node_free(node);
    return err != HT_OK;
}
