/* SPDX-License-Identifier: Apache-2.0 */
/* issuer_settings.h - defines, checks and copies the settings of an issuer of
 * JSON Web Tokens.
 *
 * Thread: any. */
#ifndef GW_TOKEN_ISSUER_SETTINGS_H
#define GW_TOKEN_ISSUER_SETTINGS_H

#include <hardtack/gateway.h>

#include "proto/arena.h"

#define GW_ISSUERS_MAX 16

/* The settings of the section [issuer NAME]. */
extern const ht_setting gw_issuer_settings[];

/* Makes *ret_copy a copy of all[index] with its defaults, and with its texts in
 * memory.  It also checks that the issuer fits together with the earlier ones.
 * Returns HT_ENOMEM, or HT_EINVAL or HT_ECONFIG with the reason in why. */
HT_MUSTUSE ht_err gw_issuer_settings_copy(struct hti_arena *memory,
                                          const ht_gateway_issuer *all,
                                          size_t index,
                                          ht_gateway_issuer *ret_copy,
                                          char *why,
                                          size_t why_len);

#endif /* GW_TOKEN_ISSUER_SETTINGS_H */
