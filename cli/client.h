/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - a connection of the program to one node: a hidden node of our own,
 * which the other neither announces nor dials again, and which is gone with
 * client_close().
 *
 * Thread: one at a time.
 */
#ifndef CLI_CLIENT_H
#define CLI_CLIENT_H

#include <hardtack.h>
#include <hardtack/program.h>
#include <limits.h>
#include <protobuf-c/protobuf-c.h>

struct client {
    /* Options. */
    const char *address; /* unix:PATH or HOST:PORT; NULL: see find_address() */
    const char *name;    /* that the node must have; NULL: any */
    const char *cookie_file;
    uint32_t encryption; /* 0: HT_ENCRYPT_TLS if there is a certificate */
    const char *tls_cert, *tls_key, *tls_ca;
    uint32_t timeout_ms;
    bool json, verbose;

    /* While it is open. */
    ht_node *node;
    char *peer; /* the node's name */
    char address_buf[PATH_MAX + 8];
};
/* Options for fields of a struct cli. */
extern const ht_setting client_node_options[], client_output_options[];

/* Connect.  Prints errors, with a hint.  Returns an exit code. */
int client_open(struct client *client);
void client_close(struct client *client);

/* A method of an actor of the node that we are connected to. */
struct client_method {
    const char *actor;
    const ProtobufCServiceDescriptor *service;
    const char *method;
};
#define CLIENT_REASON_MAX 512
/* Call the method.  Borrows request.  The caller frees *ret_out with
 * protobuf_c_message_free_unpacked().  After an error, reason is the actor's
 * own text, or "". */
ht_err client_call(struct client *client,
                   const struct client_method *to,
                   const ProtobufCMessage *request,
                   uint32_t timeout_ms,
                   ProtobufCMessage **ret_out,
                   char reason[CLIENT_REASON_MAX]);

/* The same, but prints errors, and returns an exit code.  extra_ms is added to
 * the client's timeout, for requests that wait on the node. */
int client_ask(struct client *client,
               const struct client_method *to,
               const ProtobufCMessage *request,
               uint32_t extra_ms,
               ProtobufCMessage **ret_out);
/* The same for a method of the node's administration. */
int client_admin(struct client *client,
                 const char *method,
                 const ProtobufCMessage *request,
                 uint32_t extra_ms,
                 ProtobufCMessage **ret_out);
/* Opens the stream of such a method.  Prints errors, and returns an exit code.
 */
int client_admin_stream(struct client *client,
                        const char *method,
                        const ProtobufCMessage *request,
                        ht_stream *ret_stream);
/* Call the administration of any node, by way of the one that we are connected
 * to.  The caller frees the answer as above.  NULL: reason says why. */
ProtobufCMessage *client_admin_of(struct client *client,
                                  const char *node,
                                  const char *method,
                                  const ProtobufCMessage *request,
                                  char reason[CLIENT_REASON_MAX]);
/* Calls fn for each Hardtack node that is connected to ours.  Prints errors,
 * and returns an exit code. */
int client_each_other(struct client *client,
                      void (*fn)(const char *node, void *arg),
                      void *arg);

/* The log of a node that a command starts for itself. */
void client_log_nothing(ht_log_level level,
                        const char *id,
                        const char *text,
                        void *arg);

#endif /* CLI_CLIENT_H */
