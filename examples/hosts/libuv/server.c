/* SPDX-License-Identifier: Apache-2.0 */
/* server.c - a libuv server whose event loop has a Hardtack mailbox.  A client
 * sends the name of any server in the cluster, and gets back the number of
 * clients that have connected to that server so far.
 *
 *   ./server NAME COOKIE_FILE [PEER]
 *
 * ../README.md shows how to build it.  All of the code in this file runs on the
 * loop's thread, so no locks are needed. */
#include <hardtack.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "server.pb-ht.h"

struct client {
    uv_tcp_t tcp;
    char name[64];
    size_t len;
};

static ht_node *node;
static ht_actor *self;
static unsigned clients;

static void on_closed(uv_handle_t *client)
{
    free(client);
}

/* Sends the client one line and closes the connection.  A single write is
 * enough, because a short line always fits in a new connection's buffer. */
static void finish(struct client *client, const void *text, size_t len)
{
    uv_buf_t line[] = {uv_buf_init((char *)text, (unsigned)len),
                       uv_buf_init("\n", 1)};

    uv_try_write((uv_stream_t *)client, line, 2);
    uv_close((uv_handle_t *)client, on_closed);
}

static void fail(struct client *client, ht_err err)
{
    finish(client, ht_strerror(err), strlen(ht_strerror(err)));
}

/* Passes the result of a Count call on to the TCP client.  This callback runs
 * inside ht_receive_any(), on the loop's thread. */
static void on_count(ht_actor *actor,
                     ht_err err,
                     const Hosts__Clients *answer,
                     void *client)
{
    char text[32];

    (void)actor;
    if (err == HT_OK) {
        int len = snprintf(text, sizeof(text), "%u", (unsigned)answer->count);

        finish(client, text, (size_t)len);
    } else {
        fail(client, err);
    }
}

static void ask(struct client *client)
{
    const ht_dest to = {.name = client->name};
    ht_err err =
        hosts__server__count__async(self, &to, NULL, on_count, client, NULL);

    if (err != HT_OK) {
        fail(client, err);
    }
}

/* Implements the Count method.  Like on_count(), it runs inside
 * ht_receive_any(). */
static void server_count(Hosts__Server_Service *service,
                         const Hardtack__Empty *request,
                         Hosts__Clients_Closure reply,
                         void *call)
{
    Hosts__Clients answer = HOSTS__CLIENTS__INIT;

    (void)service, (void)request;
    answer.count = clients;
    reply(&answer, call);
}

static const Hosts__Server_Service service = HOSTS__SERVER__INIT(server_);
static const ht_behavior server = {.handle = ht_serve,
                                   .service = &service.base};

static void on_room(uv_handle_t *handle, size_t wanted, uv_buf_t *buf)
{
    struct client *client = (struct client *)handle;

    (void)wanted;
    *buf = uv_buf_init(client->name + client->len,
                       (unsigned)(sizeof(client->name) - 1 - client->len));
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buf)
{
    struct client *client = (struct client *)stream;

    (void)buf;
    client->len += count > 0 ? (size_t)count : 0;
    if (count >= 0 && strchr(client->name, '\n') == NULL) {
        return;
    }
    uv_read_stop(stream);
    client->name[strcspn(client->name, "\r\n")] = '\0';
    ask(client);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct client *client = status == 0 ? calloc(1, sizeof(*client)) : NULL;

    if (client != NULL) {
        uv_tcp_init(listener->loop, &client->tcp);
        uv_accept(listener, (uv_stream_t *)client);
        uv_read_start((uv_stream_t *)client, on_room, on_read);
        clients++;
    }
}

/* Processes the mailbox when its descriptor becomes readable.  We limit the
 * number of messages per call so that the loop's other work is not starved.
 * The descriptor stays readable as long as more messages are waiting. */
static void on_mail(uv_poll_t *mailbox, int status, int events)
{
    ht_err err = HT_OK;
    ht_received got;

    (void)status, (void)events;
    for (int i = 0; i < 100 && err == HT_OK; i++) {
        err = ht_receive_any(self, 0, &got);
    }
    if (err == HT_ECANCELLED) {
        uv_stop(mailbox->loop);
    }
}

static void on_signal(uv_signal_t *handle, int number)
{
    (void)number;
    uv_stop(handle->loop);
}

static int serve(uv_loop_t *loop)
{
    struct sockaddr_in address;
    int len = sizeof(address);
    uv_tcp_t listener;
    uv_poll_t mailbox;
    uv_signal_t term;

    if (uv_ip4_addr("127.0.0.1", 0, &address) || uv_tcp_init(loop, &listener) ||
        uv_tcp_bind(&listener, (struct sockaddr *)&address, 0) ||
        uv_listen((uv_stream_t *)&listener, 128, on_connection) ||
        uv_tcp_getsockname(&listener, (struct sockaddr *)&address, &len) ||
        uv_signal_init(loop, &term) ||
        uv_signal_start(&term, on_signal, SIGTERM) ||
        uv_poll_init(loop, &mailbox, ht_attach_fd(self)) ||
        uv_poll_start(&mailbox, UV_READABLE, on_mail)) {
        fprintf(stderr, "server: libuv has refused a handle\n");
        return 1;
    }
    printf("clients %d nodes %d\n", ntohs(address.sin_port),
           ht_node_port(node));
    fflush(stdout);
    uv_run(loop, UV_RUN_DEFAULT);
    return uv_poll_stop(&mailbox);
}

int main(int argc, char **argv)
{
    ht_config config = {.port = HT_PORT_ANY, .threads = 1};
    ht_err err;
    int status = 1;

    if (argc < 3) {
        fprintf(stderr, "usage: server NAME COOKIE_FILE [PEER]\n");
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    config.name = argv[1];
    config.cookie_file = argv[2];
    err = ht_node_start(&config, &node);
    if (!err)
        err = ht_attach(node,
                        &(ht_actor_spec){.name = argv[1], .behavior = &server},
                        &self);
    if (!err && argc > 3)
        err = ht_connect_wait(node, argv[3], NULL);
    if (err)
        fprintf(stderr, "server: %s\n", ht_explain(node, err));
    else
        status = serve(uv_default_loop());
    ht_detach(self);
    ht_node_free(node);
    return status;
}
