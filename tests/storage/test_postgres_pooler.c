/* SPDX-License-Identifier: Apache-2.0 */
/* The contract behind PgBouncer in transaction mode, where each transaction may
 * get another server process. */
#include "tests/storage/postgres_server.h"

enum { PROCESSES = 8 };

/* Runs a query on several server processes at once, which the pool then keeps.
 * Returns the number of all rows. */
static int on_each_process(const char *text)
{
    PGconn *conns[PROCESSES];
    int rows = 0;

    for (int i = 0; i < PROCESSES; i++) {
        conns[i] = server_connect(POOLER);
        sql(conns[i], "BEGIN");
        rows += sql(conns[i], text);
    }
    for (int i = 0; i < PROCESSES; i++) {
        sql(conns[i], "COMMIT");
        PQfinish(conns[i]);
    }
    return rows;
}

static void tell_pooler(const char *command)
{
    char conninfo[200];
    PGconn *conn;

    snprintf(conninfo, sizeof(conninfo),
             "host=%s port=%d user=postgres dbname=pgbouncer",
             server_directory(), POOLER);
    conn = PQconnectdb(conninfo);
    sql(conn, command);
    PQfinish(conn);
}

TEST(test_nothing_is_left_for_the_pool_s_other_users)
{
    CHECK(on_each_process(
              "SELECT name FROM pg_prepared_statements UNION ALL "
              "SELECT name FROM pg_settings WHERE source = 'session'"
              "  AND name NOT IN ('application_name', 'client_encoding',"
              "    'transaction_isolation') UNION ALL "
              "SELECT mode FROM pg_locks WHERE locktype = 'advisory'") == 0);
}

/* The database's own settings are the opposite. */
TEST(test_each_transaction_has_its_settings)
{
    ht_entity_shard shard = new_shard();
    PGconn *conn = server_connect(PRIMARY);

    add_trigger(
        conn,
        "ASSERT current_setting('synchronous_commit') = 'on';"
        "ASSERT current_setting('client_min_messages') = 'warning';"
        "ASSERT current_setting('statement_timeout') = '5s';"
        "ASSERT current_setting('transaction_isolation') = 'read committed'");
    for (uint64_t number = 1; number <= PROCESSES; number++) {
        check_write(write_of(shard, "settings", number, "x"), HT_OK);
    }
    add_trigger(conn, "RAISE 'not today'");
    check_fails(write_of(shard, "refused", 1, "x"), HT_EARGS, "not today");
    sql(conn, "DROP TRIGGER test ON hardtack_entity");
    check_write(write_of(shard, "refused", 1, "x"), HT_OK);
    PQfinish(conn);
}

/* The node's own connections stay open meanwhile. */
TEST(test_new_processes_with_other_tables_are_refused)
{
    ht_entity_shard shard = new_shard();
    PGconn *conn = server_connect(PRIMARY);

    check_write(write_of(shard, "path", 1, "one"), HT_OK);
    check_read(shard, "path", 1, "one");
    sql(conn,
        "CREATE SCHEMA other; ALTER ROLE postgres SET search_path = other");
    CHECK_OK(subject_add("maker", " "));
    tell_pooler("RECONNECT");
    check_fails(read_of(shard, "path"), HT_EFAILED, "this node began with");
    check_fails(write_of(shard, "path", 2, "lost"), HT_EFAILED,
                "this node began with");
    sql(conn, "ALTER ROLE postgres RESET search_path");
    tell_pooler("RECONNECT");
    check_read(shard, "path", 1, "one");
    PQfinish(conn);
}

/* One type has a connection, and the other still has to make one. */
TEST(test_a_pool_without_a_free_process_is_logged)
{
    struct request write = write_of(new_shard(), "paused", 2, "two");
    struct request check = {.kind = CHECK, .shard.type = "fresh"};

    check_write(write_of(write.shard, "paused", 1, "one"), HT_OK);
    CHECK_OK(subject_add("fresh", "port=%d", POOLER));
    tell_pooler("PAUSE");
    request_begin(&check);
    check_fails(write, HT_EFAILED, "has not answered a statement");
    WAIT_FOR(check.answers > 0);
    CHECK_ERR(check.err, HT_EFAILED);
    log_expect(&logged, "type=fresh", "HT_ETIMEDOUT");
    tell_pooler("RESUME");
    write.repeated = true;
    check_write(write, HT_OK);
}

/* The pooler has first met the server as a standby, and tells each client so
 * for ever. */
TEST(test_a_promoted_standby_is_used)
{
    ht_entity_shard shard = {"promoted", 0, "epoch", 1};
    PGconn *standby;

    server_do("start standby");
    CHECK_ERR(subject_add(shard.type, "port=%d dbname=standby", POOLER),
              HT_ENOCONN);
    log_expect(&logged, "type=promoted", "session is read-only");
    standby = server_connect(STANDBY);
    sql(standby, "SET default_transaction_isolation = 'read committed'");
    sql(standby, "SELECT pg_promote()");
    CHECK_OK(subject_add(shard.type, "host=%s,%s port=1,%d dbname=standby",
                         server_directory(), server_directory(), POOLER));
    CHECK_OK(open_shard(shard));
    check_write(write_of(shard, "after", 1, "one"), HT_OK);
    CHECK(sql(standby, "SELECT FROM hardtack_entity WHERE id = 'after'") == 1);
    PQfinish(standby);
}

static int with_server(void)
{
    PGconn *conn = server_connect(PRIMARY);
    int failed;

    sql(conn, "ALTER DATABASE postgres SET synchronous_commit = off;"
              "ALTER DATABASE postgres SET client_min_messages = error;"
              "ALTER DATABASE postgres SET default_transaction_isolation = "
              "serializable");
    PQfinish(conn);
    if (!server_do("start pooler")) {
        return SKIPPED;
    }
    on_each_process("SELECT");
    subject_start();
    CHECK_OK(subject_add(TYPE, "port=%d", POOLER));
    CHECK_OK(subject_add(OTHER_TYPE, "port=%d", POOLER));
    failed = contract_run("pooler");
    failed += check_run(NULL, NULL);
    subject_stop();
    return failed;
}

int main(void)
{
    return server_run(with_server);
}
