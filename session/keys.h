/* SPDX-License-Identifier: Apache-2.0 */
/* keys.h - the keys that are derived from a cookie (design, "Security between
 * Hardtack nodes").
 *
 *   M       = Argon2id(cookie, BLAKE2b-128("hardtack-salt-1", cluster))
 *   K_label = BLAKE2b-256(key = M, label)
 *
 * A key ring holds the keys of all cookies that are accepted at present; the
 * first one is used to dial.  It lives in libsodium's guarded memory, never
 * changes, and is reference-counted: a reload makes a new ring, and existing
 * sessions keep the old one.
 *
 * Thread: any may read a finished ring. */
#ifndef HTI_SESSION_KEYS_H
#define HTI_SESSION_KEYS_H

#include <hardtack/base.h>

#define HTI_KEY_ID_BYTES   8
#define HTI_KEY_BYTES      32

#define HTI_ROLE_BYTES_MAX 63

struct hti_keys {
    uint8_t id[HTI_KEY_ID_BYTES]; /* not secret: identifies the cookie */
    uint8_t psk[HTI_KEY_BYTES];   /* TLS 1.3 external PSK */
    uint8_t mac_initiator[HTI_KEY_BYTES];
    uint8_t mac_acceptor[HTI_KEY_BYTES];
    uint8_t lan[HTI_KEY_BYTES]; /* of packets to the local network */
};

struct hti_keyring;

/* The cost of hashing a cookie: that of a real node, or almost none, for tests
 * with many nodes. */
enum hti_kdf { HTI_KDF_INTERACTIVE, HTI_KDF_FAST };

/* Derives the ring for cookies[0..count).  Blocks for about 55 ms a cookie.
 * ractor cookies are stored as they are.  count and ractor_count may be 0.  The
 * caller wipes its own copies.  HT_EINVAL: an empty or too long cookie;
 * HT_ENOMEM. */
HT_MUSTUSE ht_err hti_keyring_new(const ht_bytes *cookies,
                                  size_t count,
                                  const ht_bytes *ractor_cookies,
                                  size_t ractor_count,
                                  const char *cluster,
                                  enum hti_kdf kdf,
                                  struct hti_keyring **ret_ring);
/* The same, but it copies the keys that old has already; old may be NULL. */
HT_MUSTUSE ht_err hti_keyring_renew(const struct hti_keyring *old,
                                    const ht_bytes *cookies,
                                    size_t count,
                                    const ht_bytes *ractor_cookies,
                                    size_t ractor_count,
                                    const char *cluster,
                                    enum hti_kdf kdf,
                                    struct hti_keyring **ret_ring);
/* The ring for a Unix socket, where the kernel vouches for the peer.  It has
 * one public, constant key, so that the handshake is the same everywhere. */
HT_MUSTUSE ht_err hti_keyring_new_peercred(struct hti_keyring **ret_ring);
struct hti_keyring *hti_keyring_ref(struct hti_keyring *ring);
struct hti_keyring *hti_keyring_unref(struct hti_keyring *ring);

/* Whether the ring has that public key.  Such a ring proves nothing by itself,
 * and may be used with HTI_MODE_PEERCRED only. */
bool hti_keyring_is_public(const struct hti_keyring *ring);

/* Whether a block of sodium_malloc() is safe from being swapped out.  That
 * ignores a failure to lock it, so this locks it again. */
bool hti_guarded_is_locked(void *block, size_t len);
/* The same of the ring's secrets, when it was made. */
bool hti_keyring_is_locked(const struct hti_keyring *ring);

size_t hti_keyring_count(const struct hti_keyring *ring);
/* How many of its cookies went through Argon2id when it was made. */
size_t hti_keyring_hashed(const struct hti_keyring *ring);
const struct hti_keys *hti_keyring_at(const struct hti_keyring *ring, size_t i);
/* Finds keys by id; NULL: the cookie is not known here.  If it is there twice,
 * this always finds the same of the two. */
const struct hti_keys *hti_keyring_find(const struct hti_keyring *ring,
                                        const uint8_t id[HTI_KEY_ID_BYTES]);
/* Sets the role of nodes that prove cookie i; a long name is cut.  Call it
 * before the ring is shared. */
void hti_keyring_set_role(struct hti_keyring *ring, size_t i, const char *role);
/* "": the cluster's own cookie, whose holders are members. */
const char *hti_keyring_role(const struct hti_keyring *ring,
                             const struct hti_keys *keys);
size_t hti_keyring_ractor_count(const struct hti_keyring *ring);
ht_bytes hti_keyring_ractor_at(const struct hti_keyring *ring, size_t i);

/* Copies the cookies for Erlang nodes.  Call it once, before the ring is
 * shared.  Fails as hti_keyring_new(). */
HT_MUSTUSE ht_err hti_keyring_set_erlang(struct hti_keyring *ring,
                                         const ht_bytes *cookies,
                                         size_t count);
size_t hti_keyring_erlang_count(const struct hti_keyring *ring);
ht_bytes hti_keyring_erlang_at(const struct hti_keyring *ring, size_t i);

/* Whether the text can be the work of `hardtack cookie`: this many random
 * hexadecimal digits.  Other texts are refused, because nobody can compute
 * whether they are easy to guess. */
#define HTI_COOKIE_DIGITS 64
bool hti_cookie_is_random(const void *cookie, size_t len);

#endif /* HTI_SESSION_KEYS_H */
