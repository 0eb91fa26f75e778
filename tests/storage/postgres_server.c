/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storage/postgres_server.h"

#include <spawn.h>
#include <sys/wait.h>

struct log logged = LOG_INIT;
static FILE *script; /* connected to the script's stdin and stdout */
static char directory[100];

/* ---- the server --------------------------------------------------------- */

static bool read_answer(char line[200])
{
    CHECK(fgets(line, 200, script));
    if (strncmp(line, "skip", 4) == 0) {
        fputs(line, stdout);
        return false;
    }
    return true;
}

/* Only processes crash in these tests, never the machine, so the server runs
 * without fsync (-F). */
int server_run(int (*tests)(void))
{
    const char *const argv[] = {"tests/storage/postgres", "-F", NULL};
    posix_spawn_file_actions_t actions;
    int fds[2], code = SKIPPED;
    char line[200];
    pid_t pid;

    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) == 0);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO);
    CHECK(posix_spawn(&pid, argv[0], &actions, NULL, (char **)argv, environ) ==
          0);
    posix_spawn_file_actions_destroy(&actions);
    close(fds[1]);
    script = fdopen(fds[0], "r");
    if (read_answer(line)) {
        CHECK(sscanf(line, "host=%99s", directory) == 1);
        code = tests();
    }
    fclose(script);
    CHECK(waitpid(pid, NULL, 0) == pid);
    return code;
}

bool server_do(const char *command)
{
    char line[200];

    dprintf(fileno(script), "%s\n", command);
    return read_answer(line);
}

const char *server_directory(void)
{
    return directory;
}

static void ignore_notice(void *, const char *)
{
}

PGconn *server_connect(int port)
{
    char conninfo[200];
    PGconn *conn;

    snprintf(conninfo, sizeof(conninfo),
             "host=%s port=%d user=postgres dbname=postgres", directory, port);
    conn = PQconnectdb(conninfo);
    assert_string_equal(PQerrorMessage(conn), "");
    PQsetNoticeProcessor(conn, ignore_notice, NULL);
    return conn;
}

int sql(PGconn *conn, const char *text)
{
    PGresult *result = PQexec(conn, text);
    int rows = PQntuples(result);

    assert_string_equal(PQerrorMessage(conn), "");
    PQclear(result);
    return rows;
}

int count_waiting(PGconn *conn, const char *event)
{
    char text[100];

    snprintf(text, sizeof(text),
             "SELECT FROM pg_stat_activity WHERE wait_event = '%s'", event);
    return sql(conn, text);
}

void add_trigger(PGconn *conn, const char *statements)
{
    char text[600];

    snprintf(
        text, sizeof(text),
        "CREATE OR REPLACE FUNCTION test() RETURNS trigger LANGUAGE plpgsql"
        "  AS $$ BEGIN %s; RETURN NEW; END $$;"
        "CREATE OR REPLACE TRIGGER test BEFORE INSERT ON hardtack_entity"
        "  FOR EACH ROW EXECUTE FUNCTION test()",
        statements);
    sql(conn, text);
}

/* ---- the node ----------------------------------------------------------- */

void subject_start(void)
{
    ht_config config = node_config("a", HT_ENCRYPT_NONE, &logged);

    config.pool_threads = 1;
    subject.node = node_start(&config);
    contract_begin();
}

void subject_stop(void)
{
    ht_node_free(subject.node);
    log_fini(&logged);
}

ht_err subject_add(const char *type, const char *format, ...)
{
    ht_entity_type spec = {.actor.name = type};
    char conninfo[600];
    int used = snprintf(
        conninfo, sizeof(conninfo),
        "host=%s port=%d user=postgres dbname=postgres connect_timeout=60 ",
        directory, PRIMARY);
    va_list args;
    ht_err err;

    va_start(args, format);
    vsnprintf(conninfo + used, sizeof(conninfo) - (size_t)used, format, args);
    va_end(args);
    err = ht_entity_postgres(subject.node, conninfo, &spec);
    if (err == HT_OK) {
        subject.storage = spec.storage;
        subject.rows = hte_abilities_of(spec.storage).rows;
    }
    return err;
}

struct request read_of(ht_entity_shard shard, const char *id)
{
    return (struct request){.kind = READ, .shard = shard, .record.id = id};
}

void request_repeat(struct request *request)
{
    if (request->answers > 0 && request->err != HT_OK) {
        request->repeated = true;
        request_begin(request);
    }
}

static ht_err try_once(struct request *request)
{
    request_begin(request);
    WAIT_FOR(request->answers > 0);
    CHECK(request->err != HT_OK && request->err != HT_EEXIST);
    return request->err;
}

void check_fails(struct request request, ht_err expected, const char *text)
{
    WAIT_FOR(try_once(&request) == expected && log_has(&logged, text));
}
