/* SPDX-License-Identifier: Apache-2.0 */
/* message.h - conversions between records and the runtime's structs, used by
 * both the parent and the subprocess.  The results point into their inputs
 * rather than copying them.
 *
 * These functions may be called from any thread. */
#ifndef HTI_SUBPROCESS_WIRE_MESSAGE_H
#define HTI_SUBPROCESS_WIRE_MESSAGE_H

#include "actor/trace/span_bytes.h"
#include "actor/trace/state.h"
#include "subprocess/wire/record.h"

/* Returns a view of the method, arguments, metadata and trace of a cast or call
 * record.  The view may point to trace_room. */
struct hti_view hti_record_view(const struct hti_record *record,
                                ht_trace *trace_room);
/* Encodes `trace` into `room`, and returns it for use as hti_record.trace.
 * Returns an absent part if `trace` is NULL. */
static inline ht_bytes hti_trace_part(const ht_trace *trace,
                                      uint8_t room[HTI_TRACE_ENCODED_MAX])
{
    return trace != NULL ? (ht_bytes){room, hti_trace_encode(trace, room)}
                         : (ht_bytes){};
}
/* Extracts the origin from a call record.  The `caller`, `node`, `link`, `to`
 * and `tag` fields are left zero. */
struct hti_origin hti_record_origin(const struct hti_record *record);
struct hti_signal hti_record_signal(const struct hti_record *record);
/* Builds the record for a signal.  `from` and `to` are the node handles of its
 * sender and its target. */
struct hti_record
hti_signal_record(const struct hti_signal *signal, uint64_t from, uint64_t to);
struct hti_record
hti_reply_record(uint64_t id, ht_err err, const char *reason, ht_bytes data);

/* Passes an event to a channel's listener (hardtack/layer.h), or to all
 * listeners if `channel` is HT_CHANNELS. */
void hti_channel_tell(ht_node *node,
                      unsigned channel,
                      const ht_process_event *event);
/* Returns a service's packed description, which the caller must free().
 * Returns NULL if the service's descriptor has no names, or if out of memory.
 * If the service has too many types, the description contains only an error
 * that says so. */
void *hti_service_pack(const struct ProtobufCService *service, size_t *ret_len);

#endif /* HTI_SUBPROCESS_WIRE_MESSAGE_H */
