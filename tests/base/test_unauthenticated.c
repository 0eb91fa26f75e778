/* SPDX-License-Identifier: Apache-2.0 */
#include <sys/resource.h>

#include "base/access/unauthenticated.h"
#include "tests/lib/check.h"

#define MAX  16
#define DOOR (MAX / 8)

static struct hti_unauthenticated table;
static struct hti_unauthenticated_conn all[400];
static unsigned evictions;

static void on_evict(struct hti_unauthenticated_conn *conn)
{
    CHECK(conn->evicted && !conn->listed);
    evictions++;
}

static void begin(size_t per_address_max, bool lasting)
{
    CHECK_OK(hti_unauthenticated_init(&table, MAX, per_address_max, on_evict));
    table.lasting = lasting;
    evictions = 0;
}

static void end(void)
{
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        hti_unauthenticated_remove(&table, &all[i]);
    }
    hti_unauthenticated_fini(&table);
    memset(all, 0, sizeof(all));
}

/* From an address of its own, 0: a Unix socket. */
static ht_err add(unsigned i, unsigned address, enum hti_rank rank)
{
    uint8_t key[HTI_ADDRESS_KEY_BYTES] = {};

    memcpy(key, &address, sizeof(address));
    return hti_unauthenticated_add(&table, &all[i], key, rank, 1000);
}

static unsigned listed(unsigned from, unsigned to)
{
    unsigned n = 0;

    for (unsigned i = from; i < to; i++) {
        n += all[i].listed;
    }
    return n;
}

/* Whoever has proved something stays, however many come that do not. */
TEST(test_a_connection_that_has_proved_something_stays)
{
    begin(1000, false);
    for (unsigned i = 0; i < 5; i++) {
        CHECK_OK(add(i, i + 1, HTI_RANK_SILENT));
        CHECK_OK(hti_unauthenticated_promote(&table, &all[i], HTI_RANK_PROVED));
    }
    for (unsigned i = 5; i < 400; i++) {
        if (add(i, i + 1, HTI_RANK_SILENT) == HT_OK && i % 2 == 0) {
            (void)!hti_unauthenticated_promote(&table, &all[i], HTI_RANK_HEARD);
        }
    }
    CHECK(listed(0, 5) == 5);
    CHECK(listed(0, 400) >= MAX && listed(0, 400) <= MAX + DOOR);
    end();
}

/* A full table of those who were heard: a newcomer still gets to say who it is,
 * and then somebody else goes. */
TEST(test_a_newcomer_may_speak)
{
    for (int lasting = 0; lasting < 2; lasting++) {
        begin(1000, lasting);
        for (unsigned i = 0; i < MAX; i++) {
            CHECK_OK(add(i, i + 1, HTI_RANK_HEARD));
        }
        CHECK_OK(add(MAX, 100, HTI_RANK_SILENT));
        CHECK(evictions == 0);
        CHECK_OK(
            hti_unauthenticated_promote(&table, &all[MAX], HTI_RANK_PROVED));
        CHECK(evictions == 1 && all[MAX].listed && listed(0, MAX) == MAX - 1);
        end();
    }
}

/* Where connections last, words alone take no place from others. */
TEST(test_a_lasting_connection_is_not_evicted_by_one_of_equal_rank)
{
    begin(1000, true);
    for (unsigned i = 0; i < MAX; i++) {
        CHECK_OK(add(i, i + 1, HTI_RANK_HEARD));
    }
    for (unsigned i = MAX; i < 100; i++) {
        CHECK_OK(add(i, i + 1, HTI_RANK_SILENT));
        CHECK_ERR(hti_unauthenticated_promote(&table, &all[i], HTI_RANK_HEARD),
                  HT_EBUSY);
        CHECK(!all[i].listed);
    }
    CHECK(evictions == 0 && listed(0, MAX) == MAX);
    end();
}

/* Nobody can tell who of equals goes: neither the oldest nor the newest. */
TEST(test_equals_lose_at_random)
{
    unsigned rounds = 0, old = 0, new = 0;

    while ((old == 0 || new == 0) && rounds++ < 10000) {
        begin(1000, false);
        for (unsigned i = 0; i <= MAX; i++) {
            (void)!add(i, i + 1, HTI_RANK_HEARD);
        }
        old += !all[0].listed;
        new += !all[MAX].listed;
        CHECK(listed(0, MAX + 1) == MAX);
        end();
    }
    CHECK(old > 0 && new > 0);
}

TEST(test_addresses_have_their_share)
{
    begin(3, false);
    for (unsigned i = 0; i < 50; i++) {
        (void)!add(i, 7, HTI_RANK_SILENT);
    }
    CHECK(listed(0, 50) == 3);
    for (unsigned i = 50; i < 60; i++) {
        CHECK_OK(add(i, 0, HTI_RANK_SILENT)); /* Unix sockets */
    }
    CHECK(listed(0, 60) == 13);
    end();
}

/* The order of the whole table holds for one address, also after its entries
 * have risen and left; and no other address pays. */
TEST(test_an_address_loses_its_lowest_ranked_connection_first)
{
    begin(8, false);
    CHECK_OK(add(0, 1, HTI_RANK_SILENT));
    for (unsigned i = 1; i < 400; i++) {
        CHECK_OK(add(i, 7, HTI_RANK_SILENT)); /* it may speak */
        if (i % 100 == 50) {
            CHECK_OK(
                hti_unauthenticated_promote(&table, &all[i], HTI_RANK_PROVED));
        } else if (i % 3 == 0) {
            (void)!hti_unauthenticated_promote(&table, &all[i], HTI_RANK_HEARD);
        }
        CHECK(listed(1, 400) <= 8 + 1);
        for (unsigned k = 1; i == 120 && k <= i; k++) {
            if (k != 50) {
                hti_unauthenticated_remove(&table, &all[k]);
            }
        }
    }
    CHECK(all[0].listed && listed(1, 400) >= 8);
    CHECK(all[50].listed && all[150].listed && all[250].listed &&
          all[350].listed);
    end();
}

/* An address that guesses is not barred: its connections go first, until one of
 * them proves something. */
TEST(test_a_suspect_goes_first)
{
    uint8_t guesser[HTI_ADDRESS_KEY_BYTES] = {7}, none[sizeof(guesser)] = {};
    struct hti_unauthenticated_stats stats;

    begin(1000, false);
    for (unsigned i = 0; i < HTI_OFFENCES_MAX; i++) {
        hti_unauthenticated_note_failure(&table, guesser, 500);
        hti_unauthenticated_note_failure(&table, none, 500);
    }
    CHECK_OK(add(0, 7, HTI_RANK_SILENT));
    CHECK_OK(add(1, 7, HTI_RANK_SILENT));
    CHECK_OK(hti_unauthenticated_promote(&table, &all[0], HTI_RANK_HEARD));
    CHECK(all[0].rank == HTI_RANK_SUSPECT && all[1].rank == HTI_RANK_SUSPECT);
    CHECK_OK(hti_unauthenticated_promote(&table, &all[1], HTI_RANK_PROVED));
    for (unsigned i = 2; i <= MAX; i++) {
        CHECK_OK(add(i, i == 2 ? 0 : 10 + i, HTI_RANK_SILENT));
    }
    CHECK(!all[0].listed && all[1].listed && all[2].rank == HTI_RANK_SILENT);
    hti_unauthenticated_stats(&table, &stats);
    CHECK(stats.suspect == 2 && stats.evicted == 1 && stats.waiting == MAX);
    /* It is forgiven. */
    CHECK_OK(hti_unauthenticated_add(&table, &all[30], guesser, HTI_RANK_HEARD,
                                     500 + HTI_OFFENCE_PERIOD_MS));
    CHECK(all[30].rank == HTI_RANK_HEARD);
    end();
}

/* ---- descriptors -------------------------------------------------------- */

TEST(test_the_last_descriptors_are_kept)
{
    struct rlimit before, limit;

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    limit = before;
    limit.rlim_cur = 200;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    CHECK(!hti_descriptor_is_reserved(149, HTI_KEPT_FROM_CLIENTS));
    CHECK(hti_descriptor_is_reserved(150, HTI_KEPT_FROM_CLIENTS));
    CHECK(!hti_descriptor_is_reserved(174, HTI_KEPT_FROM_NODES));
    CHECK(hti_descriptor_is_reserved(175, HTI_KEPT_FROM_NODES));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
}

/* Asked to, the table gives up the lowest first, until nobody is left. */
TEST(test_the_lowest_ranked_connections_are_shed_first)
{
    static const enum hti_rank ranks[] = {HTI_RANK_PROVED, HTI_RANK_HEARD,
                                          HTI_RANK_SILENT, HTI_RANK_HEARD};

    begin(1000, false);
    for (unsigned i = 0; i < 4; i++) {
        CHECK_OK(add(i, i + 1, ranks[i]));
    }
    CHECK(hti_unauthenticated_shed(&table));
    CHECK(!all[2].listed && listed(0, 4) == 3);
    CHECK(hti_unauthenticated_shed(&table) && hti_unauthenticated_shed(&table));
    CHECK(all[0].listed && listed(0, 4) == 1);
    CHECK(hti_unauthenticated_shed(&table));
    CHECK(!hti_unauthenticated_shed(&table));
    CHECK(evictions == 4);
    end();
}

CHECK_MAIN(NULL, NULL)
