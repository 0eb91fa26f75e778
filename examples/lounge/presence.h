/* SPDX-License-Identifier: Apache-2.0 */
/* presence.h - an actor that knows who is online across the cluster, and what
 * each user is doing.  It is built from nothing but groups and monitors, and
 * accepts these messages:
 *
 *   Track  a cast from a local actor, with a line of text about its user
 *   Who    a call, which returns the lines from all nodes
 *
 * Each node runs one presence actor.  After a change, the actor sends all of
 * its node's lines to the others in a Put cast.  Since every Put is a full
 * snapshot, a refused one needs no repair other than sending another later. */
#ifndef PRESENCE_H
#define PRESENCE_H

#include <hardtack.h>
#include <stdlib.h>
#include <string.h>

#define PRESENCE         "presence" /* the actor's name and its group's name */
#define PRESENCE_WAIT_MS 50         /* how long changes are batched */

/* The line of one local session, or all the lines from another node's presence
 * actor.  An entry is removed when its owner ends or the owner's node is
 * lost. */
struct entry {
    struct entry *next;
    ht_ref owner;
    bool is_local;
    char *text;
};

struct presence {
    struct entry *entries;
    bool is_due; /* a timer is running to publish our changes */
};

static struct entry **entry_of(struct presence *p, ht_ref owner)
{
    struct entry **at = &p->entries;

    while (*at != NULL && !ht_ref_equal((*at)->owner, owner)) {
        at = &(*at)->next;
    }
    return at;
}

static void entry_remove(struct entry **at)
{
    struct entry *e = *at;

    *at = e->next;
    free(e->text);
    free(e);
}

/* Returns the lines as one string that the caller must free, or NULL. */
static char *presence_lines(const struct presence *p, bool only_local)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);

    for (const struct entry *e = p->entries; out && e; e = e->next) {
        fputs(e->is_local || !only_local ? e->text : "", out);
    }
    return out != NULL && fclose(out) == 0 ? text : NULL;
}

static ht_err presence_changed(ht_actor *self)
{
    struct presence *p = ht_state(self);
    ht_timer_id timer;

    if (p->is_due) {
        return HT_OK;
    }
    p->is_due = true;
    return ht_timer_start(self, PRESENCE_WAIT_MS, 0, NULL, &timer);
}

/* Sends this node's lines to the other presence actors.  A group cast skips
 * members whose mailboxes are full, so we schedule another attempt if any
 * member was missed.  The others then get the same lines again, which is
 * harmless. */
static ht_err presence_publish(ht_actor *self)
{
    ht_node *node = ht_actor_node(self);
    struct presence *p = ht_state(self);
    const ht_dest all = {.group = PRESENCE, .all = true};
    char *text = presence_lines(p, true);
    ht_err err = text != NULL
                     ? ht_cast_to(node, &all, "Put", text, strlen(text))
                     : HT_ENOMEM;

    free(text);
    p->is_due = false;
    return err && err != HT_ENOPROC ? presence_changed(self) : HT_OK;
}

/* Creates or updates the entry for the sender of `msg`.  The sender is
 * monitored so that its entry can be removed when it ends. */
static ht_err presence_set(ht_actor *self, const ht_msg *msg, bool is_local)
{
    struct entry **at = entry_of(ht_state(self), ht_msg_from(msg));
    ht_bytes text = ht_msg_args(msg);
    ht_monitor_id monitor;

    if (*at == NULL) {
        if (ht_monitor(self, ht_msg_from(msg), &monitor) != HT_OK) {
            /* The sender is not an actor, or its node is gone. */
            return HT_EARGS;
        }
        if ((*at = calloc(1, sizeof(**at))) == NULL) {
            return HT_ENOMEM;
        }
        **at = (struct entry){.owner = ht_msg_from(msg), .is_local = is_local};
    }
    free((*at)->text);
    (*at)->text = strndup(text.len > 0 ? text.data : "", text.len);
    if ((*at)->text == NULL) {
        return HT_ENOMEM;
    }
    return is_local ? presence_changed(self) : HT_OK;
}

static ht_err presence_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    char *text;

    if (strcmp(method, "Track") == 0) {
        return presence_set(self, msg, true);
    }
    if (strcmp(method, "Put") == 0) {
        return ht_ref_equal(ht_msg_from(msg), ht_self(self))
                   ? HT_OK /* ignore our own group cast */
                   : presence_set(self, msg, false);
    }
    if (strcmp(method, "Who") != 0) {
        return HT_ENOVARIANT;
    }
    if ((text = presence_lines(ht_state(self), false)) == NULL) {
        return HT_ENOMEM;
    }
    (void)ht_reply_ok(self, call, text, strlen(text));
    free(text);
    return HT_OK;
}

static ht_err presence_event(ht_actor *self, const ht_event *event)
{
    if (event->kind == HT_EVENT_TIMER) {
        return presence_publish(self);
    }
    if (event->kind == HT_EVENT_DOWN) {
        entry_remove(entry_of(ht_state(self), event->u.down.ref));
    }
    /* Publish our lines again.  Either an entry was just removed, or the group
     * has changed and a new member may need them. */
    return presence_changed(self);
}

static void presence_show(ht_actor *self, FILE *out)
{
    const struct presence *p = ht_state(self);

    for (const struct entry *e = p->entries; e != NULL; e = e->next) {
        fputs(e->text, out);
    }
}

static ht_err presence_init(ht_actor *self, void *arg)
{
    ht_node *node = ht_actor_node(self);
    ht_err err = ht_group_follow(self, HT_SCOPE_DEFAULT, PRESENCE);

    (void)arg;
    if (err == HT_OK) {
        err = ht_group_join(node, NULL, PRESENCE, ht_self(self));
    }
    if (err == HT_OK) {
        ht_set_state(self, calloc(1, sizeof(struct presence)));
    }
    return err == HT_OK && ht_state(self) == NULL ? HT_ENOMEM : err;
}

static void presence_end(ht_actor *self, const ht_exit *why)
{
    struct presence *p = ht_state(self);

    (void)why;
    while (p->entries != NULL) {
        entry_remove(&p->entries);
    }
    free(p);
}

static const ht_behavior presence = {.init = presence_init,
                                     .handle = presence_handle,
                                     .on_event = presence_event,
                                     .terminate = presence_end,
                                     .show = presence_show};

#endif /* PRESENCE_H */
