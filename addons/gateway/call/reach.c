/* SPDX-License-Identifier: Apache-2.0 */
/* reach.c - lists the services that a web client may call.  See reach.h. */
#include "addons/gateway/call/reach.h"

#include <hardtack/entity.h>
#include <hardtack/layer.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/call/op.h"
#include "addons/gateway/client/login.h"
#include "addons/gateway/client/rights.h"
#include "addons/gateway/net/state.h"
#include "base/data/bytes.h"

/* The maximum number of concurrent description requests, and the time limit for
 * all of a list's requests together. */
#define QUESTIONS_MAX    16
#define TOTAL_TIMEOUT_MS 3000

/* A request for the description of one entry. */
struct question {
    struct gw_reach *reach;
    size_t entry;
    ht_ref ref;      /* the actor, or none if requested by name */
    ht_call_id call; /* the pending request, or 0 if this slot is free */
};

struct gw_reach {
    struct gw_client *client;
    /* A snapshot of the client's rights.  The connection may carry other users'
     * requests before the descriptions arrive, which changes the client's
     * token. */
    struct gw_rights *rights;
    void (*on_done)(void *arg);
    void *arg;
    struct gw_reached *entries;
    size_t count, cap;
    size_t next; /* index of the next entry to examine */
    uint64_t deadline_ms;
    struct question questions[QUESTIONS_MAX];
    bool out_of_memory, complete;
};

/* ---- collecting targets from the access rules ---------------------------- */

/* Adds a target to the list, unless it is already there or the list is full.
 * Sets r->out_of_memory if an allocation fails. */
static void add(struct gw_reach *r, const char *target, bool any_id)
{
    struct gw_reached *entries;

    if (r->count == GW_REACH_MAX) {
        return;
    }
    for (size_t i = 0; i < r->count; i++) {
        if (strcmp(r->entries[i].target, target) == 0) {
            r->entries[i].any_id |= any_id;
            return;
        }
    }
    entries = hti_grow(r->entries, &r->cap, r->count + 1, sizeof(*entries));
    if (entries == NULL) {
        r->out_of_memory = true;
        return;
    }
    r->entries = entries;
    entries[r->count] =
        (struct gw_reached){.target = strdup(target), .any_id = any_id};
    if (entries[r->count].target == NULL) {
        r->out_of_memory = true;
    } else {
        r->count++;
    }
}

/* The prefixes (*stems*) of the client's wildcard rules, that is, the text
 * before each *. */
struct stems {
    struct gw_reach *reach;
    struct hti_bytes texts; /* consecutive NUL-terminated prefixes */
};

/* Returns whether `text` starts with one of the wildcard prefixes.  If of_node
 * is set, `text` has the form NODE@HOST:NAME, and only prefixes containing an @
 * are considered.  A rule such as "*" matches that form too, but would cause
 * every actor to be listed twice. */
static bool has_stem(const struct stems *stems, const char *text, bool of_node)
{
    for (size_t at = 0; at < stems->texts.len;) {
        const char *stem = (const char *)stems->texts.data + at;

        if (hti_begins(text, stem) && (!of_node || strchr(stem, '@') != NULL)) {
            return true;
        }
        at += strlen(stem) + 1;
    }
    return false;
}

/* Adds a registered actor or entity type to the list if it matches a wildcard
 * rule.  This is the callback for ht_name_scan(). */
static bool add_name(const char *node_name, const char *name, void *arg)
{
    struct stems *stems = arg;
    bool is_type = hti_begins(name, HT_ENTITY_HOST);
    char text[GW_TO_MAX + 1];

    if (is_type) {
        snprintf(text, sizeof(text), "%s/", name + strlen(HT_ENTITY_HOST));
        if (has_stem(stems, text, false)) {
            add(stems->reach, text, true);
        }
    } else if (hti_begins(name, HTI_SYSTEM_PREFIX) ||
               hti_begins(name, "client-")) {
        /* Skip these.  Wildcards do not match system actors.  Web clients are
         * not services, and there are enough of them to fill the list. */
    } else if (has_stem(stems, name, false)) {
        add(stems->reach, name, false);
    } else {
        snprintf(text, sizeof(text), "%s:%s", node_name, name);
        if (has_stem(stems, text, true)) {
            add(stems->reach, text, false);
        }
    }
    return stems->reach->count < GW_REACH_MAX;
}

static bool add_group(const char *group, void *arg)
{
    struct stems *stems = arg;
    char text[GW_TO_MAX + 1];

    snprintf(text, sizeof(text), "group:%s", group);
    if (has_stem(stems, text, false)) {
        add(stems->reach, text, false);
    }
    return stems->reach->count < GW_REACH_MAX;
}

/* Adds a rule's target to the list.  If the target ends in a wildcard, records
 * the text before the * in `stems` instead.  A wildcard over entity ids, such
 * as cart/ followed by *, is both recorded and added to the list. */
static void add_rule(struct stems *stems, const char *pattern)
{
    struct gw_client *client = stems->reach->client;
    char text[GW_TO_MAX + 1];
    size_t len;
    bool any;

    if (!gw_target_for_user(client, pattern, text)) {
        return;
    }
    len = strlen(pattern);
    any = len > 0 && pattern[len - 1] == '*';
    /* Skip the rule if the client may not send to its target.  This check also
     * works for a wildcard rule, because its pattern matches itself. */
    if (!gw_allows(client, text, NULL)) {
        return;
    }
    if (any) {
        text[len - 1] = '\0';
        hti_bytes_put(&stems->texts, text, len);
    }
    if (!any || (strchr(text, '/') != NULL && !hti_begins(text, "group:"))) {
        add(stems->reach, text, any);
    }
}

/* Returns whether a rule that requires `claim` applies to this client.  Rules
 * meant for other clients must be left out even if this client may reach their
 * targets, because listing them would reveal the ids that they contain. */
static bool has_claim(const struct gw_client *client, const char *claim)
{
    const ht_token *token =
        client->identity != NULL ? &client->identity->token : NULL;
    bool has = claim[0] == '\0' || (token != NULL && strcmp(claim, "*") == 0);

    for (size_t i = 0; !has && token != NULL && i < token->claims_count; i++) {
        has = strcmp(token->claims[i], claim) == 0;
    }
    return has;
}

static void add_targets_of_rules(struct gw_reach *r)
{
    struct gw_rules *rules = gw_rules_ref(r->client->gateway);
    ht_node *node = r->client->loop->node;
    struct stems stems = {.reach = r};

    for (size_t at = 0; at < rules->targets.len;) {
        const char *claim = (const char *)rules->targets.data + at;
        const char *pattern = claim + strlen(claim) + 1;

        if (has_claim(r->client, claim)) {
            add_rule(&stems, pattern);
        }
        at += strlen(claim) + strlen(pattern) + 2;
    }
    gw_rules_unref(rules);
    r->out_of_memory |= stems.texts.failed;
    if (stems.texts.len > 0) {
        if (ht_name_scan(node, add_name, &stems) != HT_OK) {
            r->out_of_memory = true;
        }
        ht_group_scan(node, NULL, add_group, &stems);
    }
    hti_bytes_fini(&stems.texts);
}

/* ---- fetching the descriptions ------------------------------------------- */

static bool examine(struct gw_reach *r);

static void on_description(ht_actor *, const ht_reply *reply, void *arg)
{
    struct question *q = arg;
    struct gw_reach *r = q->reach;
    struct gw_service **service = &r->entries[q->entry].service;

    q->call.id = 0;
    if (gw_service_read(reply, service) == HT_OK && !ht_ref_is_none(q->ref)) {
        gw_services_add(&r->client->loop->services, q->ref, *service);
    }
    if (examine(r)) {
        r->on_done(r->arg);
    }
}

/* Gets an entry's service description from the cache, or requests it. */
static void describe(struct gw_reach *r, struct question *q, uint32_t left_ms)
{
    struct gw_reached *entry = &r->entries[q->entry];
    struct gw_loop *loop = r->client->loop;
    Hardtack__Admin__Target asked = HARDTACK__ADMIN__TARGET__INIT;
    ht_target target = {.kind = HT_TARGET_NAME};
    const char *node_name = NULL;
    bool is_entity = entry->any_id;
    char entity[GW_TO_MAX + 3];

    q->ref = (ht_ref){};
    if (!is_entity &&
        ht_target_resolve(loop->node, &target, entry->target) == NULL) {
        is_entity = gw_is_entity(loop->node, &target);
        q->ref = ht_target_find(loop->node, &target);
    }
    if (is_entity) {
        q->ref = gw_find_host(loop->node, entry->target);
    }
    if (!ht_ref_is_none(q->ref)) {
        entry->service = gw_services_find(&loop->services, q->ref);
        asked.pid = q->ref.pid;
        node_name = ht_ref_node_name(loop->node, q->ref);
    } else if (is_entity) { /* the hosts may have no direct link to us */
        (void)snprintf(entity, sizeof(entity), "%.*s/x",
                       (int)strcspn(entry->target, "/"), entry->target);
        asked.name = entity;
        node_name = ht_node_name(loop->node);
    } else if (target.kind == HT_TARGET_NODE) { /* an unannounced name */
        asked.name = (char *)target.name;
        node_name = asked.node = target.node;
    }
    if (entry->service == NULL && node_name != NULL && left_ms > 0 &&
        gw_service_ask(r->client->self, node_name, &asked, left_ms,
                       on_description, q, &q->call) != HT_OK) {
        q->call.id = 0;
    }
}

static void entry_fini(struct gw_reached *entry)
{
    gw_service_unref(entry->service);
    free(entry->allowed);
    free(entry->target);
}

/* Records which of an entry's methods the client may call.  Returns false if
 * there are none. */
static bool allow_methods(const struct gw_reach *r, struct gw_reached *entry)
{
    const Hardtack__Admin__Description *description =
        entry->service != NULL ? entry->service->description : NULL;
    bool any = false;

    if (description == NULL) {
        return false;
    }
    entry->allowed = calloc(description->n_methods + 1, sizeof(bool));
    for (size_t i = 0; entry->allowed != NULL && i < description->n_methods;
         i++) {
        const char *method = description->methods[i]->name;

        entry->allowed[i] = !gw_method_is_reserved(method) &&
                            gw_rights_allow(r->rights, entry->target, method);
        any |= entry->allowed[i];
    }
    return any;
}

static int by_target(const void *a, const void *b)
{
    return strcmp(((const struct gw_reached *)a)->target,
                  ((const struct gw_reached *)b)->target);
}

/* Finishes the list by removing the entries with no callable methods and
 * sorting the rest. */
static void complete(struct gw_reach *r)
{
    size_t kept = 0;

    for (size_t i = 0; i < r->count; i++) {
        if (allow_methods(r, &r->entries[i])) {
            r->entries[kept++] = r->entries[i];
        } else {
            entry_fini(&r->entries[i]);
        }
    }
    r->count = kept;
    if (kept > 0) {
        qsort(r->entries, kept, sizeof(*r->entries), by_target);
    }
    r->complete = true;
}

/* Examines more entries, keeping up to QUESTIONS_MAX requests in flight.
 * Returns whether the list is complete. */
static bool examine(struct gw_reach *r)
{
    uint64_t now_ms = ht_now_ms(r->client->loop->node);
    uint32_t left_ms =
        now_ms < r->deadline_ms ? (uint32_t)(r->deadline_ms - now_ms) : 0;
    bool waits = false;

    for (struct question *q = r->questions; q < r->questions + QUESTIONS_MAX;
         q++) {
        while (q->call.id == 0 && r->next < r->count) {
            q->reach = r;
            q->entry = r->next++;
            /* Cap each request at half of the total time, so that an
             * unresponsive node leaves some time for the others. */
            describe(r, q,
                     left_ms < TOTAL_TIMEOUT_MS / 2 ? left_ms
                                                    : TOTAL_TIMEOUT_MS / 2);
        }
        waits |= q->call.id != 0;
    }
    if (!waits) {
        complete(r);
    }
    return !waits;
}

/* ---- the list ----------------------------------------------------------- */

struct gw_reach *gw_reach_new(struct gw_client *client,
                              const char *const *extra,
                              size_t extra_count,
                              void (*on_done)(void *arg),
                              void *arg)
{
    struct gw_reach *r = calloc(1, sizeof(*r));

    if (r == NULL) {
        return NULL;
    }
    r->client = client;
    r->rights = gw_rights_copy(client);
    r->on_done = on_done;
    r->arg = arg;
    r->deadline_ms = ht_now_ms(client->loop->node) + TOTAL_TIMEOUT_MS;
    for (size_t i = 0; i < extra_count; i++) {
        if (gw_allows(client, extra[i], NULL)) {
            add(r, extra[i], false);
        }
    }
    /* The configuration may allow access to the dashboard without a rule. */
    if (gw_allows(client, GW_DASHBOARD_NAME, NULL)) {
        add(r, GW_DASHBOARD_NAME, false);
    }
    add_targets_of_rules(r);
    if (r->out_of_memory || r->rights == NULL) {
        gw_reach_free(r);
        return NULL;
    }
    (void)examine(r);
    return r;
}

void gw_reach_free(struct gw_reach *r)
{
    if (r == NULL) {
        return;
    }
    for (size_t i = 0; i < QUESTIONS_MAX; i++) {
        if (r->questions[i].call.id != 0) {
            (void)ht_call_cancel(r->client->self, r->questions[i].call);
        }
    }
    for (size_t i = 0; i < r->count; i++) {
        entry_fini(&r->entries[i]);
    }
    free(r->entries);
    gw_rights_free(r->rights);
    free(r);
}

bool gw_reach_is_complete(const struct gw_reach *r)
{
    return r->complete;
}

const struct gw_reached *gw_reach_entries(const struct gw_reach *r,
                                          size_t *ret_count)
{
    *ret_count = r->count;
    return r->entries;
}
