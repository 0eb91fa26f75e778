/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - connects the command-line program `hardtack` to a running node,
 * and calls that node's actors.
 *
 * For this purpose the program starts a node of its own, which connects as a
 * hidden node: the running node does not announce it to the rest of the
 * cluster, and does not reconnect to it.  client_close() frees the hidden node.
 *
 * Only one thread at a time may use a client. */
#ifndef CLI_SHELL_CLIENT_H
#define CLI_SHELL_CLIENT_H

#include <hardtack.h>
#include <hardtack/program.h>
#include <limits.h>
#include <protobuf-c/protobuf-c.h>

struct client {
    /* Options. */
    const char *address; /* unix:PATH or HOST:PORT; NULL: see find_address() */
    const char *name;    /* that the node must have; NULL: any */
    const char *cookie_file, *cluster;
    uint32_t encryption; /* 0: HT_ENCRYPT_TLS if there is a certificate */
    const char *tls_cert, *tls_key, *tls_ca;
    uint32_t timeout_ms;
    bool json, verbose;

    /* These members are valid between client_open() and client_close(). */
    ht_node *node;
    char *peer; /* the name of the node that the program talks to */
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

/* Works as client_call(), but prints errors and returns an exit code.  extra_ms
 * is added to the client's timeout, for requests that wait on the node. */
int client_ask(struct client *client,
               const struct client_method *to,
               const ProtobufCMessage *request,
               uint32_t extra_ms,
               ProtobufCMessage **ret_out);
/* Calls client_ask() for a method of the actor hardtack.admin. */
int client_admin(struct client *client,
                 const char *method,
                 const ProtobufCMessage *request,
                 uint32_t extra_ms,
                 ProtobufCMessage **ret_out);
/* Opens the stream of a method of hardtack.admin.  Prints errors, and returns
 * an exit code. */
int client_admin_stream(struct client *client,
                        const char *method,
                        const ProtobufCMessage *request,
                        ht_stream *ret_stream);
/* Works as client_call() for an actor of any node.  The node that the program
 * is connected to relays the call. */
ht_err client_call_of(struct client *client,
                      const char *node,
                      const struct client_method *to,
                      const ProtobufCMessage *request,
                      uint32_t timeout_ms,
                      ProtobufCMessage **ret_out,
                      char reason[CLIENT_REASON_MAX]);
/* Calls hardtack.admin on any node, relayed by the node that the program is
 * connected to.  The caller frees the answer with
 * protobuf_c_message_free_unpacked().  After an error, it returns NULL and
 * writes reason. */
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

/* A log function that discards everything, for the nodes that commands
 * start. */
void client_log_nothing(ht_log_level level,
                        const char *id,
                        const char *text,
                        void *arg);

#endif /* CLI_SHELL_CLIENT_H */
