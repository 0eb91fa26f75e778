/* SPDX-License-Identifier: Apache-2.0 */
/* postgres_server.h - runs a real PostgreSQL server for a test program, and a
 * node that uses it.  Run the program from the project's root, and call these
 * functions only from the test's thread. */
#ifndef TESTS_STORAGE_POSTGRES_SERVER_H
#define TESTS_STORAGE_POSTGRES_SERVER_H

#include <hardtack/postgres.h>
#include <libpq-fe.h>

#include "tests/storage/contract.h"

/* The port numbers in the names of the Unix sockets in server_directory(). */
enum { PRIMARY = 5432, STANDBY = 5433, POOLER = 6432 };
enum { SKIPPED = 77 };

extern struct log logged; /* the log of subject.node */

/* Starts a new server, runs the tests, and returns the program's exit
 * status. */
int server_run(int (*tests)(void));
/* Gives a command to tests/storage/postgres.  Returns false, and prints why, if
 * a program is missing. */
bool server_do(const char *command);
const char *server_directory(void);
PGconn *server_connect(int port);

/* Runs SQL that must succeed, and returns the last statement's row count. */
int sql(PGconn *conn, const char *text);
/* Returns the number of backends whose wait event is `event`. */
int count_waiting(PGconn *conn, const char *event);
/* Installs a trigger named "test" that runs these PL/pgSQL statements before
 * each write of a record. */
void add_trigger(PGconn *conn, const char *statements);

/* Start and stop subject.node. */
void subject_start(void);
void subject_stop(void);
/* Assigns an entity type to the server.  The formatted text is appended to the
 * connection string. */
ht_err subject_add(const char *type, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

struct request read_of(ht_entity_shard shard, const char *id);
/* Restarts a request if it has failed. */
void request_repeat(struct request *request);
/* Retries the request until it fails with `expected` and the log contains
 * `text`.  The request must never succeed. */
void check_fails(struct request request, ht_err expected, const char *text);

#endif /* TESTS_STORAGE_POSTGRES_SERVER_H */
