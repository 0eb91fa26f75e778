/* SPDX-License-Identifier: Apache-2.0 */
#include "node/http/libcurl.h"

#include <openssl/pem.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/report/setting.h"
#include "node/os/shared_library.h"

#ifdef HTI_WITH_LIBCURL

/* The oldest supported libcurl, which was the first that could load a
 * certificate from memory. */
#define VERSION_MIN      0x074700
#define VERSION_MIN_TEXT "7.71"

/* ---- loading ------------------------------------------------------------ */

__attribute__((visibility("hidden"))) struct hti_curl hti_curl;
static char load_failure[300];

#define SYMBOL(name) {"curl_" #name, (void *)&hti_curl.name},

static void load(void)
{
    const struct hti_symbol symbols[] = {HTI_CURL_FUNCTIONS(SYMBOL){}};

    if (!hti_shared_library_load("libcurl.so.4", symbols, load_failure,
                                 sizeof load_failure)) {
        return;
    }
    if (hti_curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        (void)snprintf(load_failure, sizeof load_failure,
                       "libcurl does not start");
    } else if (hti_curl.version_info(CURLVERSION_FIRST)->version_num <
               VERSION_MIN) {
        (void)snprintf(load_failure, sizeof load_failure,
                       "it needs libcurl " VERSION_MIN_TEXT " or later");
    }
}

const char *hti_curl_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, load);
    return load_failure[0] != '\0' ? load_failure : NULL;
}

static ht_err
check_supported(bool is_supported, const char *what, char *why, size_t why_len)
{
    if (!is_supported) {
        (void)snprintf(why, why_len, "this libcurl does not support %s", what);
    }
    return is_supported ? HT_OK : HT_ECONFIG;
}

/* ---- the system's CAs ---------------------------------------------------- */

static bool is_usable(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && st.st_size > 0 && access(path, R_OK) == 0;
}

/* Returns the path of the system's CA bundle, or NULL.  libcurl's built-in
 * default is right only for the distribution on which it was built, and the
 * copy in the Python wheel may be running on a different one. */
static const char *system_file(void)
{
    const char *given = secure_getenv(X509_get_default_cert_file_env());
    const char *const usual[] = {
        X509_get_default_cert_file(),
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Alpine, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* RHEL, Amazon Linux */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",
    };

    if (given != NULL) {
        return is_usable(given) ? given : NULL;
    }
    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++) {
        if (is_usable(usual[i])) {
            return usual[i];
        }
    }
    return NULL;
}

static const char *system_directory(void)
{
    const char *given = secure_getenv(X509_get_default_cert_dir_env());

    if (given != NULL) {
        return given[0] != '\0' ? given : NULL;
    }
    return access(X509_get_default_cert_dir(), X_OK) == 0
               ? X509_get_default_cert_dir()
               : NULL;
}

/* Makes the handle trust the system's CAs.  Errors from the directory and proxy
 * options are ignored, because some builds of libcurl support neither. */
static bool use_system_authorities(CURL *easy)
{
    const char *file = system_file(), *directory = system_directory();

    (void)HTI_CURL_SET(easy, PROXY_CAINFO, file);
    (void)HTI_CURL_SET(easy, PROXY_CAPATH, directory);
    (void)HTI_CURL_SET(easy, CAPATH, directory);
    return HTI_CURL_SET(easy, CAINFO, file);
}

/* ---- configured certificate files ---------------------------------------- */

/* Scratch space for passing certificate files to libcurl.  We read the files
 * through tls_files.h, which checks their ownership and contents, and hand them
 * to libcurl as PEM in memory.  This works even if libcurl uses a different TLS
 * library from ours. */
struct pem {
    SSL_CTX *ctx;
    BIO *certificates, *key;
};

static ht_err pem_init(struct pem *pem, char *why, size_t why_len)
{
    *pem = (struct pem){SSL_CTX_new(TLS_client_method()), BIO_new(BIO_s_mem()),
                        BIO_new(BIO_s_mem())};
    if (pem->ctx == NULL || pem->certificates == NULL || pem->key == NULL) {
        (void)snprintf(why, why_len, "OpenSSL does not start");
        return HT_ENOMEM;
    }
    return HT_OK;
}

static void pem_fini(struct pem *pem)
{
    SSL_CTX_free(pem->ctx);
    BIO_free(pem->certificates);
    BIO_free(pem->key); /* also wipes the memory */
}

/* Writes certificates to `out` as PEM, preserving OpenSSL's "TRUSTED
 * CERTIFICATE" format where it is used.  That format can mark a CA as rejected.
 * In plain PEM the mark would be lost, and the CA would be trusted. */
static bool write_all(BIO *out, const STACK_OF(X509) * certificates)
{
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        X509 *one = sk_X509_value(certificates, i);

        if ((X509_trusted(one) ? PEM_write_bio_X509_AUX(out, one)
                               : PEM_write_bio_X509(out, one)) != 1) {
            return false;
        }
    }
    return true;
}

static bool set_blob(CURL *easy, CURLoption option, BIO *content)
{
    struct curl_blob blob = {.flags = CURL_BLOB_COPY};

    blob.len = (size_t)BIO_get_mem_data(content, &blob.data);
    return hti_curl.easy_setopt(easy, option, &blob) == CURLE_OK;
}

/* Makes the handle trust only the CAs loaded into `pem`.  Before 7.77, libcurl
 * cannot take them from memory, and has to read the file at `path` itself. */
static bool set_authorities(CURL *easy, struct pem *pem, const char *path)
{
    STACK_OF(X509) *all =
        X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(pem->ctx));
    bool in_memory = all != NULL && write_all(pem->certificates, all);

    sk_X509_pop_free(all, X509_free);
#if CURL_AT_LEAST_VERSION(7, 77, 0)
    in_memory =
        in_memory && set_blob(easy, CURLOPT_CAINFO_BLOB, pem->certificates);
#else
    in_memory = false;
#endif
    (void)HTI_CURL_SET(easy, CAPATH, (char *)NULL);
    return HTI_CURL_SET(easy, CAINFO, in_memory ? NULL : path);
}

ht_err hti_curl_use_authorities(CURL *easy,
                                const struct hti_tls_file *ca,
                                char *why,
                                size_t why_len)
{
    struct pem pem;
    ht_err err =
        check_supported(use_system_authorities(easy), "TLS", why, why_len);

    if (err != HT_OK || ca->path == NULL) {
        return err;
    }
    err = pem_init(&pem, why, why_len);
    if (err == HT_OK) {
        err = hti_tls_use_ca(pem.ctx, ca, false, why, why_len);
    }
    if (err == HT_OK) {
        err = check_supported(set_authorities(easy, &pem, ca->path),
                              ca->setting, why, why_len);
    }
    pem_fini(&pem);
    return err;
}

static bool set_certificate(CURL *easy, struct pem *pem)
{
    STACK_OF(X509) *chain = NULL;

    return PEM_write_bio_X509(pem->certificates,
                              SSL_CTX_get0_certificate(pem->ctx)) == 1 &&
           SSL_CTX_get0_chain_certs(pem->ctx, &chain) == 1 &&
           write_all(pem->certificates, chain) &&
           PEM_write_bio_PrivateKey(pem->key, SSL_CTX_get0_privatekey(pem->ctx),
                                    NULL, NULL, 0, NULL, NULL) == 1 &&
           set_blob(easy, CURLOPT_SSLCERT_BLOB, pem->certificates) &&
           set_blob(easy, CURLOPT_SSLKEY_BLOB, pem->key);
}

ht_err hti_curl_use_certificate(CURL *easy,
                                const struct hti_tls_file *chain,
                                const struct hti_tls_file *key,
                                char *why,
                                size_t why_len)
{
    struct pem pem;
    ht_err err;

    if (chain->path == NULL || key->path == NULL) {
        (void)snprintf(why, why_len, "%s and %s go together", chain->setting,
                       key->setting);
        return HT_ECONFIG;
    }
    err = pem_init(&pem, why, why_len);
    if (err == HT_OK) {
        err = hti_tls_use_key(pem.ctx, chain, key, why, why_len);
    }
    if (err == HT_OK) {
        err = check_supported(set_certificate(easy, &pem), chain->setting, why,
                              why_len);
    }
    pem_fini(&pem);
    return err;
}

/* ---- the proxy ---------------------------------------------------------- */

static bool is_proxy_url(const char *text)
{
    const char *rest = strstr(text, "://");

    return rest != NULL && strchr(":/", rest[3]) == NULL &&
           strpbrk(text, " \t\r\n") == NULL &&
           hti_word("http https socks5 socks5h", text, (size_t)(rest - text)) !=
               0;
}

/* Sets the handle's proxy.  To disable proxies we pass an empty URL, which
 * stops libcurl from consulting the environment.  Error messages never include
 * the URL, since it may contain a password. */
ht_err
hti_curl_use_proxy(CURL *easy, const char *proxy, char *why, size_t why_len)
{
    bool set;

    if (proxy != NULL && !is_proxy_url(proxy)) {
        (void)snprintf(why, why_len,
                       "proxy must be \"environment\", or a URL that begins "
                       "with http://, https://, socks5:// or socks5h://");
        return HT_ECONFIG;
    }
    set = HTI_CURL_SET(easy, PROXY, proxy != NULL ? proxy : "");
    return check_supported(set || proxy == NULL, "proxies", why, why_len);
}

#endif /* HTI_WITH_LIBCURL */
