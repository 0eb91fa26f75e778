/* SPDX-License-Identifier: Apache-2.0 */
/* ignored.h - logs warnings about node settings that have no effect, or that
 * give less protection than they appear to.  A node with such settings still
 * starts.  The arguments must already have been validated (config.h).
 *
 * Thread: any. */
#ifndef HTI_NODE_CONFIG_IGNORED_H
#define HTI_NODE_CONFIG_IGNORED_H

#include "node/config/config.h"

/* Warns about ineffective settings anywhere in `config`, except in
 * config->access.  `s` holds the settings that are currently in effect. */
void hti_warn_of_config(const struct hti_log *log,
                        const struct hti_settings *s,
                        const ht_config *config);
/* Warns about an unused certificate, or a peer's unused server_name.  These
 * checks are also part of hti_warn_of_config(). */
void hti_warn_of_tls(const struct hti_log *log,
                     const struct hti_settings *s,
                     const ht_peer_config *peers,
                     size_t count);
/* Warns if a listener's encryption mask appears to have been set to
 * HT_ENCRYPT_TLS instead of HT_ENCRYPT_BIT(HT_ENCRYPT_TLS), leaving the node
 * with a certificate that no listener uses.  The mistaken value equals the bit
 * for cookie encryption, which a configuration file may legitimately set, so
 * call this only for a struct that a program filled in itself. */
void hti_warn_of_masks(const struct hti_log *log,
                       const struct hti_settings *s,
                       const ht_config *config);
/* Returns whether the pattern `peer` could match some node name.  In a pattern,
 * * matches any text. */
bool hti_pattern_can_match(const char *peer);
/* Warns about roles and rules that probably do not do what was intended. */
void hti_warn_of_access(const struct hti_log *log, const ht_access *access);

#endif /* HTI_NODE_CONFIG_IGNORED_H */
