/* SPDX-License-Identifier: Apache-2.0 */
/* send.c - encodes and sends a Raft member's messages to the other members.
 * While the member's term or vote is being written to disk, its messages are
 * held back until that write is durable. */
#include <stdlib.h>
#include <string.h>

#include "addons/store/raft/core/internal.h"

/* Queues an encoded message until the term and vote are on disk.  Takes
 * ownership of the contents of `buf`. */
static void hold(struct hts_core *core,
                 uint64_t id,
                 const char *node,
                 struct hti_bytes *buf)
{
    struct hts_held *held;

    /* If we cannot queue the message, drop it, just as the network might.  Raft
     * will retransmit. */
    if (core->held_count >= HTI_HELD_MAX ||
        (held = calloc(1, sizeof(*held))) == NULL) {
        hti_bytes_fini(buf);
        return;
    }
    held->id = id;
    held->node = strdup(node);
    held->buf = *buf;
    *buf = (struct hti_bytes){};
    core->held_count++;
    STAILQ_INSERT_TAIL(&core->held, held, link);
}

static void release(struct hts_core *core, bool send)
{
    struct hts_held *held;

    while ((held = STAILQ_FIRST(&core->held)) != NULL) {
        STAILQ_REMOVE_HEAD(&core->held, link);
        if (send && held->node != NULL) {
            core->ops->send(core->ops_arg, held->id, held->node, held->buf.data,
                            held->buf.len);
            core->stats.messages_sent++;
        }
        hti_bytes_fini(&held->buf);
        free(held->node);
        free(held);
    }
    core->held_count = 0;
}

void hts_core_release(struct hts_core *core)
{
    release(core, true);
}

void hts_core_send_fini(struct hts_core *core)
{
    release(core, false);
}

void hts_core_send(struct hts_core *core,
                   uint64_t id,
                   const char *node,
                   struct hts_wire *wire)
{
    struct hti_bytes buf = {};

    wire->group = core->meta.group;
    wire->from = core->meta.id;
    wire->to = id;
    hts_wire_prove(wire, core->meta.secret);
    hts_wire_encode(&buf, wire);
    if (!buf.failed && core->metas > 0) {
        hold(core, id, node, &buf);
    } else if (!buf.failed) {
        core->ops->send(core->ops_arg, id, node, buf.data, buf.len);
        core->stats.messages_sent++;
    }
    hti_bytes_fini(&buf);
}

/* Sends the entries [first, end) in one message. */
static void send_some(struct hts_core *core,
                      const struct raft_message *message,
                      uint64_t first,
                      uint64_t end)
{
    const struct raft_append_entries *args = &message->append_entries;
    struct hti_bytes entries = {};
    struct hts_wire wire = {.kind = HTI_WIRE_APPEND, .term = args->term};

    for (uint64_t i = first; i < end; i++) {
        hts_wire_put_entry(&entries, hts_cache_get(&core->cache, i));
    }
    wire.u.append.prev_index = first - 1;
    wire.u.append.prev_term = first - 1 == args->prev_log_index
                                  ? args->prev_log_term
                                  : hts_core_term_at(core, first - 1);
    wire.u.append.commit = args->leader_commit;
    wire.u.append.count = (uint32_t)(end - first);
    wire.u.append.entries = entries.data;
    wire.u.append.entries_len = entries.len;
    if (!entries.failed) {
        hts_core_send(core, message->server_id, message->server_address, &wire);
    }
    hti_bytes_fini(&entries);
}

/* Records that we are sending member `id` the entries starting at index
 * `first`.  Returns true if the previous send started at the same index, which
 * makes this a retransmission. */
static bool note_sent(struct hts_core *core, uint64_t id, uint64_t first)
{
    for (size_t i = 0; i < HT_RAFT_MEMBERS_MAX; i++) {
        if (core->heard[i].id == id) {
            bool is_repeated = core->heard[i].sent_first == first;

            core->heard[i].sent_first = first;
            return is_repeated;
        }
    }
    return false;
}

static void send_append(struct hts_core *core,
                        const struct raft_message *message)
{
    const struct raft_append_entries *args = &message->append_entries;
    uint64_t first = args->prev_log_index + 1;
    uint64_t end = first + args->n_entries;

    /* Send only one entry in a retransmission.  libraft resends megabytes with
     * every heartbeat until a silent member replies, which would clog a slow
     * link.  A single entry is enough to get a reply. */
    if (end > first && note_sent(core, message->server_id, first)) {
        end = first + 1;
    }
    do {
        uint64_t to = first;
        size_t bytes = 0;

        while (to < end && (to == first || bytes < HTI_APPEND_BYTES_MAX) &&
               to - first < HTI_WIRE_ENTRIES_MAX) {
            const struct hts_entry *entry = hts_cache_get(&core->cache, to);

            if (entry == NULL) {
                return; /* only if libraft is wrong about its own log */
            }
            bytes += entry->len + HTI_WIRE_ENTRY_HEAD;
            to++;
        }
        send_some(core, message, first, to);
        first = to;
    } while (first < end);
}

static void send_vote(struct hts_core *core, const struct raft_message *message)
{
    const struct raft_request_vote *args = &message->request_vote;
    struct hts_wire wire = {.kind = HTI_WIRE_VOTE, .term = args->term};

    wire.u.vote.candidate = args->candidate_id;
    wire.u.vote.last_index = args->last_log_index;
    wire.u.vote.last_term = args->last_log_term;
    wire.u.vote.disrupt = args->disrupt_leader;
    wire.u.vote.pre = args->pre_vote;
    hts_core_send(core, message->server_id, message->server_address, &wire);
}

static void send_vote_result(struct hts_core *core,
                             const struct raft_message *message)
{
    const struct raft_request_vote_result *args = &message->request_vote_result;
    struct hts_wire wire = {.kind = HTI_WIRE_VOTE_RESULT, .term = args->term};

    wire.u.vote_result.granted = args->vote_granted;
    wire.u.vote_result.pre = args->pre_vote;
    wire.u.vote_result.features = args->features;
    wire.u.vote_result.capacity = args->capacity;
    hts_core_send(core, message->server_id, message->server_address, &wire);
}

static void send_result(struct hts_core *core,
                        const struct raft_message *message)
{
    const struct raft_append_entries_result *args =
        &message->append_entries_result;
    struct hts_wire wire = {.kind = HTI_WIRE_APPEND_RESULT, .term = args->term};

    wire.u.append_result.rejected = args->rejected;
    wire.u.append_result.last_index = args->last_log_index;
    wire.u.append_result.features = args->features;
    wire.u.append_result.capacity = args->capacity;
    hts_core_send(core, message->server_id, message->server_address, &wire);
}

void hts_core_tell_term(struct hts_core *core,
                        const char *node,
                        uint64_t leader)
{
    struct hts_wire answer = {.kind = HTI_WIRE_APPEND_RESULT,
                              .term = core->raft.current_term};

    /* Leave both indexes at 0, so that the reply has no effect if its recipient
     * has meanwhile become the leader of our term.  A nonzero capacity means
     * that our disk is not full. */
    answer.u.append_result.capacity = 1;
    hts_core_send(core, leader, node, &answer);
}

void hts_core_send_raft(struct hts_core *core,
                        const struct raft_message *message)
{
    struct hts_wire wire = {.kind = HTI_WIRE_TIMEOUT_NOW};

    if (message->server_id == core->meta.id) {
        return; /* the reply to our own vote request in lead_alone() */
    }
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        send_append(core, message);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        send_result(core, message);
        break;
    case RAFT_REQUEST_VOTE:
        send_vote(core, message);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        send_vote_result(core, message);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        hts_core_xfer_want(core, message->server_id, message->server_address);
        break;
    case RAFT_TIMEOUT_NOW:
        wire.term = message->timeout_now.term;
        wire.u.timeout_now.last_index = message->timeout_now.last_log_index;
        wire.u.timeout_now.last_term = message->timeout_now.last_log_term;
        hts_core_send(core, message->server_id, message->server_address, &wire);
        break;
    }
}
