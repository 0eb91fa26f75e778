/* SPDX-License-Identifier: Apache-2.0 */
/* internal.h - functions that the files in node/config/ share in order to build
 * a struct hti_settings, the validated copy of a node's configuration. */
#ifndef HTI_NODE_CONFIG_INTERNAL_H
#define HTI_NODE_CONFIG_INTERNAL_H

#include <hardtack/program.h>

#include "node/config/config.h"

/* Fills in defaults and checks ranges by calling hti_settings_fill().  On
 * failure, makes the reason available through ht_start_error(). */
HT_MUSTUSE ht_err hti_settings_check(const ht_setting *settings,
                                     void *base,
                                     size_t size);

/* Replaces *text with a copy that lives as long as the settings.  Returns
 * HT_ENOMEM if out of memory. */
HT_MUSTUSE ht_err hti_settings_copy_text(struct hti_settings *s,
                                         const char **text);

/* These validate the listeners and the peers in s->c, and copy them into
 * s->listens and s->peers (endpoints.c). */
HT_MUSTUSE ht_err hti_settings_add_listeners(struct hti_settings *s);
HT_MUSTUSE ht_err hti_settings_add_peers(struct hti_settings *s);
/* Returns whether any listener, other than the one for Erlang nodes, accepts
 * one of the types of encryption in the HT_ENCRYPT_BIT() mask `encryption`. */
bool hti_settings_accepts_encryption(const struct hti_settings *s,
                                     unsigned encryption);

/* Validates the Erlang settings, and adds the listener for Erlang nodes if one
 * is configured (erlang.c).  Call this after hti_settings_add_listeners(). */
HT_MUSTUSE ht_err hti_settings_add_erlang(struct hti_settings *s);
/* Fills in the default for erlang_silence_ms.  The default depends on whether
 * the user set silence_ms, so call this before the other defaults are filled
 * in. */
HT_MUSTUSE ht_err hti_settings_erlang_silence(struct hti_settings *s);
/* Rejects a cookie for Erlang or ractor nodes that is also a Hardtack cookie,
 * or that is too short without weak_cookie.  `kind` names those nodes in the
 * error message. */
HT_MUSTUSE ht_err hti_settings_check_foreign(const struct hti_settings *s,
                                             const char *kind,
                                             const struct hti_cookies *cookies,
                                             const ht_bytes *hardtack,
                                             size_t hardtack_count);
/* Adds the Erlang cookies to `keys`.  They must differ from the node's Hardtack
 * cookies, which are passed in `hardtack`. */
HT_MUSTUSE ht_err hti_settings_erlang_keys(const struct hti_settings *s,
                                           const ht_bytes *hardtack,
                                           size_t hardtack_count,
                                           struct hti_keyring *keys);

#endif /* HTI_NODE_CONFIG_INTERNAL_H */
