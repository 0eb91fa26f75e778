/* SPDX-License-Identifier: Apache-2.0 */
/* answer.h - helps the methods of a node's administration service to reply to
 * requests.  It declares the struct that describes the current request, and the
 * functions that send the reply.
 *
 * Thread: call these functions only from a handler of hardtack.admin, the actor
 * that implements the service. */
#ifndef HTI_NODE_ADMIN_ANSWER_H
#define HTI_NODE_ADMIN_ANSWER_H

#include <hardtack.h>

#include "proto/arena.h"

struct hti_admin {
    ht_node *node;
    uint64_t started_ms;
    size_t relays;     /* the number of relayed calls in progress */
    size_t collecting; /* the requests for actors that wait: see collect.h */
};

/* The request that is being handled. */
struct hti_asked {
    struct hti_admin *admin;
    ht_actor *self;
    ht_call call;
    struct hti_arena *memory; /* holds the reply until it is sent */
    char reason[256]; /* the text that explains an error to the caller */
};

/* Answers with a protobuf message. */
void hti_admin_send(ht_actor *self, ht_call call, const void *message);
/* Answers with a protobuf message that was built in asked->memory.  If message
 * is NULL, the caller is told that memory ran out. */
void hti_admin_answer(const struct hti_asked *asked, const void *message);
void hti_admin_refuse(const struct hti_asked *asked,
                      ht_err err,
                      const char *reason);
/* Fills in the fields "error" and "reason" of a reply from err and why. */
void hti_admin_set_result(char **error,
                          char **reason,
                          ht_err err,
                          const char *why);
/* Formats the text in asked->reason, and returns err.  It sends nothing. */
ht_err
hti_admin_say(struct hti_asked *asked, ht_err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif /* HTI_NODE_ADMIN_ANSWER_H */
