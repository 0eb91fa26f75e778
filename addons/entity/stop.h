/* SPDX-License-Identifier: Apache-2.0 */
/* stop.h - the part of the entities in the stop of their node.
 *
 * Thread: the one that stops the node. */
#ifndef HTE_STOP_H
#define HTE_STOP_H

#include <hardtack/stop.h>

/* This is an ht_stop_fn, which needs no arg. */
void hte_on_stop(ht_node *node,
                 ht_stop_step step,
                 uint32_t timeout_ms,
                 void *arg);

#endif /* HTE_STOP_H */
