/* SPDX-License-Identifier: Apache-2.0 */
/* What goes wrong around one PostgreSQL server: rights, other tables, locked
 * and refused rows, and connections that never come about. */
#include <semaphore.h>

#include "addons/postgres/connection/silence.h"
#include "tests/storage/postgres_server.h"

static PGconn *admin;

static int set_up(void **)
{
    admin = server_connect(PRIMARY);
    sql(admin, "DROP SCHEMA public CASCADE; CREATE SCHEMA public;"
               "GRANT USAGE ON SCHEMA public TO PUBLIC");
    subject_start();
    return 0;
}

static int tear_down(void **)
{
    subject_stop();
    PQfinish(admin);
    return 0;
}

static ht_entity_shard begin(const char *more)
{
    CHECK_OK(subject_add(TYPE, "%s", more));
    return new_shard();
}

static void cut_connections(void)
{
    sql(admin, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity"
               "  WHERE application_name = 'hardtack'");
}

/* ---- the start ---------------------------------------------------------- */

TEST(test_a_wrong_start_says_why)
{
    CHECK_ERR(subject_add(NULL, " "), HT_EINVAL);
    CHECK_ERR(subject_add(TYPE, "user=mallory"), HT_ENOCONN);
    log_expect(&logged, "HT-POSTGRES-FAILED", "mallory");
    CHECK_ERR(subject_add(TYPE, "options=-csearch_path=nowhere"), HT_ECONFIG);
    log_expect(&logged, "HT-POSTGRES-FAILED", "no schema");
    CHECK_ERR(subject_add(TYPE, "host=%s,%s port=1,%d dbname=misspelt",
                          server_directory(), server_directory(), PRIMARY),
              HT_ENOCONN);
    log_expect(&logged, ".s.PGSQL.1", "misspelt");
    CHECK_OK(subject_add(TYPE, " "));
    CHECK_ERR(subject_add(TYPE, " "), HT_EEXIST);
}

/* Nothing listens on the first socket. */
TEST(test_hosts_may_come_from_a_service_file)
{
    ht_entity_type type = {.actor.name = TYPE};
    char path[200];
    FILE *file;

    snprintf(path, sizeof(path), "%s/services", server_directory());
    CHECK((file = fopen(path, "w")) != NULL);
    fprintf(file, "[shop]\nhost=%s,%s\nport=1,%d\nuser=postgres\n",
            server_directory(), server_directory(), PRIMARY);
    fclose(file);
    CHECK(setenv("PGSERVICEFILE", path, true) == 0);
    CHECK_ERR(ht_entity_postgres(
                  subject.node,
                  "service=shop options=-cdefault_transaction_read_only=on",
                  &type),
              HT_ENOCONN);
    log_expect(&logged, ".s.PGSQL.1", "session is read-only");
    CHECK_OK(ht_entity_postgres(subject.node, "service=shop", &type));
}

/* None of these gets as far as a socket, except one of this test's server. */
TEST(test_the_log_never_has_the_password)
{
    static const char *const forms[][2] = {
        {"postgresql://u:top%secret@/db?host=", ""},
        {"postgresql://u:top@secret@/db?port=5432&host=", ""},
        {"postgresql://u:top/secret@x/db?port=5432&host=", ""},
        {"postgresql+driver://u:secret@/db?host=", ""},
        {"host=", " port=5432 password=top secret"},
        {"host=", " port=5432 user= password=secret"},
        {"host=", " port=5432 user=postgres dbname=postgres://u:secret@h/db"},
    };

    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        char name[16], conninfo[300];
        ht_entity_type type = {.actor.name = name};

        snprintf(name, sizeof(name), "form%zu", i);
        snprintf(conninfo, sizeof(conninfo), "%s%s%s", forms[i][0],
                 server_directory(), forms[i][1]);
        CHECK_ERR(ht_entity_postgres(subject.node, conninfo, &type),
                  HT_ENOCONN);
        log_expect(&logged, name, "malformed");
    }
    CHECK(!log_has(&logged, "secret"));
    CHECK_ERR(subject_add(TYPE, "dbnme=shop"), HT_ENOCONN);
    log_expect(&logged, "HT-POSTGRES-FAILED", "dbnme");
}

/* ---- the tables --------------------------------------------------------- */

#define LABEL " WHERE type = '(tables)'"

/* These are the tables of release 0.2.0, with the rights that it asked for. */
static void make_old_tables(void)
{
    sql(admin,
        "CREATE TABLE hardtack_shard (type text, shard int, epoch text NOT "
        "NULL,"
        "  token bigint NOT NULL, PRIMARY KEY (type, shard));"
        "CREATE TABLE hardtack_entity (type text COLLATE \"C\","
        "  id text COLLATE \"C\", shard int NOT NULL, number bigint NOT NULL,"
        "  data bytea NOT NULL, due bigint NOT NULL, PRIMARY KEY (id, type));"
        "CREATE INDEX hardtack_entity_due ON hardtack_entity (type, shard, due)"
        "  WHERE due > 0;"
        "CREATE TABLE hardtack_piece (type text COLLATE \"C\","
        "  id text COLLATE \"C\", piece bigint, data bytea NOT NULL,"
        "  PRIMARY KEY (id, type, piece),"
        "  FOREIGN KEY (id, type) REFERENCES hardtack_entity ON DELETE "
        "CASCADE);"
        "GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO shop;"
        "GRANT DELETE ON hardtack_piece TO shop");
}

TEST(test_tables_of_0_2_0_work_with_its_rights)
{
    ht_entity_shard shard;
    struct request replace;

    make_old_tables();
    sql(admin,
        "INSERT INTO hardtack_entity VALUES ('cart', 'old', 0, 7, 'kept', 0)");
    shard = begin("user=shop");
    check_read(shard, "old", 7, "kept");
    check_write(piece_of(shard, "old", 7, 1, "piece"), HT_OK);
    replace = write_of(shard, "old", 8, "new");
    replace.record.pieces = 1;
    check_write(replace, HT_OK);
    check_read(shard, "old", 8, "new");
    CHECK(sql(admin, "SELECT FROM hardtack_shard" LABEL " AND token = 1") == 1);
}

#define ROW_COLUMNS                                                            \
    " (type text COLLATE \"C\", id text COLLATE \"C\", key bytea,"             \
    "  data bytea NOT NULL, PRIMARY KEY (id, type, key))"

/* The path also leads to the table of another installation. */
TEST(test_rows_are_refused_without_their_own_table_and_rights)
{
    struct request write;

    make_old_tables();
    sql(admin, "CREATE SCHEMA theirs; GRANT USAGE ON SCHEMA theirs TO shop;"
               "CREATE TABLE theirs.hardtack_row" ROW_COLUMNS ";"
               "GRANT ALL ON theirs.hardtack_row TO shop");
    write = write_of(begin("user=shop options=-csearch_path=public,theirs"),
                     "x", 1, "one");
    write.changes = (ht_bytes){"\1k\0\0\0\0\0", 7};
    check_fails(write, HT_EARGS, "public.hardtack_row");
    sql(admin,
        "DROP SCHEMA theirs CASCADE; CREATE TABLE hardtack_row" ROW_COLUMNS);
    check_write(write_of(write.shard, "x", 1, "one"), HT_OK);
    write.record.number++;
    check_fails(write, HT_EARGS, "permission denied");
    check_read(write.shard, "x", 1, "one");
    sql(admin, "GRANT SELECT, INSERT, UPDATE, DELETE ON hardtack_row TO shop");
    CHANGE(write, HT_OK, PUT("k", "v"));
    check_rows(write.shard, "x", ALL_ROWS, "k=v ");
}

TEST(test_the_table_of_rows_is_made_beside_the_records)
{
    make_old_tables();
    sql(admin, "CREATE SCHEMA earlier");
    CHANGE(write_of(begin("options=-csearch_path=earlier,public"), "x", 1, ""),
           HT_OK, PUT("k", "v"));
    CHECK(sql(admin, "DROP SCHEMA earlier; TABLE public.hardtack_row") == 1);
}

/* Compares a role's rights on hardtack_row with a sorted list. */
static void check_rights(const char *role, const char *expected)
{
    char text[400];

    snprintf(text, sizeof(text),
             "SELECT FROM unnest('{SELECT, INSERT, UPDATE, DELETE}'::text[]) p"
             "  WHERE has_table_privilege($$%s$$, 'hardtack_row', p)"
             "  HAVING coalesce(string_agg(p, ' ' ORDER BY p), '') = '%s'",
             role, expected);
    if (sql(admin, text) != 1) {
        fail_msg("the rights of %s are not \"%s\"", role, expected);
    }
}

TEST(test_the_table_of_rows_gets_the_grants_of_the_records)
{
    make_old_tables();
    sql(admin, "GRANT SELECT ON hardtack_entity TO \"Night's watch\";"
               "GRANT SELECT ON hardtack_piece TO analyst;"
               "GRANT INSERT ON hardtack_entity TO PUBLIC");
    (void)begin("");
    check_rights("Night's watch", "INSERT SELECT");
    check_rights("shop", "INSERT SELECT UPDATE");
    check_rights("analyst", "INSERT");

    /* A later start does not undo what an administrator has changed. */
    sql(admin, "REVOKE ALL ON hardtack_row FROM PUBLIC");
    CHECK_OK(subject_add(OTHER_TYPE, " "));
    check_rights("analyst", "");
}

TEST(test_under_row_level_security_only_the_owner_gets_grants)
{
    make_old_tables();
    sql(admin, "GRANT SELECT ON hardtack_entity TO analyst;"
               "ALTER TABLE hardtack_entity OWNER TO shop;"
               "ALTER TABLE hardtack_entity ENABLE ROW LEVEL SECURITY");
    (void)begin("");
    check_rights("analyst", "");
    check_rights("shop", "DELETE INSERT SELECT UPDATE");
}

TEST(test_the_table_of_rows_is_made_where_grants_are_forbidden)
{
    make_old_tables();
    sql(admin, "CREATE FUNCTION forbid() RETURNS event_trigger LANGUAGE plpgsql"
               "  AS $$ BEGIN RAISE 'no grants'; END $$;"
               "CREATE EVENT TRIGGER forbid ON ddl_command_start"
               "  WHEN TAG IN ('GRANT') EXECUTE FUNCTION forbid()");
    CHANGE(write_of(begin(""), "x", 1, ""), HT_OK, PUT("k", "v"));
    check_rights("shop", "");
}

/* A host retries a read of rows after HT_EFAILED, but not after HT_EARGS. */
TEST(test_a_read_of_rows_tells_a_missing_table_from_a_lost_connection)
{
    struct request read;

    sql(admin, "GRANT CREATE ON SCHEMA public TO shop");
    read = read_of(begin("user=shop"), "x");
    read.kind = ROWS;
    read.range = ALL_ROWS;
    sql(admin, "ALTER TABLE hardtack_row RENAME TO elsewhere");
    check_fails(read, HT_EARGS, "hardtack_row");
    sql(admin, "ALTER TABLE elsewhere RENAME TO hardtack_row");
    check_rows(read.shard, "x", ALL_ROWS, "");

    sql(admin, "ALTER ROLE shop NOLOGIN");
    cut_connections();
    request_begin(&read);
    WAIT_FOR(read.answers > 0);
    sql(admin, "ALTER ROLE shop LOGIN");
    CHECK_ERR(read.err, HT_EFAILED);
    check_rows(read.shard, "x", ALL_ROWS, "");
}

TEST(test_a_deletion_spares_the_other_partitions)
{
    ht_entity_shard shard;

    sql(admin,
        "CREATE TABLE hardtack_row" ROW_COLUMNS " PARTITION BY LIST (id);"
        "CREATE TABLE x PARTITION OF hardtack_row FOR VALUES IN ('x');"
        "CREATE TABLE y PARTITION OF hardtack_row FOR VALUES IN ('y')");
    shard = begin("");
    CHANGE(write_of(shard, "x", 1, ""), HT_OK, PUT("k", "v"));
    CHANGE(write_of(shard, "y", 1, ""), HT_OK, PUT("k", "v"));
    CHANGE(write_of(shard, "x", 2, ""), HT_OK, DELETE("k"));
    check_rows(shard, "x", ALL_ROWS, "");
    check_rows(shard, "y", ALL_ROWS, "k=v ");
}

TEST(test_one_batch_deletes_from_several_partitions)
{
    static const struct rows_case cases[] = {
        {"w", {DELETE("a")}, HT_OK, "b=1 "},
        {"x", {DELETE("a")}, HT_OK, "b=1 "},
        {"y", {DELETE("b")}, HT_OK, "a=1 "}};

    sql(admin,
        "CREATE TABLE hardtack_row" ROW_COLUMNS " PARTITION BY LIST (id);"
        "CREATE TABLE w PARTITION OF hardtack_row FOR VALUES IN ('w');"
        "CREATE TABLE x PARTITION OF hardtack_row FOR VALUES IN ('x');"
        "CREATE TABLE y PARTITION OF hardtack_row FOR VALUES IN ('y')");
    check_concurrent_changes(begin(""), cases, 3);
}

TEST(test_each_missing_right_fails_the_start)
{
    static const char *const rights[] = {
        "SELECT ON hardtack_shard", "UPDATE ON hardtack_shard",
        "INSERT ON hardtack_entity", "INSERT ON hardtack_piece",
        "DELETE ON hardtack_piece"};
    char text[100];

    make_old_tables();
    for (size_t i = 0; i < sizeof(rights) / sizeof(rights[0]); i++) {
        snprintf(text, sizeof(text), "REVOKE %s FROM shop", rights[i]);
        sql(admin, text);
        CHECK_ERR(subject_add(TYPE, "user=shop"), HT_ECONFIG);
        log_expect(&logged, "permission denied", strrchr(rights[i], ' '));
        snprintf(text, sizeof(text), "GRANT %s TO shop", rights[i]);
        sql(admin, text);
    }
    CHECK_OK(subject_add(TYPE, "user=shop"));
}

TEST(test_newer_tables_are_refused_and_left_alone)
{
    static const char words[] =
        "format version 2, and this node reads version 1";
    ht_entity_shard shard = begin("");

    check_write(write_of(shard, "x", 1, "one"), HT_OK);
    sql(admin, "UPDATE hardtack_shard SET token = 2" LABEL);
    check_fails(write_of(shard, "x", 2, "lost"), HT_EFAILED, words);
    CHECK(sql(admin, "SELECT FROM hardtack_entity WHERE number = 1") == 1);

    sql(admin, "DROP TABLE hardtack_piece");
    CHECK_ERR(subject_add(OTHER_TYPE, " "), HT_ECONFIG);
    log_expect(&logged, OTHER_TYPE, words);
    CHECK(sql(admin,
              "SELECT FROM pg_tables WHERE tablename = 'hardtack_piece'") == 0);
}

TEST(test_a_running_node_takes_no_other_tables)
{
    ht_entity_shard shard = begin("");

    check_write(write_of(shard, "x", 1, "one"), HT_OK);
    check_read(shard, "x", 1, "one");
    sql(admin, "ALTER SCHEMA public RENAME TO away; CREATE SCHEMA public");
    check_fails(read_of(shard, "x"), HT_EFAILED, "does not exist");
    CHECK(sql(admin, "SELECT FROM pg_tables WHERE schemaname = 'public'") == 0);

    CHECK_OK(subject_add(OTHER_TYPE, " ")); /* makes empty tables */
    check_fails(read_of(shard, "x"), HT_EFAILED, "this node began with");
    check_fails(write_of(shard, "x", 2, "lost"), HT_EFAILED,
                "this node began with");
    check_fails((struct request){.kind = CHECK, .shard = shard}, HT_EFAILED,
                "this node began with");

    sql(admin,
        "DROP SCHEMA public CASCADE; ALTER SCHEMA away RENAME TO public");
    check_read(shard, "x", 1, "one");
}

/* ---- one bad row -------------------------------------------------------- */

enum { MANY = 40 };

/* Writes many records at once, with a bad one among them, which ends with that
 * error.  The others must work at their first try, unless the machine is so
 * busy that a connection fails. */
static void write_around(struct request bad, ht_err expected)
{
    static struct request good[MANY];
    static char ids[MANY][16];
    static unsigned round;

    round++;
    for (int i = 0; i < MANY; i++) {
        snprintf(ids[i], sizeof(ids[i]), "good%u.%d", round, i);
        good[i] = write_of(bad.shard, ids[i], 1, "x");
        request_begin(&good[i]);
        if (i == MANY / 2) {
            request_begin(&bad);
        }
    }
    for (int i = 0; i < MANY; i++) {
        check_written(&good[i], HT_OK);
        CHECK(!good[i].repeated || log_has(&logged, "HT_ETIMEDOUT"));
    }
    WAIT_FOR(bad.answers > 0);
    CHECK(bad.err == expected || log_has(&logged, "HT_ETIMEDOUT"));
}

TEST(test_a_locked_row_stops_only_itself)
{
    struct request locked = write_of(begin(""), "locked", 2, "two");

    check_write(write_of(locked.shard, "locked", 1, "one"), HT_OK);
    sql(admin, "BEGIN; SELECT FROM hardtack_entity FOR UPDATE");
    write_around(locked, HT_EFAILED);
    check_fails(locked, HT_EFAILED, "entity=locked");
    sql(admin, "COMMIT");
    check_write(locked, HT_OK);
}

TEST(test_a_refused_row_fails_only_itself)
{
    struct request bad = write_of(begin(""), "bad", 1, "private");
    double alone;

    sql(admin, "ALTER TABLE hardtack_entity ADD CHECK (id <> 'bad')");
    write_around(bad, HT_EARGS);
    check_fails(bad, HT_EARGS, "entity=bad");
    CHECK(!log_has(&logged, "70726976617465")); /* its data */

    /* From now on it spoils no batch. */
    alone = node_metric(subject.node, "hardtack_postgres_alone_total");
    write_around(bad, HT_EARGS);
    CHECK(node_metric(subject.node, "hardtack_postgres_alone_total") <
          alone + MANY / 4);
}

/* Each statement is slow, so all other requests arrive during the first. */
TEST(test_writes_with_and_without_rows_that_alternate_are_batched)
{
    static struct request pieces[MANY];
    static char ids[MANY][16];
    ht_entity_shard shard = begin("");
    double before;

    for (int i = 0; i < MANY; i++) {
        snprintf(ids[i], sizeof(ids[i]), "mixed%d", i);
        check_write(piece_of(shard, ids[i], 1, 0, "a"), HT_OK);
    }
    sql(admin, "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql"
               "  AS $$ BEGIN PERFORM pg_sleep(0.2); RETURN NULL; END $$;"
               "CREATE TRIGGER slow BEFORE INSERT ON hardtack_piece"
               "  EXECUTE FUNCTION slow()");
    before = node_metric(subject.node, "hardtack_postgres_statements_total");
    for (int i = 0; i < MANY; i++) {
        pieces[i] = piece_of(shard, ids[i], 1, 1, "b");
        pieces[i].changes = (ht_bytes){"\1k\0\1\0\0\0v", i % 2 ? 8 : 0};
        request_begin(&pieces[i]);
    }
    for (int i = 0; i < MANY; i++) {
        check_written(&pieces[i], HT_OK);
    }
    CHECK(node_metric(subject.node, "hardtack_postgres_statements_total") <
          before + MANY / 2);
    for (int i = 0; i < MANY; i++) {
        check_rows(shard, ids[i], ALL_ROWS, i % 2 ? "k=v " : "");
    }
}

TEST(test_what_a_trigger_says)
{
    struct request write = write_of(begin(""), "x", 1, "one");

    add_trigger(admin, "RAISE disk_full USING MESSAGE = 'no room'");
    check_fails(write, HT_ENOSPC, "no room");
    add_trigger(admin, "RAISE 'not today'");
    check_fails(write, HT_EARGS, "not today");
    add_trigger(admin, "RAISE WARNING 'harmless'");
    check_write(write, HT_OK);
}

/* A host retries a write after HT_EFAILED, but not after HT_EARGS. */
TEST(test_only_errors_that_can_go_away_are_retried)
{
    static const struct {
        const char *condition;
        ht_err err;
    } errors[] = {{"deadlock_detected", HT_EFAILED},
                  {"out_of_memory", HT_EFAILED},
                  {"object_in_use", HT_EFAILED},
                  {"query_canceled", HT_EFAILED},
                  {"io_error", HT_EFAILED},
                  {"insufficient_privilege", HT_EFAILED},
                  {"fdw_unable_to_establish_connection", HT_EFAILED},
                  {"internal_error", HT_EFAILED},
                  {"statement_too_complex", HT_EARGS},
                  {"cardinality_violation", HT_EARGS},
                  {"SQLSTATE 'U0001'", HT_EARGS}};
    struct request write = write_of(begin(""), "x", 1, "one");
    char text[100];

    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        snprintf(text, sizeof(text), "RAISE %s USING MESSAGE = 'stumbled'",
                 errors[i].condition);
        add_trigger(admin, text);
        check_fails(write, errors[i].err, "stumbled");
    }
}

TEST(test_a_value_that_is_too_long_for_an_index_is_refused)
{
    static char text[4000];
    ht_entity_shard shard = begin("");
    uint32_t random = 1;

    /* The text must not be compressible. */
    for (size_t i = 0; i + 1 < sizeof(text); i++) {
        random = random * 1664525 + 1013904223;
        text[i] = (char)('!' + (random >> 24) % 94);
    }
    sql(admin, "CREATE INDEX ON hardtack_entity (data)");
    check_fails(write_of(shard, "x", 1, text), HT_EARGS, "index row size");
    check_write(write_of(shard, "x", 1, "short"), HT_OK);
}

/* Makes the server believe that the database `stale` needs to be vacuumed.  An
 * open transaction keeps autovacuum from curing that. */
TEST(test_a_write_is_retried_while_the_server_avoids_a_wraparound)
{
    struct request write = write_of(begin(""), "x", 1, "one");
    PGconn *holder = server_connect(PRIMARY);

    sql(admin, "CREATE DATABASE stale");
    sql(admin, "UPDATE pg_database SET datfrozenxid ="
               "  (txid_current() + (1::int8 << 31) + 500000)::text::xid"
               "  WHERE datname = 'stale'");
    sql(holder, "BEGIN; ALTER DATABASE stale RENAME TO locked");
    sql(admin, "VACUUM FREEZE");
    check_fails(write, HT_EFAILED, "wraparound");
    sql(holder, "UPDATE pg_database SET datfrozenxid = '3'"
                "  WHERE datname = 'locked'; COMMIT");
    sql(admin, "VACUUM FREEZE");
    check_write(write, HT_OK);
    PQfinish(holder);
}

TEST(test_a_row_that_violates_a_policy_is_refused)
{
    ht_entity_shard shard;

    make_old_tables();
    sql(admin, "ALTER TABLE hardtack_entity ENABLE ROW LEVEL SECURITY;"
               "CREATE POLICY known ON hardtack_entity USING (true)"
               "  WITH CHECK (id <> 'bad')");
    shard = begin("user=shop");
    check_fails(write_of(shard, "bad", 1, "one"), HT_EARGS, "policy");
    check_write(write_of(shard, "good", 1, "one"), HT_OK);
}

/* ---- connections -------------------------------------------------------- */

TEST(test_the_log_has_the_cause_that_lasts)
{
    struct request write;

    make_old_tables();
    write = write_of(begin("user=shop"), "x", 1, "one");
    check_write(write_of(write.shard, "y", 1, "one"), HT_OK);
    sql(admin, "ALTER ROLE shop NOLOGIN");
    cut_connections();
    check_fails(write, HT_EFAILED, "not permitted to log in");
    sql(admin, "ALTER ROLE shop LOGIN CONNECTION LIMIT 0");
    check_fails(write, HT_EFAILED, "too many connections");
    sql(admin, "ALTER ROLE shop CONNECTION LIMIT -1");
    check_write(write, HT_OK);
}

/* libpq's buffer has 16 KiB at first.  The stall needs an answer whose last TLS
 * record does not fit into what is free of it.  libpq makes room for one large
 * row, so the answer has many rows, one for each piece. */
TEST(test_large_tls_records_do_not_stall_a_read)
{
    static char text[6000];
    char path[200], port[16];
    ht_entity_shard shard;
    FILE *file;

    server_do("start tls");
    snprintf(path, sizeof(path), "%s/tls.port", server_directory());
    CHECK((file = fopen(path, "r")) != NULL && fgets(port, sizeof(port), file));
    fclose(file);
    CHECK_OK(subject_add(
        TYPE, "host=127.0.0.1 port=%s sslmode=require gssencmode=disable",
        port));
    shard = new_shard();
    memset(text, 'x', sizeof(text) - 1);
    for (uint32_t piece = 0; piece < 12; piece++) {
        struct request read = read_of(shard, "large");

        check_write(piece_of(shard, "large", 1, piece, text), HT_OK);
        request_begin(&read);
        CHECK_OK(request_end(&read));
        assert_int_equal(read.count, piece + 1);
        free_records(&read);
    }
    CHECK(!log_has(&logged, HTP_SILENCE_TEXT));
}

static void hold_pool(void *released)
{
    while (sem_wait(released) != 0) {
    }
}

static void ignore(ht_actor *, void *)
{
}

static ht_err begin_job(ht_actor *self, void *released)
{
    return ht_block(self, hold_pool, ignore, NULL, released);
}

TEST(test_connecting_does_not_need_the_pool)
{
    static const ht_behavior behavior = {.init = begin_job};
    static sem_t released;

    sem_init(&released, 0, 0);
    CHECK_OK(ht_spawn(subject.node,
                      &(ht_actor_spec){.behavior = &behavior, .arg = &released},
                      NULL));
    check_write(write_of(begin(""), "x", 1, "one"), HT_OK);
    sem_post(&released);
}

/* The socket's name first leads to the server, and then to a listener that
 * never answers.  libpq would wait for it for an hour. */
TEST(test_a_silent_server_holds_up_neither_calls_nor_the_stop)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int silent = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    snprintf(name.sun_path, sizeof(name.sun_path), "%.80s/.s.PGSQL.7",
             server_directory());
    CHECK(symlink(".s.PGSQL.5432", name.sun_path) == 0);
    CHECK_OK(subject_add(TYPE, "port=7 connect_timeout=3600"));
    CHECK(unlink(name.sun_path) == 0);
    CHECK(bind(silent, (struct sockaddr *)&name, sizeof(name)) == 0);
    CHECK(listen(silent, 16) == 0);
    check_fails(read_of((ht_entity_shard){TYPE, 0, "epoch", 1}, "x"),
                HT_EFAILED, "no connection yet");
    subject_stop();
    close(silent);
    subject_start();
}

static int with_server(void)
{
    PGconn *conn = server_connect(PRIMARY);

    sql(conn, "CREATE ROLE shop LOGIN; CREATE ROLE analyst;"
              "CREATE ROLE \"Night's watch\"");
    PQfinish(conn);
    return check_run(set_up, tear_down);
}

int main(void)
{
    return server_run(with_server);
}
