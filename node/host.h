/* SPDX-License-Identifier: Apache-2.0 */
/* host.h - prepares the process for nodes, so that the program may fork, exit
 * and unload modules as it did without them.
 *
 * Thread: any. */
#ifndef HTI_NODE_HOST_H
#define HTI_NODE_HOST_H

/* Does its work once in a process.  Call it before a node uses OpenSSL. */
void hti_host_prepare(void);

#endif /* HTI_NODE_HOST_H */
