/* SPDX-License-Identifier: Apache-2.0 */
/* flight_failed_send.c - turns the record of a failed call into the thread's
 * failed-send record (state/failed_send.h), from which ht_explain() produces
 * its text. */
#include <string.h>

#include "actor/call/call.h"
#include "actor/state/slot.h"
#include "base/data/bytes.h"

/* The number of bytes of an hti_failed_send that a proxy passes to its caller.
 * The reason is left out, because the reply already carries it. */
#define FAILED_SEND_BYTES offsetof(struct hti_failed_send, reason)

bool hti_flight_fail(struct hti_flight *f,
                     const char *reason,
                     const struct hti_failed_send *failed_send)
{
    f->has_failed_send = true;
    return hti_flight_finish(f, failed_send->err, hti_bytes_of(reason),
                             (ht_bytes){failed_send, FAILED_SEND_BYTES}, NULL);
}

HTI_RARE void hti_flight_keep_name(struct hti_flight *f, ht_bytes name)
{
    hti_failed_send_copy(f->name, sizeof(f->name), name);
    atomic_store_explicit(&f->has_name, true, memory_order_release);
}

struct hti_failed_send *hti_flight_failed_send(const struct hti_flight *f,
                                               ht_err err)
{
    struct hti_failed_send *m = hti_last_failed_send();
    ht_ref to = {f->peer, f->target};

    if (m == NULL) {
        return NULL;
    }
    to.node = to.node == 0 && to.pid != 0 ? f->node->local_handle : to.node;
    (void)hti_failed_send_init(m, err, to, NULL);
    m->is_sent = !f->refused;
    /* A call addressed to a proxy's ref can only be a read from a stream. */
    if (f->peer == 0 &&
        (hti_actor_flags(f->node, to.pid) & HTI_ACTOR_PROXY) != 0) {
        m->is_read = true;
        m->to = (ht_ref){};
    }
    hti_failed_send_add_dest(m,
                             &(ht_dest){.name = f->has_name ? f->name : NULL});
    return m;
}

/* Returns how long the caller waited: the full timeout, or less if the call
 * ended sooner.  Returns 0 if the call was not timed.  We allow for ended_ns
 * coming from a clock that lags by a few milliseconds. */
static uint32_t waited_ms(const struct hti_flight *f, ht_err err)
{
    uint64_t end_ns = err == HT_ETIMEDOUT && f->due_ns < f->ended_ns + 5000000
                          ? f->due_ns
                          : f->ended_ns;

    return end_ns > f->began_ns ? (uint32_t)((end_ns - f->began_ns) / 1000000)
                                : 0;
}

/* Removes the failed-send details from an error reply.  If the error has no
 * reason, its memory is freed too, because many programs never call
 * ht_reply_fini() on such a reply. */
static void drop_data(ht_reply *reply)
{
    ht_err err = reply->err;

    if (reply->reason[0] == '\0') {
        ht_reply_fini(reply);
    }
    reply->err = err;
    reply->len = 0;
}

HTI_RARE void hti_flight_note_failed_send(const struct hti_flight *f,
                                          ht_reply *reply)
{
    struct hti_failed_send *m = hti_flight_failed_send(f, reply->err);
    bool has_failed_send =
        f->has_failed_send && reply->len == FAILED_SEND_BYTES;

    if (m != NULL && has_failed_send) {
        memcpy(m, reply->data, FAILED_SEND_BYTES);
    } else if (m != NULL) {
        m->ms = waited_ms(f, reply->err);
    }
    hti_failed_send_add_reason(m, reply->reason);
    if (has_failed_send) {
        drop_data(reply);
    }
}
