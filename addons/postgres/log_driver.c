/* SPDX-License-Identifier: Apache-2.0 */
/* log_driver.c - runs one SQL statement for each call from the key-value
 * store's member.  Any failure closes the connection, and the next call
 * reconnects. */
#include "addons/postgres/log_driver.h"

#include <errno.h>
#include <fcntl.h>
#include <hardtack/node.h>
#include <hardtack/stop.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "addons/postgres/dial.h"
#include "addons/postgres/log_sql.h"
#include "addons/store/kv/table/calls.h"
#include "base/data/bytes.h"

/* How long a statement may wait for a lock.  An append has to wait for
 * concurrent appends to commit. */
#define LOCK_MS 4000

struct driver {
    ht_actor *self;
    struct htp_log_names names;
    struct htp_dial *dial;       /* the connection, or NULL if none */
    struct htp_session *session; /* NULL until the dial has succeeded */
    int fd; /* the duplicate descriptor that we watch, or -1 */
    bool writing;
    /* The call in progress; its id is 0 if there is none.  `method` and `args`
     * hold on to the request only while the call is waiting for a
     * connection. */
    ht_call call;
    ht_timer_id timer;
    char method[16];
    struct hti_bytes args;
    char conninfo[];
};

static void end_call(struct driver *driver)
{
    (void)ht_timer_cancel(driver->self, driver->timer);
    driver->call.id = 0;
    hti_bytes_fini(&driver->args);
    driver->args = (struct hti_bytes){};
}

static void fail_call(struct driver *driver, const char *why)
{
    if (driver->call.id != 0) {
        (void)ht_reply_error(driver->self, driver->call, HT_EFAILED, why);
    }
    end_call(driver);
}

static void unwatch(struct driver *driver)
{
    if (driver->fd >= 0) {
        (void)!ht_watch(driver->self, driver->fd, 0, NULL, NULL);
        (void)close(driver->fd);
    }
    driver->fd = -1;
    driver->writing = false;
}

static void fail(struct driver *driver, const char *why)
{
    fail_call(driver, why);
    unwatch(driver);
    htp_dial_free(driver->dial);
    driver->dial = NULL;
    driver->session = NULL;
}

/* Calls fail() unless `err` is HT_OK.  This is for errors returned by
 * Hardtack's own functions, rather than by the database. */
static void fail_if(struct driver *driver, ht_err err)
{
    if (err != HT_OK) {
        fail(driver, err == HT_EIO ? htp_dial_error(errno) : ht_strerror(err));
    }
}

/* Watches a duplicate of `fd` for input.  We cannot watch the original, because
 * any call into libpq may close it while the event loop is still watching
 * it. */
static ht_err watch_duplicate(struct driver *driver, int fd, ht_watch_fn fn)
{
    unwatch(driver);
    driver->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return driver->fd < 0
               ? HT_EIO
               : ht_watch(driver->self, driver->fd, HT_READ, fn, driver);
}

/* Replies to the current call with all rows of the statement's result. */
static void answer(struct driver *driver)
{
    const PGresult *result = driver->session->result;
    ht_args rows = HT_ARGS_INIT;

    if (PQntuples(result) == 0) {
        fail(driver, "the server has become read-only, or the store's tables "
                     "have changed or lack their rows");
        return;
    }
    for (int row = 0; row < PQntuples(result); row++) {
        for (int field = 0; field < PQnfields(result); field++) {
            ht_args_bytes(&rows, PQgetvalue(result, row, field),
                          (size_t)PQgetlength(result, row, field));
        }
    }
    htp_session_forget(driver->session);
    if (rows.err == HT_OK) {
        (void)ht_reply_ok(driver->self, driver->call, rows.data, rows.len);
        end_call(driver);
    }
    fail_if(driver, rows.err);
    ht_args_fini(&rows);
}

static ht_err on_ready(ht_actor *self, int fd, int events, void *arg);

/* Reacts to the session's current state: replies to the call if its transaction
 * has ended, closes the connection after an error, and watches the socket for
 * writability while there is data left to send. */
static void handle_session_state(struct driver *driver)
{
    const struct htp_session *session = driver->session;

    if (!session->running && session->err != HT_OK) {
        fail(driver, session->why);
    } else if (!session->running && driver->call.id != 0) {
        answer(driver);
    }
    if (driver->session != NULL && driver->writing != session->sending) {
        driver->writing = session->sending;
        fail_if(driver, ht_watch(driver->self, driver->fd,
                                 driver->writing ? HT_READ | HT_WRITE : HT_READ,
                                 on_ready, driver));
    }
}

static ht_err on_ready(ht_actor *, int, int, void *arg)
{
    struct driver *driver = arg;

    htp_session_advance(driver->session);
    handle_session_state(driver);
    return HT_OK;
}

static void send_call(struct driver *driver, ht_bytes args)
{
    ht_err err = htp_log_send(driver->session, driver->names.identity,
                              driver->method, args);

    if (err == HT_OK) {
        handle_session_state(driver);
    } else {
        fail_call(driver, ht_strerror(err));
    }
}

static ht_err on_dialled(ht_actor *, int, int, void *arg)
{
    struct driver *driver = arg;
    struct htp_session *session = htp_dial_session(driver->dial);

    if (session != NULL && session->err != HT_OK) {
        fail(driver, session->why);
    } else if (session != NULL) {
        driver->session = session;
        fail_if(driver,
                watch_duplicate(driver, PQsocket(session->conn), on_ready));
        if (driver->session != NULL && driver->call.id != 0) {
            send_call(driver, (ht_bytes){driver->args.data, driver->args.len});
        }
    }
    return HT_OK;
}

static ht_err dial(const char *conninfo,
                   const struct htp_log_names *names,
                   struct htp_dial **ret_dial)
{
    return htp_dial_start_with(conninfo, LOCK_MS, htp_log_prepare,
                               (ht_bytes){names, sizeof(*names)}, ret_dial);
}

static ht_err await_connection(struct driver *driver, ht_bytes args)
{
    ht_err err;

    hti_bytes_put(&driver->args, args.data, args.len);
    if (driver->args.failed || driver->dial != NULL) {
        return driver->args.failed ? HT_ENOMEM : HT_OK;
    }
    err = dial(driver->conninfo, &driver->names, &driver->dial);
    return err == HT_OK
               ? watch_duplicate(driver, htp_dial_fd(driver->dial), on_dialled)
               : err;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct driver *driver = ht_state(self);
    ht_err err;

    if (call.id == 0 || driver->call.id != 0) {
        (void)ht_reply_error(self, call, HT_EOVERLOAD, NULL);
        return HT_OK;
    }
    driver->call = call;
    (void)snprintf(driver->method, sizeof(driver->method), "%s",
                   ht_msg_variant(msg));
    err = ht_timer_start(self, HTP_SILENCE_MS, 0, NULL, &driver->timer);
    if (err == HT_OK && driver->session != NULL) {
        send_call(driver, ht_msg_args(msg));
    } else if (err == HT_OK) {
        err = await_connection(driver, ht_msg_args(msg));
    }
    fail_if(driver, err);
    return HT_OK;
}

/* Fails the current call when it times out.  If the call was still waiting for
 * a dial, we let the dial continue, because every dial might take this long. */
static ht_err on_event(ht_actor *self, const ht_event *event)
{
    struct driver *driver = ht_state(self);

    if (event->kind == HT_EVENT_TIMER && driver->session != NULL) {
        fail(driver, HTP_SILENCE_TEXT);
    } else if (event->kind == HT_EVENT_TIMER) {
        fail_call(driver, HTP_SLOW_DIAL_TEXT);
    }
    return HT_OK;
}

static ht_err init(ht_actor *self, void *arg)
{
    struct driver *driver = arg;

    driver->self = self;
    /* As with the store member that we serve, a draining node does not wait for
     * us to reply to open calls. */
    ht_set_background(self, true);
    return HT_OK;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    struct driver *driver = ht_state(self);

    fail(driver, "the node is stopping");
    free(driver);
}

static ht_err
spawn(ht_node *node, const char *conninfo, const struct htp_log_names *names)
{
    static const ht_behavior behavior = {.init = init,
                                         .handle = handle,
                                         .on_event = on_event,
                                         .terminate = terminate};
    struct driver *driver = calloc(1, sizeof(*driver) + strlen(conninfo) + 1);
    char name[sizeof(HTI_KV_TABLE_DRIVER) + sizeof(names->store)];
    const ht_actor_spec spec = {.name = name,
                                .behavior = &behavior,
                                .arg = driver,
                                .system = true,
                                .local_only = true};
    ht_err err;

    if (driver == NULL) {
        return HT_ENOMEM;
    }
    (void)snprintf(name, sizeof(name), HTI_KV_TABLE_DRIVER "%s", names->store);
    driver->names = *names;
    driver->fd = -1;
    memcpy(driver->conninfo, conninfo, strlen(conninfo) + 1);
    err = ht_spawn(node, &spec, NULL);
    if (err != HT_OK) {
        free(driver);
    }
    return err;
}

static void
log_site(ht_node *node, const char *store, const struct htp_site *site)
{
    htp_tables_log_schema(node, site);
    if (site->created) {
        ht_node_log(
            node, HT_LOG_WARN, "HT-KV-CREATED", "store=%s text=%s", store,
            "the database had no store, so this node has created a new, empty "
            "one; if there was one before, check the url and the search_path");
    }
}

ht_err htp_log_driver_start(ht_node *node,
                            const char *cluster,
                            const char *store,
                            const char *conninfo,
                            char why[HTP_WHY_BYTES])
{
    struct htp_log_names names = {};
    struct htp_dial *first = NULL;
    const char *cause = NULL;
    ht_err err;

    (void)snprintf(names.cluster, sizeof(names.cluster), "%s", cluster);
    (void)snprintf(names.store, sizeof(names.store), "%s", store);
    err = dial(conninfo, &names, &first);
    if (err == HT_EIO) {
        cause = htp_dial_error(errno);
    }
    if (err == HT_OK) {
        err = htp_dial_wait(first, &cause);
    }
    if (err == HT_OK) {
        log_site(node, store, htp_dial_site(first));
        memcpy(names.identity, htp_dial_site(first)->identity,
               sizeof(names.identity));
        err = spawn(node, conninfo, &names);
    }
    (void)snprintf(why, HTP_WHY_BYTES, "%s",
                   cause != NULL ? cause : ht_strerror(err));
    htp_dial_free(first);
    return err == HT_EIO || err == HT_ETIMEDOUT ? HT_ENOCONN : err;
}
