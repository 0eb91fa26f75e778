/* SPDX-License-Identifier: Apache-2.0 */
/* address.h - parses the addresses that a node can dial.
 *
 * The forms host:port, [v6]:port, unix:/path and erlang:name@host[:port] name
 * one node.  The forms srv:NAME, file:/path, lan: and store: name a source from
 * which a list of addresses is read: DNS SRV records, a file, the announcements
 * of nodes on the local network, and a store in PostgreSQL. */
#ifndef HTI_NODE_CONFIG_ADDRESS_H
#define HTI_NODE_CONFIG_ADDRESS_H

#include <hardtack/base.h>
#include <sys/socket.h>
#include <sys/un.h>

#define HTI_HOST_BYTES_MAX   255
#define HTI_ADDRESS_TEXT_MAX 300
#define HTI_UNIX_PREFIX      "unix:"

enum hti_source {
    HTI_SOURCE_NONE,  /* one IP address or host name */
    HTI_SOURCE_SRV,   /* the SRV records of a name */
    HTI_SOURCE_FILE,  /* the lines of a file */
    HTI_SOURCE_LAN,   /* the nodes that are heard on the local network */
    HTI_SOURCE_STORE, /* what ht_store_source_set() has listed */
};

struct hti_address {
    bool is_unix;
    bool is_erlang; /* an Erlang node; port 0 means that epmd knows the port */
    enum hti_source source;
    /* The host without brackets, the name of the SRV records, or the path of
     * the file. */
    char host[HTI_HOST_BYTES_MAX + 1];
    int port;
    struct sockaddr_un path; /* valid if is_unix is set */
};

/* Parses text.  If it is malformed, returns HT_EINVAL with the reason in
 * *ret_why. */
HT_MUSTUSE ht_err hti_address_parse(const char *text,
                                    struct hti_address *ret_address,
                                    const char **ret_why);
/* Parses the path that follows "unix:".  If it is invalid, returns HT_EINVAL
 * with the reason in *ret_why. */
HT_MUSTUSE ht_err hti_address_unix(const char *path,
                                   struct sockaddr_un *ret_address,
                                   const char **ret_why);

#endif /* HTI_NODE_CONFIG_ADDRESS_H */
