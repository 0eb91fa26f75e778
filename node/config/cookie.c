/* SPDX-License-Identifier: Apache-2.0 */
#include "node/config/cookie.h"

#include <sodium.h>
#include <string.h>

#include "base/text/utf8.h"
#include "node/config/config.h"
#include "node/os/text_file.h"

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Trims one line and adds it as a cookie, unless it is empty or a comment.
 * Returns false if there are too many cookies. */
static bool
add_cookie_line(struct hti_cookies *cookies, const char *data, size_t len)
{
    while (len > 0 && is_space(data[0])) {
        data++;
        len--;
    }
    while (len > 0 && is_space(data[len - 1])) {
        len--;
    }
    if (len == 0 || data[0] == '#') {
        return true;
    }
    if (cookies->count == HTI_COOKIES_MAX) {
        return false;
    }
    cookies->at[cookies->count].data = data;
    cookies->at[cookies->count].len = len;
    cookies->count++;
    return true;
}

static ht_err text_new(size_t len, char **ret_text)
{
    if (sodium_init() < 0 || (*ret_text = sodium_malloc(len + 1)) == NULL) {
        return HT_ENOMEM;
    }
    (*ret_text)[len] = '\0';
    return HT_OK;
}

ht_err hti_cookies_of(const char *text,
                      const char *what,
                      struct hti_cookies *ret_cookies)
{
    struct hti_cookies cookies = {};
    size_t len = strlen(text);
    ht_err err = text_new(len, &cookies.text);

    if (err != HT_OK) {
        return err;
    }
    memcpy(cookies.text, text, len);
    /* Trim only trailing whitespace.  Unlike in a file, text that starts with #
     * is a cookie and not a comment. */
    while (len > 0 && is_space(cookies.text[len - 1])) {
        len--;
    }
    if (len == 0) {
        hti_cookies_fini(&cookies);
        return hti_start_fail(HT_ECONFIG, "%s is empty", what);
    }
    cookies.at[0].data = cookies.text;
    cookies.at[0].len = len;
    cookies.count = 1;
    *ret_cookies = cookies;
    return HT_OK;
}

/* Splits the first `len` bytes of cookies->text into one cookie per line.
 * Returns false if there are too many cookies. */
static bool split(struct hti_cookies *cookies, size_t len)
{
    size_t at = 0;

    while (at < len) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it is set */
        const char *end = memchr(cookies->text + at, '\n', len - at);
        size_t line =
            end == NULL ? len - at : (size_t)(end - (cookies->text + at));

        if (!add_cookie_line(cookies, cookies->text + at, line)) {
            return false;
        }
        at += line + 1;
    }
    return true;
}

ht_err hti_cookies_of_lines(const char *text,
                            const char *what,
                            struct hti_cookies *ret_cookies)
{
    struct hti_cookies cookies = {};
    ht_err err = hti_cookies_of(text, what, &cookies);

    if (err != HT_OK) {
        return err;
    }
    cookies.count = 0;
    if (!split(&cookies, strlen(text)) || cookies.count == 0) {
        hti_cookies_fini(&cookies);
        return hti_start_fail(HT_ECONFIG, "%s must hold 1 to %d cookies", what,
                              HTI_COOKIES_MAX);
    }
    *ret_cookies = cookies;
    return HT_OK;
}

static bool same_cookies(const struct hti_cookies *a,
                         const struct hti_cookies *b)
{
    bool same = a->count == b->count;

    for (size_t i = 0; same && i < a->count; i++) {
        same = a->at[i].len == b->at[i].len &&
               memcmp(a->at[i].data, b->at[i].data, a->at[i].len) == 0;
    }
    return same;
}

/* Returns whether the file starts with the byte order mark of UTF-16.  The
 * check for NUL bytes misses such a file if it has no ASCII character, not even
 * a line end, and any other bytes would pass for a cookie. */
static bool has_utf16_mark(const char *text, size_t len)
{
    return len >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 ||
                        memcmp(text, "\xfe\xff", 2) == 0);
}

/* Checks the cookies for a byte order mark or other invisible characters.  Sets
 * has_marks if the file's `len` bytes are in UTF-16 or rich text, or if
 * decoding them would yield different cookies than the raw bytes did. */
static ht_err find_marks(struct hti_cookies *cookies, size_t len)
{
    struct hti_cookies plain = {};
    char why[HTI_WHY_BYTES];
    size_t plain_len = len;
    ht_err err = text_new(HTI_COOKIE_FILE_BYTES_MAX, &plain.text);

    if (err != HT_OK) {
        return err;
    }
    memcpy(plain.text, cookies->text, len);
    if (has_utf16_mark(cookies->text, len)) {
        cookies->has_marks = true;
    } else if (hti_text_decode(HTI_TEXT_PLAIN, plain.text, &plain_len, "", why,
                               sizeof(why)) == HT_OK) {
        cookies->has_marks =
            !split(&plain, plain_len) || !same_cookies(cookies, &plain);
    } else {
        /* ASCII in UTF-16 is also valid UTF-8, unlike a cookie of random bytes,
         * in which a NUL is no mistake. */
        cookies->has_marks = hti_utf8_valid(cookies->text, len);
    }
    hti_cookies_fini(&plain);
    return HT_OK;
}

static ht_err read_cookies(const char *path,
                           enum hti_cookie_kind kind,
                           struct hti_cookies *cookies)
{
    char why[HTI_WHY_BYTES];
    size_t len = 0;
    ht_err err =
        kind == HTI_COOKIES_WEAK
            ? hti_trusted_file_read(path, HTI_TRUSTED_SECRET, cookies->text,
                                    HTI_COOKIE_FILE_BYTES_MAX, &len, why,
                                    sizeof(why))
            : hti_text_file_read(path, HTI_TRUSTED_SECRET,
                                 kind == HTI_COOKIES_RANDOM ? HTI_TEXT_LIST
                                                            : HTI_TEXT_PLAIN,
                                 cookies->text, HTI_COOKIE_FILE_BYTES_MAX, &len,
                                 why, sizeof(why));

    if (err != HT_OK) {
        return hti_start_fail(err, "%s", why);
    }
    if (kind != HTI_COOKIES_WEAK && has_utf16_mark(cookies->text, len)) {
        return hti_start_fail(HT_ECONFIG, "%s is in UTF-16; " HTI_TEXT_ADVICE,
                              path);
    }
    if (!split(cookies, len)) {
        return hti_start_fail(HT_ECONFIG, "%s holds more than %d cookies", path,
                              HTI_COOKIES_MAX);
    }
    return kind == HTI_COOKIES_WEAK ? find_marks(cookies, len) : HT_OK;
}

ht_err hti_cookies_read_any(const char *path,
                            enum hti_cookie_kind kind,
                            struct hti_cookies *ret_cookies)
{
    struct hti_cookies cookies = {};
    ht_err err = text_new(HTI_COOKIE_FILE_BYTES_MAX, &cookies.text);

    if (err == HT_OK) {
        err = read_cookies(path, kind, &cookies);
    }
    if (err != HT_OK) {
        hti_cookies_fini(&cookies);
        return err;
    }
    *ret_cookies = cookies;
    return HT_OK;
}

ht_err hti_cookies_read(const char *path,
                        enum hti_cookie_kind kind,
                        struct hti_cookies *ret_cookies)
{
    struct hti_cookies cookies;
    ht_err err = hti_cookies_read_any(path, kind, &cookies);

    if (err != HT_OK) {
        return err;
    }
    if (cookies.count == 0) {
        hti_cookies_fini(&cookies);
        return hti_start_fail(HT_ECONFIG, "%s holds no cookie", path);
    }
    *ret_cookies = cookies;
    return HT_OK;
}

/* Looks for characters that a good cookie may have picked up while being
 * copied, such as quotes.  Returns a description for the error message, or NULL
 * if there are none. */
static const char *stray_characters(ht_bytes cookie)
{
    const char *text = cookie.data;

    if (cookie.len <= HTI_COOKIE_DIGITS) {
        return NULL;
    }
    for (size_t i = 0; i < cookie.len; i++) {
        if (text[i] == '"' || text[i] == '\'') {
            return "quotes";
        }
        if ((uint8_t)text[i] >= 0x80) {
            return "a character that is not ASCII, such as a byte order mark "
                   "or a curved quote";
        }
    }
    return NULL;
}

ht_err hti_cookies_check(const struct hti_cookies *cookies, const char *what)
{
    for (size_t i = 0; i < cookies->count; i++) {
        if (hti_cookie_is_random(cookies->at[i].data, cookies->at[i].len)) {
            continue;
        }
        if (stray_characters(cookies->at[i]) != NULL) {
            return hti_start_fail(HT_ECONFIG,
                                  "%s: cookie %zu contains %s; `hardtack "
                                  "cookie` makes only hexadecimal digits",
                                  what, i + 1,
                                  stray_characters(cookies->at[i]));
        }
        return hti_start_fail(
            HT_ECONFIG,
            "%s: cookie %zu is weak: only what `hardtack cookie` or "
            "`openssl rand -hex 32` makes cannot be guessed; "
            "weak_cookie accepts this one",
            what, i + 1);
    }
    return HT_OK;
}

void hti_cookies_fini(struct hti_cookies *cookies)
{
    sodium_free(cookies->text); /* also wipes the memory */
    memset(cookies, 0, sizeof(*cookies));
}
