/* SPDX-License-Identifier: Apache-2.0 */
/* zenoh.c - carries the messages of work.c between two peers of Zenoh 1.x.
 * Each has one publisher and one subscriber, and no router is between them.
 *
 * These variables of the environment are the settings:
 *
 *   BENCH_CONFIG     This is Zenoh's configuration, in JSON5.
 *   BENCH_ENCRYPTED  The link uses TLS, with the configuration's certificates.
 *   BENCH_EXPRESS    The publisher's messages do not wait for a batch. */
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zenoh.h>

#include "bench/messaging/library.h"

#define MATCHING_LIMIT_MS 30000

static z_owned_session_t session;
static z_owned_publisher_t publisher;
static library_handler *handle;
static sem_t finished;

static void set(z_owned_config_t *config, const char *key, const char *value)
{
    require(zc_config_insert_json5(z_loan_mut(*config), key, value) == Z_OK,
            key);
}

/* By default, a peer scouts by multicast and listens on all addresses.  It also
 * passes large messages through shared memory, which the other contestants of
 * these rows do not.  No configuration can turn these things back on. */
static void open_session(const char *port, bool is_server)
{
    const char *text = getenv("BENCH_CONFIG");
    z_owned_config_t config;
    char endpoints[64];

    snprintf(endpoints, sizeof(endpoints), "['%s/127.0.0.1:%s']",
             getenv("BENCH_ENCRYPTED") != NULL ? "tls" : "tcp", port);
    require(zc_config_from_str(&config, text != NULL ? text : "{}") == Z_OK,
            "reading the configuration");
    set(&config, "mode", "'peer'");
    set(&config, "scouting/multicast/enabled", "false");
    set(&config, "scouting/gossip/enabled", "false");
    set(&config, "transport/shared_memory/enabled", "false");
    set(&config, "listen/endpoints", is_server ? endpoints : "[]");
    set(&config, "connect/endpoints", is_server ? "[]" : endpoints);
    require(z_open(&session, z_move(config), NULL) == Z_OK,
            "opening the session");
}

/* The handler reads a message in place, unless it has arrived in fragments. */
static void on_sample(z_loaned_sample_t *sample, void *)
{
    static uint8_t whole[MESSAGE_BYTES_MAX];
    const z_loaned_bytes_t *payload = z_sample_payload(sample);
    z_bytes_slice_iterator_t slices = z_bytes_get_slice_iterator(payload);
    size_t len = z_bytes_len(payload);
    const uint8_t *bytes = whole;
    z_view_slice_t first;

    require(len <= sizeof(whole) &&
                z_bytes_slice_iterator_next(&slices, &first),
            "the size of a sample");
    if (z_slice_len(z_loan(first)) == len) {
        bytes = z_slice_data(z_loan(first));
    } else {
        z_bytes_reader_t reader = z_bytes_get_reader(payload);

        z_bytes_reader_read(&reader, whole, len);
    }
    if (handle(bytes, len)) {
        sem_post(&finished);
    }
}

static void subscribe(const char *name)
{
    z_owned_closure_sample_t callback;
    z_view_keyexpr_t key;

    z_view_keyexpr_from_str(&key, name);
    z_closure(&callback, on_sample, NULL, NULL);
    require(z_declare_background_subscriber(z_loan(session), z_loan(key),
                                            z_move(callback), NULL) == Z_OK,
            "subscribing");
}

/* By default, a publisher drops messages while its queue is full. */
static void publish(const char *name)
{
    z_publisher_options_t options;
    z_view_keyexpr_t key;

    z_view_keyexpr_from_str(&key, name);
    z_publisher_options_default(&options);
    options.congestion_control = Z_CONGESTION_CONTROL_BLOCK;
    options.is_express = getenv("BENCH_EXPRESS") != NULL;
    options.allowed_destination = Z_LOCALITY_REMOTE;
    require(z_declare_publisher(z_loan(session), &publisher, z_loan(key),
                                &options) == Z_OK,
            "declaring the publisher");
}

/* A publisher drops its messages until it knows of a subscriber. */
static void await_subscriber(void)
{
    z_matching_status_t status = {};

    for (unsigned ms = 0; !status.matching; ms++) {
        usleep(1000);
        require(ms < MATCHING_LIMIT_MS &&
                    z_publisher_get_matching_status(z_loan(publisher),
                                                    &status) == Z_OK,
                "finding the server");
    }
}

void library_open(const char *port, bool is_server, library_handler *handler)
{
    handle = handler;
    sem_init(&finished, 0, 0);
    open_session(port, is_server);
    publish(is_server ? "answers" : "requests");
    subscribe(is_server ? "requests" : "answers");
    if (!is_server) {
        await_subscriber();
    }
}

void library_send(const void *bytes, size_t len)
{
    z_owned_bytes_t payload;

    require(z_bytes_copy_from_buf(&payload, bytes, len) == Z_OK &&
                z_publisher_put(z_loan(publisher), z_move(payload), NULL) ==
                    Z_OK,
            "sending");
}

void library_wait(void)
{
    require(sem_wait(&finished) == 0, "waiting");
}
