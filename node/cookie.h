/* SPDX-License-Identifier: Apache-2.0 */
/* cookie.h - reads cookies from where the configuration says, and refuses those
 * that others could read or guess. */
#ifndef HTI_NODE_COOKIE_H
#define HTI_NODE_COOKIE_H

#include "session/keys.h"

#define HTI_COOKIE_FILE_BYTES_MAX (16 * 1024)
/* In one file.  It takes two to change a cookie, and any stranger can make a
 * node try each of those for ractor and Erlang. */
#define HTI_COOKIES_MAX 16

/* Kept in guarded memory, which hti_cookies_fini() wipes. */
struct hti_cookies {
    ht_bytes at[HTI_COOKIES_MAX];
    size_t count;
    char *text; /* NULL: none */
};

/* Reads one cookie from each line.  Empty lines, lines that begin with #, and
 * spaces around a cookie are ignored.  It must be a regular file that belongs
 * to us or root and that nobody else may access.  HT_EACCES, HT_ENOENT,
 * HT_ECONFIG (empty, too large, too many), HT_EIO or HT_ENOMEM, with the
 * reason in ht_start_error(), as below. */
HT_MUSTUSE ht_err hti_cookies_read(const char *path,
                                   struct hti_cookies *ret_cookies);
/* A single cookie, given as text; what names its source in errors.  HT_ECONFIG,
 * HT_ENOMEM. */
HT_MUSTUSE ht_err hti_cookies_of(const char *text,
                                 const char *what,
                                 struct hti_cookies *ret_cookies);
/* HT_ECONFIG: one of them was not made by `hardtack cookie`. */
HT_MUSTUSE ht_err hti_cookies_check(const struct hti_cookies *cookies,
                                    const char *what);
void hti_cookies_fini(struct hti_cookies *cookies); /* does nothing if zeroed */

#endif /* HTI_NODE_COOKIE_H */
