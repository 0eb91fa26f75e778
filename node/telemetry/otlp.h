/* SPDX-License-Identifier: Apache-2.0 */
/* otlp.h - exports a node's trace spans to an OpenTelemetry collector, using
 * the JSON encoding of OTLP over HTTP or HTTPS.
 *
 * The exporter runs on its own thread, so that encoding and sending spans does
 * not delay any event loop.  It sends one batch at a time.  While a batch is
 * being retried, new spans wait in the node's span queue (actor/trace/spans.h).
 *
 * The exporter must be stopped before the node's runtime and cluster are
 * freed. */
#ifndef HTI_NODE_TELEMETRY_OTLP_H
#define HTI_NODE_TELEMETRY_OTLP_H

#include "node/telemetry/otlp_settings.h"

struct hti_otlp;

/* Starts the exporter.  It takes ownership of the contents of *settings, and
 * zeroes that struct.  For errors other than HT_ENOMEM, ht_start_error() gives
 * the reason. */
HT_MUSTUSE ht_err hti_otlp_start(ht_node *node,
                                 struct hti_otlp_settings *settings,
                                 struct hti_otlp **ret_otlp);
/* Returns the error that starting the exporter would return for `config`,
 * without contacting the collector.  Warnings go to the log of `node`. */
HT_MUSTUSE ht_err hti_otlp_check(ht_node *node, const ht_config *config);
/* Spends up to a second sending the remaining spans, then frees the exporter.
 * Does nothing if `otlp` is NULL. */
void hti_otlp_stop(struct hti_otlp *otlp);

#endif /* HTI_NODE_TELEMETRY_OTLP_H */
