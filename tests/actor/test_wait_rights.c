/* SPDX-License-Identifier: Apache-2.0 */
/* test_wait_rights.c - the user, vouching and restriction that a handler has
 * set stay with that handler while it waits, and reach no other actor. */
#include <hardtack/layer.h>

#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

static struct host host;
static ht_node *node;
static struct tracer waiter, bystander;
static struct tracer seen; /* only its trace, which the judge writes */
static ht_ref judge;

/* Records the rights that came with a message. */
static ht_err note_rights(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *user = ht_current_user(self);

    tracer_note(&seen, "%s(%s%s%s) ", ht_msg_variant(msg),
                user != NULL ? user : "", ht_is_vouched(self) ? "vouched" : "",
                ht_msg_restriction(msg) != 0 ? "restricted" : "");
    (void)ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static int setup(void **)
{
    static const ht_behavior behavior = {.handle = note_rights};

    node = host_new(&host);
    waiter = bystander = seen = (struct tracer){};
    tracer_spawn(node, &waiter, &(ht_actor_spec){.waits = true});
    tracer_spawn(node, &bystander, &(ht_actor_spec){.waits = true});
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &judge));
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

static void tell(const char *what)
{
    CHECK_OK(ht_cast(node, judge, what, NULL, 0));
}

/* Sets the rights that note_rights() describes as `rights`. */
static void set_rights(const char *rights)
{
    if (strcmp(rights, "vouched") == 0) {
        ht_send_vouched(true);
    } else if (strcmp(rights, "restricted") == 0) {
        ht_send_restricted(HT_RESTRICT_TARGETS);
    } else {
        CHECK_OK(ht_send_for_user(rights));
    }
}

static void clear_rights(void)
{
    CHECK_OK(ht_send_for_user(NULL));
    ht_send_restricted(0);
}

/* ---- actors that run during the wait ------------------------------------- */

static void sleeps_with_rights(ht_actor *self, void *rights)
{
    set_rights(rights);
    CHECK_OK(ht_sleep(self, 100));
    tell("after");
    clear_rights();
}

static void tells_and_clears(ht_actor *, void *)
{
    tell("meanwhile");
    clear_rights();
}

static void run_beside_a_bystander(const char *rights)
{
    tracer_do(node, &waiter, sleeps_with_rights, rights);
    host_run(&host);
    tracer_do(node, &bystander, tells_and_clears, NULL);
    host_advance(&host, 100);
}

TEST(test_a_user_stays_with_the_handler)
{
    run_beside_a_bystander("ann");
    TRACER_CHECK(&seen, "meanwhile() after(ann) ");
}

TEST(test_vouching_stays_with_the_handler)
{
    run_beside_a_bystander("vouched");
    TRACER_CHECK(&seen, "meanwhile() after(vouched) ");
}

TEST(test_a_restriction_stays_with_the_handler)
{
    run_beside_a_bystander("restricted");
    TRACER_CHECK(&seen, "meanwhile() after(restricted) ");
}

TEST(test_two_waiting_handlers_keep_their_own_users)
{
    tracer_do(node, &waiter, sleeps_with_rights, "ann");
    host_advance(&host, 50);
    tracer_do(node, &bystander, sleeps_with_rights, "bob");
    host_advance(&host, 200);
    TRACER_CHECK(&seen, "after(ann) after(bob) ");
}

/* ---- actors that the handler starts -------------------------------------- */

static ht_err tells_in_init(ht_actor *self, void *)
{
    tell("init");
    clear_rights();
    return ht_may_wait(node) ? ht_sleep(self, 10) : HT_OK;
}

static void spawns(ht_actor *, void *child_waits)
{
    static const ht_behavior behavior = {.init = tells_in_init};
    const ht_actor_spec spec = {.behavior = &behavior,
                                .waits = *(bool *)child_waits};

    set_rights("ann");
    set_rights("restricted");
    CHECK_OK(ht_spawn(node, &spec, NULL));
    tell("spawner");
    clear_rights();
}

TEST(test_init_neither_inherits_nor_clears_the_rights_of_its_spawner)
{
    for (int waits = 0; waits < 2; waits++) {
        tracer_do(node, &waiter, spawns, &(bool){waits});
        host_advance(&host, 10);
        TRACER_CHECK(&seen, "init() spawner(annrestricted) ");
    }
}

static void asks(ht_actor *, void *to)
{
    ht_reply reply;

    set_rights("ann");
    set_rights("restricted");
    CHECK_OK(ht_ask_wait(node, to, "call", NULL, 0, &reply));
    ht_reply_fini(&reply);
    clear_rights();
}

/* The init of a helper actor sends these calls, on the handler's behalf. */
TEST(test_calls_with_retries_and_calls_to_all_keep_the_rights)
{
    const ht_dest retried = {.ref = judge, .tries = 2};
    const ht_dest all = {.refs = &judge, .refs_count = 1, .all = true};

    tracer_do(node, &waiter, asks, &retried);
    tracer_do(node, &waiter, asks, &all);
    host_run(&host);
    TRACER_CHECK(&seen, "call(annrestricted) call(annrestricted) ");
}

CHECK_MAIN(setup, teardown)
