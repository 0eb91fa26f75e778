/* SPDX-License-Identifier: Apache-2.0 */
/* settings.h - checks and copies an ht_gateway_config, and fills in its
 * defaults. */
#ifndef GW_SETTINGS_H
#define GW_SETTINGS_H

#include <hardtack/gateway.h>

/* The table of the settings in an ht_gateway_config. */
extern const ht_setting gw_config_settings[];

/* Copies a configuration except its lists, and fills in all defaults.  Returns
 * HT_ENOMEM, or HT_EINVAL or HT_ECONFIG with an error message in why. */
HT_MUSTUSE ht_err gw_config_copy(const ht_gateway_config *config,
                                 ht_gateway_config **ret_copy,
                                 char *why,
                                 size_t why_len);
void gw_config_free(ht_gateway_config *config); /* does nothing for NULL */
/* Whether no list has a NULL in it. */
bool gw_config_is_whole(const ht_gateway_config *config);

/* These log the fields that have no effect.  The first looks only at those that
 * ht_gateway_set_rules() takes. */
void gw_warn_of_rules(ht_node *node, const ht_gateway_config *config);
void gw_warn_of_config(ht_node *node, const ht_gateway_config *config);

#endif /* GW_SETTINGS_H */
