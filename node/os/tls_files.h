/* SPDX-License-Identifier: Apache-2.0 */
/* tls_files.h - loads certificates and keys into a TLS context.  The files must
 * pass the checks of ownership and permissions in node/os/trusted_file.h.
 *
 * A key with a pass phrase is refused: OpenSSL would ask for it on the
 * terminal, and the node would hang.
 *
 * Thread: any. */
#ifndef HTI_NODE_OS_TLS_FILES_H
#define HTI_NODE_OS_TLS_FILES_H

#include <hardtack/base.h>
#include <openssl/ssl.h>

/* A node's certificate has this URI, followed by the node's name. */
#define HTI_CERT_URI "hardtack:"

/* A file, with the name of the setting that gives it. */
struct hti_tls_file {
    const char *setting;
    const char *path;
};

/* Loads a certificate chain and the key of its first certificate, in PEM.
 * HT_ETLS, or an error of hti_text_file_read().  why names the setting and the
 * file. */
HT_MUSTUSE ht_err hti_tls_use_key(SSL_CTX *ctx,
                                  const struct hti_tls_file *chain,
                                  const struct hti_tls_file *key,
                                  char *why,
                                  size_t why_len);
/* Loads the certificates of the trusted CAs.  A server also sends their names
 * to its clients.  It returns the errors of hti_tls_use_key(). */
HT_MUSTUSE ht_err hti_tls_use_ca(SSL_CTX *ctx,
                                 const struct hti_tls_file *ca,
                                 bool server,
                                 char *why,
                                 size_t why_len);
/* Finds the "name@host" for which the first certificate of a chain was issued.
 * The caller frees it.  It returns the errors of hti_tls_use_key(). */
HT_MUSTUSE ht_err hti_tls_node_name(const struct hti_tls_file *chain,
                                    char **ret_name,
                                    char *why,
                                    size_t why_len);

/* Returns a certificate's time in seconds since 1970, or 0 if it is earlier or
 * malformed. */
uint64_t hti_tls_seconds(const ASN1_TIME *time);
/* Returns when the chain that hti_tls_use_key() has loaded expires, in seconds
 * since 1970. */
uint64_t hti_tls_chain_end(SSL_CTX *ctx);
/* Returns the lowest version of TLS that a context may be given: version, or
 * the minimum of the system's policy if that is higher. */
int hti_tls_version_min(int version);

#endif /* HTI_NODE_OS_TLS_FILES_H */
