/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/first_bytes.h"

#include <string.h>
#include <sys/param.h>

#include "addons/gateway/grpc/http2.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/net/tls.h"

/* The first bytes may arrive one by one.  When they have decided, the chosen
 * protocol gets them all. */
static size_t feed(struct gw_conn *c, uint8_t *data, size_t len)
{
    /* HTTP/2's preface begins so, and no request of HTTP/1 does. */
    uint8_t beginning[] = "PRI * HTTP/2.0";
    size_t had = c->preface;
    size_t n = MIN(len, sizeof(beginning) - 1 - had);
    bool agrees = memcmp(data, beginning + had, n) == 0;

    if (c->phase != GW_PHASE_REQUEST) {
        return len;
    }
    if (agrees && had + n < sizeof(beginning) - 1) {
        c->preface = (uint8_t)(had + n);
        return len;
    }
    if (agrees || gw_tls_is_http2(c)) {
        gw_h2_start(c);
    } else {
        c->protocol = &gw_http_protocol;
    }
    if (had > 0 && !c->lost) {
        (void)c->protocol->feed(c, beginning, had);
    }
    return c->lost || c->finishing ? len : c->protocol->feed(c, data, len);
}

const struct gw_protocol gw_first_bytes_protocol = {
    .feed = feed,
    .late = gw_http_late,
    .drain = gw_http_drain,
};
