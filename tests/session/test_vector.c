/* SPDX-License-Identifier: Apache-2.0 */
/* test_vector.c - the test vector of proto/protocol.md, which was computed from
 * that page's formulas with Python's BLAKE2b. */
#include <stdio.h>

#include "session/session_internal.h"
#include "tests/lib/check.h"

/* The result is valid until the next call. */
static ht_bytes text_of(const char *name)
{
    static char line[1024];
    FILE *page = fopen("proto/protocol.md", "r");
    char head[32];
    size_t len = (size_t)snprintf(head, sizeof(head), "%-15s = ", name);

    CHECK(page != NULL);
    do {
        CHECK(fgets(line, sizeof(line), page) != NULL);
    } while (strncmp(line, head, len) != 0);
    fclose(page);
    return (ht_bytes){line + len, strcspn(line + len, "\n")};
}

static ht_bytes bytes_of(const char *name)
{
    static uint8_t bytes[64];
    ht_bytes text = text_of(name);
    size_t len;

    CHECK(sodium_hex2bin(bytes, sizeof(bytes), text.data, text.len, NULL, &len,
                         NULL) == 0);
    return (ht_bytes){bytes, len};
}

static void check_value(const char *name, const uint8_t *value, size_t len)
{
    ht_bytes stated = bytes_of(name);

    assert_int_equal(stated.len, len);
    assert_memory_equal(stated.data, value, len);
}

TEST(test_the_vector_of_the_page_is_true)
{
    static const char *const messages[] = {"Name", "Status", "Challenge"};
    static const uint8_t exporter[HTI_EXPORTER_BYTES];
    const ht_bytes cookie = text_of("cookie");
    uint8_t mac_i[HTI_MAC_BYTES], mac_r[HTI_MAC_BYTES];
    const struct hti_keys *keys;
    struct hti_keyring *ring;
    struct hti_handshake h;

    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, "hardtack",
                             HTI_KDF_INTERACTIVE, &ring));
    keys = hti_keyring_at(ring, 0);
    check_value("key id", keys->id, HTI_KEY_ID_BYTES);
    check_value("K_psk", keys->psk, HTI_KEY_BYTES);
    check_value("K_mac-initiator", keys->mac_initiator, HTI_KEY_BYTES);
    check_value("K_mac-acceptor", keys->mac_acceptor, HTI_KEY_BYTES);
    check_value("K_lan", keys->lan, HTI_KEY_BYTES);

    hti_transcript_init(&h, HTI_MODE_NONE, exporter);
    for (size_t i = 0; i < 3; i++) {
        ht_bytes message = bytes_of(messages[i]);

        hti_transcript_add(&h, message.data, message.len);
    }
    hti_transcript_end(&h);
    hti_prove_initiator(&h, keys, mac_i);
    hti_prove_acceptor(&h, keys, mac_i, mac_r);
    check_value("T", h.t, sizeof(h.t));
    check_value("mac_i", mac_i, sizeof(mac_i));
    check_value("mac_r", mac_r, sizeof(mac_r));
    hti_keyring_unref(ring);
}

CHECK_MAIN(NULL, NULL)
