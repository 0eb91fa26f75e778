/* SPDX-License-Identifier: Apache-2.0 */
/* names.h - the actor that manages this node's global names, and offers the
 * service hardtack.kv.Names.  A global name is an actor name that is unique in
 * the cluster, and is recorded as a key in the key-value store.
 *
 * All global names of a node are bound to one lease (local_lease.h), which this
 * actor requests when the first name is claimed.  If the lease is lost, all the
 * names are lost, and the actors that had them are told.
 *
 * Thread: the actor that manages the names, unless a comment says otherwise. */
#ifndef HTI_KV_CLIENT_NAMES_H
#define HTI_KV_CLIENT_NAMES_H

#include <hardtack/kv.h>

#include "addons/store/kv/client/name_record.h"
#include "addons/store/kv/request/client.h"
#include "addons/store/kv/request/system_keys.h"

/* Sets *ret_ref to this node's actor for global names, and starts the actor if
 * necessary.  config may be NULL for the defaults.  Fails with HT_EEXIST if
 * config is given but the actor already runs.  Any thread may call this. */
HT_MUSTUSE ht_err hts_kv_names_start(ht_node *node,
                                     const ht_global_config *config,
                                     ht_ref *ret_ref);

/* This cast tells a singleton's runner that its node's other work is done. */
#define HTI_KV_RETIRE "HtSingletonRetire"

#endif /* HTI_KV_CLIENT_NAMES_H */
