/* SPDX-License-Identifier: Apache-2.0 */
/* health.h - decides the exit status of `hardtack status --check`. */
#ifndef CLI_INSPECT_HEALTH_H
#define CLI_INSPECT_HEALTH_H

#include "cli/shell/client.h"
#include "proto/admin/admin.pb-c.h"

/* Checks that the node with this status is ready, that each store that it uses
 * has a leader now, and that its members have caught up.  Prints the reason of
 * a failure, and returns an exit code. */
int health_check(struct client *client,
                 const Hardtack__Admin__StatusReply *status);

#endif /* CLI_INSPECT_HEALTH_H */
