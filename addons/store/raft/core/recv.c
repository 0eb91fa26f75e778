/* SPDX-License-Identifier: Apache-2.0 */
/* recv.c - validates each message that a Raft member receives from another
 * member before passing it to libraft, the Raft library.
 *
 * libraft 0.22.1 trips an assertion in some cases where it should reject a
 * message, and some of its logic is correct only if the network neither
 * duplicates nor reorders messages.  The comment on each check in this file
 * describes the problem that it prevents.  A message that fails a check is
 * dropped and counted, which is safe because Raft tolerates the loss of any
 * message. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/raft/core/internal.h"

static ht_err refuse(struct hts_core *core)
{
    core->stats.messages_refused++;
    return HT_OK;
}

static bool is_member(const struct hts_core *core, uint64_t id)
{
    return hts_conf_by_id(&core->raft.configuration, id) != NULL;
}

static ht_err receive(struct hts_core *core, struct raft_message *message)
{
    struct raft_event event = {.type = RAFT_RECEIVE};

    event.receive.message = message;
    return hts_core_step(core, &event, NULL);
}

static struct raft_message message_of(const struct hts_wire *wire,
                                      const char *node,
                                      enum raft_message_type type)
{
    struct raft_message message;

    memset(&message, 0, sizeof(message));
    message.type = (unsigned short)type;
    message.server_id = wire->from;
    message.server_address = node;
    return message;
}

/* Drops a message from a non-member and, if we are the leader and our
 * configuration is committed, tells the sender that it has been removed.  A
 * member that was removed while unreachable would otherwise keep asking for
 * votes. */
static ht_err tell_removed(struct hts_core *core,
                           const char *node,
                           const struct hts_wire *wire)
{
    struct hts_wire answer = {.kind = HTI_WIRE_REMOVED,
                              .term = core->raft.current_term};

    if (hts_core_is(core, RAFT_LEADER) &&
        core->raft.configuration_uncommitted_index == 0) {
        hts_core_send(core, wire->from, node, &answer);
    }
    return refuse(core);
}

/* ---- entries ------------------------------------------------------------- */

/* Returns the term of the entry at `index` as libraft sees it, or 0 if unknown.
 * Unlike hts_core_term_at(), this takes into account a snapshot that is still
 * being installed. */
static uint64_t known_term(const struct hts_core *core, uint64_t index)
{
    const struct raft_trail *trail = &core->raft.trail;

    return index != 0 && index == trail->snapshot.index
               ? trail->snapshot.term
               : hts_core_term_at(core, index);
}

/* Returns whether the entry at `index` must not be overwritten.  That is the
 * case if it is committed, if a committed configuration follows it, or if
 * overwriting it would remove the first configuration and leave libraft with
 * none to roll back to. */
static bool is_irreplaceable(const struct hts_core *core, uint64_t index)
{
    const struct raft *raft = &core->raft;
    uint64_t conf = raft->configuration_committed_index;

    return index <= raft->commit_index || index <= conf ||
           (conf == 0 && index <= raft->configuration_uncommitted_index);
}

/* Returns whether an append can be passed to libraft, which would abort the
 * process if the append conflicted with committed entries or made the terms in
 * the log decrease. */
static bool append_fits(struct hts_core *core,
                        uint64_t prev_index,
                        uint64_t prev_term,
                        const struct raft_entry *entries,
                        unsigned count)
{
    uint64_t term = known_term(core, prev_index);

    if (prev_index != 0 && prev_index <= core->raft.commit_index && term != 0 &&
        term != prev_term) {
        return false;
    }
    if (count > 0 && entries[0].term < prev_term) {
        return false; /* prev_index may be the end of our own snapshot */
    }
    for (unsigned i = 0; i < count; i++) {
        uint64_t index = prev_index + 1 + i;

        term = known_term(core, index);
        if (term != 0 && term != entries[i].term &&
            is_irreplaceable(core, index)) {
            return false;
        }
    }
    return true;
}

/* Strips from an append the entries that our snapshot already covers.  They are
 * committed, so they must match the leader's.  libraft no longer recognizes
 * them, and would append them again as new entries. */
static void skip_compacted(const struct hts_core *core,
                           uint64_t *prev_index,
                           uint64_t *prev_term,
                           struct raft_entry **entries,
                           uint32_t *count)
{
    uint64_t index = core->raft.trail.snapshot.index;
    uint64_t skip = index - *prev_index;

    if (*prev_index >= core->raft.trail.offset) {
        return;
    }
    *count = *count > skip ? *count - (uint32_t)skip : 0;
    *entries += *count > 0 ? skip : 0;
    *prev_index = index;
    *prev_term = core->raft.trail.snapshot.term;
}

/* Passes a range of the entries in an APPEND message to libraft, unless they
 * conflict with our log. */
static ht_err append_part(struct hts_core *core,
                          const char *node,
                          const struct hts_wire *wire,
                          uint64_t prev_index,
                          uint64_t prev_term,
                          struct raft_entry *entries,
                          unsigned count)
{
    struct raft_message message = message_of(wire, node, RAFT_APPEND_ENTRIES);
    struct raft_append_entries *args = &message.append_entries;
    uint64_t commit = wire->u.append.commit;

    if (!append_fits(core, prev_index, prev_term, entries, count)) {
        hts_core_log(core, HT_LOG_ERROR, "HT-RAFT-CONFLICT",
                     "group=%s from=%s index=%" PRIu64 " commit=%" PRIu64,
                     core->group, node, prev_index,
                     (uint64_t)core->raft.commit_index);
        return refuse(core);
    }
    /* Clamp the leader's commit index for an old message.  Otherwise libraft
     * would move our commit index back to that message's last entry. */
    if (prev_index + count < core->raft.commit_index &&
        commit > core->raft.commit_index) {
        commit = core->raft.commit_index;
    }
    if (count > 0) {
        /* A dummy allocation.  libraft frees `batch` unless it hands the
         * entries back for storing, in which case we free it below. */
        entries[0].batch = raft_malloc(1);
        if (entries[0].batch == NULL) {
            return hts_core_fail(core, HT_ENOMEM, "out of memory");
        }
    }
    args->term = wire->term;
    args->prev_log_index = prev_index;
    args->prev_log_term = prev_term;
    args->leader_commit = commit;
    args->entries = entries;
    args->n_entries = count;
    core->batch_kept = false;
    {
        void *batch = count > 0 ? entries[0].batch : NULL;
        ht_err err = receive(core, &message);

        if (core->batch_kept) {
            raft_free(batch);
        }
        return err;
    }
}

static void read_entries(const struct hts_wire *wire,
                         struct raft_entry *entries)
{
    struct hti_cursor buf = {.data = wire->u.append.entries,
                             .len = wire->u.append.entries_len};

    for (uint32_t i = 0; i < wire->u.append.count; i++) {
        struct hts_wire_entry entry = {};

        (void)hts_wire_next_entry(&buf, &entry);
        entries[i] = (struct raft_entry){
            .term = entry.term,
            .type = (enum raft_entry_type)entry.type,
            .buf = {.base = (void *)(uintptr_t)entry.data.data,
                    .len = entry.data.len},
        };
    }
}

/* Prepares for a configuration entry that follows `index`, by marking any
 * earlier pending configuration as committed.  libraft can track only one
 * uncommitted configuration.  Marking it is correct even if our commit index
 * has not reached it, because a leader proposes a configuration only after the
 * previous one is committed.
 *
 * Clears *ret_go_on if the rest of the message should be skipped. */
static ht_err commit_previous_conf(struct hts_core *core,
                                   const char *node,
                                   const struct hts_wire *wire,
                                   uint64_t index,
                                   uint64_t term,
                                   bool *ret_go_on)
{
    uint64_t pending = core->raft.configuration_uncommitted_index;
    ht_err err = HT_OK;

    *ret_go_on = true;
    if (pending == 0 || index + 1 <= pending) {
        return HT_OK;
    }
    if (hts_core_term_at(core, index) != term) {
        /* Our log does not match the leader's here, so the append will be
         * rejected whatever it contains.  Pass it on without entries. */
        *ret_go_on = false;
        return append_part(core, node, wire, index, term, NULL, 0);
    }
    err = hts_core_conf_committed(core);
    return err;
}

/* Passes an APPEND message to libraft, splitting it so that each configuration
 * entry starts a new part.  This is necessary because libraft records a
 * configuration under the index of the first entry in its message. */
static ht_err append_parts(struct hts_core *core,
                           const char *node,
                           const struct hts_wire *wire,
                           struct raft_entry *entries)
{
    uint64_t index = wire->u.append.prev_index;
    uint64_t term = wire->u.append.prev_term;
    uint32_t count = wire->u.append.count;
    uint32_t from = 0;
    ht_err err = HT_OK;

    skip_compacted(core, &index, &term, &entries, &count);
    do {
        uint32_t to = from;
        bool go_on = true;

        if (from < count && entries[from].type == RAFT_CHANGE) {
            err = commit_previous_conf(core, node, wire, index, term, &go_on);
            if (err != HT_OK || !go_on) {
                return err;
            }
            to++;
        }
        while (to < count && entries[to].type != RAFT_CHANGE) {
            to++;
        }
        err = append_part(core, node, wire, index, term, entries + from,
                          to - from);
        if (to > from) {
            index += to - from;
            term = entries[to - 1].term;
        }
        from = to;
    } while (err == HT_OK && from < count);
    return err;
}

static ht_err recv_append(struct hts_core *core,
                          const char *node,
                          const struct hts_wire *wire)
{
    struct raft_entry *entries;
    ht_err err;

    /* Drop an append from a second leader in our own term, which would trip an
     * assertion in libraft. */
    if (hts_core_is(core, RAFT_LEADER) &&
        wire->term == core->raft.current_term) {
        return refuse(core);
    }
    /* Reject a stale leader ourselves, because libraft's rejection would
     * contain an uninitialized last index. */
    if (wire->term < core->raft.current_term) {
        hts_core_tell_term(core, node, wire->from);
        return HT_OK;
    }
    entries = calloc((size_t)wire->u.append.count + 1, sizeof(*entries));
    if (entries == NULL) {
        return hts_core_fail(core, HT_ENOMEM, "out of memory");
    }
    core->removed = false;
    hts_core_end_suspicion(core);
    if (core->meta.group == 0) {
        core->meta.group = wire->group;
    }
    read_entries(wire, entries);
    err = append_parts(core, node, wire, entries);
    free(entries);
    return err;
}

static ht_err recv_append_result(struct hts_core *core,
                                 const char *node,
                                 const struct hts_wire *wire)
{
    struct raft_message message =
        message_of(wire, node, RAFT_APPEND_ENTRIES_RESULT);
    raft_index match = 0;

    /* Filter out non-members, because libraft would step down on seeing a
     * higher term from any sender. */
    if (!is_member(core, wire->from)) {
        return tell_removed(core, node, wire);
    }
    if (!hts_core_is(core, RAFT_LEADER)) {
        return HT_OK;
    }
    /* Do not pass on a rejection that contradicts what the member has already
     * acknowledged, because libraft would move the member's index back and trip
     * an assertion.  Instead, probe the member to find out whether the
     * rejection was merely delayed or entries have been lost (loss.c). */
    if (wire->u.append_result.rejected > 0 &&
        wire->term <= core->raft.current_term &&
        raft_match_index(&core->raft, wire->from, &match) == 0 &&
        (wire->u.append_result.rejected <= match ||
         wire->u.append_result.last_index < match)) {
        hts_core_probe(core, node, wire->from, match);
        return HT_OK;
    }
    for (size_t i = 0; i < HT_RAFT_MEMBERS_MAX; i++) {
        if (core->heard[i].id == wire->from) {
            core->heard[i].full = wire->u.append_result.capacity == 0;
            /* The member is replying to appends normally, so stop treating it
             * as having lost entries.  It may have caught up while running an
             * older release. */
            core->heard[i].has_lost = false;
        }
    }
    message.append_entries_result.version = 2;
    message.append_entries_result.term = wire->term;
    message.append_entries_result.rejected = wire->u.append_result.rejected;
    message.append_entries_result.last_log_index =
        wire->u.append_result.last_index;
    message.append_entries_result.features = wire->u.append_result.features;
    message.append_entries_result.capacity = wire->u.append_result.capacity;
    return receive(core, &message);
}

/* ---- elections ----------------------------------------------------------- */

/* Passes a vote request to libraft while pretending that this member is a
 * voter, since libraft lets only voters vote.  The candidate's log may contain
 * our promotion, which we cannot receive until a leader has been elected
 * (Ongaro's thesis, section 4.1).  This is safe because the candidate counts
 * only votes from the voters in its own configuration. */
static ht_err receive_as_voter(struct hts_core *core,
                               struct raft_message *message)
{
    struct raft_configuration *conf = &core->raft.configuration;

    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == core->raft.id) {
            int role = conf->servers[i].role;
            ht_err err;

            conf->servers[i].role = RAFT_VOTER;
            err = receive(core, message); /* a vote leaves `conf` unchanged */
            conf->servers[i].role = role;
            return err;
        }
    }
    return receive(core, message);
}

static ht_err
recv_vote(struct hts_core *core, const char *node, const struct hts_wire *wire)
{
    struct raft_message message = message_of(wire, node, RAFT_REQUEST_VOTE);
    struct raft_request_vote *args = &message.request_vote;
    struct hts_wire answer = {.kind = HTI_WIRE_VOTE_RESULT};
    bool member = is_member(core, wire->from);

    /* A candidate that is missing from our configuration may be in a newer one,
     * so we may vote for it.  However, it must not be allowed to depose a
     * leader. */
    if (!member && hts_core_is(core, RAFT_LEADER)) {
        return tell_removed(core, node, wire);
    }
    /* Reject a stale pre-vote ourselves, with our current term.  libraft would
     * echo the term of the request, so a candidate with an old term but the
     * longest log would never learn the current term and never be elected. */
    if (wire->u.vote.pre && wire->term < core->raft.current_term) {
        answer.term = core->raft.current_term;
        answer.u.vote_result.pre = true;
        hts_core_send(core, wire->from, node, &answer);
        return HT_OK;
    }
    args->version = 2;
    args->term = wire->term;
    args->candidate_id = wire->u.vote.candidate;
    args->last_log_index = wire->u.vote.last_index;
    args->last_log_term = wire->u.vote.last_term;
    args->disrupt_leader =
        member && (wire->u.vote.disrupt || core->hurry_until_us != 0);
    args->pre_vote = wire->u.vote.pre;
    return receive_as_voter(core, &message);
}

static ht_err recv_vote_result(struct hts_core *core,
                               const char *node,
                               const struct hts_wire *wire)
{
    struct raft_message message =
        message_of(wire, node, RAFT_REQUEST_VOTE_RESULT);
    struct raft_request_vote_result *args = &message.request_vote_result;

    /* Pass on vote results only while we are a candidate.  libraft reads its
     * pre-vote flag in any state, but the flag is valid only for a
     * candidate. */
    if (!hts_core_is(core, RAFT_CANDIDATE) || !is_member(core, wire->from)) {
        return HT_OK;
    }
    /* An honest member cannot grant a vote for a term that we never asked
     * about. */
    if (wire->u.vote_result.granted &&
        wire->term > core->raft.current_term + 1) {
        return refuse(core);
    }
    args->version = 2;
    args->term = wire->term;
    args->vote_granted = wire->u.vote_result.granted;
    args->pre_vote = wire->u.vote_result.pre;
    args->features = wire->u.vote_result.features;
    args->capacity = wire->u.vote_result.capacity;
    return receive(core, &message);
}

static ht_err recv_timeout_now(struct hts_core *core,
                               const char *node,
                               const struct hts_wire *wire)
{
    struct raft_message message = message_of(wire, node, RAFT_TIMEOUT_NOW);

    if (wire->term != core->raft.current_term) {
        return HT_OK;
    }
    if (hts_conf_voters(&core->raft.configuration) == 1) {
        return HT_OK; /* a sole voter starts an election by itself */
    }
    message.timeout_now.term = wire->term;
    message.timeout_now.last_log_index = wire->u.timeout_now.last_index;
    message.timeout_now.last_log_term = wire->u.timeout_now.last_term;
    return receive(core, &message);
}

/* ---- messages that libraft does not know about --------------------------- */

/* Handles HELLO, which a leader sends in order to add this node.  If we are not
 * in a group yet, we store the leader's secret, and the reply is held until the
 * secret is on disk.  If several groups try to add the node, the last one
 * wins. */
static ht_err
recv_hello(struct hts_core *core, const char *node, const struct hts_wire *wire)
{
    struct hts_wire answer = {.kind = HTI_WIRE_HELLO_ACK,
                              .term = core->raft.current_term};

    if (core->meta.group == 0 && memcmp(core->meta.secret, wire->u.hello.secret,
                                        HTI_SECRET_BYTES) != 0) {
        memcpy(core->meta.secret, wire->u.hello.secret, HTI_SECRET_BYTES);
        if (hts_core_save_meta(core) != HT_OK) {
            return hts_core_fail(core, HT_ENOMEM, "out of memory");
        }
    }
    hts_core_send(core, wire->from, node, &answer);
    return HT_OK;
}

static ht_err
recv_read(struct hts_core *core, const char *node, const struct hts_wire *wire)
{
    struct hts_wire answer = {.kind = HTI_WIRE_READ_ACK, .term = wire->term};

    /* Confirm the read only if the sender's term matches ours.  Otherwise
     * another member may be the leader by now. */
    if (wire->term == core->raft.current_term) {
        answer.u.read.round = wire->u.read.round;
        hts_core_send(core, wire->from, node, &answer);
    }
    return HT_OK;
}

static ht_err
dispatch(struct hts_core *core, const char *node, const struct hts_wire *wire)
{
    if (hts_core_has_lost(core)) {
        hts_core_answer_lost(core, node, wire);
        return HT_OK;
    }
    switch (wire->kind) {
    case HTI_WIRE_APPEND:
        return recv_append(core, node, wire);
    case HTI_WIRE_APPEND_RESULT:
        return recv_append_result(core, node, wire);
    case HTI_WIRE_VOTE:
        return recv_vote(core, node, wire);
    case HTI_WIRE_VOTE_RESULT:
        return recv_vote_result(core, node, wire);
    case HTI_WIRE_TIMEOUT_NOW:
        return recv_timeout_now(core, node, wire);
    case HTI_WIRE_READ:
        return recv_read(core, node, wire);
    case HTI_WIRE_READ_ACK:
        hts_core_read_ack(core, wire);
        return HT_OK;
    case HTI_WIRE_PIECE:
        return hts_core_intake(core, node, wire);
    case HTI_WIRE_PIECE_ACK:
        hts_core_xfer_ack(core, wire);
        return HT_OK;
    case HTI_WIRE_HELLO:
        return recv_hello(core, node, wire);
    case HTI_WIRE_HELLO_ACK:
        hts_core_hello_ack(core, node, wire);
        return HT_OK;
    case HTI_WIRE_REMOVED:
        hts_core_was_removed(core);
        return HT_OK;
    case HTI_WIRE_LEAVE:
        hts_core_asked_to_remove(core, node);
        return HT_OK;
    case HTI_WIRE_PROBE:
        return hts_core_recv_probe(core, node, wire);
    case HTI_WIRE_LOST:
        hts_core_recv_lost(core, node, wire->from);
        return HT_OK;
    }
    return HT_OK;
}

/* Messages whose term is further ahead of ours than this are dropped.  An
 * honest member never gets so far ahead, and without a limit a single message
 * could exhaust the range of terms. */
#define TERMS_AHEAD_MAX ((uint64_t)1 << 32)

/* Authenticates a message by checking that the sender knows the group's secret.
 * The sender's node name is not enough to go on, because we may hear from a
 * leader that is not in our configuration yet.  Two messages are exempt because
 * they can come from nodes that do not share our secret: HELLO, which offers
 * one, and a HELLO_ACK from a member of another group. */
static bool is_authentic(const struct hts_core *core,
                         const struct hts_wire *wire)
{
    return wire->kind == HTI_WIRE_HELLO ||
           (wire->kind == HTI_WIRE_HELLO_ACK && wire->group != 0 &&
            wire->group != core->meta.group) ||
           hts_wire_is_proven(wire, core->meta.secret);
}

/* Returns whether a message really comes from its claimed sender, and is
 * addressed to this member and group. */
static bool admit(const struct hts_core *core,
                  const char *node,
                  const struct hts_wire *wire)
{
    const struct raft_server *server =
        hts_conf_by_id(&core->raft.configuration, wire->from);
    /* Check node names only once we are in the configuration ourselves.  A
     * member that is being added still replays old configurations, which may
     * list the leader under a name that it had while it was the only member. */
    bool knows_names = is_member(core, core->meta.id);

    /* Reject a message that claims to be from us or our node, has an
     * implausible term, comes from the wrong node, or fails authentication. */
    if (wire->from == core->meta.id || strcmp(node, core->node) == 0 ||
        wire->term > core->raft.current_term + TERMS_AHEAD_MAX ||
        (knows_names && server != NULL && strcmp(server->address, node) != 0) ||
        !is_authentic(core, wire)) {
        return false;
    }
    if (wire->kind == HTI_WIRE_HELLO || wire->kind == HTI_WIRE_HELLO_ACK) {
        return wire->to == 0 || wire->to == core->meta.id;
    }
    if (wire->to != core->meta.id || wire->group == 0) {
        return false;
    }
    if (core->meta.group == 0) {
        /* We are still waiting to be added to a group, so accept only log
         * entries and snapshots from a leader. */
        return wire->kind == HTI_WIRE_APPEND || wire->kind == HTI_WIRE_PIECE;
    }
    return wire->group == core->meta.group;
}

/* Records that we have just heard from member `id`.  If it is not in the table
 * yet, it replaces the member that has been silent the longest. */
static void note_heard(struct hts_core *core, uint64_t id)
{
    size_t at = 0;

    for (size_t i = 0; i < HT_RAFT_MEMBERS_MAX; i++) {
        if (core->heard[i].id == id) {
            at = i;
            break;
        }
        if (core->heard[i].us < core->heard[at].us) {
            at = i;
        }
    }
    if (core->heard[at].id != id) {
        core->heard[at] = (struct hts_heard){.id = id};
    }
    core->heard[at].us = core->now.us;
}

#define QUIET_US 60000000u

/* Returns whether a rejected message may be logged now.  Any node can send us
 * such messages, so logging is limited to once a minute. */
static bool may_log(struct hts_core *core, struct hts_when now)
{
    if (now.us < core->quiet_until_us) {
        return false;
    }
    core->quiet_until_us = now.us + QUIET_US;
    return true;
}

static ht_err refuse_undecodable(struct hts_core *core,
                                 struct hts_when now,
                                 const char *node,
                                 ht_bytes bytes)
{
    const uint8_t *version = bytes.data;

    if (bytes.len > 0 && *version != HTI_WIRE_VERSION && may_log(core, now)) {
        hts_core_log(core, HT_LOG_WARN, "HT-RAFT-REFUSED",
                     "group=%s peer=%s why=\"its messages have version %u, and "
                     "this release reads version %u\"",
                     core->group, node, *version, HTI_WIRE_VERSION);
    }
    return refuse(core);
}

static ht_err refuse_sender(struct hts_core *core,
                            struct hts_when now,
                            const char *node,
                            const struct hts_wire *wire)
{
    if (wire->group == core->meta.group && is_member(core, wire->from) &&
        !is_authentic(core, wire) && may_log(core, now)) {
        hts_core_log(
            core, HT_LOG_WARN, "HT-RAFT-REFUSED",
            "group=%s peer=%s why=\"it has another secret; all members "
            "need the same secret_file\"",
            core->group, node);
    }
    return refuse(core);
}

ht_err hts_core_receive(struct hts_core *core,
                        struct hts_when now,
                        const char *node,
                        ht_bytes bytes,
                        uint64_t *ret_from)
{
    struct hts_wire wire;
    ht_err err;

    *ret_from = 0;
    core->stats.messages_received++;
    if (hts_wire_decode(bytes, &wire) != HT_OK) {
        return refuse_undecodable(core, now, node, bytes);
    }
    if (!admit(core, node, &wire)) {
        return refuse_sender(core, now, node, &wire);
    }
    err = hts_core_event(core, now);
    /* HELLO and HELLO_ACK can be admitted without proof of the group's secret,
     * so do not trust their sender id. */
    if (wire.kind != HTI_WIRE_HELLO && wire.kind != HTI_WIRE_HELLO_ACK) {
        *ret_from = is_member(core, wire.from) ? wire.from : 0;
        note_heard(core, wire.from);
    }
    if (err == HT_OK) {
        err = dispatch(core, node, &wire);
    }
    return err == HT_OK ? hts_core_settle(core) : err;
}
