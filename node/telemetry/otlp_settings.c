/* SPDX-License-Identifier: Apache-2.0 */
#include "node/telemetry/otlp_settings.h"

#include <sodium.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/utf8.h"
#include "node/config/config.h"
#include "node/os/text_file.h"

#define TRACES_PATH       "/v1/traces"
#define TIMEOUT_MS        10000
#define HEADERS_BYTES_MAX 16384
#define URL_FORM          "http://HOST:PORT[/PATH], or the same with https"

/* ---- variables ---------------------------------------------------------- */

struct variable {
    const char *name;
    const char *value; /* NULL: it is not set, or it is empty */
};

static struct variable variable(const char *name)
{
    const char *value = secure_getenv(name);

    return (struct variable){name,
                             value != NULL && value[0] != '\0' ? value : NULL};
}

static struct variable either(const char *name, const char *general_name)
{
    struct variable first = variable(name);

    return first.value != NULL ? first : variable(general_name);
}

#define EXPORTER(what)                                                         \
    either("OTEL_EXPORTER_OTLP_TRACES_" what, "OTEL_EXPORTER_OTLP_" what)

/* The log does not get the value, which may be a secret. */
static void ignore(ht_node *node, struct variable v, const char *why)
{
    ht_node_log(node, HT_LOG_WARN, "HT-TRACE-VARIABLE", "name=%s text=\"%s\"",
                v.name, why);
}

/* ---- the collector ------------------------------------------------------ */

static bool is_turned_off(void)
{
    const char *disabled = variable("OTEL_SDK_DISABLED").value;
    const char *exporters = variable("OTEL_TRACES_EXPORTER").value;

    return (disabled != NULL && strcasecmp(disabled, "true") == 0) ||
           (exporters != NULL && strcasestr(exporters, "otlp") == NULL);
}

/* The variable for traces is the whole URL.  The general one is a base, to
 * whose path the path for traces is added. */
static bool read_endpoint(struct variable v, struct hti_url *url)
{
    char given[sizeof url->target];
    size_t path_len;

    if (!hti_url_parse(v.value, url)) {
        return false;
    }
    if (strstr(v.name, "_TRACES_") != NULL) {
        return true;
    }
    memcpy(given, url->target, strlen(url->target) + 1);
    path_len = strcspn(given, "?");
    return snprintf(url->target, sizeof url->target, "%.*s" TRACES_PATH "%s",
                    (int)path_len - (given[path_len - 1] == '/'), given,
                    given + path_len) < (int)sizeof url->target;
}

/* A hidden node is a command or a tool.  It takes no collector from the
 * environment, since its traces would look like those of the service. */
bool hti_otlp_is_wanted(ht_node *node, const ht_config *config)
{
    struct variable endpoint = EXPORTER("ENDPOINT");
    struct hti_url url;

    if (config->trace_collector != NULL) {
        return true;
    }
    if (endpoint.value == NULL || config->hidden || is_turned_off()) {
        return false;
    }
    if (!read_endpoint(endpoint, &url)) {
        ignore(node, endpoint, "it is ignored, because it is not " URL_FORM);
        return false;
    }
    return true;
}

static ht_err
read_url(struct hti_otlp_settings *s, ht_node *node, const char *setting)
{
    struct variable endpoint = EXPORTER("ENDPOINT");
    struct variable protocol = EXPORTER("PROTOCOL");
    const char *text = setting != NULL ? setting : endpoint.value;

    if (text == NULL || (setting != NULL ? !hti_url_parse(setting, &s->url)
                                         : !read_endpoint(endpoint, &s->url))) {
        return hti_start_fail(HT_ECONFIG, "collector must be " URL_FORM);
    }
    if (setting != NULL && strcmp(s->url.target, "/") == 0) {
        memcpy(s->url.target, TRACES_PATH, sizeof TRACES_PATH);
    }
    if (setting == NULL && protocol.value != NULL &&
        strncasecmp(protocol.value, "http/", 5) != 0) {
        ignore(node, protocol,
               "it is ignored: spans are sent as http/json, for which the "
               "usual port is 4318");
    }
    (void)hti_utf8_copy(s->shown_url, sizeof s->shown_url, text,
                        strcspn(text, "?"));
    return HT_OK;
}

static uint32_t timeout_of_variable(ht_node *node)
{
    struct variable v = EXPORTER("TIMEOUT");
    unsigned long long ms;

    if (v.value == NULL) {
        return TIMEOUT_MS;
    }
    if (v.value[strspn(v.value, "0123456789")] != '\0') {
        ignore(node, v,
               "it is ignored, because it is not a number of milliseconds");
        return TIMEOUT_MS;
    }
    /* For OpenTelemetry, 0 is the longest time that there is. */
    ms = strtoull(v.value, NULL, 10);
    return ms == 0 || ms > INT32_MAX ? INT32_MAX : (uint32_t)ms;
}

/* ---- headers and the resource ------------------------------------------- */

static ht_err add_variable(struct hti_pairs *pairs,
                           ht_node *node,
                           struct variable v,
                           enum hti_pairs_form form)
{
    ht_err err =
        v.value != NULL ? hti_pairs_parse(pairs, v.value, form) : HT_OK;

    if (err == HT_EINVAL) {
        ignore(
            node, v,
            "it is ignored, because it is not a list of valid pairs KEY=VALUE");
        return HT_OK;
    }
    return err;
}

static ht_err add_headers_file(struct hti_pairs *headers, const char *path)
{
    char *text = calloc(1, HEADERS_BYTES_MAX + 1), why[HTI_WHY_BYTES];
    size_t len = 0;
    ht_err err;

    if (text == NULL) {
        return HT_ENOMEM;
    }
    err = hti_text_file_read(path, HTI_TRUSTED_SECRET, HTI_TEXT_PLAIN, text,
                             HEADERS_BYTES_MAX, &len, why, sizeof why);
    if (err != HT_OK) {
        err = hti_start_fail(err, "headers_file: %s", why);
    } else {
        text[len] = '\0';
        err = hti_pairs_parse(headers, text, HTI_PAIRS_HEADER_LINES);
    }
    sodium_memzero(text, HEADERS_BYTES_MAX);
    free(text);
    return err != HT_EINVAL
               ? err
               : hti_start_fail(HT_ECONFIG,
                                "headers_file: %s: each line must be NAME: "
                                "VALUE, and not a header that frames a request",
                                path);
}

static ht_err
read_headers(struct hti_pairs *headers, ht_node *node, const char *path)
{
    ht_err err = hti_pairs_add(headers, "content-type", "application/json");

    if (err == HT_OK && path != NULL) {
        err = add_headers_file(headers, path);
    }
    if (err == HT_OK) {
        err =
            add_variable(headers, node, EXPORTER("HEADERS"), HTI_PAIRS_HEADERS);
    }
    if (err == HT_OK && hti_pairs_add(headers, "user-agent",
                                      "hardtack/" HT_VERSION) == HT_ENOMEM) {
        err = HT_ENOMEM;
    }
    return err;
}

static ht_err add_resource_settings(struct hti_pairs *resource,
                                    const ht_config *config)
{
    ht_err err =
        config->trace_service != NULL
            ? hti_pairs_add(resource, "service.name", config->trace_service)
            : HT_OK;

    if (err == HT_EINVAL) {
        return hti_start_fail(HT_ECONFIG, "service must be printable UTF-8");
    }
    if (err == HT_OK && config->trace_resource != NULL) {
        err = hti_pairs_parse(resource, config->trace_resource,
                              HTI_PAIRS_RESOURCE);
    }
    return err != HT_EINVAL
               ? err
               : hti_start_fail(HT_ECONFIG, "resource must be KEY=VALUE, with "
                                            "commas between the pairs");
}

/* A pair for which the list has no room is left out. */
static ht_err add_resource_defaults(struct hti_pairs *resource, ht_node *node)
{
    char host[256] = "";
    const char *const defaults[][2] = {
        {"service.name", "hardtack"},
        {"service.instance.id", ht_node_name(node)},
        {"host.name", host},
        {"telemetry.sdk.name", "hardtack"},
        {"telemetry.sdk.language", "cpp"}, /* OpenTelemetry has none for C. */
        {"telemetry.sdk.version", HT_VERSION},
    };

    (void)gethostname(host, sizeof host - 1);
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++) {
        if (hti_pairs_add(resource, defaults[i][0], defaults[i][1]) ==
            HT_ENOMEM) {
            return HT_ENOMEM;
        }
    }
    return HT_OK;
}

/* The sources are read in the order of their precedence. */
static ht_err read_resource(struct hti_pairs *resource,
                            ht_node *node,
                            const ht_config *config)
{
    struct variable service = variable("OTEL_SERVICE_NAME");
    ht_err err = add_resource_settings(resource, config);

    if (err == HT_OK && service.value != NULL &&
        (err = hti_pairs_add(resource, "service.name", service.value)) ==
            HT_EINVAL) {
        ignore(node, service,
               "it is ignored, because it is not printable UTF-8");
        err = HT_OK;
    }
    if (err == HT_OK) {
        err = add_variable(resource, node, variable("OTEL_RESOURCE_ATTRIBUTES"),
                           HTI_PAIRS_RESOURCE);
    }
    return err == HT_OK ? add_resource_defaults(resource, node) : err;
}

ht_err hti_otlp_settings_read(struct hti_otlp_settings *s,
                              ht_node *node,
                              const ht_config *config)
{
    struct variable certificate = EXPORTER("CERTIFICATE");
    ht_err err = read_url(s, node, config->trace_collector);

    if (config->trace_ca != NULL) {
        s->ca = (struct hti_tls_file){"ca", config->trace_ca};
    } else if (s->url.tls) {
        s->ca = (struct hti_tls_file){certificate.name, certificate.value};
    }
    s->timeout_ms = config->trace_timeout_ms != 0 ? config->trace_timeout_ms
                                                  : timeout_of_variable(node);
    if (err == HT_OK) {
        err = read_headers(&s->headers, node, config->trace_headers_file);
    }
    return err == HT_OK ? read_resource(&s->resource, node, config) : err;
}

void hti_otlp_settings_fini(struct hti_otlp_settings *s)
{
    hti_pairs_fini(&s->headers);
    hti_pairs_fini(&s->resource);
}
