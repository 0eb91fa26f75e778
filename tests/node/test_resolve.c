/* SPDX-License-Identifier: Apache-2.0 */
/* test_resolve.c - lookups beside a name server that answers only when the test
 * lets it.  It hangs for all names that begin with "slow". */
#include <pthread.h>
#include <stdio.h>

#include "node/discovery/resolve.h"
#include "tests/lib/check.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static bool may_answer;
static unsigned asked, answered; /* of the slow names */
static struct hti_resolver *resolver;

struct asker {
    struct hti_lookup *lookup;
    struct hti_task *task; /* under the lock */
    char answer[64];
};

/* The answer is the name itself. */
static ht_err read_list(const struct hti_address *from,
                        struct hti_list *ret_list)
{
    pthread_mutex_lock(&lock);
    if (strncmp(from->host, "slow", 4) == 0) {
        asked++;
        while (!may_answer) {
            pthread_cond_wait(&changed, &lock);
        }
        answered++;
        pthread_cond_broadcast(&changed);
    }
    pthread_mutex_unlock(&lock);
    *ret_list = (struct hti_list){};
    return hti_list_add(ret_list, from->host);
}

static void post(void *arg, struct hti_task *task)
{
    pthread_mutex_lock(&lock);
    ((struct asker *)arg)->task = task;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static void done(void *arg, ht_err err, const struct hti_list *list)
{
    struct asker *asker = arg;

    CHECK(err == HT_OK && list->count == 1);
    snprintf(asker->answer, sizeof(asker->answer), "%s", list->addresses);
}

static void start(void)
{
    may_answer = false;
    asked = answered = 0;
    CHECK_OK(hti_resolver_new(&resolver));
    hti_resolver_set_reader(resolver, read_list);
}

static void ask(struct asker *asker, const char *text)
{
    struct hti_address address;
    const char *why;

    *asker = (struct asker){};
    CHECK_OK(hti_address_parse(text, &address, &why));
    CHECK_OK(hti_lookup_start(resolver, &address,
                              &(struct hti_asker){post, done, asker},
                              &asker->lookup, &why));
}

static const char *answer_of(struct asker *asker)
{
    pthread_mutex_lock(&lock);
    while (asker->task == NULL) {
        pthread_cond_wait(&changed, &lock);
    }
    pthread_mutex_unlock(&lock);
    asker->task->run(asker->task);
    return asker->answer;
}

/* Returns when the name server has answered that many slow questions. */
static void let_answer(unsigned count)
{
    pthread_mutex_lock(&lock);
    may_answer = true;
    pthread_cond_broadcast(&changed);
    while (answered < count) {
        pthread_cond_wait(&changed, &lock);
    }
    pthread_mutex_unlock(&lock);
}

TEST(test_a_late_answer_serves_the_next_attempt)
{
    struct asker asker;

    start();
    for (unsigned i = 0; i < 100; i++) {
        ask(&asker, "slow:1");
        CHECK(hti_lookup_cancel(asker.lookup));
    }
    let_answer(1);
    ask(&asker, "slow:1");
    assert_string_equal(answer_of(&asker), "slow");
    assert_int_equal(asked, 1);
    /* It is used once, so that a change of the addresses is seen. */
    ask(&asker, "slow:1");
    assert_string_equal(answer_of(&asker), "slow");
    assert_int_equal(asked, 2);
    hti_resolver_free(resolver);
}

TEST(test_names_that_hang_do_not_hold_up_others)
{
    static struct asker slow[HTI_RESOLVERS_MAX + 8];
    const unsigned count = sizeof(slow) / sizeof(slow[0]);
    struct asker other, same;
    char text[32];

    start();
    for (unsigned i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "slow%u:1", i);
        ask(&slow[i], text);
        if (i == HTI_RESOLVERS_MAX / 2) {
            ask(&other, "quick:1");
            assert_string_equal(answer_of(&other), "quick");
        }
    }
    ask(&same, "slow0:1");
    ask(&other, "file:/peers");
    assert_string_equal(answer_of(&other), "/peers");
    let_answer(count);
    for (unsigned i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "slow%u", i);
        assert_string_equal(answer_of(&slow[i]), text);
    }
    assert_string_equal(answer_of(&same), "slow0");
    assert_int_equal(asked, count);
    hti_resolver_free(resolver);
}

TEST(test_the_end_does_not_wait_for_a_name_server)
{
    struct asker asker;

    start();
    ask(&asker, "slow:1");
    CHECK(hti_lookup_cancel(asker.lookup));
    hti_resolver_free(resolver);
    let_answer(1);
    CHECK(asker.task == NULL);
}

CHECK_MAIN(NULL, NULL)
