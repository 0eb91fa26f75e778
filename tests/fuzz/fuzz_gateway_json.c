/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_gateway_json.c - any bytes are a client's message or an error with
 * words; what is read keeps the protocol's rules, and an answer to it can be
 * written in both encodings.
 *
 * Input: a message of hardtack.json.v1.
 */
#include "tests/fuzz/gateway.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ht_bytes bytes = {data, size};
    char error[GW_REASON_MAX] = "";
    struct gw_message in;
    ht_err err = gw_message_read(GW_JSON, bytes, &in, error);

    check_message(&in, err, error);
    gw_message_fini(&in);
    error[0] = '\0';
    err =
        gw_message_from_http(&(struct gw_http_message){.to = "actor",
                                                       .method = "Method",
                                                       .options = json_object(),
                                                       .body = bytes},
                             &in, error);
    check_message(&in, err, error);
    gw_message_fini(&in);
    return 0;
}
