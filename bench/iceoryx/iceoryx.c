/* SPDX-License-Identifier: Apache-2.0 */
/* iceoryx.c - the calls and casts of bench/link.c between two processes that
 * use iceoryx 2.0.  Its daemon iox-roudi must be running.
 *
 *   iceoryx rpc SIZE SECONDS    round trips, one at a time: p50 and p99 in us
 *   iceoryx cast SIZE SECONDS   messages a second, each counted and checked
 *
 * Both sides poll, each on a processor of its own.  A sender copies its payload
 * into shared memory, as ht_cast() copies its arguments, and the receiver reads
 * it in place.  A full queue blocks the sender, so no message is lost.
 */
#include <iceoryx_binding_c/log.h>
#include <iceoryx_binding_c/publisher.h>
#include <iceoryx_binding_c/runtime.h>
#include <iceoryx_binding_c/subscriber.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "bench/measure.h"

/* The number of the message that ends a run. */
#define LAST UINT64_MAX
/* A short queue keeps the messages in the processor's cache. */
#define QUEUE_MESSAGES 16
/* A process ends this long after its run should have, in case it polls for a
 * peer that has failed. */
#define GRACE_S 30

static iox_pub_t publisher;
static iox_sub_t subscriber;
static size_t size;

static void must(bool good, const char *what)
{
    if (!good) {
        fprintf(stderr, "iceoryx: %s\n", what);
        exit(1);
    }
}

/* Each side publishes under its own name, and subscribes to the other's. */
static void join(const char *name, const char *other, double seconds)
{
    static iox_pub_storage_t publisher_storage;
    static iox_sub_storage_t subscriber_storage;
    iox_pub_options_t pub;
    iox_sub_options_t sub;

    alarm((unsigned)seconds + GRACE_S);
    iox_set_loglevel(Iceoryx_LogLevel_Error);
    iox_runtime_init(name);
    iox_pub_options_init(&pub);
    pub.subscriberTooSlowPolicy = ConsumerTooSlowPolicy_WAIT_FOR_CONSUMER;
    publisher = iox_pub_init(&publisher_storage, "bench", name, "data", &pub);
    iox_sub_options_init(&sub);
    sub.queueCapacity = QUEUE_MESSAGES;
    sub.queueFullPolicy = QueueFullPolicy_BLOCK_PRODUCER;
    subscriber =
        iox_sub_init(&subscriber_storage, "bench", other, "data", &sub);
    while (!iox_pub_has_subscribers(publisher)) {
        usleep(1000);
    }
}

static void send_copy(const uint8_t *payload)
{
    void *chunk;

    must(iox_pub_loan_chunk(publisher, &chunk, (uint32_t)size) ==
             AllocationResult_SUCCESS,
         "there is no shared memory for a message");
    memcpy(chunk, payload, size);
    iox_pub_publish_chunk(publisher, chunk);
}

/* A message's first bytes are its number, and its last byte repeats that. */
static void send_stamped(uint8_t *payload, uint64_t number)
{
    memcpy(payload, &number, sizeof(number));
    payload[size - 1] = (uint8_t)(number % 251);
    send_copy(payload);
}

/* Polls for the next message, which must have the expected number or be the
 * last.  Sends it back if echo is set, and returns its number. */
static uint64_t receive(uint64_t expected, bool echo)
{
    const void *chunk;
    uint64_t number;

    while (iox_sub_take_chunk(subscriber, &chunk) !=
           ChunkReceiveResult_SUCCESS) {
    }
    memcpy(&number, chunk, sizeof(number));
    must((number == expected || number == LAST) &&
             ((const uint8_t *)chunk)[size - 1] == number % 251,
         "a message is missing or damaged");
    if (echo && number != LAST) {
        send_copy(chunk);
    }
    iox_sub_release_chunk(subscriber, chunk);
    return number;
}

/* The server answers the last message with the count of the others.  It stays
 * until the client has read that, and has sent the last message again. */
static void serve(uint8_t *payload, bool echo)
{
    uint64_t count = 0;

    while (receive(count, echo) != LAST) {
        count++;
    }
    send_stamped(payload, count);
    (void)receive(LAST, false);
}

static void finish(uint8_t *payload, uint64_t sent)
{
    send_stamped(payload, LAST);
    (void)receive(sent, false);
    send_stamped(payload, LAST);
}

static void run_rpc(uint8_t *payload, double seconds)
{
    static uint32_t samples[SAMPLES_MAX];
    uint64_t now = now_ns(), end = now + (uint64_t)(seconds * 1e9), sent = 0;
    size_t kept;

    do {
        uint64_t began = now;

        send_stamped(payload, sent);
        (void)receive(sent, false);
        now = now_ns();
        samples[sent++ % SAMPLES_MAX] = (uint32_t)(now - began);
    } while (now < end);
    finish(payload, sent);
    kept = sent < SAMPLES_MAX ? sent : SAMPLES_MAX;
    printf("p50_us=%.2f p99_us=%.2f\n", percentile(samples, kept, 0.5),
           percentile(samples, kept, 0.99));
}

static void run_cast(uint8_t *payload, double seconds)
{
    uint64_t began = now_ns(), sent = 0;

    do {
        send_stamped(payload, sent++);
    } while (now_ns() < began + (uint64_t)(seconds * 1e9));
    finish(payload, sent);
    printf("msgs_s=%.0f\n", (double)sent * 1e9 / (double)(now_ns() - began));
}

int main(int argc, char **argv)
{
    static uint8_t payload[1 << 20];
    bool rpc = argc == 4 && strcmp(argv[1], "rpc") == 0;
    double seconds;
    pid_t server;
    int status;

    must(rpc || (argc == 4 && strcmp(argv[1], "cast") == 0),
         "usage: iceoryx rpc|cast SIZE SECONDS");
    size = strtoul(argv[2], NULL, 10);
    seconds = strtod(argv[3], NULL);
    must(size > sizeof(uint64_t) && size <= sizeof(payload),
         "the size must be from 9 bytes to 1 MiB");
    server = fork();
    must(server >= 0, "the server cannot be started");
    if (server == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        join("server", "client", seconds);
        pin(1);
        serve(payload, rpc);
        return 0;
    }
    join("client", "server", seconds);
    pin(0);
    (rpc ? run_rpc : run_cast)(payload, seconds);
    must(waitpid(server, &status, 0) == server && status == 0,
         "the server has failed");
    return 0;
}
