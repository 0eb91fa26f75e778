/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_addresses.c - whatever a file of addresses or a name server says, only
 * addresses come out that can be dialled.
 *
 * Input: a letter, f for a file, s for an answer with SRV records, and l for a
 * packet of the local network; then the rest of it.
 */
#include <string.h>

#include "node/discovery/lan.h"
#include "tests/fuzz/fuzz.h"

/* Nobody makes a valid packet without the cookie, and who has it is
 * understood. */
static void hear(const uint8_t *data, size_t size)
{
    static struct hti_keyring *keys;
    static const uint8_t instances[2][HTI_INSTANCE_BYTES] = {{1}, {2}};
    const ht_bytes cookie = {"0123456789abcdef", 16};
    struct hti_lan_self here = {.instance = instances[0]};
    struct hti_lan_self there = {.instance = instances[1]};
    uint8_t packet[HTI_LAN_PACKET_BYTES];

    if (keys == NULL) {
        require(hti_keyring_new(&cookie, 1, NULL, 0, "fuzz", HTI_KDF_FAST,
                                &keys) == HT_OK);
    }
    here.keys = there.keys = keys;
    require(hti_lan_unpack(&here, data, size) == 0);
    there.port = size < 2 ? 1 : data[0] << 8 | data[1];
    require(hti_lan_pack(&there, packet));
    require(hti_lan_unpack(&here, packet, sizeof(packet)) == there.port);
    require(hti_lan_unpack(&there, packet, sizeof(packet)) == 0);
    packet[size % sizeof(packet)] ^= 1;
    require(hti_lan_unpack(&here, packet, sizeof(packet)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hti_address address;
    struct hti_list list = {};
    const char *at, *why;
    ht_err err;

    if (size == 0) {
        return 0;
    }
    if (data[0] == 'l') {
        hear(data + 1, size - 1);
        return 0;
    }
    err = data[0] == 'f'
              ? hti_list_parse(&list, (const char *)data + 1, size - 1)
              : hti_list_parse_srv(&list, data + 1, size - 1);
    require(err == HT_OK || list.why[0] != '\0');
    at = list.addresses;
    for (size_t i = 0; i < list.count; i++) {
        require(hti_address_parse(at, &address, &why) == HT_OK);
        require(address.source == HTI_SOURCE_NONE);
        at += strlen(at) + 1;
    }
    require(list.count == 0 || at == list.addresses + list.len);
    hti_list_fini(&list);
    return 0;
}
