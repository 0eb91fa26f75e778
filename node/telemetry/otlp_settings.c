/* SPDX-License-Identifier: Apache-2.0 */
/* otlp_settings.c - reads the span exporter's configuration from the node's
 * settings and the environment.  See otlp_settings.h. */
#include "node/telemetry/otlp_settings.h"

#include <sodium.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/text/utf8.h"
#include "node/config/config.h"
#include "node/os/text_file.h"

#define TRACES_PATH       "/v1/traces"
#define TIMEOUT_MS        10000
#define HEADERS_BYTES_MAX 16384
#define URL_FORM          "http://HOST:PORT[/PATH], or the same with https"

#define EXPORTER(what)    HTI_EXPORTER_VARIABLE(variables, what)

/* ---- the collector ------------------------------------------------------ */

static bool is_turned_off(struct hti_variables *variables)
{
    const char *disabled = hti_variable(variables, "OTEL_SDK_DISABLED").value;
    const char *exporters =
        hti_variable(variables, "OTEL_TRACES_EXPORTER").value;

    return (disabled != NULL && strcasecmp(disabled, "true") == 0) ||
           (exporters != NULL && strcasestr(exporters, "otlp") == NULL);
}

/* Parses an endpoint variable into the URL to send spans to.  The
 * trace-specific variable holds the complete URL.  The general variable holds a
 * base URL, so we append TRACES_PATH to its path. */
static bool parse_endpoint(struct hti_variable v, struct hti_url *url)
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

static void show_url(struct hti_otlp_settings *s, const char *text)
{
    (void)hti_utf8_copy(s->shown_url, sizeof s->shown_url, text,
                        strcspn(text, "?"));
}

/* Reads the collector's URL from the environment.  Returns whether the
 * environment specifies a usable collector. */
static bool read_endpoint(struct hti_otlp_settings *s,
                          struct hti_variables *variables)
{
    struct hti_variable endpoint = EXPORTER("ENDPOINT");
    const char *obstacle;
    char why[400];

    if (endpoint.value == NULL || is_turned_off(variables)) {
        return false;
    }
    obstacle = parse_endpoint(endpoint, &s->url) ? hti_http_unavailable()
                                                 : "it is not " URL_FORM;
    if (obstacle != NULL) {
        (void)hti_utf8_format(why, sizeof why, "it is ignored, because %s",
                              obstacle);
        hti_variable_warn(variables, endpoint, why);
        return false;
    }
    show_url(s, endpoint.value);
    return true;
}

static ht_err read_collector(struct hti_otlp_settings *s, const char *setting)
{
    if (!hti_url_parse(setting, &s->url)) {
        return hti_start_fail(HT_ECONFIG, "collector must be " URL_FORM);
    }
    if (strcmp(s->url.target, "/") == 0) {
        memcpy(s->url.target, TRACES_PATH, sizeof TRACES_PATH);
    }
    show_url(s, setting);
    return HT_OK;
}

/* Logs the warning `why` if the variable is set to anything other than
 * `value`. */
static void warn_unless_equal(struct hti_variables *variables,
                              struct hti_variable v,
                              const char *value,
                              const char *why)
{
    if (v.value != NULL && strcasecmp(v.value, value) != 0) {
        hti_variable_warn(variables, v, why);
    }
}

static void check_encoding(struct hti_variables *variables)
{
    warn_unless_equal(
        variables, EXPORTER("PROTOCOL"), "http/json",
        "it is ignored: spans are sent as http/json, for which the usual "
        "port is 4318");
    warn_unless_equal(variables, EXPORTER("COMPRESSION"), "none",
                      "it is ignored: spans are not compressed");
}

static uint32_t timeout_of_variable(struct hti_variables *variables)
{
    struct hti_variable v = EXPORTER("TIMEOUT");
    unsigned long long ms;

    if (v.value == NULL) {
        return TIMEOUT_MS;
    }
    if (v.value[strspn(v.value, "0123456789")] != '\0') {
        hti_variable_warn(
            variables, v,
            "it is ignored, because it is not a number of milliseconds");
        return TIMEOUT_MS;
    }
    /* In OpenTelemetry, a timeout of 0 means the longest possible timeout. */
    ms = strtoull(v.value, NULL, 10);
    return ms == 0 || ms > INT32_MAX ? INT32_MAX : (uint32_t)ms;
}

/* ---- TLS ---------------------------------------------------------------- */

static struct hti_tls_file file_of(struct hti_variable v)
{
    return (struct hti_tls_file){v.name, v.value};
}

/* Reads the paths of the client certificate and key from the environment.  We
 * try loading the files here, so that bad ones are ignored with a warning
 * instead of preventing the node from starting. */
static void read_certificate_variables(struct hti_http_options *http,
                                       struct hti_variables *variables)
{
    struct hti_variable chain = EXPORTER("CLIENT_CERTIFICATE");
    struct hti_variable key = EXPORTER("CLIENT_KEY");
    struct hti_tls_file files[] = {file_of(chain), file_of(key)};
    char why[HTI_WHY_BYTES] = "a certificate and a key go together", text[400];
    SSL_CTX *ctx = chain.value != NULL && key.value != NULL
                       ? SSL_CTX_new(TLS_client_method())
                       : NULL;

    if (ctx != NULL &&
        hti_tls_use_key(ctx, &files[0], &files[1], why, sizeof why) == HT_OK) {
        http->certificate = files[0];
        http->private_key = files[1];
    } else if (chain.value != NULL || key.value != NULL) {
        (void)hti_utf8_format(text, sizeof text, "it is ignored: %s", why);
        hti_variable_warn(variables, chain.value != NULL ? chain : key, text);
    }
    SSL_CTX_free(ctx);
}

static void read_http(struct hti_otlp_settings *s,
                      struct hti_variables *variables,
                      const ht_config *config)
{
    struct hti_http_options *http = &s->http;

    *http = (struct hti_http_options){
        .ca = {"ca", config->trace_ca},
        .certificate = {"certificate", config->trace_certificate},
        .private_key = {"private_key", config->trace_private_key},
        .proxy = config->trace_proxy,
        .keeps_connection = true};
    if (s->url.tls && http->ca.path == NULL) {
        http->ca = file_of(EXPORTER("CERTIFICATE"));
    }
    if (s->url.tls && http->certificate.path == NULL &&
        http->private_key.path == NULL) {
        read_certificate_variables(http, variables);
    }
    s->timeout_ms = config->trace_timeout_ms != 0
                        ? config->trace_timeout_ms
                        : timeout_of_variable(variables);
}

/* ---- headers and the resource ------------------------------------------- */

static ht_err add_variable(struct hti_pairs *pairs,
                           struct hti_variables *variables,
                           struct hti_variable v,
                           enum hti_pairs_form form)
{
    ht_err err =
        v.value != NULL ? hti_pairs_parse(pairs, v.value, form) : HT_OK;

    if (err == HT_EINVAL) {
        hti_variable_warn(
            variables, v,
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

static ht_err read_headers(struct hti_pairs *headers,
                           struct hti_variables *variables,
                           const char *path)
{
    ht_err err = hti_pairs_add(headers, "content-type", "application/json");

    if (err == HT_OK && path != NULL) {
        err = add_headers_file(headers, path);
    }
    if (err == HT_OK) {
        err = add_variable(headers, variables, EXPORTER("HEADERS"),
                           HTI_PAIRS_HEADERS);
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

/* Adds the default resource attributes, except for those that are already set.
 * Any that do not fit in the list are silently left out. */
static ht_err add_resource_defaults(struct hti_pairs *resource, ht_node *node)
{
    char host[256] = "";
    const char *const defaults[][2] = {
        {"service.name", "hardtack"},
        {"service.instance.id", ht_node_name(node)},
        {"host.name", host},
        {"telemetry.sdk.name", "hardtack"},
        /* OpenTelemetry defines no language value for C. */
        {"telemetry.sdk.language", "cpp"},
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

static ht_err add_service_variable(struct hti_pairs *resource,
                                   struct hti_variables *variables)
{
    struct hti_variable v = hti_variable(variables, "OTEL_SERVICE_NAME");
    ht_err err = v.value != NULL
                     ? hti_pairs_add(resource, "service.name", v.value)
                     : HT_OK;

    if (err == HT_EINVAL) {
        hti_variable_warn(variables, v,
                          "it is ignored, because it is not printable UTF-8");
        return HT_OK;
    }
    return err;
}

/* Collects the resource attributes from the settings, the environment and the
 * defaults.  The first value added for a key wins, so the sources are read in
 * order of precedence. */
static ht_err read_resource(struct hti_pairs *resource,
                            struct hti_variables *variables,
                            const ht_config *config)
{
    ht_err err = add_resource_settings(resource, config);

    if (err == HT_OK && config->trace_service == NULL) {
        err = add_service_variable(resource, variables);
    }
    if (err == HT_OK) {
        err = add_variable(resource, variables,
                           hti_variable(variables, "OTEL_RESOURCE_ATTRIBUTES"),
                           HTI_PAIRS_RESOURCE);
    }
    return err == HT_OK ? add_resource_defaults(resource, variables->node)
                        : err;
}

/* ---- putting it together ------------------------------------------------- */

/* Reads the exporter's configuration.  A node with the `hidden` setting ignores
 * a collector specified in the environment.  Such a node is a command or tool,
 * and its traces would otherwise look as if they came from the service
 * itself. */
ht_err hti_otlp_settings_read(struct hti_otlp_settings *s,
                              ht_node *node,
                              const ht_config *config)
{
    struct hti_variables variables = {.node = node};
    ht_err err = HT_OK;

    if (config->trace_collector != NULL) {
        err = read_collector(s, config->trace_collector);
    } else if (config->hidden || !read_endpoint(s, &variables)) {
        return HT_OK;
    }
    s->sampler = (struct hti_sampler){.one_in = config->trace_one_in};
    if (config->trace_one_in == 0) {
        s->sampler = hti_sampler_read(&variables);
    }
    if (err != HT_OK || s->sampler.one_in == 0) {
        return err;
    }
    check_encoding(&variables);
    read_http(s, &variables, config);
    err = read_headers(&s->headers, &variables, config->trace_headers_file);
    if (err == HT_OK) {
        err = read_resource(&s->resource, &variables, config);
    }
    if (err == HT_OK) {
        hti_variables_warn_unread(&variables);
    }
    return err;
}

void hti_otlp_settings_fini(struct hti_otlp_settings *s)
{
    hti_pairs_fini(&s->headers);
    hti_pairs_fini(&s->resource);
}
