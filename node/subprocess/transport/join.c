/* SPDX-License-Identifier: Apache-2.0 */
/* join.c - connects a starting subprocess to its parent.  See join.h. */
#include "node/subprocess/transport/join.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/data/container.h"
#include "node/subprocess/transport/courier.h"
#include "node/subprocess/transport/pipe.h"
#include "subprocess/inside/carrier.h"

/* The subprocess's connection to its parent: the private state behind struct
 * hti_parent. */
struct parent_connection {
    struct hti_parent parent;
    int fd, questions_fd; /* -1 if absent, or if owned by `pipe` */
    struct hti_courier courier;
    uint8_t *bytes; /* the encoded greeting */
    struct hti_record greeting;
    struct hti_greeting hello;
    struct hti_uplink *uplink;
    struct hti_pipe *pipe;
};

static struct parent_connection *connection_of(struct hti_parent *parent)
{
    return HTI_CONTAINER(parent, struct parent_connection, parent);
}

/* Receives the additional sockets and the greeting from the parent.  We must
 * not read past the greeting, since there is no runtime yet to handle later
 * records. */
static ht_err read_greeting(struct parent_connection *m)
{
    uint8_t head[HTI_RECORD_HEAD_BYTES];
    int fds[HTI_FDS_AT_ONCE];
    ssize_t count = hti_fds_receive(m->fd, fds, 0);
    size_t size;

    m->questions_fd = count > 0 ? fds[0] : -1;
    if (count > 1) {
        m->courier = (struct hti_courier){&hti_courier_ops, fds[1]};
    }
    if (m->questions_fd < 0 ||
        !hti_pipe_read_exactly(m->fd, head, sizeof(head))) {
        return HT_ECLOSED;
    }
    size = hti_record_measure(head);
    if (size == 0) {
        return HT_EPROTO;
    }
    m->bytes = malloc(size);
    if (m->bytes == NULL) {
        return HT_ENOMEM;
    }
    memcpy(m->bytes, head, sizeof(head));
    if (!hti_pipe_read_exactly(m->fd, m->bytes + sizeof(head),
                               size - sizeof(head))) {
        return HT_ECLOSED;
    }
    return hti_record_read(m->bytes, &m->greeting) &&
                   hti_greeting_read(&m->greeting, &m->hello)
               ? HT_OK
               : HT_EPROTO;
}

ht_err hti_parent_meet(int fd, struct hti_parent **ret_parent)
{
    struct parent_connection *m = calloc(1, sizeof(*m));
    ht_err err;

    if (m == NULL) {
        close(fd);
        return HT_ENOMEM;
    }
    m->fd = fd;
    m->questions_fd = -1;
    err = fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 &&
                  fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_NONBLOCK) == 0
              ? read_greeting(m)
              : HT_EIO;
    if (err != HT_OK) {
        hti_parent_free(&m->parent);
        return err;
    }
    m->parent = (struct hti_parent){.node_name = m->greeting.text.data,
                                    .subprocess = m->greeting.name.data,
                                    .settings = m->greeting.data};
    *ret_parent = &m->parent;
    return HT_OK;
}

static bool ask(void *arg, struct hti_wire *questions)
{
    const struct parent_connection *m = arg;

    return hti_pipe_exchange(m->questions_fd, questions);
}

ht_err hti_parent_join(struct hti_parent *parent,
                       struct hti_server *server,
                       const struct hti_uplink_ops *ops,
                       void *arg)
{
    struct parent_connection *m = connection_of(parent);
    const struct hti_uplink_config config = {ops, arg, ask, m, m->courier};
    ht_err err =
        hti_uplink_new(server->node, &m->greeting, &config, &m->uplink);

    if (err != HT_OK) {
        return err;
    }
    server->incarnation = m->hello.incarnation;
    while (!hti_uplink_is_synced(m->uplink)) {
        if (!hti_pipe_exchange(m->fd, hti_uplink_wire(m->uplink))) {
            return HT_ECLOSED;
        }
    }
    m->pipe = hti_pipe_new(server, m->fd);
    if (m->pipe == NULL) {
        return HT_ENOMEM;
    }
    m->fd = -1;
    hti_pipe_share_memory(m->pipe, true);
    hti_pipe_start(m->pipe, hti_uplink_wire(m->uplink), &server->loops[0]);
    return HT_OK;
}

void hti_parent_flush(struct hti_parent *parent, uint32_t timeout_ms)
{
    if (parent != NULL && connection_of(parent)->pipe != NULL) {
        hti_pipe_flush(connection_of(parent)->pipe, timeout_ms);
    }
}

void hti_parent_free(struct hti_parent *parent)
{
    struct parent_connection *m;

    if (parent == NULL) {
        return;
    }
    m = connection_of(parent);
    hti_pipe_free(m->pipe);
    hti_uplink_free(m->uplink);
    if (m->fd >= 0) {
        close(m->fd);
    }
    if (m->questions_fd >= 0) {
        close(m->questions_fd);
    }
    if (m->courier.ops != NULL) {
        close(m->courier.socket);
    }
    free(m->bytes);
    free(m);
}
