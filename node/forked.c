/* SPDX-License-Identifier: Apache-2.0 */
/* forked.c - frees a child of fork() from the nodes of its parent. */
#include <hardtack/node.h>

#include "node/os/socket.h"

void ht_node_forked(void)
{
    hti_fd_close_marked();
}
