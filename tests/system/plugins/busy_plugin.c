/* SPDX-License-Identifier: Apache-2.0 */
/* busy_plugin - 200 actors that always have a job of 50 microseconds, so that
 * no scheduler of the node is ever idle. */
#include <hardtack/plugin.h>
#include <time.h>

#define ACTORS 200
#define JOB_NS 50000

/* A job that the kernel interrupts must not get shorter, so this is the time
 * that the thread has run. */
static int64_t thread_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static ht_err end_at_once(ht_actor *, void *)
{
    return HT_ECANCELLED;
}

/* A node that drains refuses new actors once it has handed over its entities.
 * It then waits until all mailboxes are empty, so the jobs must end. */
static bool is_draining(ht_node *node)
{
    static const ht_behavior probe = {.init = end_at_once};

    return ht_spawn(node, &(ht_actor_spec){.behavior = &probe}, NULL) ==
           HT_ECLOSED;
}

static ht_err do_job(ht_actor *self, const ht_msg *, ht_call)
{
    ht_node *node = ht_actor_node(self);

    for (int64_t end = thread_ns() + JOB_NS; thread_ns() < end;) {
    }
    return is_draining(node) ? HT_OK
                             : ht_cast(node, ht_self(self), "Job", NULL, 0);
}

static ht_err start(ht_node *node, const char *)
{
    static const ht_behavior busy = {.handle = do_job};
    ht_err err = HT_OK;

    for (unsigned i = 0; i < ACTORS && err == HT_OK; i++) {
        ht_ref ref;

        err = ht_spawn(node, &(ht_actor_spec){.behavior = &busy}, &ref);
        err = err == HT_OK ? ht_cast(node, ref, "Job", NULL, 0) : err;
    }
    return err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "busy", start, NULL};
