/* SPDX-License-Identifier: Apache-2.0 */
/* absence.c - explains why a message has found no receiver (absence.h). */
#include "actor/send/absence.h"

#include <string.h>

#include "actor/event/enter.h"
#include "actor/registry/directory.h"
#include "base/data/bytes.h"
#include "base/text/utf8.h"

#define REASONS_MAX 64
#define REASON_SIZE 224
#define ALONE       "no other node is connected"

/* Returns a copy that lasts as long as the process, or the fallback if there
 * have been too many different texts. */
static const char *intern(const char *text, const char *fallback)
{
    static char texts[REASONS_MAX][REASON_SIZE];
    static struct hti_spin lock;
    size_t i = 0;

    hti_spin_lock(&lock);
    while (i < REASONS_MAX && texts[i][0] != '\0' &&
           strcmp(texts[i], text) != 0) {
        i++;
    }
    if (i < REASONS_MAX && texts[i][0] == '\0') {
        memcpy(texts[i], text, strlen(text) + 1);
    }
    hti_spin_unlock(&lock);
    return i < REASONS_MAX ? texts[i] : fallback;
}

static void note_member(const char *name, void *found)
{
    (void)name;
    *(bool *)found = true;
}

static bool is_alone(ht_node *node)
{
    bool found = false;

    if (node->remote == NULL || node->remote->each_node == NULL ||
        node->subprocess != NULL) {
        return false;
    }
    node->remote->each_node(node->remote_arg, note_member, &found);
    return !found;
}

HTI_RARE const char *
hti_why_unlinked(ht_node *node, ht_err err, const ht_dest *to)
{
    const struct hti_remote_ops *remote = node->remote;
    char name[HTI_NAME_BYTES_MAX + 1] = "", last[REASON_SIZE];
    char reason[REASON_SIZE];
    const char *peer = to->node;
    bool alone;

    if ((err != HT_ENOCONN &&
         (err != HT_ENOPROC || to->ref.node != 0 || peer != NULL)) ||
        remote == NULL || remote->last_dial_error == NULL) {
        return "";
    }
    alone = is_alone(node);
    if (err == HT_ENOPROC && !alone) {
        return "";
    }
    if (to->ref.node != 0) {
        remote->name_node(node->remote_arg, to->ref.node, name, sizeof(name));
        peer = name;
    }
    err = remote->last_dial_error(node->remote_arg, peer, last, sizeof(last));
    if (err == HT_OK || err == HT_ENOPROC) {
        return "";
    }
    (void)hti_utf8_format(reason, sizeof(reason),
                          "%s; the last attempt to connect ended with: %s",
                          alone ? ALONE : "the node is not connected", last);
    return intern(reason, ht_strerror(err));
}

/* Hardtack's own actors expect to be alone at first, and so do entities. */
static bool expects_company(ht_node *node, const char *name)
{
    const ht_actor *self = hti_caller(node);

    return name != NULL && strchr(name, '/') == NULL &&
           !hti_begins(name, HTI_SYSTEM_PREFIX) &&
           (self == NULL || (self->flags & HTI_ACTOR_SYSTEM) == 0);
}

static bool dials_nobody(ht_node *node)
{
    char last[REASON_SIZE];

    return node->remote->last_dial_error != NULL &&
           node->remote->last_dial_error(node->remote_arg, NULL, last,
                                         sizeof(last)) == HT_ENOPROC;
}

const char *hti_explain_absence(ht_node *node, ht_err err, const ht_dest *to)
{
    const char *name = to->name != NULL ? to->name : to->group;
    const char *why;

    if (err != HT_ENOPROC && err != HT_ENOCONN) {
        return "";
    }
    if (err == HT_ENOCONN && to->node != NULL &&
        strchr(to->node, '@') == NULL) {
        return HTI_NODE_LACKS_HOST;
    }
    why = hti_why_unlinked(node, err, to);
    if (!expects_company(node, name) || !is_alone(node)) {
        return why;
    }
    if (err == HT_ENOPROC && dials_nobody(node)) {
        why = "the actor has ended or was never started, and " ALONE;
    } else if (why[0] == '\0') {
        why = ALONE "; ht_connect() and ht_config.peers do not wait for the "
                    "link, but ht_connect_wait() does";
    }
    if (!atomic_exchange(&node->has_told_alone, true)) {
        hti_log(&node->log, HT_LOG_WARN, "HT-NODE-ALONE",
                "to=\"%s\" text=\"%s\"", name, why);
    }
    return why;
}
