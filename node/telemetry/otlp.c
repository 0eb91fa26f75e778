/* SPDX-License-Identifier: Apache-2.0 */
/* otlp.c - the thread that sends batches of trace spans to an OpenTelemetry
 * collector, and retries failed requests.  See otlp.h. */
#include "node/telemetry/otlp.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "actor/runtime.h"
#include "base/data/backoff.h"
#include "base/os/thread.h"
#include "base/text/utf8.h"
#include "node/config/config.h"
#include "node/telemetry/otlp_answer.h"
#include "node/telemetry/otlp_json.h"

#define BATCH_MS         200 /* delay after a batch that was not full */
#define RETRY_MAX_MS     10000
#define STOP_MS          1000
#define ANSWER_BYTES_MAX 65536
/* Before logging a collector's message, we mask any run of this many characters
 * that also occurs in the value of a secret request header. */
#define SECRET_PART 8

struct hti_otlp {
    ht_node *node;
    struct hti_otlp_settings settings;
    struct hti_http_client *client;
    pthread_t thread;
    _Atomic uint64_t exported, rejected;

    /* Only the exporter's thread uses the members below. */
    struct hti_bytes body;
    int status;              /* HTTP status, or 0 if there was no response */
    const char *failure;     /* why there was no response */
    uint32_t retry_after_ms; /* delay requested by Retry-After, or 0 */
    struct hti_otlp_answer answer;
    bool stopping;
    bool failing;     /* the last request failed */
    char logged[320]; /* the ongoing problem already logged, or "" */
};

/* ---- one request -------------------------------------------------------- */

/* Overwrites with asterisks every run of SECRET_PART characters in `message`
 * that also occurs in `secret`.  A shorter secret must match in full. */
static void mask_secret(char *message, const char *secret)
{
    size_t len = strlen(secret), part = len < SECRET_PART ? len : SECRET_PART;
    char plain[sizeof(((struct hti_otlp_answer *)NULL)->message)];

    memcpy(plain, message, strlen(message) + 1);
    for (size_t i = 0; i + part <= strlen(plain); i++) {
        if (memmem(secret, len, plain + i, part) != NULL) {
            memset(message + i, '*', part);
        }
    }
}

/* Masks the values of our request headers, other than content-type and
 * user-agent, in the collector's message.  A collector that rejects an API key
 * may quote it back, and we log that message. */
static void mask_secrets(char *message, const struct hti_pairs *headers)
{
    for (size_t i = 0; i < headers->count; i++) {
        if (strcmp(headers->at[i].key, "content-type") != 0 &&
            strcmp(headers->at[i].key, "user-agent") != 0) {
            mask_secret(message, headers->at[i].value);
        }
    }
}

/* Sends the current batch and stores the outcome in *o.  We use the HTTP status
 * even if the response body turns out to be too long, because the collector may
 * have accepted the spans. */
static void post(struct hti_otlp *o)
{
    const struct hti_http_request request = {
        .url = &o->settings.url,
        .body = {o->body.data, o->body.len},
        .timeout_ms = o->settings.timeout_ms,
        .response_max = ANSWER_BYTES_MAX};
    struct hti_http_response response = {};

    o->failure = hti_http_send(o->client, &request, &response);
    o->status = response.status;
    o->retry_after_ms =
        hti_otlp_retry_after_ms(response.retry_after, time(NULL));
    hti_otlp_read_answer((ht_bytes){response.body.data,
                                    o->failure == NULL ? response.body.len : 0},
                         &o->answer);
    mask_secrets(o->answer.message, &o->settings.headers);
    hti_http_response_fini(&response);
}

/* ---- the thread --------------------------------------------------------- */

static void pause_for(struct hti_otlp *o, uint32_t ms)
{
    o->stopping = hti_http_client_pause(o->client, ms);
}

/* Returns the text to log about the last request's problem. */
static const char *problem_text(const struct hti_otlp *o)
{
    if (o->status == 0) {
        return o->failure;
    }
    if (o->answer.message[0] != '\0') {
        return o->answer.message;
    }
    return o->failing ? "it does not take spans" : "it rejects some spans";
}

/* Makes one attempt to send the current batch, and returns whether it
 * succeeded.  Logs a failure, or a success that comes with rejected spans or a
 * warning, unless the previous request had the same status and failure reason.
 * The collector's message is left out of that comparison, because it may differ
 * each time. */
static bool try_batch(struct hti_otlp *o)
{
    char cause[sizeof o->logged] = "";

    post(o);
    o->failing = o->status / 100 != 2;
    if (o->failing || o->answer.rejected_spans > 0 ||
        o->answer.message[0] != '\0') {
        (void)hti_utf8_format(cause, sizeof cause, "%d %s", o->status,
                              o->status == 0 ? o->failure : "");
    }
    if (cause[0] != '\0' && strcmp(cause, o->logged) != 0) {
        hti_log(hti_rt_log(o->node), HT_LOG_WARN, "HT-TRACE-EXPORT",
                "collector=%s status=%d text=\"%s\"", o->settings.shown_url,
                o->status, problem_text(o));
    }
    memcpy(o->logged, cause, sizeof cause);
    return !o->failing;
}

/* Returns whether the OTLP specification allows a retry after this HTTP status.
 * A status of 0 means that there was no response. */
static bool is_retryable(int status)
{
    return status == 0 || status == 429 || (status >= 502 && status <= 504);
}

/* Sends the current batch, retrying with backoff, and returns whether it
 * succeeded.  If the exporter is stopped during a delay, we make one last
 * attempt immediately, unless the collector requested the delay with
 * Retry-After. */
static bool send_batch(struct hti_otlp *o)
{
    struct hti_backoff pauses;

    hti_backoff_init(&pauses, BATCH_MS, RETRY_MAX_MS);
    while (!try_batch(o) && is_retryable(o->status) && !o->stopping) {
        uint32_t ms =
            hti_backoff_next(&pauses, ht_now_ms(o->node), ht_random(o->node));

        pause_for(o, ms > o->retry_after_ms ? ms : o->retry_after_ms);
        if (o->stopping && o->retry_after_ms > 0) {
            break;
        }
    }
    return !o->failing;
}

/* The exporter thread's main loop.  Once asked to stop, it keeps sending
 * batches until the queue is empty or a request fails. */
static void *run(void *arg)
{
    struct hti_otlp *o = arg;
    unsigned count = 0;
    uint64_t rejected;

    do {
        pause_for(o, count < HTI_OTLP_BATCH_SPANS ? BATCH_MS : 0);
        count = hti_otlp_take_batch(o->node, &o->settings.resource, &o->body);
        rejected = count;
        if (count > 0 && !o->body.failed && send_batch(o)) {
            rejected = o->answer.rejected_spans < count
                           ? o->answer.rejected_spans
                           : count;
        }
        o->exported += count - rejected;
        o->rejected += rejected;
    } while (!o->stopping || (count > 0 && !o->failing));
    return NULL;
}

/* ---- lifecycle ----------------------------------------------------------- */

#define AT(field) offsetof(struct hti_otlp, field), NULL

static const ht_metric metrics[] = {
    {"hardtack_spans_exported_total",
     "Trace spans that the collector accepted.", HT_COUNTER, AT(exported)},
    {"hardtack_spans_rejected_total",
     "Trace spans that the collector did not accept.", HT_COUNTER,
     AT(rejected)},
};

static void otlp_free(struct hti_otlp *o)
{
    ht_metrics_remove(o->node, o);
    hti_http_client_free(o->client);
    hti_otlp_settings_fini(&o->settings);
    hti_bytes_fini(&o->body);
    free(o);
}

static ht_err make_client(struct hti_otlp *o)
{
    const struct hti_pairs *headers = &o->settings.headers;
    char why[HTI_WHY_BYTES];
    ht_err err =
        hti_http_client_new(&o->settings.http, &o->client, why, sizeof why);

    if (err != HT_OK) {
        return hti_start_fail(err, "the exporter of spans: %s", why);
    }
    for (size_t i = 0; err == HT_OK && i < headers->count; i++) {
        err = hti_http_client_add_header(o->client, headers->at[i].key,
                                         headers->at[i].value);
    }
    return err != HT_OK
               ? err
               : ht_metrics_add(o->node, metrics,
                                sizeof metrics / sizeof metrics[0], NULL, o);
}

/* Starts the exporter thread.  SIGPIPE is blocked in that thread, so that a
 * broken connection cannot kill the process. */
static ht_err start_thread(struct hti_otlp *o)
{
    int rc = hti_thread_start(&o->thread, NULL, run, o);

    return rc == 0 ? HT_OK
                   : hti_start_fail(HT_ENOMEM, "the exporter of spans: %s",
                                    hti_thread_error(rc));
}

ht_err hti_otlp_start(ht_node *node,
                      struct hti_otlp_settings *settings,
                      struct hti_otlp **ret_otlp)
{
    struct hti_otlp *o = malloc(sizeof *o);
    ht_err err;

    if (o == NULL) {
        return HT_ENOMEM;
    }
    *o = (struct hti_otlp){.node = node, .settings = *settings};
    *settings = (struct hti_otlp_settings){};
    err = make_client(o);
    err = err == HT_OK ? start_thread(o) : err;
    if (err != HT_OK) {
        otlp_free(o);
        return err;
    }
    *ret_otlp = o;
    return HT_OK;
}

ht_err hti_otlp_check(ht_node *node, const ht_config *config)
{
    struct hti_otlp *o = malloc(sizeof *o);
    ht_err err;

    if (o == NULL) {
        return HT_ENOMEM;
    }
    *o = (struct hti_otlp){.node = node};
    err = hti_otlp_settings_read(&o->settings, node, config);
    if (err == HT_OK && o->settings.sampler.one_in != 0) {
        err = make_client(o);
    }
    otlp_free(o);
    return err;
}

void hti_otlp_stop(struct hti_otlp *o)
{
    if (o != NULL) {
        hti_http_client_stop(o->client, STOP_MS);
        pthread_join(o->thread, NULL);
        otlp_free(o);
    }
}
