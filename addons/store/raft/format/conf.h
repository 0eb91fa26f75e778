/* SPDX-License-Identifier: Apache-2.0 */
/* conf.h - the configuration of a Raft group, which is the list of its members,
 * in the encoding of libraft, the Raft library.
 *
 * libraft decodes a configuration without checking its length, so bytes from
 * the network or from a file must pass hts_conf_valid() first. */
#ifndef HTI_RAFT_FORMAT_CONF_H
#define HTI_RAFT_FORMAT_CONF_H

#include <hardtack/base.h>
#include <raft.h>

#include "addons/store/raft/format/entry.h"

/* We require exactly release 0.22.1 of libraft.  Older releases, such as 0.15
 * in Debian 12, commit entries from earlier terms by counting replicas, which
 * can lose acknowledged writes.  Later upstream commits change the memory
 * ownership rules for events without changing the version number, so only
 * scripts/setup-raft can tell them apart from the release. */
static_assert(RAFT_VERSION_NUMBER == 2201,
              "libraft 0.22.1 is needed: run scripts/setup");

/* Returns whether the bytes encode a complete configuration: 1 to
 * HT_RAFT_MEMBERS_MAX members with distinct ids and names, including at least
 * one voter. */
bool hts_conf_valid(const uint8_t *data, size_t len);
/* Decodes a configuration that has passed hts_conf_valid().  The caller must
 * release it with raft_configuration_close(). */
HT_MUSTUSE ht_err hts_conf_decode(const uint8_t *data,
                                  size_t len,
                                  struct raft_configuration *ret_conf);
/* These create a log entry that holds a configuration.  hts_conf_entry()
 * encodes `conf`, while hts_conf_first_entry() makes the given member the only
 * voter.  Both return NULL if out of memory. */
struct hts_entry *hts_conf_entry(const struct raft_configuration *conf);
struct hts_entry *hts_conf_first_entry(uint64_t id, const char *node_name);
/* These look up a member by id or by node name.  They return a pointer into
 * `conf`, or NULL if there is no such member. */
const struct raft_server *hts_conf_by_id(const struct raft_configuration *conf,
                                         uint64_t id);
const struct raft_server *
hts_conf_by_name(const struct raft_configuration *conf, const char *name);
unsigned hts_conf_voters(const struct raft_configuration *conf);

#endif /* HTI_RAFT_FORMAT_CONF_H */
