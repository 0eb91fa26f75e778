/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_kv_table.c - a member whose log is a table takes any rows and entries.
 * It applies them or loads the store again, and ends each read exactly once.
 *
 * Input: rows.  Each has a byte of flags, four numbers of one byte, a byte of
 * length, and so many bytes.  The input is also read as a claim.
 */
#include <string.h>
#include <sys/param.h>

#include "addons/store/kv/table/claim.h"
#include "addons/store/kv/table/log.h"
#include "tests/fuzz/fuzz.h"

enum { ENDS_REPLY = 1, FAILS = 2, NEGATES = 16 /* and the next three bits */ };
enum { LENGTH_AT = 5, BYTES_AT, OWN_ID = 16 };

static void on_read(void *reads, ht_err)
{
    require(--*(int *)reads >= 0);
}

/* Returns how many bytes of the input the row has taken. */
static size_t put_row(ht_args *rows, const uint8_t *data, size_t size)
{
    size_t len = MIN(data[LENGTH_AT], size - BYTES_AT);

    for (unsigned i = 0; i < 4; i++) {
        uint64_t number = data[1 + i];

        ht_args_u64(rows, (data[0] & NEGATES << i) != 0 ? ~number : number);
    }
    ht_args_bytes(rows, data + BYTES_AT, len);
    return BYTES_AT + len;
}

static size_t
answer(struct hts_table_log *log, const uint8_t *data, size_t size)
{
    ht_args args = HT_ARGS_INIT, rows = HT_ARGS_INIT;
    uint8_t flags = 0;
    size_t at = 0;

    require(hts_table_log_next(log, OWN_ID, &args) != NULL &&
            args.err == HT_OK);
    while (size - at >= BYTES_AT && (flags & ENDS_REPLY) == 0) {
        flags = data[at];
        at += put_row(&rows, data + at, size - at);
    }
    if ((flags & FAILS) != 0) {
        hts_table_log_fail(log, "the connection is lost");
    } else {
        hts_table_log_take(log, (ht_bytes){rows.data, rows.len});
    }
    ht_args_fini(&args);
    ht_args_fini(&rows);
    return at;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ht_kv_config config = {.store = "kv",
                                 .history_max = 16,
                                 .history_bytes_max = 4096,
                                 .snapshot_after_entries = 4,
                                 .snapshot_after_bytes = 256};
    struct hts_kv_member member;
    struct hts_table_log log;
    const struct hts_table_claim claim =
        hts_table_claim_read((ht_bytes){data, size});
    int reads = 0;

    require(memchr(claim.rival, 0, sizeof(claim.rival)) != NULL);
    require(hts_kv_member_init(&member, &config) == HT_OK);
    hts_table_log_init(&log, &member, &config);
    for (size_t at = 0; size - at >= BYTES_AT;) {
        reads += hts_table_log_ops.read(&log, on_read, &reads) == HT_OK;
        at += answer(&log, data + at, size - at);
        require(hts_table_log_due_ms(&log) != UINT64_MAX);
        require(log.serves || !log.numbers.up);
        require(!log.serves || (member.of_group && member.kv->restore == NULL));
    }
    hts_table_log_fail(&log, "the member has stopped");
    require(reads == 0);
    hts_kv_member_fini(&member);
    return 0;
}
