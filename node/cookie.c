/* SPDX-License-Identifier: Apache-2.0 */
#include "node/cookie.h"

#include <sodium.h>
#include <string.h>

#include "node/config.h"
#include "node/own_file.h"

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static ht_err
add(struct hti_cookies *cookies, const char *data, size_t len, const char *what)
{
    while (len > 0 && is_space(data[0])) {
        data++;
        len--;
    }
    while (len > 0 && is_space(data[len - 1])) {
        len--;
    }
    if (len == 0 || data[0] == '#') {
        return HT_OK;
    }
    if (cookies->count == HTI_COOKIES_MAX) {
        return hti_start_fail(HT_ECONFIG, "%s holds more than %d cookies", what,
                              HTI_COOKIES_MAX);
    }
    cookies->at[cookies->count].data = data;
    cookies->at[cookies->count].len = len;
    cookies->count++;
    return HT_OK;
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
    struct hti_cookies cookies = {0};
    size_t len = strlen(text);
    ht_err err = text_new(len, &cookies.text);

    if (err != HT_OK) {
        return err;
    }
    memcpy(cookies.text, text, len);
    /* This is not a file, so a line with # is a cookie and not a comment. */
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

static ht_err split(struct hti_cookies *cookies, size_t len, const char *path)
{
    size_t at = 0;

    while (at < len) {
        const char *end = memchr(cookies->text + at, '\n', len - at);
        size_t line =
            end == NULL ? len - at : (size_t)(end - (cookies->text + at));
        ht_err err = add(cookies, cookies->text + at, line, path);

        if (err != HT_OK) {
            return err;
        }
        at += line + 1;
    }
    if (cookies->count == 0) {
        return hti_start_fail(HT_ECONFIG, "%s holds no cookie", path);
    }
    return HT_OK;
}

ht_err hti_cookies_read(const char *path, struct hti_cookies *ret_cookies)
{
    struct hti_cookies cookies = {0};
    char why[HTI_WHY_BYTES];
    size_t len = 0;
    ht_err err = text_new(HTI_COOKIE_FILE_BYTES_MAX, &cookies.text);

    if (err == HT_OK) {
        err = hti_own_file_read(path, HTI_OWN_SECRET, cookies.text,
                                HTI_COOKIE_FILE_BYTES_MAX, &len, why,
                                sizeof(why));
        err = err == HT_OK ? split(&cookies, len, path)
                           : hti_start_fail(err, "%s", why);
    }
    if (err != HT_OK) {
        hti_cookies_fini(&cookies);
        return err;
    }
    *ret_cookies = cookies;
    return HT_OK;
}

ht_err hti_cookies_check(const struct hti_cookies *cookies, const char *what)
{
    for (size_t i = 0; i < cookies->count; i++) {
        if (!hti_cookie_is_random(cookies->at[i].data, cookies->at[i].len)) {
            return hti_start_fail(
                HT_ECONFIG,
                "%s: cookie %zu is weak: only what `hardtack cookie` makes "
                "cannot be guessed; weak_cookie accepts this one",
                what, i + 1);
        }
    }
    return HT_OK;
}

void hti_cookies_fini(struct hti_cookies *cookies)
{
    sodium_free(cookies->text); /* also wipes the memory */
    memset(cookies, 0, sizeof(*cookies));
}
