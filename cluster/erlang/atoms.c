/* SPDX-License-Identifier: Apache-2.0 */
/* atoms.c - limits the number of distinct atoms (interned names) that this node
 * sends to Erlang nodes.
 *
 * An Erlang node creates every atom that it receives and never frees one.  By
 * default it crashes on reaching 1,048,576 atoms.  We therefore charge each new
 * atom, once, to the budget of whoever chose its text, such as the program or
 * an unauthenticated client (enum hti_erl_budget).  A party that has exhausted
 * its budget can still use any atom that was sent before, and the other parties
 * are unaffected. */
#include "cluster/erlang/erlang.h"

static const uint32_t budgets[HTI_ERL_BUDGETS] = {
    [HTI_ERL_BY_PROGRAM] = 1u << 16,         [HTI_ERL_BY_USER] = 1u << 14,
    [HTI_ERL_BY_UNAUTHENTICATED] = 1u << 12, [HTI_ERL_BY_RELAY] = 1u << 14,
    [HTI_ERL_BY_GROUP] = 1u << 14,           [HTI_ERL_BY_TERM] = 1u << 17,
};

/* Returns the table key for an atom.  A short atom is stored in the key itself.
 * A long one is hashed, partly with a secret key, so that an attacker cannot
 * craft different atoms that collide and are charged only once. */
static struct hti_erl_key key_of(ht_bytes atom)
{
    uint64_t words[2] = {};

    if (atom.len >= sizeof words) {
        return HTI_ERL_KEY(ATOM, hti_erl_name_pid(atom),
                           hti_hash(atom.data, atom.len));
    }
    *(uint8_t *)mempcpy(words, atom.data, atom.len) = 1;
    return HTI_ERL_KEY(ATOM, words[0], words[1]);
}

ht_err
hti_erl_atom(struct hti_cluster *c, ht_bytes atom, enum hti_erl_budget budget)
{
    struct hti_erl_cluster *erl = c->erl;

    if (atom.len == 0 || hti_erl_get(&erl->table, key_of(atom), NULL)) {
        return HT_OK;
    }
    if (!hti_term_is_atom(atom)) {
        return HT_EINVAL;
    }
    if (erl->atoms[budget]++ >= budgets[budget]) {
        return HT_EBUSY;
    }
    return hti_erl_put(&erl->table, key_of(atom), "", 0);
}

ht_err hti_erl_reserve(void *arg, const char *atom, ht_atom_source source)
{
    return hti_erl_atom(arg, hti_bytes_of(atom), (enum hti_erl_budget)source);
}

ht_err hti_erl_reserve_usual(struct hti_cluster *c)
{
    static const char *const usual[] = {"ok",  "error", "true", "false",
                                        "nil", "yes",   "alias"};
    ht_err err = HT_OK;

    for (size_t i = 0; i < sizeof usual / sizeof *usual && err == HT_OK; i++) {
        err = hti_erl_reserve(c, usual[i], HT_ATOM_PROGRAM);
    }
    return err;
}
