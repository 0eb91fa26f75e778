/* SPDX-License-Identifier: Apache-2.0 */
/* config.h - checks the configuration of a node (ht_config), and copies it into
 * a struct hti_settings with all defaults filled in.  It also derives the
 * node's cryptographic keys from the configured cookies, which are the
 * cluster's shared secrets.
 *
 * After an error, ht_start_error() has the reason.  A struct hti_settings never
 * changes, and lives as long as its node. */
#ifndef HTI_NODE_CONFIG_CONFIG_H
#define HTI_NODE_CONFIG_CONFIG_H

#include <hardtack/node.h>

#include "base/access/policy.h"
#include "base/report/log.h"
#include "node/config/address.h"
#include "node/config/cookie.h"
#include "node/config/error.h"
#include "proto/arena.h"
#include "session/session.h"

/* An ht_listener_config, checked and with all defaults filled in. */
struct hti_listen_config {
    bool is_unix;
    const char *address; /* an IP address or a path; NULL means all addresses */
    int port;            /* 0 means any free port */
    unsigned encryption; /* HT_ENCRYPT_BIT()s */
    bool any_peer;
    bool erlang; /* the listener is only for Erlang nodes */
    bool cert_optional;
    unsigned unix_mode;
    bool admin;
};

struct hti_settings {
    ht_config c;     /* its arrays are empty; use the lists below */
    char *full_name; /* name@host */
    struct hti_listen_config *listens;
    size_t listens_count;
    ht_peer_config *peers;
    size_t peers_count;
    unsigned scheds;
    /* The cookies that were given as text rather than in a file. */
    struct hti_cookies cookie, ractor_cookie, erlang_cookie;
    bool needs_cookie;        /* a listener or a peer uses a cookie */
    struct hti_arena *memory; /* holds the copies of all strings */
};

/* A checked copy of an ht_access. */
struct hti_access {
    struct hti_access_role {
        char *name, *cookie_file;
    } * roles; /* sorted by name */
    size_t count;
    /* NULL if there are no rules, or after the runtime has taken them over */
    struct hti_policy *policy;
};

#define HTI_WHY_BYTES 256
/* A peer's proof does not say which cookie it was made with, so a node tries
 * all its cookies.  This is the limit on their number if a listener accepts
 * plaintext connections, because any unauthenticated peer can then cause that
 * work. */
#define HTI_PLAIN_COOKIES_MAX 1024

/* Checks and copies config.  Returns HT_EINVAL, HT_ECONFIG or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_settings_new(const ht_config *config,
                                   struct hti_settings **ret_settings);
void hti_settings_free(struct hti_settings *settings);
bool hti_settings_has_erlang(const struct hti_settings *s);
/* Returns the encryption with which address is dialled.  asked is the caller's
 * choice, which may be HT_ENCRYPT_DEFAULT. */
ht_encryption hti_settings_encryption(const struct hti_settings *s,
                                      const char *address,
                                      ht_encryption asked);
/* Returns HT_ECONFIG if address names an Erlang node that cannot be dialled
 * with these settings and this encryption. */
HT_MUSTUSE ht_err hti_settings_check_dial(const struct hti_settings *s,
                                          const char *address,
                                          ht_encryption asked);
/* Checks the heartbeat and the silence of a "peer" or a "role" with that name,
 * or of the node if kind is NULL.  A time of 0 stands for the node's. */
HT_MUSTUSE ht_err hti_settings_check_times(const struct hti_settings *s,
                                           const char *kind,
                                           const char *name,
                                           uint32_t heartbeat_ms,
                                           uint32_t silence_ms);
/* Checks the times and the names that config->more gives to roles. */
HT_MUSTUSE ht_err hti_settings_check_roles(const struct hti_settings *s,
                                           const ht_config *config);

HT_MUSTUSE ht_err hti_access_new(const struct hti_settings *settings,
                                 const ht_access *from,
                                 struct hti_access **ret_access);
void hti_access_free(struct hti_access *access);

/* Derives the keys of all cookies, with the cookies of roles last.  Keys that
 * the keyring old already has are copied instead; old may be NULL.  The
 * function logs a warning if memory cannot be locked.  It reads cookie files,
 * so it blocks, and it can also fail with HT_EACCES, HT_ENOENT or HT_EIO. */
HT_MUSTUSE ht_err hti_settings_keys(const struct hti_settings *settings,
                                    const struct hti_access *access,
                                    const struct hti_keyring *old,
                                    struct hti_log *log,
                                    struct hti_keyring **ret_keys);

#endif /* HTI_NODE_CONFIG_CONFIG_H */
