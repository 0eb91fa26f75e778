/* SPDX-License-Identifier: Apache-2.0 */
/* The contract for PostgreSQL, and what only a server can do: race and crash.
 * Run it from the project's root. */
#include <hardtack/postgres.h>
#include <libpq-fe.h>
#include <spawn.h>
#include <sys/wait.h>

#include "tests/storage/contract.h"

static struct log logged = LOG_INIT;
static struct {
    pid_t pid;
    FILE *stream; /* its input and output */
    char conninfo[200];
} server;

/* ---- the server --------------------------------------------------------- */

/* Only its processes crash here, not the machine, so it need not sync. */
static void server_start(void)
{
    const char *const argv[] = {"tests/storage/postgres", "-F", NULL};
    posix_spawn_file_actions_t actions;
    int fds[2];

    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) == 0);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO);
    CHECK(posix_spawn(&server.pid, argv[0], &actions, NULL, (char **)argv,
                      environ) == 0);
    posix_spawn_file_actions_destroy(&actions);
    close(fds[1]);
    server.stream = fdopen(fds[0], "r");
    CHECK(fgets(server.conninfo, sizeof(server.conninfo), server.stream));
}

static void server_do(const char *command)
{
    char line[16];

    dprintf(fileno(server.stream), "%s\n", command);
    CHECK(fgets(line, sizeof(line), server.stream));
}

static void server_stop(void)
{
    fclose(server.stream);
    CHECK(waitpid(server.pid, NULL, 0) == server.pid);
}

/* Returns the number of rows. */
static int sql(PGconn *conn, const char *text)
{
    PGresult *result = PQexec(conn, text);
    int rows = PQntuples(result);

    assert_string_equal(PQerrorMessage(conn), "");
    PQclear(result);
    return rows;
}

static void wait_for_blocked(PGconn *conn, int count)
{
    WAIT_FOR(sql(conn, "SELECT FROM pg_locks WHERE NOT granted") >= count);
}

/* more is added to the connection string. */
static ht_err start(const char *name, const char *more)
{
    ht_entity_type type = {.actor.name = name};
    char conninfo[300];
    ht_err err;

    snprintf(conninfo, sizeof(conninfo), "%s connect_timeout=60 %s",
             server.conninfo, more);
    err = ht_entity_postgres(subject.node, conninfo, &type);
    if (err == HT_OK) {
        subject.storage = type.storage;
    }
    return err;
}

/* ---- tests -------------------------------------------------------------- */

static void test_a_write_during_a_takeover_is_refused(void **state)
{
    struct request write = write_of(new_shard(), "during", 1, "lost");
    PGconn *conn = PQconnectdb(server.conninfo);

    (void)state;
    sql(conn, "BEGIN; UPDATE hardtack_shard SET token = token + 1");
    request_begin(&write);
    wait_for_blocked(conn, 1);
    sql(conn, "COMMIT");
    check_written(&write, HT_EDENIED);
    check_read(write.shard, "during", 0, "");
    PQfinish(conn);
}

/* The write has passed the fence, and is held up by a lock on its record. */
static void test_a_takeover_waits_for_a_write(void **state)
{
    struct request write = write_of(new_shard(), "held", 2, "kept");
    struct request open = {.kind = OPEN, .shard = write.shard};
    PGconn *conn = PQconnectdb(server.conninfo);

    (void)state;
    check_write(write_of(write.shard, "held", 1, "first"), HT_OK);
    sql(conn, "BEGIN; SELECT FROM hardtack_entity FOR UPDATE");
    request_begin(&write);
    wait_for_blocked(conn, 1);
    open.shard.token++;
    request_begin(&open);
    wait_for_blocked(conn, 2);
    sql(conn, "COMMIT");
    CHECK_OK(request_end(&open));
    check_read(open.shard, "held", 2, "kept");
    check_written(&write, HT_OK);
    PQfinish(conn);
}

/* The late copy has begun before its piece, and the next, were committed. */
static void test_a_late_piece_leaves_the_due_time_alone(void **state)
{
    struct request late = piece_of(new_shard(), "raced", 1, 1, "b");
    PGconn *conn = PQconnectdb(server.conninfo);

    (void)state;
    check_write(piece_of(late.shard, "raced", 1, 0, "a"), HT_OK);
    sql(conn, "BEGIN; UPDATE hardtack_entity SET due = 7 WHERE id = 'raced';"
              "INSERT INTO hardtack_piece VALUES"
              "  ('cart', 'raced', 1, 'b'), ('cart', 'raced', 2, 'c')");
    late.record.due_ms = 6;
    request_begin(&late);
    wait_for_blocked(conn, 1);
    sql(conn, "COMMIT");
    check_written(&late, HT_EEXIST);
    CHECK(sql(conn,
              "SELECT FROM hardtack_entity WHERE id = 'raced' AND due = 7") ==
          1);
    PQfinish(conn);
}

static void test_a_record_that_is_deleted_takes_its_pieces(void **state)
{
    ht_entity_shard shard = new_shard();
    PGconn *conn = PQconnectdb(server.conninfo);

    (void)state;
    for (int round = 0; round < 2; round++) {
        check_write(piece_of(shard, "deleted", 1, 0, "a"), HT_OK);
        check_write(piece_of(shard, "deleted", 1, 1, "b"), HT_OK);
        sql(conn, "DELETE FROM hardtack_entity WHERE id = 'deleted'");
        CHECK(sql(conn, "SELECT FROM hardtack_piece WHERE id = 'deleted'") ==
              0);
    }
    PQfinish(conn);
}

static void test_another_store_is_refused_until_it_is_adopted(void **state)
{
    ht_entity_shard old = new_shard(), other = old;
    PGconn *conn = PQconnectdb(server.conninfo);

    (void)state;
    check_write(write_of(old, "adopted", 1, "old"), HT_OK);
    other.epoch = "another";
    CHECK_ERR(open_shard(other), HT_EDENIED);
    check_write(write_of(other, "adopted", 2, "lost"), HT_EDENIED);
    log_expect(&logged, "HT-POSTGRES-DENIED", TYPE);
    sql(conn, "DELETE FROM hardtack_shard WHERE type = 'cart'");
    other.token = 1;
    CHECK_OK(open_shard(other));
    check_write(write_of(old, "adopted", 2, "lost"), HT_EDENIED);
    check_read(other, "adopted", 1, "old");
    PQfinish(conn);
}

static void test_a_failed_commit_is_no_success(void **state)
{
    struct request write = write_of(new_shard(), "uncommitted", 1, "x");
    PGconn *conn = PQconnectdb(server.conninfo);

    (void)state;
    sql(conn, "CREATE TABLE nobody (id text PRIMARY KEY);"
              "ALTER TABLE hardtack_entity ADD FOREIGN KEY (id)"
              "  REFERENCES nobody INITIALLY DEFERRED NOT VALID");
    request_begin(&write);
    WAIT_FOR(write.answers > 0);
    CHECK_ERR(write.err, HT_EFAILED);
    sql(conn, "SET client_min_messages = error; DROP TABLE nobody CASCADE");
    check_written(&write, HT_OK);
    PQfinish(conn);
}

static void test_the_server_crashes_and_returns(void **state)
{
    struct request write = write_of(new_shard(), "crash", 1, "after");

    (void)state;
    check_write(write_of(write.shard, "before", 1, "kept"), HT_OK);
    server_do("crash");
    request_begin(&write);
    WAIT_FOR(write.answers > 0);
    CHECK_ERR(write.err, HT_EFAILED);
    server_do("start");
    check_written(&write, HT_OK);
    check_read(write.shard, "before", 1, "kept");
}

static void test_a_wrong_start_says_why(void **state)
{
    (void)state;
    CHECK_ERR(start(NULL, ""), HT_EINVAL);
    CHECK_ERR(start(TYPE, ""), HT_EEXIST);
    CHECK_ERR(start("x", "user=mallory"), HT_ENOCONN);
    log_expect(&logged, "HT-POSTGRES-FAILED", "mallory");
    CHECK_ERR(start("x", "options=-csearch_path=nowhere"), HT_ECONFIG);
    log_expect(&logged, "HT-POSTGRES-FAILED", "no schema");
}

static int with_server(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_during_a_takeover_is_refused),
        cmocka_unit_test(test_a_takeover_waits_for_a_write),
        cmocka_unit_test(test_a_late_piece_leaves_the_due_time_alone),
        cmocka_unit_test(test_a_record_that_is_deleted_takes_its_pieces),
        cmocka_unit_test(test_another_store_is_refused_until_it_is_adopted),
        cmocka_unit_test(test_a_failed_commit_is_no_success),
        cmocka_unit_test(test_the_server_crashes_and_returns),
        cmocka_unit_test(test_a_wrong_start_says_why),
    };
    ht_config config = node_config("a", HT_ENCRYPT_NONE, &logged);
    int failed;

    subject.node = node_start(&config);
    CHECK_OK(start(TYPE, "options=-csynchronous_commit=off"));
    CHECK_OK(start(OTHER_TYPE, ""));
    failed = contract_run("postgres");
    failed += cmocka_run_group_tests(tests, NULL, NULL);
    ht_node_free(subject.node);
    log_fini(&logged);
    return failed;
}

int main(void)
{
    int code = 77;

    server_start();
    if (strncmp(server.conninfo, "skip", 4) == 0) {
        fputs(server.conninfo, stdout);
    } else {
        code = with_server();
    }
    server_stop();
    return code;
}
