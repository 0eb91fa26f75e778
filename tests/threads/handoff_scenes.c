/* SPDX-License-Identifier: Apache-2.0 */
/* handoff_scenes.c - has the scenes in which callbacks block, so that their
 * schedulers go to other threads. */
#include <sys/eventfd.h>

#include "tests/threads/scene.h"

#define WATCHERS 4

/* A watcher goes through a cycle: its blocking job writes an eventfd, it reads
 * that, and a timer begins the next cycle. */
struct watcher {
    int fd;
    unsigned cycles_left;
    bool is_settled; /* It was spawned for the first scheduler. */
};

static ht_err on_readable(ht_actor *self, int fd, int events, void *arg)
{
    static unsigned settled_running;
    struct watcher *watcher = ht_state(self);
    eventfd_t value;

    if (watcher->is_settled) {
        MUST(++settled_running == 1);
    }
    work();
    MUST(eventfd_read(fd, &value) == 0);
    if (one_in(2)) {
        OK(ht_watch(self, fd, 0, NULL, NULL));
    }
    work();
    if (watcher->is_settled) {
        settled_running--;
    }
    if (--watcher->cycles_left == 0) {
        return ht_stop(near, ht_self(self), NULL);
    }
    return ht_timer_start(self, between(0, 1), 0, NULL, NULL);
}

static void write_descriptor(void *arg)
{
    const struct watcher *watcher = arg;

    MUST(eventfd_write(watcher->fd, 1) == 0);
}

static void on_written(ht_actor *self, void *arg)
{
    work();
}

static ht_err begin_cycle(ht_actor *self, void *arg)
{
    struct watcher *watcher = arg;

    work();
    OK(ht_block(self, write_descriptor, on_written, NULL, watcher));
    return ht_watch(self, watcher->fd, HT_READ, on_readable, NULL);
}

static ht_err on_timer(ht_actor *self, const ht_event *event)
{
    return begin_cycle(self, ht_state(self));
}

static void on_end(ht_actor *self, const ht_exit *why)
{
    MUST(why->kind == HT_EXIT_NORMAL);
    finish();
}

/* Descriptors, timers and jobs survive handoffs, and the actors that were
 * spawned for one scheduler never run at once. */
SCENE(handoffs, .nodes = ONE_NODE)
{
    static const ht_behavior behavior = {
        .init = begin_cycle, .on_event = on_timer, .terminate = on_end};
    static struct watcher watchers[WATCHERS];

    blocking_odds = 3;
    for (struct watcher *w = watchers; w < watchers + WATCHERS; w++) {
        w->fd = eventfd(0, EFD_NONBLOCK);
        w->cycles_left = between(1, 4);
        w->is_settled = one_in(2);
        spawn(near, (ht_actor_spec){.behavior = &behavior,
                                    .arg = w,
                                    .scheduler = w->is_settled ? 1 : 0});
    }
    await_finished(WATCHERS);
}
