/* SPDX-License-Identifier: Apache-2.0 */
/* answer.c - sends the replies to calls that an Erlang node has made to this
 * node's actors.  For each call, we remember which Erlang process is waiting
 * and which reply format it expects: that of gen_server (Erlang's server
 * processes), of erpc (its remote function calls), or of rex (the server that
 * the command-line program erl_call talks to). */
#include "cluster/erlang/erlang.h"
#include "cluster/flow/flow.h"

/* The maximum number of bytes that we store per call in order to echo them back
 * in the reply.  They need a limit of their own because they are not charged to
 * any mailbox. */
#define ECHO_BYTES_MAX 4096
/* The maximum size of the Module, Function and Args that we report in an
 * exception's stack trace.  Larger ones are left out. */
#define TRACE_BYTES_MAX 256
#define IMPOSSIBLE      "the reply has an impossible pid, port or reference"

/* What we need in order to reply to one call from Erlang.  The call's
 * hti_origin.tag points to this struct. */
struct caller {
    /* The operation that carries the reply: SEND or ALIAS_SEND for gen_server,
     * DOWN for erpc, and SEND for rex.  SPAWN means that we ask the peer to
     * forward the reply, in which case the stored tag is the whole {Pid, Tag}
     * tuple. */
    enum hti_erl_op op;
    bool is_rex;
    /* The caller's monitor, with the node name cleared. */
    struct hti_term_reference ref;
    uint64_t spawned; /* the virtual pid whose exit erpc is waiting for */
    size_t tag_len, trace_len;
    /* The tag, followed by Module, Function and Args for a stack trace. */
    uint8_t echo[];
};

static uint64_t caller_new(const struct caller *model, const void *echo)
{
    size_t len = model->tag_len + model->trace_len;
    struct caller *caller =
        len <= ECHO_BYTES_MAX ? hti_alloc(sizeof *caller + len) : NULL;

    if (caller != NULL) {
        *caller = *model;
        caller->ref.node = (ht_bytes){};
        memcpy(caller->echo, echo, len);
    }
    return (uintptr_t)caller;
}

/* Works out from a gen_server call's tag whether to reply to an alias or to the
 * caller's pid.  The tag may be [alias | Ref], [[alias | Ref] | Label], Ref, or
 * any other term.  We use the alias if there is one, because Erlang then
 * discards a reply that arrives too late. */
static void read_tag(ht_bytes tag, ht_bytes node, struct caller *caller)
{
    ht_term_reader r = ht_term_of_bytes(tag.data, tag.len);
    bool is_alias;

    for (unsigned i = 0; i < 2 && hti_term_tag(&r) == HTI_TAG_LIST; i++) {
        (void)ht_term_read_list(&r);
    }
    is_alias = ht_term_match_atom(&r, "alias");
    caller->ref = hti_term_read_reference(&r);
    caller->op =
        is_alias && r.err == HT_OK && hti_bytes_equal(caller->ref.node, node)
            ? HTI_ERL_ALIAS_SEND
            : HTI_ERL_SEND;
    caller->tag_len = tag.len;
}

uint64_t
hti_erl_caller(struct hti_link *link, ht_term_reader *r, ht_ref *ret_caller)
{
    const ht_term_reader begin = *r;
    size_t count = ht_term_read_tuple(r);
    struct hti_term_pid pid = hti_term_read_pid(r);
    ht_bytes tag = ht_term_read_raw(r);
    const ht_ref forwarder = *ret_caller;
    struct caller caller = {.spawned = 0};

    if (count != 2 || r->err != HT_OK) {
        return 0;
    }
    /* The caller may be on a third node, if a process on the peer has forwarded
     * its call.  In that case we validate the tag, since the third node must
     * not be sent one that it cannot decode.  If we are not connected to that
     * node, the reply goes back through the peer. */
    if (hti_erl_is_of(link->erl->peer, &pid)) {
        *ret_caller = (ht_ref){link->handle, pid.pid};
    } else if (hti_term_check(tag) != HT_OK ||
               hti_rt_pid_in(link->cluster->node, pid.node, pid.creation,
                             pid.pid, ret_caller) != HT_OK) {
        return 0;
    } else if (!hti_rt_is_erlang(link->cluster->node, ret_caller->node)) {
        *ret_caller = forwarder;
        caller =
            (struct caller){.op = HTI_ERL_SPAWN, .tag_len = r->at - begin.at};
        return forwarder.node != 0 && !hti_erl_link_is_plain(link)
                   ? caller_new(&caller, begin.data + begin.at)
                   : 0;
    }
    read_tag(tag, pid.node, &caller);
    return caller_new(&caller, tag.data);
}

/* Returns the encoded length of the next three terms (Module, Function and
 * Args), or 0 if they are malformed or too large for a stack trace. */
static size_t trace_len_of(const ht_term_reader *r)
{
    ht_term_reader trace = *r;

    (void)ht_term_read_atom(&trace);
    (void)ht_term_read_atom(&trace);
    (void)ht_term_read_raw(&trace);
    return trace.err == HT_OK && trace.at - r->at <= TRACE_BYTES_MAX
               ? trace.at - r->at
               : 0;
}

uint64_t hti_erl_rpc_caller(const struct hti_erl_control *spawned,
                            ht_term_reader *r)
{
    bool has_ref = hti_term_tag(r) == HTI_TAG_REFERENCE;
    ht_bytes res = ht_term_read_raw(r);
    const struct caller caller = {.op = HTI_ERL_DOWN,
                                  .ref = spawned->ref,
                                  .spawned = spawned->from.pid.pid,
                                  .tag_len = res.len,
                                  .trace_len = trace_len_of(r)};

    return has_ref && r->err == HT_OK ? caller_new(&caller, res.data) : 0;
}

uint64_t
hti_erl_rex_caller(struct hti_link *link, ht_term_reader *r, ht_ref *ret_caller)
{
    size_t count = ht_term_read_tuple(r);
    const struct hti_term_pid pid = hti_term_read_pid(r);
    struct caller caller = {.op = HTI_ERL_SEND, .is_rex = true};

    if (count != 2 || !hti_term_match_tuple(r, "call", 5) ||
        !hti_erl_is_of(link->erl->peer, &pid)) {
        return 0;
    }
    *ret_caller = (ht_ref){link->handle, pid.pid};
    caller.trace_len = trace_len_of(r);
    return caller_new(&caller, r->data + r->at);
}

/* ---- replies ------------------------------------------------------------- */

/* Writes the two terms that describe an exception: Reason, and the stack trace
 * [{Module, Function, Args, []}].  A missing actor, a missing method, and a
 * call that was denied without a reason all yield `undef`.  That way, the peer
 * cannot tell what does not exist from what it is not allowed to call. */
static void write_exception(ht_term *t,
                            const struct caller *caller,
                            ht_err err,
                            const char *reason)
{
    if (err == HT_ENOPROC || err == HT_ENOVARIANT ||
        (err == HT_EDENIED && reason[0] == '\0')) {
        ht_term_atom(t, "undef");
    } else {
        (void)hti_term_of_result(t, err, reason, (ht_bytes){});
    }
    if (caller->trace_len > 0) {
        ht_term_list(t, 1);
        ht_term_tuple(t, 4);
        ht_term_raw(
            t, (ht_bytes){caller->echo + caller->tag_len, caller->trace_len});
        ht_term_nil(t);
    }
    ht_term_nil(t);
}

static bool is_gen_server_call(const struct caller *caller)
{
    return caller->op != HTI_ERL_DOWN && !caller->is_rex;
}

/* Writes the part of the reply that follows the tag.  Its format depends on the
 * kind of caller:
 *
 *   gen_server   Reply
 *   erpc         return, Value     or  error, Reason, Stack
 *   rex          Value             or  {badrpc, {'EXIT', {Reason, Stack}}} */
static void
write_result(ht_term *t, const struct caller *caller, const ht_reply *reply)
{
    const ht_bytes data = {reply->data, reply->len};

    if (is_gen_server_call(caller)) {
        hti_term_of_answer(t, reply->err, reply->reason, data);
        return;
    }
    if (!caller->is_rex) {
        ht_term_atom(t, reply->err == HT_OK ? "return" : "error");
    } else if (reply->err != HT_OK) {
        ht_term_tuple(t, 2);
        ht_term_atom(t, "badrpc");
        ht_term_tuple(t, 2);
        ht_term_atom(t, "EXIT");
        ht_term_tuple(t, 2);
    }
    if (reply->err == HT_OK) {
        (void)hti_term_of_result(t, HT_OK, "", data);
    } else {
        write_exception(t, caller, reply->err, reply->reason);
    }
}

/* Writes the complete payload of a reply to `t`.  If the peer has to forward
 * the reply, the payload is a request to run gen_server:reply/2. */
static void write_answer(struct hti_link *link,
                         struct hti_erl_control *m,
                         ht_term *t,
                         const struct caller *caller,
                         const ht_reply *reply)
{
    size_t at;

    if (caller->op == HTI_ERL_SPAWN) {
        m->ref = hti_erl_reference(link->erl->self, HTI_ERL_FOR_CAST,
                                   ++link->cluster->erl->next_number);
        hti_erl_apply(link, m, t, hti_bytes_of("gen_server"),
                      hti_bytes_of("reply"));
        ht_term_list(t, 2);
    } else {
        ht_term_tuple(t, caller->op != HTI_ERL_DOWN ? 2
                         : reply->err == HT_OK      ? 3
                                                    : 4);
    }
    if (caller->is_rex) {
        ht_term_atom(t, "rex");
    } else {
        ht_term_raw(t, (ht_bytes){caller->echo, caller->tag_len});
    }
    at = t->len;
    write_result(t, caller, reply);
    /* Check the result with hti_erl_admit(), which also lets the peer send to
     * any local actor whose pid appears in it.  The echoed tag is left out, or
     * the peer could gain access to any actor just by putting its pid in a
     * tag. */
    if (reply->err == HT_OK && t->err == HT_OK) {
        t->err = hti_erl_admit(link, (ht_bytes){t->data + at, t->len - at},
                               HTI_ERL_BY_TERM, true);
    }
    if (caller->op == HTI_ERL_SPAWN) {
        ht_term_nil(t);
        ht_term_nil(t);
    }
}

/* Encodes and queues a reply.  A successful reply is subject to the outbox's
 * reply budget, which leaves space for the error that replaces it if it does
 * not fit. */
static ht_err push_answer(struct hti_link *link,
                          const struct hti_origin *origin,
                          const struct caller *caller,
                          const ht_reply *reply)
{
    struct hti_erl_control m = {
        .op = caller->op,
        .from = hti_erl_actor(link, caller->spawned != 0 ? caller->spawned
                                                         : origin->to),
        .to = hti_erl_pid(link->erl->peer, origin->caller.pid),
        .ref = caller->ref,
    };
    uint64_t pair = hti_pair(link->cluster, origin->to, origin->caller.pid);
    uint8_t room[HTI_ERL_STACK_BYTES];
    ht_term t = HTI_TERM_ON(room);

    if (reply->err == HT_OK &&
        hti_exceeds_budget(link->outbox, reply->len, pair, HTI_BUDGET_REPLY)) {
        return HT_EBUSY;
    }
    m.ref.node = link->erl->peer.name;
    write_answer(link, &m, &t, caller, reply);
    if (reply->err == HT_OK || t.err != HT_OK) {
        return hti_erl_offer(link, &m, &t, pair, HTI_BUDGET_REPLY);
    }
    hti_erl_push(link, &m, &t, pair);
    return HT_OK;
}

/* Returns whether the caller's monitor reports the error, in which case no
 * reply is needed.  (An Erlang caller monitors the actor that it calls.)  The
 * monitor fires by itself if the actor has ended, and has already fired if the
 * peer is not allowed to reach the actor.  If there was no such actor, we fire
 * it here. */
static bool monitor_reports_error(struct hti_link *link,
                                  const struct hti_origin *origin,
                                  const struct caller *caller,
                                  ht_err err)
{
    const ht_ref actor = {HTI_LOCAL_HANDLE, origin->to};
    uint64_t watcher = origin->caller.pid,
             id = hti_erl_monitor_id(&caller->ref);
    bool watches =
        hti_erl_get(&link->erl->table, HTI_ERL_KEY(WATCH, watcher, id), NULL);
    bool has_ended = actor.pid != 0 && !ht_is_alive(link->cluster->node, actor);

    if (err == HT_ENOPROC && !has_ended) {
        hti_erl_noproc(link, watcher, id);
    }
    return err == HT_ENOPROC || (err == HT_EDENIED && !watches) ||
           (err == HT_EFAILED && has_ended && watches);
}

/* Sends a reply, unless the caller's monitor already reports the error.  If the
 * reply cannot be queued, an error is sent in its place. */
static void answer(struct hti_link *link,
                   const struct hti_origin *origin,
                   const struct caller *caller,
                   ht_reply reply)
{
    ht_err err = reply.err != HT_OK && is_gen_server_call(caller) &&
                         monitor_reports_error(link, origin, caller, reply.err)
                     ? HT_OK
                     : push_answer(link, origin, caller, &reply);

    if (err != HT_OK) {
        reply = err == HT_EINVAL
                    ? (ht_reply){.err = HT_EFAILED, .reason = IMPOSSIBLE}
                : err == HT_ETOOBIG
                    ? (ht_reply){.err = err, .reason = ""}
                    : (ht_reply){.err = HT_EFAILED, .reason = HTI_REPLY_LOST};
        (void)push_answer(link, origin, caller, &reply);
    }
}

/* Returns whether the caller's pid and tag may be sent over the link `third`.
 * They need checking because we received them from a different node, which
 * forwarded the call. */
static bool may_send_to_third_node(struct hti_link *third,
                                   const struct hti_origin *origin,
                                   const struct caller *caller)
{
    return hti_erl_check_pid(third, origin->caller.pid) == HT_OK &&
           hti_erl_admit(third, (ht_bytes){caller->echo, caller->tag_len},
                         HTI_ERL_BY_RELAY, false) == HT_OK;
}

void hti_erl_reply(const struct hti_origin *origin,
                   ht_err err,
                   const char *reason,
                   ht_bytes data)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): caller_new() made the tag */
    struct caller *caller = (struct caller *)(uintptr_t)origin->tag;
    const ht_reply reply = {.err = err,
                            .reason = reason != NULL ? reason : "",
                            .data = data.data,
                            .len = data.len};
    struct hti_link *link = origin->link, *third = NULL;

    if (!link->detached && origin->caller.node != link->handle) {
        link = third = hti_link_to(link->cluster, origin->caller.node);
    }
    if (link != NULL && link->erl != NULL && !link->detached &&
        (third == NULL || may_send_to_third_node(third, origin, caller))) {
        answer(link, origin, caller, reply);
    }
    hti_link_unref(third);
    hti_free(caller);
}
