/* SPDX-License-Identifier: Apache-2.0 */
/* messages_thread.c - runs an end of a trial as an attached thread. */
#include <semaphore.h>
#include <stdlib.h>

#include "tests/cross/messages.h"

bool ends_are_threads;

struct birth {
    ht_node *node;
    ht_actor_spec spec;
    ht_ref ref;
    ht_err err;
    sem_t done;
};

static ht_err
pass_on(const ht_behavior *behavior, ht_actor *self, const ht_received *got)
{
    if (got->msg != NULL) {
        return behavior->handle(self, got->msg, got->call);
    }
    return got->event != NULL ? behavior->on_event(self, got->event) : HT_OK;
}

static void *run(void *arg)
{
    struct birth *birth = arg;
    const ht_behavior *behavior = birth->spec.behavior;
    ht_actor *self = NULL;
    ht_received got;
    ht_err err;

    birth->spec.behavior = NULL;
    err = ht_attach(birth->node, &birth->spec, &self);
    if (err == HT_OK) {
        birth->ref = ht_self(self);
        err = behavior->init != NULL ? behavior->init(self, birth->spec.arg)
                                     : HT_OK;
    }
    birth->err = err;
    (void)sem_post(&birth->done);
    while (err == HT_OK && ht_receive_any(self, HT_INFINITE, &got) == HT_OK) {
        err = pass_on(behavior, self, &got);
    }
    if (behavior->terminate != NULL) {
        behavior->terminate(self, NULL);
    }
    ht_detach(self);
    return NULL;
}

ht_err end_spawn(ht_node *node,
                 const ht_actor_spec *spec,
                 struct end_thread *thread,
                 ht_ref *ret_ref)
{
    struct birth birth = {.node = node, .spec = *spec};

    if (!ends_are_threads) {
        return ht_spawn(node, spec, ret_ref);
    }
    if (sem_init(&birth.done, 0, 0) != 0 ||
        pthread_create(&thread->id, NULL, run, &birth) != 0) {
        abort();
    }
    thread->exists = true;
    while (sem_wait(&birth.done) != 0) {
    }
    (void)sem_destroy(&birth.done);
    *ret_ref = birth.ref;
    return birth.err;
}

void end_join(struct end_thread *thread)
{
    if (thread->exists && pthread_join(thread->id, NULL) != 0) {
        abort();
    }
    thread->exists = false;
}
