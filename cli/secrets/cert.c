/* SPDX-License-Identifier: Apache-2.0 */
/* cert.c - implements `hardtack cert`, a small certificate authority (CA) for
 * `encryption = tls`.  The commands write these files:
 *
 *   hardtack cert ca DIR                     DIR/ca.pem, DIR/ca.key
 *   hardtack cert node DIR NAME@HOST         DIR/NAME@HOST.pem, .key
 *
 * Keys use the P-256 curve, which every TLS library accepts (including rustls).
 * Key files are readable only by their owner.  A node's certificate contains
 * the URI "hardtack:NAME@HOST", which ties it to that node's name.  It also
 * lists HOST as a DNS name or IP address, for peers that verify those. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "base/text/node_name.h"
#include "cli/shell/cli.h"
#include "cli/shell/out.h"
#include "node/os/text_file.h"

#define PEM_BYTES_MAX (1u << 20)

#define CA_DAYS       3650
#define NODE_DAYS     825
#define DAYS_MAX      36500
#define BACKDATE_SEC  3600 /* in case other machines' clocks are behind */

static struct cert {
    struct cli cli; /* the arguments are DIR and NAME@HOST */
    const char *const *sans;
    size_t sans_count;
    uint32_t days; /* validity period; 0 selects the default */
} given;

static int fail_ssl(const char *what)
{
    char text[256];

    ERR_error_string_n(ERR_get_error(), text, sizeof(text));
    return cli_fail("%s: %s", what, text);
}

/* ---- files -------------------------------------------------------------- */

static FILE *create(const char *path, unsigned mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;

    if (file == NULL) {
        cli_error(errno == EEXIST ? "%s exists and is not overwritten: %s"
                                  : "cannot make %s: %s",
                  path, strerror(errno));
    }
    if (fd >= 0 && file == NULL) {
        (void)close(fd);
    }
    return file;
}

static int write_key(const char *path, EVP_PKEY *key)
{
    FILE *file = create(path, 0600);
    int ok;

    if (file == NULL) {
        return EXIT_FAILED;
    }
    ok = PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL);
    if (fclose(file) != 0 || !ok) {
        (void)unlink(path);
        return cli_fail("cannot write %s: %s", path, strerror(errno));
    }
    return EXIT_OK;
}

/* Writes a certificate followed by that of its issuer, if any, so that the file
 * contains the complete chain. */
static int write_cert(const char *path, X509 *cert, X509 *issuer)
{
    FILE *file = create(path, 0644);
    int ok;

    if (file == NULL) {
        return EXIT_FAILED;
    }
    ok = PEM_write_X509(file, cert);
    if (ok && issuer != NULL) {
        ok = PEM_write_X509(file, issuer);
    }
    if (fclose(file) != 0 || !ok) {
        (void)unlink(path);
        return cli_fail("cannot write %s: %s", path, strerror(errno));
    }
    return EXIT_OK;
}

/* Reads a PEM file into a memory BIO.  On failure, prints the error and returns
 * NULL.  If the file does not exist, the hint if_missing is appended to the
 * message. */
static BIO *open_pem(const char *path, const char *if_missing)
{
    char why[512] = "a certificate: out of memory";
    char *text = malloc(PEM_BYTES_MAX);
    BIO *bio = BIO_new(BIO_s_mem());
    size_t len = 0;
    ht_err err =
        text != NULL && bio != NULL
            ? hti_text_input_read(path, HTI_TEXT_PLAIN, text, PEM_BYTES_MAX,
                                  &len, why, sizeof(why))
            : HT_ENOMEM;

    if (err != HT_OK ||
        (len > 0 && BIO_write(bio, text, (int)len) != (int)len)) {
        cli_error("cannot read %s%s", why, err == HT_ENOENT ? if_missing : "");
        BIO_free(bio);
        bio = NULL;
    } else {
        (void)BIO_set_mem_eof_return(bio, 0);
    }
    if (text != NULL) {
        OPENSSL_cleanse(text, PEM_BYTES_MAX);
    }
    free(text);
    return bio;
}

/* Loads the CA's certificate and key from `directory`, and checks that they
 * match and that the certificate has not expired.  Returns an exit code. */
static int read_ca(const char *directory, X509 **ret_cert, EVP_PKEY **ret_key)
{
    char path[4096], hint[4096];
    BIO *pem;
    X509 *cert = NULL;
    EVP_PKEY *key = NULL;

    snprintf(path, sizeof(path), "%s/ca.pem", directory);
    snprintf(hint, sizeof(hint), "; `hardtack cert ca %s` makes it", directory);
    pem = open_pem(path, hint);
    if (pem == NULL) {
        return EXIT_FAILED;
    }
    cert = PEM_read_bio_X509(pem, NULL, NULL, NULL);
    BIO_free(pem);
    if (cert == NULL) {
        return fail_ssl(path);
    }
    snprintf(path, sizeof(path), "%s/ca.key", directory);
    pem = open_pem(path, "");
    if (pem == NULL) {
        X509_free(cert);
        return EXIT_FAILED;
    }
    key = PEM_read_bio_PrivateKey(pem, NULL, NULL, NULL);
    BIO_free(pem);
    if (key == NULL || X509_check_private_key(cert, key) != 1) {
        X509_free(cert);
        EVP_PKEY_free(key);
        return cli_fail("%s is not the key of ca.pem", path);
    }
    if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(cert), time(NULL)) <= 0) {
        X509_free(cert);
        EVP_PKEY_free(key);
        return cli_fail("the authority in %s has expired, so nobody would "
                        "believe what it signs: make another, in a new "
                        "directory",
                        directory);
    }
    *ret_cert = cert;
    *ret_key = key;
    return EXIT_OK;
}

/* ---- certificates ------------------------------------------------------- */

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509_EXTENSION *extension;
    bool ok;

    X509V3_set_ctx_nodb(&ctx);
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
    ok = extension != NULL && X509_add_ext(cert, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

static bool add_general_name(GENERAL_NAMES *names, int type, const char *value)
{
    GENERAL_NAME *name = GENERAL_NAME_new();
    ASN1_STRING *text = NULL;

    if (name == NULL) {
        return false;
    }
    if (type == GEN_IPADD) {
        text = a2i_IPADDRESS(value);
    } else {
        text = ASN1_IA5STRING_new();
        if (text != NULL && ASN1_STRING_set(text, value, -1) != 1) {
            ASN1_STRING_free(text);
            text = NULL;
        }
    }
    if (text == NULL) {
        GENERAL_NAME_free(name);
        return false;
    }
    GENERAL_NAME_set0_value(name, type, text);
    if (sk_GENERAL_NAME_push(names, name) == 0) {
        GENERAL_NAME_free(name);
        return false;
    }
    return true;
}

static bool is_ip(const char *host)
{
    uint8_t address[16];

    return inet_pton(AF_INET, host, address) == 1 ||
           inet_pton(AF_INET6, host, address) == 1;
}

/* Adds `host` to the subject alternative names, as an IP address or a DNS name.
 * An IPv4 address is added as both, because Erlang looks for it among the DNS
 * names. */
static bool add_host(GENERAL_NAMES *names, const char *host)
{
    return (!is_ip(host) || add_general_name(names, GEN_IPADD, host)) &&
           ((is_ip(host) && strchr(host, ':') != NULL) ||
            add_general_name(names, GEN_DNS, host));
}

static bool add_sans(X509 *cert, const struct cert *in)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    char uri[600];
    bool ok = names != NULL;

    snprintf(uri, sizeof(uri), "hardtack:%s", in->cli.arguments[1]);
    ok = ok && add_general_name(names, GEN_URI, uri);
    ok = ok && add_host(names, strchr(in->cli.arguments[1], '@') + 1);
    for (size_t i = 0; ok && i < in->sans_count; i++) {
        ok = add_host(names, in->sans[i]);
    }
    ok = ok && X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(names);
    return ok;
}

static bool set_serial(X509 *cert)
{
    uint8_t random[16];
    BIGNUM *number;
    bool ok;

    if (RAND_bytes(random, sizeof(random)) != 1) {
        return false;
    }
    random[0] &= 0x7f; /* serial numbers must be positive */
    number = BN_bin2bn(random, sizeof(random), NULL);
    ok = number != NULL &&
         BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) != NULL;
    BN_free(number);
    return ok;
}

/* Creates an unsigned certificate with the fields common to CA and node
 * certificates.  Pass a NULL `issuer` for one that will be self-signed. */
static X509 *new_cert(const char *name, long days, EVP_PKEY *key, X509 *issuer)
{
    X509 *cert = X509_new();
    X509_NAME *subject = X509_NAME_new();

    if (cert == NULL || subject == NULL ||
        X509_set_version(cert, X509_VERSION_3) != 1 || !set_serial(cert) ||
        X509_gmtime_adj(X509_getm_notBefore(cert), -BACKDATE_SEC) == NULL ||
        X509_time_adj_ex(X509_getm_notAfter(cert), (int)days, 0, NULL) ==
            NULL ||
        X509_set_pubkey(cert, key) != 1) {
        goto fail;
    }
    /* A common name is limited to 64 characters, so truncate it.  This is
     * harmless, because nothing verifies the common name. */
    if (X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                                   (const unsigned char *)name,
                                   strlen(name) > 64 ? 64 : -1, -1, 0) != 1 ||
        X509_set_subject_name(cert, subject) != 1 ||
        X509_set_issuer_name(cert, issuer != NULL
                                       ? X509_get_subject_name(issuer)
                                       : subject) != 1) {
        goto fail;
    }
    X509_NAME_free(subject);
    return cert;
fail:
    X509_NAME_free(subject);
    X509_free(cert);
    return NULL;
}

static X509 *new_ca_cert(long days, EVP_PKEY *key)
{
    X509 *cert = new_cert("Hardtack cluster", days, key, NULL);

    if (cert == NULL ||
        !add_extension(cert, cert, NID_basic_constraints, "critical,CA:TRUE") ||
        !add_extension(cert, cert, NID_key_usage,
                       "critical,keyCertSign,cRLSign") ||
        !add_extension(cert, cert, NID_subject_key_identifier, "hash") ||
        X509_sign(cert, key, EVP_sha256()) == 0) {
        X509_free(cert);
        return NULL;
    }
    return cert;
}

static X509 *
new_node_cert(const struct cert *in, EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key)
{
    X509 *cert = new_cert(in->cli.arguments[1],
                          in->days != 0 ? in->days : NODE_DAYS, key, ca);

    /* Limit the certificate's lifetime to that of the CA's certificate. */
    if (cert == NULL ||
        (ASN1_TIME_compare(X509_get0_notAfter(cert), X509_get0_notAfter(ca)) >
             0 &&
         X509_set1_notAfter(cert, X509_get0_notAfter(ca)) != 1) ||
        !add_extension(cert, ca, NID_basic_constraints, "critical,CA:FALSE") ||
        !add_extension(cert, ca, NID_key_usage, "critical,digitalSignature") ||
        /* A node acts as both a TLS client and a TLS server. */
        !add_extension(cert, ca, NID_ext_key_usage, "serverAuth,clientAuth") ||
        !add_extension(cert, ca, NID_subject_key_identifier, "hash") ||
        !add_extension(cert, ca, NID_authority_key_identifier, "keyid") ||
        !add_sans(cert, in) || X509_sign(cert, ca_key, EVP_sha256()) == 0) {
        X509_free(cert);
        return NULL;
    }
    return cert;
}

/* ---- the two commands --------------------------------------------------- */

/* Writes NAME.key and NAME.pem, and prints their paths.  The key is written
 * first, since a certificate is useless without it.  If the certificate cannot
 * be written, the key file is removed. */
static int write_pair(const struct cert *in,
                      const char *name,
                      EVP_PKEY *key,
                      X509 *cert,
                      X509 *issuer)
{
    char key_path[4096];
    char cert_path[4096];
    int code;

    snprintf(key_path, sizeof(key_path), "%s/%s.key", in->cli.arguments[0],
             name);
    snprintf(cert_path, sizeof(cert_path), "%s/%s.pem", in->cli.arguments[0],
             name);
    code = write_key(key_path, key);
    if (code != EXIT_OK) {
        return code;
    }
    code = write_cert(cert_path, cert, issuer);
    if (code != EXIT_OK) {
        (void)unlink(key_path);
        return code;
    }
    say("%s\n%s\n", cert_path, key_path);
    return EXIT_OK;
}

static int make_ca(void *arg)
{
    const struct cert *in = arg;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = key != NULL
                     ? new_ca_cert(in->days != 0 ? in->days : CA_DAYS, key)
                     : NULL;
    int code;

    if (mkdir(in->cli.arguments[0], 0700) != 0 && errno != EEXIST) {
        code = cli_fail("cannot make %s: %s", in->cli.arguments[0],
                        strerror(errno));
    } else if (cert == NULL) {
        code = fail_ssl("cannot make the authority's certificate");
    } else {
        code = write_pair(in, "ca", key, cert, NULL);
    }
    X509_free(cert);
    EVP_PKEY_free(key);
    return code;
}

static int make_node(void *arg)
{
    const struct cert *in = arg;
    EVP_PKEY *ca_key = NULL;
    EVP_PKEY *key = NULL;
    X509 *ca = NULL;
    X509 *cert = NULL;
    int code = read_ca(in->cli.arguments[0], &ca, &ca_key);

    if (code != EXIT_OK) {
        return code;
    }
    key = EVP_EC_gen("P-256");
    cert = key != NULL ? new_node_cert(in, key, ca, ca_key) : NULL;
    code = cert != NULL ? write_pair(in, in->cli.arguments[1], key, cert, ca)
                        : fail_ssl("cannot make the node's certificate");
    X509_free(cert);
    X509_free(ca);
    EVP_PKEY_free(key);
    EVP_PKEY_free(ca_key);
    return code;
}

/* ---- options ------------------------------------------------------------ */

/* Returns whether `text` is a DNS name or an IP address, with no port or
 * scheme. */
static bool is_host(const char *text)
{
    return is_ip(text) ||
           (text[0] != '\0' && strlen(text) <= 253 &&
            text[strspn(text, "abcdefghijklmnopqrstuvwxyz"
                              "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._")] ==
                '\0');
}

static int check_node(void *arg)
{
    const struct cert *in = arg;
    const char *name = in->cli.arguments[1];
    bool good = hti_is_node_name(name) && is_host(strchr(name, '@') + 1);

    for (const char *at = name; *at != '\0'; at++) {
        good = good && (unsigned char)*at < 0x80;
    }
    for (size_t i = 0; i < in->sans_count; i++) {
        if (!is_host(in->sans[i])) {
            return cli_usage("--san %s: expected a DNS name or an IP address",
                             in->sans[i]);
        }
    }
    return good ? EXIT_OK
                : cli_usage("\"%s\": expected NAME@HOST, in ASCII", name);
}

#define DAYS(standard)                                                         \
    {.name = "days",                                                           \
     CLI_OPTION(COUNT, cert, days),                                            \
     .min = 1,                                                                 \
     .max = DAYS_MAX,                                                          \
     .otherwise = standard,                                                    \
     .help = "How many days the certificate is valid for."}
static const ht_setting ca_options[] = {DAYS("3650"), {.name = NULL}};
static const ht_setting node_options[] = {
    DAYS("825"),
    {.name = "san",
     CLI_OPTION(LIST, cert, sans),
     .value = "HOST",
     .help =
         "An additional DNS name or IP address of the node (may be repeated)."},
    {.name = NULL}};

static const struct command commands[] = {
    {.name = "ca",
     .help = "Create a certificate authority in DIR/ca.pem and DIR/ca.key.  "
             "Keep ca.key on a machine that does not run a node.",
     .run = make_ca,
     .in = &given,
     .arguments = "DIR",
     .least = 1,
     .most = 1,
     .options = ca_options},
    {.name = "node",
     .help = "Create a certificate and a private key for a node.  They are "
             "written to DIR/NAME@HOST.pem and DIR/NAME@HOST.key.  The "
             "certificate is signed by the authority in DIR, and expires no "
             "later than the authority's own certificate.",
     .run = make_node,
     .check = check_node,
     .in = &given,
     .arguments = "DIR NAME@HOST",
     .least = 2,
     .most = 2,
     .options = node_options},
    {.name = NULL}};

const struct command cert_commands[] = {
    {.name = "cert",
     .help = "Create certificates for nodes that use `encryption = tls`.",
     .commands = commands},
    {.name = NULL}};
