/* SPDX-License-Identifier: Apache-2.0 */
/* agent.h - declares the agent, the actor that stands in for the entity manager
 * inside a subprocess.
 *
 * The manager stays in the parent, and decides everything.  The agent starts
 * the actors of entities at its command, converts their letters to records and
 * back (wire.h), and calls the storages that the program has brought.  It keeps
 * nothing that must survive a crash.
 *
 * Any thread may call these functions. */
#ifndef ADDONS_ENTITY_SUBPROCESS_AGENT_AGENT_H
#define ADDONS_ENTITY_SUBPROCESS_AGENT_AGENT_H

#include "addons/entity/subprocess/agent/wire.h"

struct hte_agent_spec {
    const char *name; /* of the actor */
    const struct hte_process_ops *ops;
    /* The number by which ops->send() reaches the parent. */
    uint64_t parent;
};
/* The agent of a real subprocess. */
extern const struct hte_agent_spec hte_real_agent;

/* Starts the agent.  Returns HT_EEXIST if it runs already. */
HT_MUSTUSE ht_err hte_agent_start(ht_node *node,
                                  const struct hte_agent_spec *spec);
/* Passes a copy of a record from the parent to the agent. */
void hte_agent_deliver(ht_node *node, ht_ref agent, ht_bytes record);
/* These two functions implement ht_entity_host(), for a type that is valid, and
 * ht_entity_leave() in a subprocess. */
HT_MUSTUSE ht_err hte_agent_host(ht_node *node,
                                 const struct hte_agent_spec *spec,
                                 const ht_entity_type *type);
ht_err hte_agent_leave(ht_node *node,
                       const struct hte_agent_spec *spec,
                       uint32_t timeout_ms);

#endif /* ADDONS_ENTITY_SUBPROCESS_AGENT_AGENT_H */
