/* SPDX-License-Identifier: Apache-2.0 */
/* kind_wire.h - the messages between a spawner (spawn_on.c) and the actor that
 * offers a kind (kind.c).  proto/protocol.md describes their encoding.
 *
 * The spawner *begins* a spawn with a call, whose reply contains the child's
 * pid.  It then sends a cast to *confirm* the spawn, or to *abort* it if it has
 * stopped waiting.  All three requests carry a random token that identifies the
 * spawn.
 *
 * These functions may be called from any thread.  The decoded structs point
 * into the input buffer. */
#ifndef HTI_ACTOR_SUPERVISE_KIND_WIRE_H
#define HTI_ACTOR_SUPERVISE_KIND_WIRE_H

#include <hardtack/base.h>

#define HTI_KIND_PREFIX    "hardtack.kind."
#define HTI_KIND_BYTES_MAX 200
/* The buffer size for the name of a kind's actor, including the NUL. */
#define HTI_KIND_ACTOR_SIZE (sizeof(HTI_KIND_PREFIX) + HTI_KIND_BYTES_MAX)

/* All steps of a spawn use the same method, so that a single access rule covers
 * them.  The exception is the first step of spawning a named child, which has
 * its own method so that a rule can exclude it. */
#define HTI_KIND_SPAWN       "Spawn"
#define HTI_KIND_SPAWN_NAMED "SpawnNamed"
/* This method asks how many children a kind has.  The reply consists of two
 * 4-byte big-endian numbers: the number of running children, and the limit. */
#define HTI_KIND_COUNT       "Count"
#define HTI_KIND_COUNT_BYTES 8

/* This method asks which arguments a kind expects.  The reply is a packed
 * hardtack.admin.Description, whose service is named after the type given to
 * ht_spawn_expect().  It is empty if no child has called that function. */
#define HTI_KIND_DESCRIBE "Describe"

/* The maximum timeout for a spawn. */
#define HTI_SPAWN_MS_MAX 3600000u
/* A child is ended if it is still unconfirmed this long after the spawn's
 * timeout.  A spawner no longer sends a confirmation once half of this time has
 * passed. */
#define HTI_CONFIRM_MS 30000u

enum hti_spawn_step {
    HTI_SPAWN_BEGIN = 1,
    HTI_SPAWN_CONFIRM,
    HTI_SPAWN_ABORT,
    /* A call that makes a child leave its groups.  The token is the pid of the
     * child, which must be linked to the sender.  The reply is one byte long if
     * the child still has work, and empty otherwise. */
    HTI_SPAWN_DRAIN,
    /* A call that makes a child retire (retire.h) if its node is leaving.  The
     * token is the child's pid, as above.  The reply is empty. */
    HTI_SPAWN_RETIRE
};

#define HTI_SPAWN_LINKED 1u /* the spawner will link before confirming */
#define HTI_SPAWN_BY_ACTOR                                                     \
    2u /* record the sender as hti_kind_spawn_info.spawner */
#define HTI_SPAWN_SUPERVISED   4u /* see hti_kind_spawn_info.supervised */

#define HTI_SPAWN_HEAD_BYTES   11
#define HTI_SPAWNED_HEAD_BYTES 12
#define HTI_SHUTDOWN_BYTES     4

struct hti_spawn_request {
    enum hti_spawn_step step;
    unsigned flags; /* HTI_SPAWN_* */
    uint64_t token;
    ht_bytes name; /* the child's name; empty if it has none */
    /* The child's arguments.  In a confirmation, this field may instead hold
     * the child's shutdown_ms, encoded in HTI_SHUTDOWN_BYTES bytes. */
    ht_bytes args;
};

struct hti_spawn_answer {
    ht_err err;      /* result of ht_spawn() */
    uint64_t pid;    /* the child's pid, or 0 on error */
    ht_bytes reason; /* error text; not validated as UTF-8 */
};

/* These validate a name.  They return NULL if it is valid, or else a
 * description of the problem. */
const char *hti_why_no_kind_name(const char *kind);
const char *hti_why_no_child_name(ht_bytes name);
/* Writes the name of the actor that offers `kind`, which must be a valid kind
 * name. */
void hti_kind_actor_name(char ret_name[HTI_KIND_ACTOR_SIZE], const char *kind);

/* These encode a message's header and payload into `out`, and return the total
 * length. */
size_t hti_spawn_request_write(uint8_t *out, const struct hti_spawn_request *r);
size_t hti_spawn_answer_write(uint8_t *out, const struct hti_spawn_answer *a);
/* These decode a message.  They return false if it is malformed. */
bool hti_spawn_request_read(ht_bytes in, struct hti_spawn_request *ret_request);
bool hti_spawn_answer_read(ht_bytes in, struct hti_spawn_answer *ret_answer);

#endif /* HTI_ACTOR_SUPERVISE_KIND_WIRE_H */
