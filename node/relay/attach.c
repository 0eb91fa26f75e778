/* SPDX-License-Identifier: Apache-2.0 */
/* attach.c - connects a relay to the two sockets of its process (attach.h). The
 * socket for questions is made here, and its other end is passed over the
 * socket for records. */
#include "node/relay/attach.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/relay/pipe.h"
#include "subprocess/parent/carrier.h"

struct carrier {
    struct hti_pipe *records, *questions;
};

static void finish(void *arg)
{
    struct carrier *carrier = arg;

    hti_pipe_close(carrier->questions);
    hti_pipe_close(carrier->records);
    free(carrier);
}

/* Returns NULL, and closes fd, if memory is short. */
static struct hti_pipe *pipe_of(struct hti_server *server, int fd)
{
    struct hti_pipe *pipe = hti_pipe_new(server, fd);

    if (pipe == NULL) {
        close(fd);
    }
    return pipe;
}

static ht_err open_pipes(struct hti_server *server, int fd, struct carrier *c)
{
    int pair[2];
    bool passed;

    c->records = pipe_of(server, fd);
    if (c->records == NULL) {
        return HT_ENOMEM;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
        return HT_EIO;
    }
    passed = hti_pipe_send_fd(fd, pair[1]);
    close(pair[1]);
    c->questions = pipe_of(server, pair[0]);
    return c->questions == NULL ? HT_ENOMEM : passed ? HT_OK : HT_EIO;
}

ht_err hti_relay_attach(struct hti_lineage *lineage,
                        int fd,
                        ht_bytes settings,
                        const struct hti_relay_ops *ops,
                        void *arg,
                        struct hti_relay **ret_relay)
{
    struct hti_server *server = hti_server_of(hti_lineage_node(lineage));
    struct carrier *carrier = calloc(1, sizeof(*carrier));
    const struct hti_relay_config config = {.ops = ops,
                                            .arg = arg,
                                            .finish = finish,
                                            .carrier = carrier,
                                            .incarnation = server->incarnation,
                                            .settings = settings};
    struct hti_loop *home = hti_server_next_loop(server);
    ht_err err;

    if (carrier == NULL) {
        close(fd);
        return HT_ENOMEM;
    }
    err = open_pipes(server, fd, carrier);
    if (err == HT_OK) {
        err = hti_relay_new(lineage, &config, ret_relay);
    }
    if (err != HT_OK) {
        finish(carrier);
        return err;
    }
    hti_pipe_start(carrier->questions, hti_relay_questions(*ret_relay), home);
    hti_pipe_share_memory(carrier->records, false);
    hti_pipe_start(carrier->records, hti_relay_wire(*ret_relay), home);
    return HT_OK;
}
