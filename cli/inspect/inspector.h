/* SPDX-License-Identifier: Apache-2.0 */
/* inspector.h - calls the service of proto/admin/inspect.proto on any node, for
 * the commands `actors`, `inspect`, `tap` and `stop`. */
#ifndef CLI_INSPECT_INSPECTOR_H
#define CLI_INSPECT_INSPECTOR_H

#include "cli/shell/cli.h"
#include "proto/admin/inspect.pb-c.h"

#define INSPECTOR_REF_SIZE 512

/* The actor that a command is about. */
struct subject {
    struct client *client;
    const char *text; /* as the user has typed it */
    char ref[INSPECTOR_REF_SIZE], node[INSPECTOR_REF_SIZE];
    bool is_entity;                 /* text is its name */
    Hardtack__Inspect__Which which; /* points to ref */
    char reason[CLIENT_REASON_MAX]; /* of the latest error */
};

/* The help text for the argument that subject_find() reads. */
#define SUBJECT_HELP                                                           \
    "TARGET is as for `hardtack call`, or a label that only one actor has.  "  \
    "An entity must be awake.  Only administrators may use the command, it "   \
    "is logged, and it refuses system actors."

/* Finds the actor that a target or a label means.  Prints errors, and
 * returns an exit code. */
int subject_find(struct cli *cli,
                 const char *text,
                 struct subject *ret_subject);
/* Calls a method on the subject's node, as client_call() does.  extra_ms is
 * added to the client's timeout. */
ht_err subject_call(struct subject *subject,
                    const char *method,
                    const ProtobufCMessage *request,
                    uint32_t extra_ms,
                    ProtobufCMessage **ret_reply);
/* Prints the latest error of subject_call(), and returns an exit code. */
int subject_fail(const struct subject *subject, const char *verb);
/* Returns whether an error of subject_call() says that the actor has ended. */
bool subject_has_ended(const struct subject *subject, ht_err err);

/* Calls fn for each actor of a node.  After an error, reason explains it. */
ht_err inspector_each(struct client *client,
                      const char *node,
                      void (*fn)(const Hardtack__Inspect__Row *row, void *arg),
                      void *arg,
                      char reason[CLIENT_REASON_MAX]);

#endif /* CLI_INSPECT_INSPECTOR_H */
