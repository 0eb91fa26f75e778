/* SPDX-License-Identifier: Apache-2.0 */
/* otlp_json.h - encodes a node's trace spans as the JSON form of OTLP's
 * ExportTraceServiceRequest.  Sending the request is the job of otlp.h.
 *
 * Thread: any. */
#ifndef HTI_NODE_TELEMETRY_OTLP_JSON_H
#define HTI_NODE_TELEMETRY_OTLP_JSON_H

#include <hardtack.h>

#include "base/data/bytes.h"
#include "node/telemetry/otlp_pairs.h"

#define HTI_OTLP_BATCH_SPANS 512

/* Takes up to a batch of the node's queued spans, and replaces the content of
 * out by their request.  Returns their number, also if out has failed. */
unsigned hti_otlp_take_batch(ht_node *node,
                             const struct hti_pairs *resource,
                             struct hti_bytes *out);

#endif /* HTI_NODE_TELEMETRY_OTLP_JSON_H */
