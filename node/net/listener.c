/* SPDX-License-Identifier: Apache-2.0 */
/* listener.c - opens a node's listening sockets and accepts connections on
 * them.  See listener.h. */
#include "node/net/listener.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/net/conn.h"
#include "node/os/socket.h"

/* The maximum number of connections to accept before letting the loop do other
 * work. */
#define ACCEPTS_MAX 64
/* How long to pause after accept() fails.  If we are out of file descriptors,
 * retrying immediately would just keep failing. */
#define BACKOFF_MS 100

/* ---- opening ------------------------------------------------------------ */

static ht_err errno_to_err(int error)
{
    switch (error) {
    case EADDRINUSE:
        return HT_EADDRINUSE;
    case EACCES:
    case EPERM:
        return HT_EACCES;
    case ENOENT:
        return HT_ENOENT;
    case EADDRNOTAVAIL:
        return HT_EINVAL;
    default:
        return HT_EIO;
    }
}

static ht_err fail(struct hti_listener *l)
{
    return hti_start_fail(errno_to_err(errno), "listening on %s: %s", l->text,
                          strerror(errno));
}

static ht_err open_ip(struct hti_listener *l)
{
    const char *ip = l->config->address;
    struct sockaddr_storage address;

    snprintf(l->text, sizeof(l->text),
             ip != NULL && strchr(ip, ':') != NULL ? "[%s]:%d" : "%s:%d",
             ip == NULL ? "*" : ip, l->config->port);
    l->fd = hti_listen(ip, l->config->port, false, &address);
    if (l->fd < 0) {
        return fail(l);
    }
    hti_ip_format(&address, l->text, sizeof(l->text));
    if (l->config->erlang) {
        l->server->erlang_port = hti_ip_port(&address);
    } else if (l->server->port == 0) {
        l->server->port = hti_ip_port(&address);
    }
    return HT_OK;
}

/* Removes a stale Unix socket file left behind by a process that has exited.
 * Fails if the path is not a socket, or may still be in use. */
static ht_err remove_stale(struct hti_listener *l,
                           const struct sockaddr_un *address)
{
    struct stat st;
    int fd, rc, saved;

    if (lstat(address->sun_path, &st) < 0) {
        return HT_OK;
    }
    if (!S_ISSOCK(st.st_mode)) {
        return hti_start_fail(HT_EADDRINUSE, "%s exists and is not a socket",
                              l->text);
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return fail(l);
    }
    rc = connect(fd, (const struct sockaddr *)address, sizeof(*address));
    saved = errno;
    close(fd);
    if (rc == 0 || saved != ECONNREFUSED) {
        errno = EADDRINUSE;
        return fail(l);
    }
    if (unlink(address->sun_path) < 0) {
        return fail(l);
    }
    return HT_OK;
}

static ht_err open_unix(struct hti_listener *l)
{
    struct sockaddr_un address;
    const char *wrong;
    struct stat st;
    ht_err err;

    snprintf(l->text, sizeof(l->text), "unix:%s", l->config->address);
    err = hti_address_unix(l->config->address, &address, &wrong);
    if (err == HT_OK) {
        err = remove_stale(l, &address);
    }
    if (err != HT_OK) {
        return err;
    }
    l->fd = hti_fd_mark(
        socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (l->fd < 0) {
        return fail(l);
    }
    /* Set the mode before bind(), so that the file never has wider permissions
     * than intended.  The file inherits the socket's mode, minus the umask. */
    if (fchmod(l->fd, (mode_t)l->config->unix_mode) < 0 ||
        bind(l->fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
        return fail(l);
    }
    if (stat(address.sun_path, &st) == 0) {
        l->has_path = true;
        l->dev = st.st_dev;
        l->ino = st.st_ino;
    }
    if (chmod(address.sun_path, (mode_t)l->config->unix_mode) < 0 ||
        listen(l->fd, SOMAXCONN) < 0) {
        return fail(l);
    }
    return HT_OK;
}

/* ---- accepting ---------------------------------------------------------- */

static void log_accept_error(struct hti_listener *l, int error)
{
    hti_server_log_limited(l->server, &l->server->log_accept, HT_LOG_ERROR,
                           "HT-ACCEPT", "address=%s text=\"%s\"", l->text,
                           strerror(error));
}

static void
accepted(struct hti_listener *l, int fd, const struct sockaddr_storage *peer)
{
    const struct hti_listen_config *config = l->config;
    struct hti_server *server = l->server;
    char text[HTI_ADDRESS_TEXT_MAX];
    struct hti_conn_params params = {
        .fd = fd,
        .address = text,
        .encryption = config->encryption,
        .any_peer = config->any_peer,
        .erlang = config->erlang,
        .is_unix = config->is_unix,
        .admin = config->admin,
        .cert_optional = config->cert_optional,
        .peer = config->is_unix ? NULL : peer,
    };

    if (config->is_unix) {
        snprintf(text, sizeof(text), "%s", l->text);
    } else {
        hti_ip_format(peer, text, sizeof(text));
    }
    /* The process's last few descriptors are reserved.  Only connections on
     * Unix sockets, which local commands use, may have them. */
    if (!config->is_unix &&
        hti_descriptor_is_reserved(fd, HTI_KEPT_FROM_NODES)) {
        log_accept_error(l, EMFILE);
        close(fd);
        return;
    }
    if (hti_conn_open(server, hti_server_next_loop(server), &params) != HT_OK) {
        close(fd);
    }
}

/* Logs an accept() error and stops accepting for BACKOFF_MS.  If we are out of
 * descriptors, accept() will keep failing until some are freed. */
static void backoff(struct hti_listener *l, int error)
{
    log_accept_error(l, error);
    if (hti_io_set(&l->io, 0) != HT_OK) {
        return;
    }
    hti_timer_set(&l->io.loop->timers, &l->timer,
                  l->io.loop->now_ms + BACKOFF_MS);
}

static void on_ready(struct hti_io *io, int)
{
    struct hti_listener *l = HTI_CONTAINER(io, struct hti_listener, io);

    for (unsigned i = 0; i < ACCEPTS_MAX; i++) {
        struct sockaddr_storage peer;
        int fd = hti_accept(l->fd, &peer);

        if (fd < 0) {
            if (errno != EAGAIN) {
                backoff(l, errno);
            }
            return;
        }
        accepted(l, fd, &peer);
    }
}

static void on_timer(struct hti_loop_timer *timer, uint64_t now_ms)
{
    struct hti_listener *l = HTI_CONTAINER(timer, struct hti_listener, timer);

    if (hti_io_set(&l->io, HT_READ) != HT_OK) {
        hti_timer_set(&l->io.loop->timers, timer, now_ms + BACKOFF_MS);
    }
}

/* ---- lifecycle ----------------------------------------------------------- */

static void start_accepting(struct hti_task *task)
{
    struct hti_listener *l = HTI_CONTAINER(task, struct hti_listener, task);
    struct hti_loop *loop = &l->server->loops[0];

    hti_io_init(&l->io, loop, l->fd, on_ready);
    l->timer.fire = on_timer;
    if (hti_io_set(&l->io, HT_READ) != HT_OK) {
        hti_log(&l->server->log, HT_LOG_ERROR, "HT-ACCEPT",
                "address=%s text=\"cannot be watched\"", l->text);
    }
}

static void stop_accepting(struct hti_task *task)
{
    struct hti_listener *l = HTI_CONTAINER(task, struct hti_listener, stop);

    if (l->io.loop != NULL) {
        hti_timer_unset(&l->io.loop->timers, &l->timer);
        hti_io_fini(&l->io);
    }
    if (l->fd >= 0) {
        close(l->fd);
        l->fd = -1;
    }
    hti_server_leave(l->server);
}

ht_err hti_listener_open(struct hti_listener *listener,
                         struct hti_server *server,
                         const struct hti_listen_config *config)
{
    memset(listener, 0, sizeof(*listener));
    listener->server = server;
    listener->config = config;
    listener->fd = -1;
    listener->task.run = start_accepting;
    listener->stop.run = stop_accepting;
    return config->is_unix ? open_unix(listener) : open_ip(listener);
}

void hti_listener_start(struct hti_listener *listener)
{
    hti_loop_post(&listener->server->loops[0], &listener->task);
}

void hti_listener_stop(struct hti_listener *listener)
{
    hti_server_enter(listener->server);
    hti_loop_post(&listener->server->loops[0], &listener->stop);
}

void hti_listener_close(struct hti_listener *listener)
{
    struct stat st;

    if (listener->server == NULL) {
        return;
    }
    if (listener->fd >= 0) {
        close(listener->fd);
        listener->fd = -1;
    }
    if (listener->has_path && lstat(listener->config->address, &st) == 0 &&
        st.st_dev == listener->dev && st.st_ino == listener->ino) {
        unlink(listener->config->address);
    }
    listener->has_path = false;
}
