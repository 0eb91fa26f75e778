/* SPDX-License-Identifier: Apache-2.0 */
/* backlog.c - polls an entity until the storage has applied its backlog. */
#include "cli/data/backlog.h"

#include "base/os/clock.h"

/* A backlog counts as stalled if its entity has not been written for this long,
 * as happens when the type is paused or the storage refuses a row.  Such an
 * entity can be exported, because its pages of rows include the backlog. */
#define STALLED_MS  3000
#define WAIT_MAX_MS 60000

static int note_backlog(const Hardtack__Entity__ScanWithRowsReply *reply,
                        void *arg)
{
    struct data_backlog *backlog = arg;

    if (reply->n_tags == 0 || reply->n_backlogs == 0) {
        backlog->bytes = 0;
    } else if (reply->tags[0] != backlog->tag) {
        *backlog = (struct data_backlog){reply->tags[0], reply->backlogs[0],
                                         hti_monotonic_ms()};
    }
    return EXIT_OK;
}

int data_backlog_await(struct client *client,
                       const char *type,
                       const char *id,
                       struct data_backlog backlog)
{
    Hardtack__Entity__ScanRequest request =
        HARDTACK__ENTITY__SCAN_REQUEST__INIT;
    const uint64_t until_ms = hti_monotonic_ms() + WAIT_MAX_MS;

    request.type = (char *)type;
    request.id = (char *)id;
    /* The caller's figures may be old, so the first poll is never compared with
     * their size. */
    for (uint64_t before = UINT64_MAX;; before = backlog.bytes) {
        int code =
            data_each_tagged_page(client, request, note_backlog, &backlog);
        uint64_t now_ms = hti_monotonic_ms();

        if (code != EXIT_OK || backlog.bytes == 0 || backlog.bytes > before ||
            now_ms >= backlog.seen_ms + STALLED_MS || now_ms >= until_ms) {
            return code;
        }
        data_wait();
    }
}
