/* SPDX-License-Identifier: Apache-2.0 */
/* A server with a synchronous standby, which in the end takes over.  The tests
 * build on each other. */
#include "tests/storage/postgres_server.h"

static PGconn *primary;
static ht_entity_shard shard;

static void set_on_primary(const char *name, const char *value)
{
    char text[200];

    snprintf(text, sizeof(text), "ALTER SYSTEM SET %s = '%s'", name, value);
    sql(primary, text);
    sql(primary, "SELECT pg_reload_conf()");
    snprintf(text, sizeof(text), "SELECT WHERE current_setting('%s') = '%s'",
             name, value);
    WAIT_FOR(sql(primary, text) == 1);
}

/* Cancels each wait for the standby until the request has ended. */
static ht_err run_with_cancels(struct request request)
{
    request_begin(&request);
    WAIT_FOR((sql(primary, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity"
                           "  WHERE wait_event = 'SyncRep'"),
              request.answers > 0));
    return request.err;
}

/* The repetition finds the record, but that is on the primary only. */
TEST(test_a_cancelled_wait_for_the_standby_is_no_success)
{
    struct request writes[] = {write_of(shard, "x", 2, "two"),
                               piece_of(shard, "pieces", 1, 1, "b")};

    check_write(write_of(shard, "x", 1, "one"), HT_OK);
    check_write(piece_of(shard, "pieces", 1, 0, "a"), HT_OK);
    set_on_primary("synchronous_commit", "off"); /* under an open connection */
    server_do("crash standby");
    for (int i = 0; i < 6; i++) {
        CHECK_ERR(run_with_cancels(writes[i % 2]), HT_EFAILED);
    }
    CHECK(sql(primary, "SELECT FROM hardtack_entity WHERE number = 2") == 1);
    log_expect(&logged, "HT-POSTGRES-FAILED",
               "wait for synchronous replication");
    server_do("start standby");
    check_write(writes[0], HT_EEXIST);
    check_write(writes[1], HT_EEXIST);
}

TEST(test_a_standby_that_is_named_first_is_passed_over)
{
    ht_entity_shard third = {"third", 0, "epoch", 1};

    CHECK_OK(subject_add(third.type, "host=%s,%s port=%d,%d",
                         server_directory(), server_directory(), STANDBY,
                         PRIMARY));
    CHECK_OK(open_shard(third));
}

TEST(test_reads_leave_a_primary_that_has_become_read_only)
{
    PGconn *standby = server_connect(STANDBY);

    check_read(shard, "x", 2, "two");
    set_on_primary("default_transaction_read_only", "on");
    check_fails(read_of(shard, "x"), HT_EFAILED, "session is read-only");
    sql(standby, "SELECT pg_promote()");
    check_write(write_of(shard, "x", 3, "three"), HT_OK);
    check_read(shard, "x", 3, "three");
    CHECK(sql(standby, "SELECT FROM hardtack_entity WHERE number = 3") == 1);
    PQfinish(standby);
}

/* The other type has read from the old primary, which takes writes again but no
 * new connections. */
TEST(test_all_connections_move_to_the_new_primary)
{
    ht_entity_shard other = {OTHER_TYPE, 0, "epoch", 1};
    char socket_name[200];

    set_on_primary("default_transaction_read_only", "off");
    CHECK_OK(subject_add(OTHER_TYPE, "host=%s,%s port=%d,%d",
                         server_directory(), server_directory(), PRIMARY,
                         STANDBY));
    check_read(other, "y", 0, "");
    snprintf(socket_name, sizeof(socket_name), "%s/.s.PGSQL.%d",
             server_directory(), PRIMARY);
    CHECK(unlink(socket_name) == 0);
    CHECK_OK(open_shard(other));
    check_write(write_of(other, "y", 1, "one"), HT_OK);
    check_read(other, "y", 1, "one");
}

static int with_server(void)
{
    int failed;

    server_do("start standby");
    primary = server_connect(PRIMARY);
    set_on_primary("synchronous_standby_names", "*");
    WAIT_FOR(sql(primary,
                 "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'") ==
             1);
    subject_start();
    CHECK_OK(subject_add(
        TYPE, "host=%s,%s port=%d,%d options=-cclient_min_messages=error",
        server_directory(), server_directory(), PRIMARY, STANDBY));
    shard = new_shard();
    failed = check_run(NULL, NULL);
    subject_stop();
    PQfinish(primary);
    return failed;
}

int main(void)
{
    return server_run(with_server);
}
