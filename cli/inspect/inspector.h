/* SPDX-License-Identifier: Apache-2.0 */
/* inspector.h - a client for any node's inspection service
 * (proto/admin/inspect.proto).  It is shared by the `actors`, `inspect`, `tap`
 * and `stop` commands. */
#ifndef CLI_INSPECT_INSPECTOR_H
#define CLI_INSPECT_INSPECTOR_H

#include "cli/shell/cli.h"
#include "proto/admin/inspect.pb-c.h"

#define INSPECTOR_REF_SIZE 512

/* The actor that a command operates on. */
struct subject {
    struct client *client;
    const char *text; /* the target or label that the user typed */
    char ref[INSPECTOR_REF_SIZE], node[INSPECTOR_REF_SIZE];
    bool is_entity;                 /* `text` is the name of an entity */
    Hardtack__Inspect__Which which; /* selects the actor by `ref` */
    char reason[CLIENT_REASON_MAX]; /* describes the last error */
};

/* The help text for the TARGET argument, which subject_find() parses. */
#define SUBJECT_HELP                                                           \
    "See `hardtack call` for the forms of TARGET.  You can also identify an "  \
    "actor by its label, as shown by `hardtack actors`, if that label is "     \
    "unique.  If the target is an entity, it must be awake.  This command "    \
    "does not work on system actors.  Only administrators may use it, and "    \
    "each use is logged."

/* Finds the actor that `text` refers to, and fills in *ret_subject.  `text` is
 * either a target, as for `hardtack call`, or an actor's label.  Prints any
 * error and returns an exit code. */
int subject_find(struct cli *cli,
                 const char *text,
                 struct subject *ret_subject);
/* Calls a method of the inspection service on the subject's node.  Behaves like
 * client_call(), with extra_ms added to the client's timeout. */
ht_err subject_call(struct subject *subject,
                    const char *method,
                    const ProtobufCMessage *request,
                    uint32_t extra_ms,
                    ProtobufCMessage **ret_reply);
/* Prints the last error from subject_call() as "cannot VERB TARGET: REASON",
 * and returns an exit code. */
int subject_fail(const struct subject *subject, const char *verb);
/* Returns whether an error from subject_call() means that the actor has
 * exited. */
bool subject_has_ended(const struct subject *subject, ht_err err);

/* Calls fn() for each actor on `node`.  On failure, `reason` describes the
 * error. */
ht_err inspector_each(struct client *client,
                      const char *node,
                      void (*fn)(const Hardtack__Inspect__Row *row, void *arg),
                      void *arg,
                      char reason[CLIENT_REASON_MAX]);

#endif /* CLI_INSPECT_INSPECTOR_H */
