/* SPDX-License-Identifier: Apache-2.0 */
/* ids.c - prevents this node from sending Erlang identifiers (pids, ports and
 * references) that the receiving node cannot decode.
 *
 * An identifier consists of the name of the node that created it, plus some
 * numbers.  An Erlang node accepts any numbers in other nodes' identifiers.
 * However, if an identifier carries the node's own name and its numbers have
 * more bits than the node uses, the node closes the connection.  Anyone who can
 * make us send an Erlang term could therefore break the connection by forging
 * such an identifier.
 *
 * The number of bits depends on the peer's Erlang/OTP release and word size,
 * which the handshake does not reveal.  We find out by asking the peer to
 * decode a pid that is as wide as any release allows.  Until the peer has
 * passed this test, we send it one of its own identifiers only if that fits in
 * the bits that OTP 25 uses, plus any that we have seen the peer use. */
#include "base/os/locked.h"
#include "cluster/erlang/erlang.h"
#include "cluster/health/health.h"

#define BITS(n) ((UINT64_C(1) << (n)) - 1)
#define VERSION 131
/* If HAS_PID is set in a reference's second word, its fourth word holds a pid
 * in the Erlang VM's internal format.  The lowest TAG_BITS bits of that word
 * must then equal PID_TAG. */
#define HAS_PID  (1u << 16)
#define PID_TAG  3
#define TAG_BITS 4

/* The bits that OTP 25 uses in each kind of identifier. */
static const uint64_t narrow[HTI_ERL_IDS] = {
    [HTI_ERL_ID_PID] = BITS(13) << 32 | BITS(15),
    [HTI_ERL_ID_PORT] = BITS(28),
    [HTI_ERL_ID_REFERENCE] = BITS(3) << 32 | BITS(18),
};
/* The bits that we allow once the peer has decoded the widest pid. */
static const uint64_t wide[HTI_ERL_IDS] = {
    [HTI_ERL_ID_PID] = BITS(32) << 32 | BITS(28),
    [HTI_ERL_ID_PORT] = BITS(60),
    [HTI_ERL_ID_REFERENCE] = BITS(5) << 32 | BITS(18),
};

/* Condenses a reference into a value that can be compared with the bit masks.
 * The low 32 bits are the reference's first word, and above them one bit is set
 * for each word that it has.  The top bit is set if the reference contains an
 * invalid pid. */
static uint64_t reference_bits(const struct hti_term_reference *ref)
{
    bool has_bad_pid = ref->count > 3 && (ref->words[1] & HAS_PID) != 0 &&
                       (ref->words[3] & BITS(TAG_BITS)) != PID_TAG;

    return (uint64_t)has_bad_pid << 63 | BITS(ref->count) << 32 | ref->words[0];
}

static enum hti_erl_id kind_of(const struct hti_term_part *part)
{
    return part->tag == HTI_TAG_REFERENCE ? HTI_ERL_ID_REFERENCE
           : part->tag == HTI_TAG_PORT    ? HTI_ERL_ID_PORT
                                          : HTI_ERL_ID_PID;
}

static uint64_t bits_of(const struct hti_term_part *part)
{
    return part->tag == HTI_TAG_REFERENCE ? reference_bits(&part->ref)
                                          : part->id.pid;
}

/* ---- checking ----------------------------------------------------------- */

static ht_err
check(const struct hti_erl_link *erl, enum hti_erl_id kind, uint64_t bits)
{
    /* Read knows_ids before id_bits.  The event loop sets it after updating
     * id_bits, so if it is true, we are sure to see that update. */
    bool is_known = erl->knows_ids;

    if ((bits & ~(narrow[kind] | erl->id_bits[kind])) == 0) {
        return HT_OK;
    }
    return is_known ? HT_EINVAL : HT_ENOCONN;
}

ht_err hti_erl_check_pid(const struct hti_link *link, uint64_t pid)
{
    ht_err err = check(link->erl, HTI_ERL_ID_PID, pid);

    return err == HT_EINVAL ? HT_ENOPROC : err;
}

/* Returns whether the identifier belongs to a third Erlang node, also connected
 * to us, that could not decode it.  If the peer used such an identifier, it
 * would lose its connection to that node. */
static bool third_node_refuses(struct hti_cluster *c,
                               const struct hti_term_part *part)
{
    const struct hti_peer *peer;
    const struct hti_link *link;
    char name[HTI_NAME_BUF];
    bool refuses;

    pthread_mutex_lock(&c->lock);
    peer = hti_erl_name(part->id.node, name) ? hti_peer_find(c, name) : NULL;
    link = peer != NULL && peer->slot != NULL ? peer->slot->link : NULL;
    refuses = link != NULL && link->erl != NULL &&
              hti_erl_is_of(link->erl->peer, &part->id) &&
              check(link->erl, kind_of(part), bits_of(part)) == HT_EINVAL;
    hti_cluster_unlock(c);
    return refuses;
}

ht_err hti_erl_check_id(const struct hti_link *link,
                        const struct hti_term_part *part)
{
    if ((bits_of(part) & ~narrow[kind_of(part)]) == 0 ||
        hti_erl_is_of(link->erl->self, &part->id)) {
        return HT_OK;
    }
    if (hti_erl_is_of(link->erl->peer, &part->id)) {
        return check(link->erl, kind_of(part), bits_of(part));
    }
    return third_node_refuses(link->cluster, part) ? HT_EINVAL : HT_OK;
}

/* ---- learning ----------------------------------------------------------- */

static void learn(struct hti_erl_link *erl, enum hti_erl_id kind, uint64_t bits)
{
    if ((bits & ~erl->id_bits[kind]) != 0) {
        erl->id_bits[kind] |= bits;
    }
}

bool hti_erl_learn_pid(struct hti_link *link, const struct hti_term_pid *pid)
{
    bool is_peers_pid = hti_erl_is_of(link->erl->peer, pid);

    learn(link->erl, HTI_ERL_ID_PID, is_peers_pid ? pid->pid : 0);
    return is_peers_pid;
}

void hti_erl_learn_ids(struct hti_link *link, ht_bytes terms)
{
    struct hti_erl_link *erl = link->erl;
    ht_term_reader r = ht_term_of_bytes(terms.data, terms.len);
    struct hti_term_part part;

    if (erl->is_wide || terms.len == 0 ||
        memmem(terms.data, terms.len, erl->peer.name.data,
               erl->peer.name.len) == NULL) {
        return;
    }
    while (hti_term_tag(&r) != 0) {
        (void)hti_term_read_part(&r, &part);
        if (r.err == HT_OK && hti_erl_is_of(erl->peer, &part.id)) {
            learn(erl, kind_of(&part), bits_of(&part));
        }
    }
}

/* Records the outcome of the test for wide identifiers.  The link becomes ready
 * if the peer's groups are already known. */
static void finish_width_test(struct hti_link *link, bool is_wide)
{
    struct hti_erl_link *erl = link->erl;

    erl->is_wide = is_wide;
    for (enum hti_erl_id kind = 0; is_wide && kind < HTI_ERL_IDS; kind++) {
        learn(erl, kind, wide[kind]);
    }
    erl->knows_ids = true;
    if (erl->knows_groups) {
        hti_link_synced(link);
    }
}

/* Tests whether the peer supports wide identifiers, by calling
 * erlang:binary_to_term/1 on the widest possible pid.  If the call fails, it
 * does so without writing to the log. */
void hti_erl_ask_ids(struct hti_link *link)
{
    const struct hti_erl_process widest =
        hti_erl_pid(link->erl->peer, wide[HTI_ERL_ID_PID]);
    struct hti_erl_control m = {
        .from = hti_erl_actor(link, 0),
        .ref =
            hti_erl_reference(link->erl->self, HTI_ERL_FOR_IDS, link->now_ms)};
    uint8_t room[HTI_ERL_STACK_BYTES];
    ht_term pid = HTI_TERM_ON(room), t = HT_TERM_INIT;

    if (hti_erl_link_is_plain(link)) { /* erl_interface accepts any number */
        finish_width_test(link, true);
        return;
    }
    hti_term_head(&pid, VERSION, 0, 0);
    hti_term_pid(&pid, &widest.pid);
    hti_erl_apply(link, &m, &t, hti_bytes_of("erlang"),
                  hti_bytes_of("binary_to_term"));
    ht_term_format(&t, "[%b]", pid.data, pid.len);
    ht_term_nil(&t);
    hti_erl_push(link, &m, &t, HTI_PAIR_CONTROL);
}

/* Handles the peer's reply to hti_erl_ask_ids().  The payload is {Res, return,
 * Pid} if the peer could decode our test pid, and an error otherwise. */
void hti_erl_ids_answered(struct hti_link *link,
                          const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);

    HTI_ASSERT_LOCKED(&link->lock);
    (void)ht_term_read_tuple(&r);
    (void)hti_term_read_reference(&r);
    finish_width_test(link, ht_term_match_atom(&r, "return"));
}

void hti_erl_groups_known(struct hti_link *link)
{
    link->erl->knows_groups = true;
    if (link->erl->knows_ids) {
        hti_link_synced(link);
    }
}
