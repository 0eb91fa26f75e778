/* SPDX-License-Identifier: Apache-2.0 */
/* nats.c - the calls and casts of bench/link.c between two clients of a NATS
 * server.
 *
 *   nats PORT serve
 *   nats PORT rpc SIZE SECONDS CALLERS
 *   nats PORT cast SIZE SECONDS
 */
#include <nats/nats.h>
#include <string.h>

#include "bench/measure.h"

#define WAIT_MS 60000

static void must(natsStatus status)
{
    if (status != NATS_OK) {
        fprintf(stderr, "nats: %s\n", natsStatus_GetText(status));
        exit(1);
    }
}

/* at_once: each message is written by itself, which is best for one caller. */
static natsConnection *dial(const char *port, bool at_once)
{
    natsConnection *nats;
    natsOptions *options;
    char url[64];

    snprintf(url, sizeof(url), "nats://127.0.0.1:%s", port);
    must(natsOptions_Create(&options));
    must(natsOptions_SetURL(options, url));
    must(natsOptions_SetSendAsap(options, at_once));
    must(natsConnection_Connect(&nats, options));
    return nats;
}

static void
handle(natsConnection *nats, natsSubscription *, natsMsg *msg, void *)
{
    static uint64_t count;
    const char *reply = natsMsg_GetReply(msg);

    if (reply == NULL) {
        count++;
    } else if (natsMsg_GetDataLength(msg) == 0) {
        must(natsConnection_Publish(nats, reply, &count, sizeof(count)));
    } else {
        must(natsConnection_Publish(nats, reply, natsMsg_GetData(msg),
                                    natsMsg_GetDataLength(msg)));
    }
    natsMsg_Destroy(msg);
}

static void serve(natsConnection *nats, const char *subject)
{
    natsSubscription *sub;

    must(natsConnection_Subscribe(&sub, nats, subject, handle, NULL));
    must(natsSubscription_SetPendingLimits(sub, -1, -1));
    must(natsConnection_Flush(nats));
}

/* A call's first bytes say when it was sent. */
static void rpc(natsConnection *nats, int size, double seconds, int callers)
{
    static uint32_t samples[SAMPLES_MAX];
    uint64_t *payload = calloc(1, (size_t)size);
    uint64_t end = now_ns() + (uint64_t)(seconds * 1e9), sent;
    natsSubscription *sub;
    size_t count = 0;
    natsMsg *msg;

    must(natsConnection_SubscribeSync(&sub, nats, "replies"));
    for (int open = 0; now_ns() < end; open--) {
        for (; open < callers; open++) {
            *payload = now_ns();
            must(natsConnection_PublishRequest(
                nats, callers == 1 ? "one" : "many", "replies", payload, size));
        }
        must(natsSubscription_NextMsg(&msg, sub, WAIT_MS));
        memcpy(&sent, natsMsg_GetData(msg), sizeof(sent));
        samples[count++ % SAMPLES_MAX] = (uint32_t)(now_ns() - sent);
        natsMsg_Destroy(msg);
    }
    printf("p50_us=%.2f calls_s=%.0f\n",
           percentile(samples, count < SAMPLES_MAX ? count : SAMPLES_MAX, 0.5),
           (double)count / seconds);
}

static void cast(natsConnection *nats, int size, double seconds)
{
    void *payload = calloc(1, (size_t)size);
    uint64_t began = now_ns(), sent = 0;
    natsMsg *msg;

    while ((double)(now_ns() - began) < seconds * 1e9) {
        for (size_t i = 0; i < burst_of((size_t)size); i++, sent++) {
            must(natsConnection_Publish(nats, "one", payload, size));
        }
        must(natsConnection_Request(&msg, nats, "one", NULL, 0, WAIT_MS));
        must(memcmp(natsMsg_GetData(msg), &sent, sizeof(sent)) == 0
                 ? NATS_OK
                 : NATS_SLOW_CONSUMER);
        natsMsg_Destroy(msg);
    }
    printf("msgs_s=%.0f\n", (double)sent * 1e9 / (double)(now_ns() - began));
}

int main(int argc, char **argv)
{
    if (argc == 3) {
        serve(dial(argv[1], true), "one");
        serve(dial(argv[1], false), "many");
        fputs("ready\n", stderr);
        pause();
    } else if (argc == 6) {
        rpc(dial(argv[1], atoi(argv[5]) == 1), atoi(argv[3]), atof(argv[4]),
            atoi(argv[5]));
    } else if (argc == 5) {
        cast(dial(argv[1], false), atoi(argv[3]), atof(argv[4]));
    } else {
        return 2;
    }
    return 0;
}
