/* SPDX-License-Identifier: Apache-2.0 */
/* sim_check.c - checks the invariants of a simulated cluster. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim_internal.h"

struct listing {
    ht_node *node;
    char **lines;
    size_t count;
    size_t cap;
};

static void list_group(const char *scope,
                       const char *group,
                       const ht_ref *refs,
                       size_t count,
                       void *arg)
{
    struct listing *l = arg;

    for (size_t i = 0; i < count; i++) {
        char ref[320];
        char line[512];
        ht_ref_format(l->node, refs[i], ref, sizeof(ref));
        snprintf(line, sizeof(line), "%s/%s %s", scope, group, ref);
        if (l->count == l->cap) {
            l->cap = l->cap ? l->cap * 2 : 64;
            l->lines = realloc(l->lines, l->cap * sizeof(*l->lines));
            assert(l->lines != NULL);
        }
        l->lines[l->count++] = strdup(line);
    }
}

static int compare_lines(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void list_groups(struct sim_node *n, struct listing *l)
{
    memset(l, 0, sizeof(*l));
    l->node = n->node;
    ht_group_each(n->node, list_group, l);
    if (l->count > 0) {
        qsort(l->lines, l->count, sizeof(*l->lines), compare_lines);
    }
}

static void free_listing(struct listing *l)
{
    for (size_t i = 0; i < l->count; i++) {
        free(l->lines[i]);
    }
    free(l->lines);
}

static void print_listing(const char *name, const struct listing *l)
{
    for (size_t i = 0; i < l->count; i++) {
        printf("  %s sees %s\n", name, l->lines[i]);
    }
}

static bool same(struct sim *sim,
                 const struct sim_node *n,
                 const struct listing *a,
                 const struct listing *b)
{
    size_t i = 0;

    while (i < a->count && i < b->count &&
           strcmp(a->lines[i], b->lines[i]) == 0) {
        i++;
    }
    if (i < a->count || i < b->count) {
        if (sim->options.trace) {
            print_listing(sim->nodes[0].name, a);
            print_listing(n->name, b);
        }
        sim_violation(sim, "groups differ at %s and %s: %s, %s",
                      sim->nodes[0].name, n->name,
                      i < a->count ? a->lines[i] : "-",
                      i < b->count ? b->lines[i] : "-");
        return false;
    }
    return true;
}

/* Checks that looking up `text` on `n` finds the actor registered as `name` on
 * `local`, or finds nothing if `local` is NULL. */
static void check_found(struct sim_node *n,
                        const char *text,
                        const struct sim_node *local,
                        const char *name)
{
    ht_ref found = ht_find(n->node, text);
    ht_ref there = local != NULL ? ht_whereis(local->node, name) : (ht_ref){};
    char is[320] = "nobody", want[320] = "nobody";

    if (!ht_ref_is_none(found)) {
        ht_ref_format(n->node, found, is, sizeof(is));
    }
    if (!ht_ref_is_none(there)) {
        ht_ref_format(local->node, there, want, sizeof(want));
    }
    if (strcmp(is, want) != 0) {
        sim_violation(n->sim, "%s finds %s as \"%s\", not %s", n->name, is,
                      text, want);
    }
}

/* All nodes must choose the same member for a key. */
static void check_key(struct sim *sim, const char *group, unsigned key)
{
    const ht_route route = {
        .by = HT_BY_KEY, .key = &key, .key_len = sizeof key};
    char first[320] = "", text[320];

    for (unsigned i = 0; i < sim->nodes_count; i++) {
        struct sim_node *n = &sim->nodes[i];
        ht_ref ref;

        snprintf(text, sizeof text, "nobody");
        if (ht_group_route(n->node, NULL, group, &route, &ref) == HT_OK) {
            ht_ref_format(n->node, ref, text, sizeof text);
        }
        if (i == 0) {
            memcpy(first, text, sizeof first);
        } else if (strcmp(text, first) != 0) {
            sim_violation(sim, "%s chooses %s for key %u of %s, not %s",
                          n->name, text, key, group, first);
        }
    }
}

/* If several nodes have an actor with this name, all the other nodes must
 * resolve the name to the same one. */
static void check_name(struct sim *sim, const char *name)
{
    const struct sim_node *first = NULL;

    for (unsigned i = 0; i < sim->nodes_count; i++) {
        const struct sim_node *n = &sim->nodes[i];

        if (!ht_ref_is_none(ht_whereis(n->node, name)) &&
            (first == NULL ||
             strcmp(ht_node_name(n->node), ht_node_name(first->node)) < 0)) {
            first = n;
        }
    }
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        struct sim_node *n = &sim->nodes[i];
        bool has = !ht_ref_is_none(ht_whereis(n->node, name));

        check_found(n, name, has ? n : first, name);
        for (unsigned k = 0; k < sim->nodes_count; k++) {
            char text[320];

            snprintf(text, sizeof(text), "%s:%s",
                     ht_node_name(sim->nodes[k].node), name);
            check_found(n, text, &sim->nodes[k], name);
        }
    }
}

bool sim_check_always(struct sim *sim)
{
    return sim->violations == 0;
}

bool sim_check_settled(struct sim *sim)
{
    struct listing first;

    list_groups(&sim->nodes[0], &first);
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        struct sim_node *n = &sim->nodes[i];
        unsigned ready = 0;
        struct listing mine;
        list_groups(n, &mine);
        (void)same(sim, n, &first, &mine);
        free_listing(&mine);
        ready = sim_ready_links(n);
        if (ready != sim->nodes_count - 1) {
            sim_violation(sim, "%s has %u ready links", n->name, ready);
        }
        if (sim_books(n)->calls_started != sim_books(n)->calls_ended) {
            sim_violation(sim, "%s: %llu calls started, %llu ended", n->name,
                          (unsigned long long)sim_books(n)->calls_started,
                          (unsigned long long)sim_books(n)->calls_ended);
        }
        sim_work_check(n);
    }
    free_listing(&first);
    for (unsigned i = 0; i < SIM_NAMES; i++) {
        char name[16];

        sim_work_name(i, name);
        check_name(sim, name);
    }
    for (unsigned i = 0; i < SIM_GROUPS * 4; i++) {
        char group[16];

        sim_work_group(i % SIM_GROUPS, group);
        check_key(sim, group, i);
    }
    {
        struct sim_conn *conn;
        unsigned live = 0;
        TAILQ_FOREACH (conn, &sim->conns, entry) {
            /* Count only open links, since a node may be in the middle of
             * dialling itself. */
            for (unsigned i = 0; i < 2; i++) {
                live += conn->end[i].link_conn != NULL &&
                        hti_link_conn_is_open(conn->end[i].link_conn);
            }
        }
        if (live != sim->nodes_count * (sim->nodes_count - 1)) {
            sim_violation(sim, "%u ends of links are left", live);
        }
    }
    return sim->violations == 0;
}

static ht_ref owner_of(ht_node *node, unsigned key)
{
    const ht_route route = {
        .by = HT_BY_KEY, .key = &key, .key_len = sizeof key};
    char group[16];
    ht_ref ref;

    sim_work_group(key % SIM_GROUPS, group);
    return ht_group_route(node, NULL, group, &route, &ref) == HT_OK
               ? ref
               : (ht_ref){};
}

bool sim_check_leaving(struct sim *sim)
{
    struct sim_node *last = &sim->nodes[sim->nodes_count - 1];
    ht_node *first = sim->nodes[0].node;
    ht_ref owners[32];
    unsigned ready = 0;

    for (unsigned key = 0; key < 32; key++) {
        owners[key] = owner_of(first, key);
    }
    sim_drain(sim, last->index);
    sim_run(sim, 500);
    sim_net_drop_node(sim, last->index, true);
    sim_run(sim, 4000);
    for (unsigned key = 0; key < 32; key++) {
        bool was_there =
            strcmp(ht_ref_node_name(first, owners[key]), last->name) == 0;

        if (ht_ref_equal(owners[key], owner_of(first, key)) == was_there) {
            sim_violation(sim, "key %u %s", key, was_there ? "stays" : "moves");
        }
    }
    ready = sim_ready_links(last);
    if (ready != 0) {
        sim_violation(sim, "%s has left, and has %u links", last->name, ready);
    }
    return sim->violations == 0;
}
