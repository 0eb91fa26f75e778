/* SPDX-License-Identifier: Apache-2.0 */
#include "node/otlp.h"

#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "actor/runtime.h"
#include "base/backoff.h"
#include "base/utf8.h"
#include "node/config.h"
#include "node/loop.h"
#include "node/otlp_json.h"

#define BATCH_MS         200 /* the pause after a batch that was not full */
#define RETRY_MAX_MS     10000
#define REQUEST_MS       10000
#define STOP_MS          1000
#define ANSWER_BYTES_MAX 65536

struct hti_otlp {
    ht_node *node;
    const ht_config *config;
    struct evhttp_uri *uri;
    int stop_fd;
    pthread_t thread;
    _Atomic uint64_t exported, rejected;

    /* its thread's */
    struct event_base *base;
    struct event *stop, *timer, *last_moment;
    struct evhttp_connection *connection; /* NULL: the next batch makes one */
    struct hti_bytes body;
    int status; /* of the answer; 0: there was none */
    bool done;  /* with the request or the pause */
    bool stopping, too_late, failing;
};

/* ---- waiting ------------------------------------------------------------ */

static void arm(struct event *timer, uint32_t ms)
{
    (void)event_add(timer, &(struct timeval){ms / 1000, ms % 1000 * 1000L});
}

static void set_flag(evutil_socket_t fd, short what, void *flag)
{
    (void)fd, (void)what;
    *(bool *)flag = true;
}

static void on_stop(evutil_socket_t fd, short what, void *arg)
{
    struct hti_otlp *o = arg;

    set_flag(fd, what, &o->stopping);
    arm(o->last_moment, STOP_MS);
}

/* Runs the events for ms, or until o->done or *unless is set. */
static void run_events(struct hti_otlp *o, uint32_t ms, const bool *unless)
{
    arm(o->timer, ms);
    while (!o->done && !*unless && event_base_loop(o->base, EVLOOP_ONCE) == 0) {
    }
    (void)evtimer_del(o->timer);
    o->done = false;
}

/* ---- one request -------------------------------------------------------- */

static void on_answer(struct evhttp_request *request, void *arg)
{
    struct hti_otlp *o = arg;

    o->status = request != NULL ? evhttp_request_get_response_code(request) : 0;
    o->done = true;
}

static uint16_t port_of(const struct hti_otlp *o)
{
    int port = evhttp_uri_get_port(o->uri);

    return port > 0 ? (uint16_t)port : 80;
}

static bool open_connection(struct hti_otlp *o)
{
    const char *host = evhttp_uri_get_host(o->uri);
    char address[256];

    host += host[0] == '[';
    snprintf(address, sizeof address, "%.*s", (int)strcspn(host, "]"), host);
    o->connection =
        evhttp_connection_base_new(o->base, NULL, address, port_of(o));
    if (o->connection != NULL) {
        evhttp_connection_set_max_headers_size(o->connection, ANSWER_BYTES_MAX);
        evhttp_connection_set_max_body_size(o->connection, ANSWER_BYTES_MAX);
    }
    return o->connection != NULL;
}

/* This also ends the request that is under way. */
static void close_connection(struct hti_otlp *o)
{
    if (o->connection != NULL) {
        evhttp_connection_free(o->connection);
        o->connection = NULL;
    }
}

static struct evhttp_request *request_new(struct hti_otlp *o)
{
    struct evhttp_request *request = evhttp_request_new(on_answer, o);
    struct evkeyvalq *headers;
    char host[300];

    if (request == NULL) {
        return NULL;
    }
    headers = evhttp_request_get_output_headers(request);
    snprintf(host, sizeof host, "%s:%u", evhttp_uri_get_host(o->uri),
             port_of(o));
    if (evhttp_add_header(headers, "Host", host) != 0 ||
        evhttp_add_header(headers, "Content-Type", "application/json") != 0 ||
        evbuffer_add(evhttp_request_get_output_buffer(request), o->body.data,
                     o->body.len) != 0) {
        evhttp_request_free(request);
        return NULL;
    }
    return request;
}

/* Sends the body once, and sets o->status. */
static void post(struct hti_otlp *o)
{
    const char *path = evhttp_uri_get_path(o->uri);
    struct evhttp_request *request =
        o->connection != NULL || open_connection(o) ? request_new(o) : NULL;

    o->status = 0;
    if (request != NULL &&
        evhttp_make_request(o->connection, request, EVHTTP_REQ_POST,
                            strlen(path) > 1 ? path : "/v1/traces") == 0) {
        run_events(o, REQUEST_MS, &o->too_late);
    }
    o->done = false; /* also if the request has failed at once */
    if (o->status == 0) {
        close_connection(o);
    }
}

/* ---- the thread --------------------------------------------------------- */

/* Logs the first of several failures. */
static bool try_batch(struct hti_otlp *o)
{
    bool was_failing = o->failing;

    post(o);
    o->failing = o->status / 100 != 2;
    if (o->failing && !was_failing) {
        hti_log(hti_rt_log(o->node), HT_LOG_WARN, "HT-TRACE-EXPORT",
                "collector=%s status=%d text=\"%s\"",
                o->config->trace_collector, o->status,
                o->status != 0 ? "it does not take spans"
                               : "it does not answer");
    }
    return !o->failing;
}

/* OTLP says after which answers a request may be repeated. */
static bool may_repeat(int status)
{
    return status == 0 || status == 429 || (status >= 502 && status <= 504);
}

static bool send_batch(struct hti_otlp *o)
{
    struct hti_backoff pauses;

    hti_backoff_init(&pauses, BATCH_MS, RETRY_MAX_MS);
    while (!try_batch(o) && may_repeat(o->status) && !o->stopping) {
        run_events(
            o,
            hti_backoff_next(&pauses, ht_now_ms(o->node), ht_random(o->node)),
            &o->stopping);
    }
    return !o->failing;
}

static void *run(void *arg)
{
    struct hti_otlp *o = arg;
    unsigned count = 0;

    do {
        if (count < HTI_OTLP_BATCH_SPANS) {
            run_events(o, BATCH_MS, &o->stopping);
        }
        count =
            hti_otlp_take_batch(o->node, o->config->trace_service, &o->body);
        if (count > 0 && !o->body.failed && send_batch(o)) {
            o->exported += count;
        } else {
            o->rejected += count;
        }
    } while (!o->stopping || (count > 0 && !o->failing && !o->too_late));
    close_connection(o);
    return NULL;
}

/* ---- life --------------------------------------------------------------- */

#define AT(field) offsetof(struct hti_otlp, field), NULL

static const ht_metric metrics[] = {
    {"hardtack_spans_exported_total", "Spans that the collector has taken.",
     HT_COUNTER, AT(exported)},
    {"hardtack_spans_rejected_total", "Spans that the collector did not take.",
     HT_COUNTER, AT(rejected)},
};

static void otlp_free(struct hti_otlp *o)
{
    struct event *events[] = {o->stop, o->timer, o->last_moment};

    ht_metrics_remove(o->node, o);
    for (size_t i = 0; i < sizeof events / sizeof events[0]; i++) {
        if (events[i] != NULL) {
            event_free(events[i]);
        }
    }
    if (o->base != NULL) {
        event_base_free(o->base);
    }
    if (o->uri != NULL) {
        evhttp_uri_free(o->uri);
    }
    if (o->stop_fd >= 0) {
        close(o->stop_fd);
    }
    hti_bytes_fini(&o->body);
    free(o);
}

static ht_err read_settings(struct hti_otlp *o)
{
    const char *url = o->config->trace_collector;
    const char *service = o->config->trace_service;

    if (strncmp(url, "http://", 7) == 0 && strpbrk(url, "@?#") == NULL) {
        o->uri = evhttp_uri_parse(url);
    }
    if (o->uri == NULL || evhttp_uri_get_host(o->uri)[0] == '\0') {
        return hti_start_fail(HT_ECONFIG,
                              "collector must be http://HOST:PORT[/PATH]");
    }
    return hti_utf8_printable(service, strlen(service))
               ? HT_OK
               : hti_start_fail(HT_ECONFIG, "service must be printable UTF-8");
}

static ht_err make_events(struct hti_otlp *o)
{
    o->stop_fd = eventfd(0, EFD_CLOEXEC);
    o->base = hti_event_base_new();
    if (o->stop_fd < 0 || o->base == NULL) {
        return HT_EIO;
    }
    o->stop = event_new(o->base, o->stop_fd, EV_READ, on_stop, o);
    o->timer = evtimer_new(o->base, set_flag, &o->done);
    o->last_moment = evtimer_new(o->base, set_flag, &o->too_late);
    if (o->stop == NULL || o->timer == NULL || o->last_moment == NULL ||
        event_add(o->stop, NULL) != 0) {
        return HT_ENOMEM;
    }
    return ht_metrics_add(o->node, metrics, sizeof metrics / sizeof metrics[0],
                          NULL, o);
}

/* Without signals: also SIGPIPE of its own socket must not end the process. */
static ht_err start_thread(struct hti_otlp *o)
{
    sigset_t all, before;
    int rc;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rc = pthread_create(&o->thread, NULL, run, o);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc == 0 ? HT_OK : HT_ENOMEM;
}

ht_err hti_otlp_start(ht_node *node,
                      const ht_config *config,
                      struct hti_otlp **ret_otlp)
{
    struct hti_otlp *o = malloc(sizeof *o);
    ht_err err;

    if (o == NULL) {
        return HT_ENOMEM;
    }
    *o = (struct hti_otlp){.node = node, .config = config, .stop_fd = -1};
    err = read_settings(o);
    err = err == HT_OK ? make_events(o) : err;
    err = err == HT_OK ? start_thread(o) : err;
    if (err != HT_OK) {
        otlp_free(o);
        return err;
    }
    *ret_otlp = o;
    return HT_OK;
}

void hti_otlp_stop(struct hti_otlp *o)
{
    if (o != NULL) {
        (void)eventfd_write(o->stop_fd, 1);
        pthread_join(o->thread, NULL);
        otlp_free(o);
    }
}
