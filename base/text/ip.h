/* SPDX-License-Identifier: Apache-2.0 */
/* ip.h - converts IP addresses between text and sockaddr, and derives the key
 * by which connections are counted for limits per address.
 *
 * Thread: any. */
#ifndef BASE_TEXT_IP_H
#define BASE_TEXT_IP_H

#include <hardtack/base.h>
#include <sys/socket.h>

/* Room for "[", an address, "%" and an interface, "]:" and a port. */
#define HTI_IP_TEXT_MAX 80

/* Parses an address like "10.0.0.1", "::1" or "fe80::1%eth0". *ret_len gets the
 * length for bind() and connect().  Fails with HT_EINVAL if the text is no
 * address, and with HT_ENOENT if the interface does not exist. */
HT_MUSTUSE ht_err hti_ip_parse(const char *text,
                               int port,
                               struct sockaddr_storage *ret_address,
                               socklen_t *ret_len);
/* Returns the reason why a socket cannot listen on that address, or NULL if it
 * can. */
const char *hti_ip_wrong(const char *text);
/* Writes "10.0.0.1:80" or "[fe80::1%eth0]:80", and "unix" for other families.
 * Returns buf. */
const char *hti_ip_format(const struct sockaddr_storage *address,
                          char *buf,
                          size_t buf_len);
int hti_ip_port(const struct sockaddr_storage *address); /* 0: it has none */

/* Computes a key that is likely to identify one subscriber of a network.  It is
 * the IPv4 address, also if that is mapped to IPv6, or else the first 64 bits
 * of the IPv6 address.  The key of a Unix socket is all zero. */
#define HTI_ADDRESS_KEY_BYTES 16
void hti_address_key(const struct sockaddr_storage *address,
                     uint8_t ret_key[HTI_ADDRESS_KEY_BYTES]);

#endif /* BASE_TEXT_IP_H */
