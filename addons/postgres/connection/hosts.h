/* SPDX-License-Identifier: Apache-2.0 */
/* hosts.h - splits a connection string that names several hosts, so that each
 * host can be tried alone.
 *
 * Thread: any. */
#ifndef HTP_HOSTS_H
#define HTP_HOSTS_H

#include "addons/postgres/connection/libpq.h"

/* Returns how many hosts libpq's options name.  It returns 1 if their lists of
 * hosts, addresses and ports do not match, which libpq then reports. */
int htp_hosts_count(const PQconninfoOption *options);
/* Connects as PQconnectdbParams() does, but only to the host with this index,
 * and whether or not that host takes writes.  Returns NULL without memory. */
PGconn *htp_hosts_connect(const PQconninfoOption *options, int index);

#endif /* HTP_HOSTS_H */
