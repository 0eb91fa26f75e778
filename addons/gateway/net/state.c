/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - counts the actors that use a gateway, so that ht_gateway_free() can
 * wait for the last of them. */
#include "addons/gateway/net/state.h"

#include <assert.h>

void gw_hold(struct ht_gateway *gateway)
{
    pthread_mutex_lock(&gateway->lock);
    gateway->actors++;
    pthread_mutex_unlock(&gateway->lock);
}

void gw_release(struct ht_gateway *gateway)
{
    pthread_mutex_lock(&gateway->lock);
    assert(gateway->actors > 0);
    gateway->actors--;
    pthread_mutex_unlock(&gateway->lock);
}
