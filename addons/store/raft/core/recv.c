/* SPDX-License-Identifier: Apache-2.0 */
/* recv.c - checks each message that a Raft member receives from another member,
 * before it is passed to libraft, the Raft library.
 *
 * libraft 0.22.1 fails an assertion in some cases where it should refuse a
 * message, and some of its steps are correct only on a network that neither
 * repeats nor reorders messages.  Each check in this file names the case that
 * it prevents.  A message that fails a check is dropped and counted.  That is
 * safe, because Raft tolerates the loss of any message. */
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

/* A member that was removed while it was unreachable keeps asking for votes:
 * tell it. */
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

/* The term of an entry, as far as libraft knows it.  A snapshot that is being
 * installed counts already. */
static uint64_t known_term(const struct hts_core *core, uint64_t index)
{
    const struct raft_trail *trail = &core->raft.trail;

    return index != 0 && index == trail->snapshot.index
               ? trail->snapshot.term
               : hts_core_term_at(core, index);
}

/* Whether an entry may not be replaced: it is committed; or a committed
 * configuration follows it; or it is the first configuration, without which
 * libraft has nothing to return to. */
static bool stands(const struct hts_core *core, uint64_t index)
{
    const struct raft *raft = &core->raft;
    uint64_t conf = raft->configuration_committed_index;

    return index <= raft->commit_index || index <= conf ||
           (conf == 0 && index <= raft->configuration_uncommitted_index);
}

/* libraft ends the process if an append conflicts with committed entries, or if
 * its terms decrease. */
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
        return false; /* prev may be the last entry of our own snapshot */
    }
    for (unsigned i = 0; i < count; i++) {
        uint64_t index = prev_index + 1 + i;

        term = known_term(core, index);
        if (term != 0 && term != entries[i].term && stands(core, index)) {
            return false;
        }
    }
    return true;
}

/* Drops the entries that our snapshot contains.  They are committed, so the
 * leader has the same.  libraft does not recognise them any more, and would
 * append them as new ones. */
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
        hts_core_say(core, HT_LOG_ERROR, "HT-RAFT-CONFLICT",
                     "group=%s from=%s index=%" PRIu64 " commit=%" PRIu64,
                     core->group, node, prev_index,
                     (uint64_t)core->raft.commit_index);
        return refuse(core);
    }
    /* libraft would reduce its commit index to the end of an older message. */
    if (prev_index + count < core->raft.commit_index &&
        commit > core->raft.commit_index) {
        commit = core->raft.commit_index;
    }
    if (count > 0) {
        /* libraft frees this, unless it passes the entries on. */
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
        struct hts_wire_entry entry = {0};

        (void)hts_wire_next_entry(&buf, &entry);
        entries[i] = (struct raft_entry){
            .term = entry.term,
            .type = (enum raft_entry_type)entry.type,
            .buf = {.base = (void *)(uintptr_t)entry.data.data,
                    .len = entry.data.len},
        };
    }
}

/* A configuration must be the first entry of a message, because libraft records
 * the index of the message's first entry for it.
 *
 * The configuration before it must be marked as committed, because libraft
 * remembers only one that is not.  That is correct even if the commit index is
 * not known to be that far: a leader proposes a configuration only when the one
 * before is committed. */
static ht_err conf_before(struct hts_core *core,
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
        /* This will be refused, whatever follows. */
        *ret_go_on = false;
        return append_part(core, node, wire, index, term, NULL, 0);
    }
    err = hts_core_conf_committed(core);
    return err;
}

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
            err = conf_before(core, node, wire, index, term, &go_on);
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

    /* libraft asserts that a term has no second leader. */
    if (hts_core_is(core, RAFT_LEADER) &&
        wire->term == core->raft.current_term) {
        return refuse(core);
    }
    /* libraft's refusal would carry uninitialised bytes as its last index. */
    if (wire->term < core->raft.current_term) {
        hts_core_tell_term(core, node, wire->from);
        return HT_OK;
    }
    entries = calloc((size_t)wire->u.append.count + 1, sizeof(*entries));
    if (entries == NULL) {
        return hts_core_fail(core, HT_ENOMEM, "out of memory");
    }
    core->removed = false;
    hts_core_calm_down(core);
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

    /* libraft would step down because of a term from anybody. */
    if (!is_member(core, wire->from)) {
        return tell_removed(core, node, wire);
    }
    if (!hts_core_is(core, RAFT_LEADER)) {
        return HT_OK;
    }
    /* The refusal contradicts what the member has acknowledged: libraft would
     * move the member's index back, and fail an assertion.  A probe shows
     * whether it was only delayed (loss.c). */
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
            /* It may have caught up under an older release. */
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

/* libraft lets only a voter vote.  But the candidate's log may have this
 * member's promotion, which only an elected leader could send here (Ongaro's
 * thesis, 4.1).  The candidate counts only the votes of its own voters. */
static ht_err receive_as_voter(struct hts_core *core,
                               struct raft_message *message)
{
    struct raft_configuration *conf = &core->raft.configuration;

    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == core->raft.id) {
            int role = conf->servers[i].role;
            ht_err err;

            conf->servers[i].role = RAFT_VOTER;
            err = receive(core, message); /* a vote changes no configuration */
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

    /* A candidate that is not in our configuration may be in a newer one, so it
     * may get our vote; but it must not unseat a leader. */
    if (!member && hts_core_is(core, RAFT_LEADER)) {
        return tell_removed(core, node, wire);
    }
    /* libraft answers a pre-vote with the term of the request.  A candidate
     * with an old term and the longest log would then never learn the present
     * term, and never be elected.  So tell it. */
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

    /* Only a candidate knows whether it is in a pre-vote; libraft reads that in
     * any state. */
    if (!hts_core_is(core, RAFT_CANDIDATE) || !is_member(core, wire->from)) {
        return HT_OK;
    }
    /* A vote for a term that was never requested cannot be honest. */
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

/* ---- our own ------------------------------------------------------------- */

/* A node that waits to be added is told the secret of the group that wants it,
 * and answers when the secret is on disk.  If several groups ask, the last one
 * gets the node. */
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

    /* Do not confirm another term: somebody else may lead by now. */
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

/* An honest member is never this many elections ahead.  Without the limit, one
 * message could use up all terms. */
#define TERMS_AHEAD_MAX ((uint64_t)1 << 32)

/* Whether the sender knows the group's secret.  The name of its node does not
 * tell, because a member may hear from a leader that is not in its
 * configuration yet.  Two kinds of messages come from nodes that do not know
 * the secret: the one that offers it, and the answer of a member of another
 * group. */
static bool is_ours(const struct hts_core *core, const struct hts_wire *wire)
{
    return wire->kind == HTI_WIRE_HELLO ||
           (wire->kind == HTI_WIRE_HELLO_ACK && wire->group != 0 &&
            wire->group != core->meta.group) ||
           hts_wire_is_proven(wire, core->meta.secret);
}

/* Whether the message is really from its sender, and for this member and
 * group. */
static bool admit(const struct hts_core *core,
                  const char *node,
                  const struct hts_wire *wire)
{
    const struct raft_server *server =
        hts_conf_by_id(&core->raft.configuration, wire->from);
    /* A member that is being added still reads old configurations, in which the
     * leader may have the name that it had as the only member. */
    bool knows_names = is_member(core, core->meta.id);

    /* No other member can be on our own node. */
    if (wire->from == core->meta.id || strcmp(node, core->node) == 0 ||
        wire->term > core->raft.current_term + TERMS_AHEAD_MAX ||
        (knows_names && server != NULL && strcmp(server->address, node) != 0) ||
        !is_ours(core, wire)) {
        return false;
    }
    if (wire->kind == HTI_WIRE_HELLO || wire->kind == HTI_WIRE_HELLO_ACK) {
        return wire->to == 0 || wire->to == core->meta.id;
    }
    if (wire->to != core->meta.id || wire->group == 0) {
        return false;
    }
    if (core->meta.group == 0) {
        /* This node waits to be added, so only a leader's messages count. */
        return wire->kind == HTI_WIRE_APPEND || wire->kind == HTI_WIRE_PIECE;
    }
    return wire->group == core->meta.group;
}

/* Notes when a member was last heard, for the status.  A new member takes the
 * place of the one that has been silent longest. */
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

/* Returns whether a refused message may be logged now.  Any node can cause
 * that, so it happens at most once a minute. */
static bool may_log(struct hts_core *core, struct hts_when now)
{
    if (now.us < core->quiet_until_us) {
        return false;
    }
    core->quiet_until_us = now.us + QUIET_US;
    return true;
}

static ht_err refuse_unread(struct hts_core *core,
                            struct hts_when now,
                            const char *node,
                            ht_bytes bytes)
{
    const uint8_t *version = bytes.data;

    if (bytes.len > 0 && *version != HTI_WIRE_VERSION && may_log(core, now)) {
        hts_core_say(core, HT_LOG_WARN, "HT-RAFT-REFUSED",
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
        !is_ours(core, wire) && may_log(core, now)) {
        hts_core_say(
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
        return refuse_unread(core, now, node, bytes);
    }
    if (!admit(core, node, &wire)) {
        return refuse_sender(core, now, node, &wire);
    }
    err = hts_core_event(core, now);
    /* These two are admitted without a proof of the group's secret. */
    if (wire.kind != HTI_WIRE_HELLO && wire.kind != HTI_WIRE_HELLO_ACK) {
        *ret_from = is_member(core, wire.from) ? wire.from : 0;
        note_heard(core, wire.from);
    }
    if (err == HT_OK) {
        err = dispatch(core, node, &wire);
    }
    return err == HT_OK ? hts_core_settle(core) : err;
}
