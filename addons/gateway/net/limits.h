/* SPDX-License-Identifier: Apache-2.0 */
/* limits.h - limits the rate at which a web client may send messages to the
 * gateway, using the token bucket algorithm.  It also has a function that tells
 * whether a client's address is a loopback address, that is, on this
 * machine. */
#ifndef GW_NET_LIMITS_H
#define GW_NET_LIMITS_H

#include "base/access/unauthenticated.h"

/* Whether the address, a key of hti_address_key(), belongs to this machine. */
bool gw_address_is_loopback(const uint8_t key[HTI_ADDRESS_KEY_BYTES]);

/* A token bucket: allows `burst` messages at once, and `per_second` in the long
 * run. */
struct gw_bucket {
    uint64_t milli; /* thousandths of a token, at at_ms */
    uint64_t at_ms; /* when milli was computed */
};
void gw_bucket_init(struct gw_bucket *bucket, uint32_t burst, uint64_t now_ms);
bool gw_bucket_take(struct gw_bucket *bucket,
                    uint32_t per_second,
                    uint32_t burst,
                    uint64_t now_ms);

/* A bucket for each user or address, shared by all connections and loops.  At
 * the limit, the one that was unused for longest is forgotten.  Any thread. */
struct gw_rates;
#define GW_RATES_MAX 65536
/* NULL without memory. */
struct gw_rates *gw_rates_new(uint32_t per_second, uint32_t burst);
void gw_rates_free(struct gw_rates *rates); /* does nothing for NULL */
/* As gw_bucket_take(), with the bucket of that key.  Without memory for a new
 * bucket it returns false. */
bool gw_rates_take(struct gw_rates *rates, ht_bytes key, uint64_t now_ms);

#endif /* GW_NET_LIMITS_H */
