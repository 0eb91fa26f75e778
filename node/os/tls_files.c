/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/tls_files.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/os/text_file.h"

/* The maximum file sizes.  For comparison, the bundle of all public CAs is
 * about 200 KiB.  The limit for a key is lower, because its entire buffer has
 * to be wiped. */
#define CERTS_BYTES_MAX (16u << 20)
#define KEY_BYTES_MAX   (1u << 20)

#define NO_CERTIFICATE  "it has no line \"-----BEGIN CERTIFICATE-----\""

/* Reads a PEM file into a memory BIO, whose contents are wiped when it is
 * freed. */
static ht_err open_pem(const struct hti_tls_file *file,
                       enum hti_trusted_kind kind,
                       BIO **ret_bio,
                       char *why,
                       size_t why_len)
{
    size_t max = kind == HTI_TRUSTED_KEY ? KEY_BYTES_MAX : CERTS_BYTES_MAX,
           len = 0;
    char message_text[512] = "cannot be read: out of memory";
    BIO *bio = BIO_new(BIO_s_mem());
    char *text = malloc(max);
    ht_err err =
        bio != NULL && text != NULL
            ? hti_text_file_read(file->path, kind, HTI_TEXT_PLAIN, text, max,
                                 &len, message_text, sizeof(message_text))
            : HT_ENOMEM;

    if (err == HT_OK && len > 0 && BIO_write(bio, text, (int)len) != (int)len) {
        err = HT_ENOMEM;
    }
    if (text != NULL && kind == HTI_TRUSTED_KEY) {
        OPENSSL_cleanse(text, max);
    }
    free(text);
    if (err != HT_OK) {
        snprintf(why, why_len, "%s %s%s", file->setting, message_text,
                 err == HT_ECONFIG ? "; it must be PEM, and not DER or PKCS #12"
                                   : "");
        BIO_free(bio);
        return err == HT_ECONFIG ? HT_ETLS : err;
    }
    (void)BIO_set_mem_eof_return(bio, 0);
    ERR_clear_error();
    *ret_bio = bio;
    return HT_OK;
}

/* Writes an error message about `file` to `why`, and returns HT_ETLS.  The
 * reason given is `message_text`, or OpenSSL's last error if that is NULL. */
static ht_err unusable(const struct hti_tls_file *file,
                       const char *message_text,
                       char *why,
                       size_t why_len)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    ERR_clear_error();
    snprintf(why, why_len, "%s %s: %s", file->setting, file->path,
             message_text != NULL ? message_text
             : reason != NULL     ? reason
                                  : "cannot be used");
    return HT_ETLS;
}

/* A passphrase callback that fails instead of prompting, and records in *arg
 * that a passphrase was needed. */
static int refuse_passphrase(char *, int, int, void *arg)
{
    bool *asked = arg;

    *asked = true;
    return -1;
}

/* Returns whether OpenSSL's last error merely means that there are no more PEM
 * blocks. */
static bool at_end(void)
{
    unsigned long error = ERR_peek_last_error();

    return ERR_GET_LIB(error) == ERR_LIB_PEM &&
           ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}

static bool use_chain(SSL_CTX *ctx, BIO *pem)
{
    bool asked = false;
    X509 *cert = PEM_read_bio_X509_AUX(pem, NULL, refuse_passphrase, &asked);
    bool used = cert != NULL && SSL_CTX_use_certificate(ctx, cert) == 1 &&
                SSL_CTX_clear_chain_certs(ctx) == 1;

    X509_free(cert);
    while (used && (cert = PEM_read_bio_X509(pem, NULL, refuse_passphrase,
                                             &asked)) != NULL) {
        used = SSL_CTX_add1_chain_cert(ctx, cert) == 1;
        X509_free(cert);
    }
    if (!used || !at_end()) {
        return false;
    }
    ERR_clear_error();
    return true;
}

static ht_err use_key(SSL_CTX *ctx,
                      BIO *pem,
                      const struct hti_tls_file *file,
                      char *why,
                      size_t why_len)
{
    bool asked = false, used;
    EVP_PKEY *key =
        PEM_read_bio_PrivateKey(pem, NULL, refuse_passphrase, &asked);

    if (key == NULL) {
        return unusable(file,
                        asked ? "it has a pass phrase, and a node asks "
                                "nobody; `openssl pkey` takes it off"
                              : "it holds no private key in PEM",
                        why, why_len);
    }
    used = SSL_CTX_use_PrivateKey(ctx, key) == 1 &&
           SSL_CTX_check_private_key(ctx) == 1;
    EVP_PKEY_free(key);
    return used ? HT_OK : unusable(file, NULL, why, why_len);
}

ht_err hti_tls_use_key(SSL_CTX *ctx,
                       const struct hti_tls_file *chain,
                       const struct hti_tls_file *key,
                       char *why,
                       size_t why_len)
{
    BIO *chain_pem = NULL, *key_pem = NULL;
    ht_err err = open_pem(chain, HTI_TRUSTED_FILE, &chain_pem, why, why_len);

    if (err == HT_OK) {
        err = open_pem(key, HTI_TRUSTED_KEY, &key_pem, why, why_len);
    }
    if (err == HT_OK && !use_chain(ctx, chain_pem)) {
        err = unusable(chain, at_end() ? NO_CERTIFICATE : NULL, why, why_len);
    }
    if (err == HT_OK) {
        err = use_key(ctx, key_pem, key, why, why_len);
    }
    BIO_free(chain_pem);
    BIO_free(key_pem);
    return err;
}

/* Adds a CA to the list of acceptable CAs that is sent to clients, unless it is
 * already there. */
static bool add_client_ca(SSL_CTX *ctx, X509 *cert)
{
    const STACK_OF(X509_NAME) *names = SSL_CTX_get_client_CA_list(ctx);

    for (int i = 0; i < sk_X509_NAME_num(names); i++) {
        if (X509_NAME_cmp(sk_X509_NAME_value(names, i),
                          X509_get_subject_name(cert)) == 0) {
            return true;
        }
    }
    return SSL_CTX_add_client_CA(ctx, cert) == 1;
}

/* Adds one item from the CA file, a certificate or a revocation list, to the
 * context's trust store. */
static bool trust(SSL_CTX *ctx, const X509_INFO *item, bool server)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ctx);

    if (item->crl != NULL && X509_STORE_add_crl(store, item->crl) != 1) {
        return false;
    }
    return item->x509 == NULL || (X509_STORE_add_cert(store, item->x509) == 1 &&
                                  (!server || add_client_ca(ctx, item->x509)));
}

ht_err hti_tls_use_ca(SSL_CTX *ctx,
                      const struct hti_tls_file *ca,
                      bool server,
                      char *why,
                      size_t why_len)
{
    STACK_OF(X509_INFO) * items;
    BIO *pem = NULL;
    bool asked = false, used, any = false;
    ht_err err = open_pem(ca, HTI_TRUSTED_FILE, &pem, why, why_len);

    if (err != HT_OK) {
        return err;
    }
    items = PEM_X509_INFO_read_bio(pem, NULL, refuse_passphrase, &asked);
    BIO_free(pem);
    used = items != NULL;
    for (int i = 0; used && i < sk_X509_INFO_num(items); i++) {
        const X509_INFO *item = sk_X509_INFO_value(items, i);

        used = trust(ctx, item, server);
        any = any || item->x509 != NULL || item->crl != NULL;
    }
    sk_X509_INFO_pop_free(items, X509_INFO_free);
    return used && any
               ? HT_OK
               : unusable(ca, used ? NO_CERTIFICATE : NULL, why, why_len);
}

/* Returns a copy of NAME@HOST from the certificate's first subject alternative
 * name of the form URI:hardtack:NAME@HOST, or NULL if there is none. */
static char *find_name(X509 *cert)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    char *found = NULL;

    for (int i = 0; i < sk_GENERAL_NAME_num(names) && found == NULL; i++) {
        const GENERAL_NAME *san = sk_GENERAL_NAME_value(names, i);
        const char *text;
        size_t len;

        if (san->type != GEN_URI) {
            continue;
        }
        text = (const char *)ASN1_STRING_get0_data(
            san->d.uniformResourceIdentifier);
        len = (size_t)ASN1_STRING_length(san->d.uniformResourceIdentifier);
        if (len > strlen(HTI_CERT_URI) &&
            memcmp(text, HTI_CERT_URI, strlen(HTI_CERT_URI)) == 0 &&
            memchr(text, '@', len) != NULL && memchr(text, '\0', len) == NULL) {
            found = strndup(text + strlen(HTI_CERT_URI),
                            len - strlen(HTI_CERT_URI));
        }
    }
    GENERAL_NAMES_free(names);
    return found;
}

ht_err hti_tls_node_name(const struct hti_tls_file *chain,
                         char **ret_name,
                         char *why,
                         size_t why_len)
{
    BIO *pem = NULL;
    X509 *cert;
    char *name;
    bool asked = false;
    ht_err err = open_pem(chain, HTI_TRUSTED_FILE, &pem, why, why_len);

    if (err != HT_OK) {
        return err;
    }
    cert = PEM_read_bio_X509(pem, NULL, refuse_passphrase, &asked);
    BIO_free(pem);
    if (cert == NULL) {
        return unusable(chain, "it holds no certificate in PEM", why, why_len);
    }
    name = find_name(cert);
    X509_free(cert);
    if (name == NULL) {
        return unusable(
            chain,
            "the certificate is no node's: it holds no "
            "URI:hardtack:NAME@HOST; `hardtack cert node` makes one",
            why, why_len);
    }
    *ret_name = name;
    return HT_OK;
}

/* The calculation avoids time_t, which may be only 32 bits wide. */
uint64_t hti_tls_seconds(const ASN1_TIME *time)
{
    const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    struct tm then;
    int days, seconds;

    if (ASN1_TIME_to_tm(time, &then) != 1 ||
        OPENSSL_gmtime_diff(&days, &seconds, &epoch, &then) != 1 || days < 0 ||
        seconds < 0) {
        return 0;
    }
    return (uint64_t)days * 86400 + (uint64_t)seconds;
}

/* A root certificate in the chain is ignored, because peers use their own copy
 * of the root. */
uint64_t hti_tls_chain_end(SSL_CTX *ctx)
{
    uint64_t end =
        hti_tls_seconds(X509_get0_notAfter(SSL_CTX_get0_certificate(ctx)));
    STACK_OF(X509) *chain = NULL;

    (void)SSL_CTX_get0_chain_certs(ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);

        if (X509_self_signed(cert, 0) != 1) {
            end = MIN(end, hti_tls_seconds(X509_get0_notAfter(cert)));
        }
    }
    return end;
}

/* OpenSSL applies the system's policy to every new context, so we create a
 * temporary one to find out the policy's minimum. */
int hti_tls_version_min(int version)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    int policy = ctx != NULL ? (int)SSL_CTX_get_min_proto_version(ctx) : 0;

    SSL_CTX_free(ctx);
    return MAX(version, policy);
}
