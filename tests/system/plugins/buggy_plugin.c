/* SPDX-License-Identifier: Apache-2.0 */
/* buggy_plugin - an actor, "buggy", whose methods do what real handlers do to
 * their process:
 *
 *   Null      writes through a null pointer
 *   Abort     calls abort()
 *   Overflow  recurses without an end
 *   Job       writes through a null pointer in a job of ht_block()
 *   Hang      never returns
 *   Spawn     starts a program, and answers with the signal that ended it
 *   Fork      the same for a child of fork() that does not call exec()
 *
 * "patient" is the same actor on a stack of its own.  With the argument "start"
 * or "stop", that function of the plugin never returns.  With "overflow", its
 * start function recurses without an end. */
#include <hardtack/plugin.h>

#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static int *volatile nowhere;
static volatile bool goes_on = true;
static bool hangs_at_stop;

static void hang(void)
{
    (void)fputs("buggy hangs\n", stderr);
    while (goes_on) {
        (void)pause();
    }
}

static __attribute__((noinline)) void write_to_nowhere(void *)
{
    *nowhere = 1;
}

static __attribute__((noinline)) int recurse(volatile const char *outer)
{
    volatile char room[256] = {*outer};

    return goes_on ? recurse(room) + room[0] : 0;
}

static void job_done(ht_actor *, void *)
{
}

static ht_err end_child(ht_actor *self, ht_call call, pid_t child, int number)
{
    char text[16];
    int status = 0;

    if (child <= 0 || kill(child, number) != 0 ||
        waitpid(child, &status, 0) != child) {
        return HT_EIO;
    }
    (void)snprintf(text, sizeof(text), "%d",
                   WIFSIGNALED(status) ? WTERMSIG(status) : 0);
    return ht_reply_ok(self, call, text, strlen(text));
}

/* The child ends by itself if it ignores the signal. */
static pid_t start_child(bool runs_program)
{
    char name[] = "sleep", seconds[] = "20";
    pid_t child = -1;

    if (runs_program) {
        (void)posix_spawnp(&child, name, NULL, NULL,
                           (char *[]){name, seconds, NULL}, environ);
    } else if ((child = fork()) == 0) {
        (void)sleep(20);
        _exit(0);
    }
    return child;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    ht_bytes args = ht_msg_args(msg);

    if (strcmp(method, "Null") == 0) {
        write_to_nowhere(NULL);
    } else if (strcmp(method, "Abort") == 0) {
        abort();
    } else if (strcmp(method, "Overflow") == 0) {
        return recurse("");
    } else if (strcmp(method, "Job") == 0) {
        return ht_block(self, write_to_nowhere, job_done, NULL, NULL);
    } else if (strcmp(method, "Hang") == 0) {
        hang();
    } else if (args.len == 1) {
        return end_child(self, call, start_child(strcmp(method, "Spawn") == 0),
                         *(const uint8_t *)args.data);
    }
    return HT_ENOVARIANT;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior behavior = {.handle = handle};
    ht_actor_spec plain = {.behavior = &behavior, .name = "buggy"};
    ht_actor_spec waiting = {
        .behavior = &behavior, .name = "patient", .waits = true};
    ht_err err = ht_spawn(node, &plain, NULL);

    hangs_at_stop = strcmp(args, "stop") == 0;
    if (strcmp(args, "start") == 0) {
        hang();
    }
    if (strcmp(args, "overflow") == 0) {
        return recurse("");
    }
    return err == HT_OK ? ht_spawn(node, &waiting, NULL) : err;
}

static void stop(void)
{
    if (hangs_at_stop) {
        hang();
    }
}

HT_PLUGIN = {HT_PLUGIN_ABI, "buggy", start, stop};
