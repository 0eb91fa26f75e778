/* SPDX-License-Identifier: Apache-2.0 */
/* pg_in.c - handles the messages in which pg, Erlang's process group module,
 * announces the group members on an Erlang node.
 *
 * There is no way to tell pg how much we are willing to store or process, so
 * exceeding a limit never closes the connection.  Instead, we omit members or
 * ignore messages, and later request the full member list of the affected scope
 * (pg's namespace of groups) again. */
#include "base/os/locked.h"
#include "base/text/utf8.h"
#include "cluster/erlang/pg.h"

#define BATCH_MAX 256
/* The maximum number of discover and sync messages that we handle per scope per
 * second.  A message of a few bytes can make us process a million members. */
#define SYNCS_MAX 32
/* How long to wait before asking again for members that we had to omit. */
#define RETRY_MS 30000

/* A batch of joins or leaves for one group, which are applied to the directory
 * together. */
struct batch {
    struct hti_link *link;
    struct hti_erl_scope *scope;
    char group[HTI_NAME_BUF]; /* "" if the group is not mirrored */
    bool joined;
    size_t count;
    uint64_t pids[BATCH_MAX];
};

static void
batch_init(struct batch *b, struct hti_link *link, struct hti_erl_scope *scope)
{
    b->link = link;
    b->scope = scope;
    b->group[0] = '\0';
    b->joined = false;
    b->count = 0;
}

/* Schedules a full exchange of members after RETRY_MS, unless one is already
 * pending. */
static void schedule_resync(struct batch *b)
{
    struct hti_erl_scope *scope = b->scope;

    if (scope->again.peer == 0) {
        scope->again.peer = scope->peer;
        scope->again.due_ms = b->link->now_ms + RETRY_MS;
        scope->again.has_version = scope->has_version;
    }
}

/* Applies the batched joins or leaves to the directory, and empties the
 * batch. */
static void flush(struct batch *b)
{
    struct hti_link *link = b->link;

    if (b->count > 0 && link->failed == HT_OK) {
        const struct hti_announcer by = hti_link_announcer(link);
        ht_err err = hti_rt_group_remote(link->cluster->node, &by, b->joined,
                                         b->scope->used->name, b->group,
                                         b->pids, b->count);

        b->scope->has_joined |= b->joined;
        if (err == HT_ETOOBIG) {
            b->scope->is_partial = true;
            hti_link_left_out(link, "group memberships");
        } else {
            link->failed = err;
        }
        /* A leave frees up space for members that we had to omit. */
        if (!b->joined && b->scope->is_partial) {
            schedule_resync(b);
        }
    }
    b->count = 0;
}

static void batch_add(struct batch *b, bool joined, uint64_t pid)
{
    if (b->count == BATCH_MAX || b->joined != joined) {
        flush(b);
    }
    b->joined = joined;
    b->pids[b->count++] = pid;
}

/* Applies the rate limit for operations that process all of a scope's members.
 * Returns true if one may run now.  Otherwise, schedules a full exchange with
 * the process `peer` for the next second. */
static bool may_sync(struct batch *b, uint64_t peer, bool has_version)
{
    struct hti_erl_scope *scope = b->scope;

    if (b->link->now_ms >= scope->second_ms + 1000) {
        scope->second_ms = b->link->now_ms;
        scope->syncs = 0;
    }
    if (scope->syncs < SYNCS_MAX) {
        scope->syncs++;
        return true;
    }
    scope->again.peer = peer;
    scope->again.due_ms = scope->second_ms + 1000;
    scope->again.has_version = has_version;
    return false;
}

/* ---- parsing ------------------------------------------------------------- */

/* Reads a group name and converts it to its Hardtack form: the binary
 * <<"workers">> becomes "workers", and the atom workers becomes ":workers".
 * Returns false if the term is not a valid group name here. */
static bool read_name(ht_term_reader *r, char ret_group[HTI_NAME_BUF])
{
    ht_term_reader term = *r;
    char atom[HTI_NAME_BUF];
    ht_bytes text;

    (void)ht_term_read_raw(r);
    if (ht_term_peek(&term) != HT_TERM_ATOM) {
        text = ht_term_read_binary(&term);
        return hti_erl_name(text, ret_group) && ret_group[0] != ':' &&
               hti_utf8_valid(text.data, text.len);
    }
    text = ht_term_read_atom(&term);
    if (text.len >= HTI_NAME_BYTES_MAX || !hti_erl_name(text, atom)) {
        return false;
    }
    ret_group[0] = ':';
    memcpy(ret_group + 1, atom, text.len + 1);
    return true;
}

/* Reads a group name and starts a new batch for it.  If the name is invalid, or
 * the peer may not join the group, its members will be ignored. */
static void read_group(struct batch *b, ht_term_reader *r)
{
    struct hti_link *link = b->link;

    flush(b);
    if (!read_name(r, b->group)) {
        hti_link_dropped(link, "group name is not one here");
        b->group[0] = '\0';
    } else if (!hti_rt_may_join(link->cluster->node, &link->rights,
                                b->scope->used->name, b->group)) {
        hti_link_denied(link, "join", b->group);
        b->group[0] = '\0';
    }
}

static bool can_continue(const struct batch *b, const ht_term_reader *r)
{
    return r->err == HT_OK && b->link->failed == HT_OK;
}

/* Reads a pid or a list of pids, and adds them to the batch as joins or leaves.
 * Returns the number of pids in the term. */
static size_t read_pids(struct batch *b, ht_term_reader *r, bool joined)
{
    bool is_list = hti_term_tag(r) != HTI_TAG_PID;
    size_t n = is_list ? ht_term_read_list(r) : 1;

    for (size_t i = 0; i < n && can_continue(b, r); i++) {
        struct hti_term_pid pid = hti_term_read_pid(r);

        if (r->err == HT_OK && b->group[0] != '\0' &&
            hti_erl_learn_pid(b->link, &pid)) {
            batch_add(b, joined, pid.pid);
        }
    }
    if (is_list) {
        ht_term_read_nil(r);
    }
    return n;
}

/* Reads the membership changes for several groups.  If `width` is 2, the term
 * is either a list of {Group, Joined} or a map from Group to Joined.  If
 * `width` is 3, it is a list of {Group, Joined, Left}. */
static void read_groups(struct batch *b, ht_term_reader *r, size_t width)
{
    bool is_map = width == 2 && hti_term_tag(r) == HTI_TAG_MAP;
    size_t n = is_map ? ht_term_read_map(r) : ht_term_read_list(r);

    for (; n > 0 && can_continue(b, r) &&
           (is_map || ht_term_read_tuple(r) == width);
         n--) {
        read_group(b, r);
        (void)read_pids(b, r, true);
        if (width == 3) {
            (void)read_pids(b, r, false);
        }
    }
}

/* ---- message handlers (sender's pid already read) ------------------------ */

/* Replaces all of the peer's members in the scope with those listed in `r`.  If
 * `r` is NULL, they are all removed. */
static void replace_all(struct batch *b, ht_term_reader *r)
{
    ht_node *node = b->link->cluster->node;
    bool sweeps = b->scope->has_joined;

    b->scope->has_joined = b->scope->is_partial = false;
    if (sweeps) {
        hti_rt_scope_reset(node, b->link->handle, b->scope->used->name);
    }
    if (r != NULL) {
        read_groups(b, r, 2);
        flush(b);
    }
    if (sweeps) {
        hti_rt_scope_sweep(node, b->link->handle, b->scope->used->name);
    }
}

/* Records the pid `peer` (0 for none) as the process that now runs this scope
 * on the remote node.  If that is a change, removes the previous process's
 * members and returns true. */
static bool set_peer_process(struct batch *b, uint64_t peer)
{
    bool is_new = b->scope->peer != peer;

    if (is_new) {
        /* Cancel any exchange of member lists that was postponed for a
         * different process, since running it would make that process the
         * scope's current one again. */
        if (peer != 0 && b->scope->again.peer != peer) {
            b->scope->again.peer = 0;
        }
        replace_all(b, NULL);
        hti_erl_scope_set_process(b->link, b->scope, peer);
    }
    return is_new;
}

static void on_discover(struct batch *b, uint64_t peer, bool has_version)
{
    if (may_sync(b, peer, has_version)) {
        hti_erl_scope_send_members(b->link, b->scope, has_version,
                                   set_peer_process(b, peer));
    }
}

static void
on_sync(struct batch *b, uint64_t peer, bool has_version, ht_term_reader *r)
{
    if (!may_sync(b, peer, has_version)) {
        return;
    }
    (void)set_peer_process(b, peer);
    replace_all(b, r);
    if (b->link->failed == HT_OK &&
        strcmp(b->scope->used->name, HT_SCOPE_DEFAULT) == 0) {
        hti_erl_groups_known(b->link);
    }
}

/* Handles {leave, Self, Pids, Groups}.  pg lists either several pids or several
 * groups, but not both.  If a message does list both, we stop after the first
 * group, because the work would grow with their product. */
static void on_leave(struct batch *b, ht_term_reader *r)
{
    const ht_term_reader first = *r;
    size_t pids = 0;

    (void)ht_term_read_raw(r);
    for (size_t n = ht_term_read_list(r);
         n > 0 && pids <= 1 && can_continue(b, r); n--) {
        ht_term_reader again = first;

        read_group(b, r);
        pids = read_pids(b, &again, false);
    }
}

static void on_message(struct batch *b, ht_term_reader *r)
{
    size_t width = ht_term_read_tuple(r);
    ht_bytes name = ht_term_read_atom(r);
    struct hti_term_pid from = hti_term_read_pid(r);
    bool is_known = from.pid == b->scope->peer;

    if (r->err != HT_OK || from.pid == 0 ||
        !hti_erl_is_of(b->link->erl->peer, &from)) {
        hti_link_dropped(b->link, "no message of pg");
    } else if (hti_erl_is(name, "discover")) {
        on_discover(b, from.pid, width > 2);
    } else if (hti_erl_is(name, "sync") ||
               (hti_erl_is(name, "local_data") && ht_term_read_u64(r) > 0)) {
        on_sync(b, from.pid, !hti_erl_is(name, "sync"), r);
    } else if (is_known && hti_erl_is(name, "join")) {
        read_group(b, r);
        (void)read_pids(b, r, true);
    } else if (is_known && hti_erl_is(name, "leave")) {
        on_leave(b, r);
    } else if (is_known && hti_erl_is(name, "update")) {
        read_groups(b, r, 3);
    }
    flush(b);
}

/* Returns whether this is a discover message sent to a registered name.  It is
 * the only pg message that is addressed by name rather than by pid. */
static bool is_discover(const struct hti_erl_control *m, ht_term_reader r)
{
    return m->to.name.data != NULL && ht_term_read_tuple(&r) >= 2 &&
           ht_term_match_atom(&r, "discover") &&
           hti_term_read_pid(&r).pid == m->from.pid.pid && r.err == HT_OK;
}

bool hti_erl_pg_inbound(struct hti_link *link, const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);
    uint64_t pid = m->to.pid.pid;
    struct batch b;
    bool is_sync;

    HTI_ASSERT_LOCKED(&link->lock);
    if (is_discover(m, r)) {
        /* Record that the peer has this scope before we look the scope up,
         * because a local actor may start using it at this very moment. */
        pid = hti_erl_name_pid(m->to.name);
        if (hti_erl_put(&link->erl->table, HTI_ERL_KEY(OFFER, pid, 0), "", 0) !=
            HT_OK) {
            hti_link_left_out(link, "scopes of groups");
        }
    } else if ((pid & HTI_ERL_PID_VIRTUAL) == 0 ||
               !hti_erl_is_of(link->erl->self, &m->to.pid)) {
        return false;
    }
    batch_init(&b, link, hti_erl_scope_get(link, pid));
    if (b.scope == NULL) {
        return hti_erl_receiver(link, &m->to) == 0;
    }
    is_sync = hti_term_match_tuple(&r, "$gen_cast", 2);
    on_message(&b, &r);
    if (m->is_cut) { /* truncated, so we got only the first members */
        b.scope->is_partial = true;
        hti_link_left_out(link, "group memberships in one message");
    }
    if (m->is_cut && !is_sync) {
        schedule_resync(&b);
    }
    return true;
}

void hti_erl_pg_down(struct hti_link *link, uint64_t scope_pid, uint64_t peer)
{
    struct batch b;

    batch_init(&b, link, hti_erl_scope_get(link, scope_pid));
    if (b.scope != NULL && b.scope->peer == peer) {
        (void)set_peer_process(&b, 0);
    }
}

/* Performs the postponed exchanges of member lists that are now due.  The
 * remote scope process may have exited since an exchange was postponed.  In
 * that case set_peer_process() briefly records it as current again, but the new
 * monitor on it then fires and removes it. */
void hti_erl_pg_tick(struct hti_link *link)
{
    struct hti_erl_scope *scope = link->erl->scopes;
    struct batch b;

    for (; scope != NULL; scope = scope->hh.next) {
        uint64_t peer = scope->again.peer;

        if (peer != 0 && link->now_ms >= scope->again.due_ms) {
            scope->again.peer = 0;
            batch_init(&b, link, scope);
            (void)set_peer_process(&b, peer);
            hti_erl_scope_send_members(link, scope, scope->again.has_version,
                                       true);
        }
    }
    hti_erl_scopes_discover(link);
}
