/* SPDX-License-Identifier: Apache-2.0 */
/* message.h - the message that `hardtack call`, `cast`, `send` or `trace` sends
 * to an actor, with its options and its encoded arguments. */
#ifndef CLI_SEND_MESSAGE_H
#define CLI_SEND_MESSAGE_H

#include <jansson.h>

#include "cli/send/term.h"
#include "cli/shell/cli.h"
#include "proto/admin/admin.pb-c.h"

struct message {
    struct cli cli;
    const char *scope, *key;
    const char *raw, *term; /* NULL: not given */
    const char *const *texts;
    size_t texts_count;
    bool all, stream, canonical;
    uint32_t wait_ms;

    bool cast;
    bool is_bare;                 /* a cast without Erlang's '$gen_cast' */
    ProtobufCBinaryData trace_id; /* empty: it is not traced */
    const char *name, *method; /* as the user typed them, for error messages */
    Hardtack__Admin__Target target;
    ht_target parsed; /* target points to it */
    char ref[512];    /* the ref of the chosen member of a group */
    json_t *json;     /* the method's message; NULL with --text or --raw */
    char variant[CLI_VARIANT_SIZE];            /* of --term */
    Hardtack__Admin__Description *description; /* may be NULL */
    /* The JSON was encoded by this method of the description; may be NULL. */
    const Hardtack__Admin__Method *typed;
    ht_args args;
    ht_args terms; /* --text for an Erlang process */
};

/* These functions print errors, and return an exit code. */

/* These two read the value of --raw, and a JSON object or array. */
int message_read_raw(const char *text, ht_args *args);
int message_read_json(const char *text, json_t **ret_json);

/* Sends the encoded message, and prints what comes back. */
int message_send(struct message *in);
/* Has the node call or cast the request to the message's target.  The caller
 * frees *ret_reply. */
int message_ask(struct message *in,
                Hardtack__Admin__CallRequest *request,
                ProtobufCMessage **ret_reply);

#endif /* CLI_SEND_MESSAGE_H */
