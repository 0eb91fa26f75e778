/* SPDX-License-Identifier: Apache-2.0 */
/* ignored.h - warns of the settings of a node that have no effect, or that
 * protect less than they seem to.  Such a configuration still starts.  The
 * arguments must have passed the checks of config.h.
 *
 * Thread: any. */
#ifndef HTI_NODE_CONFIG_IGNORED_H
#define HTI_NODE_CONFIG_IGNORED_H

#include "node/config/config.h"

/* Looks at all of config but its access.  s has the settings in force. */
void hti_warn_of_config(const struct hti_log *log,
                        const struct hti_settings *s,
                        const ht_config *config);
/* Does the part of that which concerns the certificate and the peers. */
void hti_warn_of_tls(const struct hti_log *log,
                     const struct hti_settings *s,
                     const ht_peer_config *peers,
                     size_t count);
/* Looks for HT_ENCRYPT_TLS in the mask of a listener.  It equals the bit of the
 * cookie, so call this only for a struct that a program has filled in. */
void hti_warn_of_masks(const struct hti_log *log,
                       const struct hti_settings *s,
                       const ht_config *config);
/* Returns whether any node's name can match a pattern, in which * stands for
 * any text. */
bool hti_pattern_can_match(const char *peer);
/* Looks at the roles and the rules, from which policy was built. */
void hti_warn_of_access(const struct hti_log *log,
                        const ht_access *access,
                        const struct hti_policy *policy);

#endif /* HTI_NODE_CONFIG_IGNORED_H */
