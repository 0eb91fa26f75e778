/* SPDX-License-Identifier: Apache-2.0 */
/* zeromq.c - carries the messages of work.c between two DEALER sockets of
 * ZeroMQ.  They add no envelope, allow many open calls, and block a sender at
 * the high-water mark instead of dropping its messages.
 *
 * These variables of the environment are the settings:
 *
 *   BENCH_ENCRYPTED  The sockets use CURVE, which is ZeroMQ's own encryption.
 *   BENCH_QUEUE      This is the high-water mark of both queues, in messages.
 *   BENCH_POLLING    A receiver polls instead of sleeping. */
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <zmq.h>

#include "bench/messaging/library.h"

#define KEY_BYTES  32
#define KEY_LENGTH 41 /* in Z85, with the terminating zero */

static void *dealer;
static library_handler *handle;
static int receive_flags;

static void set_number(int option, int value)
{
    require(zmq_setsockopt(dealer, option, &value, sizeof(value)) == 0,
            "setting an option");
}

static void set_key(int option, const char *key)
{
    require(zmq_setsockopt(dealer, option, key, KEY_LENGTH) == 0,
            "setting a key");
}

/* Both sides have the same fixed pair of keys, because nothing is secret. */
static void use_curve(bool is_server)
{
    static const uint8_t seed[KEY_BYTES] = {1};
    char secret_key[KEY_LENGTH], public_key[KEY_LENGTH];

    require(zmq_z85_encode(secret_key, seed, sizeof(seed)) != NULL &&
                zmq_curve_public(public_key, secret_key) == 0,
            "making the keys");
    set_key(ZMQ_CURVE_SECRETKEY, secret_key);
    if (is_server) {
        set_number(ZMQ_CURVE_SERVER, 1);
    } else {
        set_key(ZMQ_CURVE_PUBLICKEY, public_key);
        set_key(ZMQ_CURVE_SERVERKEY, public_key);
    }
}

void library_open(const char *port, bool is_server, library_handler *handler)
{
    const char *queue = getenv("BENCH_QUEUE");
    char address[64];

    handle = handler;
    receive_flags = getenv("BENCH_POLLING") != NULL ? ZMQ_DONTWAIT : 0;
    dealer = zmq_socket(zmq_ctx_new(), ZMQ_DEALER);
    require(dealer != NULL, "making the socket");
    if (queue != NULL) {
        set_number(ZMQ_SNDHWM, atoi(queue));
        set_number(ZMQ_RCVHWM, atoi(queue));
    }
    if (getenv("BENCH_ENCRYPTED") != NULL) {
        use_curve(is_server);
    }
    snprintf(address, sizeof(address), "tcp://127.0.0.1:%s", port);
    require((is_server ? zmq_bind : zmq_connect)(dealer, address) == 0,
            address);
}

void library_send(const void *bytes, size_t len)
{
    require(zmq_send(dealer, bytes, len, 0) == (int)len, "sending");
}

void library_wait(void)
{
    zmq_msg_t message;

    zmq_msg_init(&message);
    do {
        while (zmq_msg_recv(&message, dealer, receive_flags) < 0) {
            require(errno == EAGAIN, "receiving");
            sched_yield(); /* ZeroMQ's own thread may need this core. */
        }
    } while (!handle(zmq_msg_data(&message), zmq_msg_size(&message)));
    zmq_msg_close(&message);
}
