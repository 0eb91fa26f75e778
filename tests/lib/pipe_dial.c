/* SPDX-License-Identifier: Apache-2.0 */
/* pipe_dial.c - resolves the addresses that the nodes of pipe.h dial, and
 * connects them. */
#include "tests/lib/pipe_internal.h"

static void io_dial(void *arg, uint64_t id, const struct hti_target *target)
{
    struct pipe_node *n = arg;
    struct pipe_dial *dial = must_alloc(sizeof *dial);

    dial->from = n;
    dial->id = id;
    dial->only_port = target->only_port;
    dial->any_peer = target->any_peer;
    dial->at_ms = pipe_now_ms(n->world) + n->world->latency_ms;
    snprintf(dial->address, sizeof dial->address, "%s", target->address);
    TAILQ_INSERT_TAIL(&n->world->dials, dial, entry);
    n->world->dials_count += !target->only_port;
}

static void io_tick_at(void *arg, uint64_t at_ms)
{
    struct pipe_node *n = arg;

    if (at_ms < n->tick_ms) {
        n->tick_ms = at_ms;
    }
}

const struct hti_cluster_io pipe_cluster_io = {
    .dial = io_dial,
    .tick_at = io_tick_at,
};

static struct pipe_list *find_list(struct pipe_world *w, const char *address)
{
    for (size_t i = 0; i < LISTS_MAX; i++) {
        if (w->lists[i].address != NULL &&
            strcmp(w->lists[i].address, address) == 0) {
            return &w->lists[i];
        }
    }
    return NULL;
}

static void tell_list(const struct pipe_dial *dial,
                      const struct pipe_list *list)
{
    char *copy = strdup(list->others);
    struct hti_listing listing = {
        .addresses = copy, .count = copy[0] != '\0', .again_ms = 30000};

    for (char *at = copy; (at = strchr(at, ' ')) != NULL; listing.count++) {
        *at++ = '\0';
    }
    hti_cluster_listed(dial->from->cluster, dial->id, &listing);
    free(copy);
}

static void dial_done(struct pipe_world *w, struct pipe_dial *dial)
{
    const struct pipe_list *list = find_list(w, dial->address);
    size_t len = strcspn(dial->address, "+");
    struct pipe_node *to = w->nodes;
    struct pipe_conn *conn;

    if (list != NULL) {
        tell_list(dial, list);
        return;
    }
    if (hti_is_erlang_address(dial->address)) {
        conn = pipe_conn_new(w);
        conn->erlang = conn->unaccepted = true;
        conn->end[0].node = dial->from;
        pipe_end_open(&conn->end[0], dial->id, false);
        return;
    }
    while (to != NULL && (to->node == NULL || strlen(to->address) != len ||
                          memcmp(to->address, dial->address, len) != 0)) {
        to = to->next;
    }
    if (to == NULL) {
        hti_cluster_dial_refused(dial->from->cluster, dial->id);
    }
    if (to == NULL || !to->up) {
        hti_cluster_dial_failed(dial->from->cluster, dial->id, HT_ENOCONN,
                                "connection refused");
        return;
    }
    if (dial->only_port) {
        hti_cluster_port_open(dial->from->cluster, dial->id);
        return;
    }
    conn = pipe_conn_new(w);
    conn->end[0].node = dial->from;
    conn->end[1].node = to;
    pipe_end_open(&conn->end[0], dial->id, dial->any_peer);
    pipe_end_open(&conn->end[1], 0, to->opts.any_peer);
}

bool pipe_dials_step(struct pipe_world *w)
{
    struct pipe_dial *dial = TAILQ_FIRST(&w->dials);

    if (dial == NULL || dial->at_ms > pipe_now_ms(w)) {
        return false;
    }
    TAILQ_REMOVE(&w->dials, dial, entry);
    dial_done(w, dial);
    free(dial);
    return true;
}

void pipe_list(struct pipe_world *w, const char *address, const char *others)
{
    struct pipe_list *list = find_list(w, address);

    for (size_t i = 0; list == NULL && i < LISTS_MAX; i++) {
        if (w->lists[i].address == NULL) {
            list = &w->lists[i];
        }
    }
    if (list == NULL) {
        abort();
    }
    *list = (struct pipe_list){address, others};
}

void pipe_set_listening(struct pipe_node *node, bool on)
{
    node->up = on;
}

unsigned pipe_dials(const struct pipe_world *w)
{
    return w->dials_count;
}

ht_err pipe_connect(struct pipe_node *from,
                    const char *address,
                    const char *name,
                    bool once,
                    void (*on_result)(void *arg, ht_err err, const char *text),
                    void *arg)
{
    struct hti_target target = {
        .address = address,
        .name = name,
        .encryption = HT_ENCRYPT_NONE,
        .any_peer = from->opts.any_peer,
    };

    return hti_cluster_connect(from->cluster, &target, once, on_result, arg);
}

void pipe_drop_dials(struct pipe_node *n)
{
    struct pipe_dial *dial = TAILQ_FIRST(&n->world->dials);

    while (dial != NULL) {
        struct pipe_dial *next = TAILQ_NEXT(dial, entry);

        if (dial->from == n) {
            TAILQ_REMOVE(&n->world->dials, dial, entry);
            free(dial);
        }
        dial = next;
    }
}
