/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_kv_command.c - the store's log: any bytes as commands are done, refused,
 * or no commands, and what they leave behind is a state that a snapshot keeps.
 *
 * Input: commands, each behind two bytes of length.
 */
#include <string.h>

#include "addons/store/kv/request/check.h"
#include "addons/store/kv/state/state.h"
#include "tests/fuzz/fuzz.h"

static struct hti_bytes snapshot(struct hts_kv *kv)
{
    struct hti_bytes all = {};
    struct hts_kv_cursor *cursor;
    size_t len;

    require(hts_kv_snapshot_open(kv, &cursor) == HT_OK);
    do {
        size_t before = all.len;
        uint8_t *at = hti_bytes_add(&all, 512);

        require(at != NULL);
        require(hts_kv_snapshot_read(kv, cursor, at, 512, &len) == HT_OK);
        all.len = before + len;
    } while (len > 0);
    hts_kv_snapshot_close(kv, cursor);
    return all;
}

/* Another store that is restored from it has the same. */
static void check_snapshot(struct hts_kv *kv)
{
    struct hts_kv *other = hts_kv_new();
    struct hti_bytes first = snapshot(kv);
    struct hti_bytes second;

    require(other != NULL);
    require(hts_kv_restore_begin(other) == HT_OK);
    require(hts_kv_restore_data(other, (ht_bytes){first.data, first.len}) ==
            HT_OK);
    require(hts_kv_restore_end(other) == HT_OK);
    second = snapshot(other);
    require(first.len == second.len);
    require(memcmp(first.data, second.data, first.len) == 0);
    hti_bytes_fini(&first);
    hti_bytes_fini(&second);
    hts_kv_free(other);
}

static void do_command(struct hts_kv *kv, ht_bytes command)
{
    uint64_t revision = kv->revision;
    uint64_t time_ms = kv->time_ms;
    ht_bytes answer;
    ht_err err = hts_kv_apply(kv, command, &answer);

    require(err == HT_OK || err == HT_EPROTO);
    require(kv->revision >= revision && kv->time_ms >= time_ms);
    if (err == HT_EPROTO) {
        require(kv->revision == revision);
    } else {
        require(answer.len >= 1);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hts_kv *kv = hts_kv_new();

    require(kv != NULL);
    kv->history.count_max = 16;
    while (size >= 2) {
        size_t len = (size_t)data[0] << 8 | data[1];

        data += 2;
        size -= 2;
        len = len < size ? len : size;
        do_command(kv, (ht_bytes){data, len});
        data += len;
        size -= len;
    }
    check_snapshot(kv);
    hts_kv_free(kv);
    return 0;
}
