/* SPDX-License-Identifier: Apache-2.0 */
/* spawn.h - starts and reaps the operating system's process for a subprocess.
 * It uses neither fork() nor SIGCHLD, so it disturbs no other thread and no
 * other child of the program.  It needs Linux 5.4.
 *
 * Thread: any. */
#ifndef HTI_NODE_SUBPROCESS_SPAWN_H
#define HTI_NODE_SUBPROCESS_SPAWN_H

#include <hardtack/subprocess.h>
#include <sys/types.h>

#include "node/subprocess/code.h"

/* The word after `hardtack` with which a parent runs a plugin. */
#define HTI_RUN_PLUGIN "subprocess"

struct hti_spawned {
    pid_t pid;    /* and the id of its process group */
    int pid_fd;   /* becomes readable when the process has ended */
    int reports;  /* the reading end, which does not block */
    int lifeline; /* closing it kills the process group */
};

/* Starts the plugin or the program, and passes it `link`.  The environment
 * variable `secret`, which may be NULL, is not passed on.  Returns HT_ECONFIG,
 * HT_ENOENT, HT_EIO or HT_ENOMEM, with the reason in ht_start_error(). */
HT_MUSTUSE ht_err hti_spawn(const ht_subprocess_spec *spec,
                            const struct hti_code *code,
                            int link,
                            const char *secret,
                            struct hti_spawned *ret_spawned);
/* Sends a signal to the process itself, and SIGKILL to its whole group. */
void hti_spawned_signal(const struct hti_spawned *spawned, int number);
/* Kills the process group, waits for the process, and tells the signal that has
 * ended it, or else 0 and its exit status. */
void hti_spawned_reap(const struct hti_spawned *spawned,
                      int *ret_signal,
                      int *ret_status);
void hti_spawned_close(struct hti_spawned *spawned);

/* Looks a program up in PATH.  Returns false if it is not there. */
bool hti_find_program(const char *name, char *buf, size_t len);
/* The program `hardtack` calls this to say that it can run plugins itself. */
void hti_spawn_use_own_program(void);

#endif /* HTI_NODE_SUBPROCESS_SPAWN_H */
