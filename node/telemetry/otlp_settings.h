/* SPDX-License-Identifier: Apache-2.0 */
/* otlp_settings.h - builds the configuration of the span exporter (otlp.h) from
 * the node's [trace] settings and OpenTelemetry's environment variables.
 *
 * A setting takes precedence over a trace-specific variable, which in turn
 * takes precedence over the general variable.  An invalid setting is an error.
 * An invalid variable is logged and ignored, as the OpenTelemetry specification
 * asks, because it may be meant for another library in the process.
 *
 * Use this only on the thread that starts the node. */
#ifndef HTI_NODE_TELEMETRY_OTLP_SETTINGS_H
#define HTI_NODE_TELEMETRY_OTLP_SETTINGS_H

#include <hardtack.h>

#include "node/http/client.h"
#include "node/telemetry/otlp_pairs.h"
#include "node/telemetry/otlp_sampler.h"

struct hti_otlp_settings {
    struct hti_sampler sampler; /* one_in is 0 if exporting is disabled */
    struct hti_url url;
    char shown_url[HTI_URL_BYTES]; /* the URL without its query, for logging */
    /* HTTP client options.  Their strings are borrowed, and used only while the
     * node is starting. */
    struct hti_http_options http;
    uint32_t timeout_ms;
    struct hti_pairs headers; /* request headers; the values are secret */
    struct hti_pairs resource;
};

/* Fills in *settings, which must be zeroed, from `config` and the environment.
 * Fails with HT_ENOMEM, HT_ECONFIG or a file
 * error; for the last two, ht_start_error() gives the reason.  Call
 * hti_otlp_settings_fini() even after a failure. */
HT_MUSTUSE ht_err hti_otlp_settings_read(struct hti_otlp_settings *settings,
                                         ht_node *node,
                                         const ht_config *config);
void hti_otlp_settings_fini(struct hti_otlp_settings *settings);

#endif /* HTI_NODE_TELEMETRY_OTLP_SETTINGS_H */
