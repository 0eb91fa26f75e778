/* SPDX-License-Identifier: Apache-2.0 */
/**
 * carry.h - actors that keep their state and their sockets when their
 * subprocess (subprocess.h) is upgraded.
 *
 * An actor is *carried* if its behavior has an ht_carry.  In an upgrade, the
 * old process saves it between two callbacks, and the new process restores it.
 * Its unhandled messages move with it, and so do the names and groups that its
 * own process has given it.  Its old refs lead to its successor.  Timers,
 * watches, open calls, monitors and links do not move.
 *
 *   static const ht_carry carry = {
 *       .kind = "door", .version = 1, .save = save, .restore = restore};
 *   static const ht_behavior_more more = {.carry = &carry};
 *   static const ht_behavior door = {.init = init, .more = &more};
 *
 * The new code gets a carried actor in one of two ways.  Its start may spawn an
 * actor of the same kind, with the name in its spec.  ht_spawn() then returns
 * without running init, and restore runs when the start is over.  If no state
 * arrives, init runs at that time, so ht_actor_spec.arg must stay valid until
 * then.
 *
 * Or the new code has offered the kind with ht_kind_add() (kind.h), and the
 * library spawns the actor.  This does not apply to the children of supervisors
 * in the same process.
 *
 * Outside of a subprocess, an ht_carry has no effect.
 */
#ifndef HARDTACK_CARRY_H
#define HARDTACK_CARRY_H

#include <hardtack/actor.h>
#include <hardtack/args.h>

#ifdef __cplusplus
extern "C" {
#endif

/** Where a saved state comes from. */
typedef struct ht_saved {
    /* The ht_carry.version of the code that has saved it. */
    uint32_t version;
    /* If true, new code has run with this state, and has crashed on probation.
     * What it has done is missing from the state, so it may have read from the
     * descriptors or written to them. */
    bool rolled_back;
} ht_saved;

/** How an actor is carried.  It must stay valid until the actor has ended. */
typedef struct ht_carry {
    /* The name by which the new code recognises the actor. */
    const char *kind;
    /* The version of what save writes.  The library only passes it on. */
    uint32_t version;
    /* Writes the actor's state to out.  It must leave the state as it is,
     * because the actor goes on if the upgrade fails.  If it returns an error
     * or takes too long, the actor stays in the old process and ends with it.
     */
    ht_err (*save)(ht_actor *self, ht_args *out);
    /* Runs instead of init, and reads what save has written.  It should start
     * the actor's timers and watches, which deliver nothing until the upgrade
     * is certain.  It must not use the descriptors otherwise, or wait for a
     * carried actor.  If it returns an error, leaves an error in the reader or
     * takes too long, the upgrade fails, and the old code goes on with all its
     * actors.  As with init, terminate does not run after an error that it has
     * returned. */
    ht_err (*restore)(ht_actor *self, const ht_saved *saved, ht_reader *in);
    uint64_t reserved[4]; /* must be zero */
} ht_carry;

/** Appends a file descriptor to the state that the save callback of self
 * writes.  The successor gets a copy of it, and fd stays open until self closes
 * it.  A negative fd arrives as -1.  An error is noted in out->err: HT_ETOOBIG
 * for too many descriptors, and HT_EINVAL outside of save. */
HT_API void ht_save_fd(ht_actor *self, ht_args *out, int fd);
/** Reads a descriptor of ht_save_fd() in the restore callback of self.  The
 * caller owns it, also if restore fails.  The library closes those that are not
 * read.  After an error, which is noted in in->err, the result is -1. */
HT_API int ht_restore_fd(ht_actor *self, ht_reader *in);
/** Works like ht_read_ref() in the restore callback of self.  If the ref is
 * that of an actor that is carried too, it returns the successor's ref, which
 * can be monitored and linked. */
HT_API ht_ref ht_restore_ref(ht_actor *self, ht_reader *in);
/** Returns, in terminate, whether the actor lives on in another process: in the
 * new one, or in the old one if the upgrade fails.  terminate must then only
 * free the state and close() the descriptors.  A farewell or a shutdown() would
 * reach the connection of the actor that lives on. */
HT_API bool ht_was_carried(const ht_actor *self);
/** Returns the milliseconds until a timer of self fires next, or HT_INFINITE if
 * it does not exist or will not fire again. */
HT_API uint32_t ht_timer_left_ms(ht_actor *self, ht_timer_id timer);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_CARRY_H */
