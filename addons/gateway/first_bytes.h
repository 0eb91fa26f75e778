/* SPDX-License-Identifier: Apache-2.0 */
/* first_bytes.h - chooses between HTTP/1 and HTTP/2 for a new connection, which
 * share one port.  It chooses HTTP/2 if TLS has chosen that protocol, or if the
 * connection's first bytes are HTTP/2's preface. */
#ifndef GW_FIRST_BYTES_H
#define GW_FIRST_BYTES_H

#include "addons/gateway/net/protocol.h"

/* The protocol of a connection until its first bytes have decided. */
extern const struct gw_protocol gw_first_bytes_protocol;

#endif /* GW_FIRST_BYTES_H */
