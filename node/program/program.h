/* SPDX-License-Identifier: Apache-2.0 */
/* program.h - declares the state of ht_run(), the function that runs a node as
 * a daemon together with its parts.  A part (ht_part) is a component such as
 * the HTTP gateway or the key-value store.  These files implement ht_run():
 *
 *   program.c   starts, drains and stops the node and its parts
 *   signals.c   handles SIGTERM, SIGINT and SIGHUP, and limits a stop's time
 *   crash.c     logs where the process has crashed
 *   ready.c     chooses the admin socket, and reports that the node is ready
 *   reload.c    reads the configuration again after SIGHUP
 *
 * Thread: the caller of ht_run(), unless a comment says otherwise. */
#ifndef HTI_NODE_PROGRAM_PROGRAM_H
#define HTI_NODE_PROGRAM_PROGRAM_H

#include <signal.h>

#include "node/config/file.h"
#include "node/program/logger.h"

struct hti_program {
    /* The configuration at the start, owned by the caller. */
    ht_config_file *file;
    /* The configuration of the latest reload, or NULL. */
    ht_config_file *again;
    const ht_config *config;        /* the node's, as it was at the start */
    const struct hti_node_file *at; /* the node's settings in file */
    struct hti_logger *logger;
    ht_node *node;
    /* the state of each running part, in the order of the file */
    void **states;
    size_t started;
    char socket[300];        /* the path of the admin socket; "": none */
    _Atomic bool has_socket; /* the node has bound it; any thread reads this */
    struct hti_signals *signals; /* NULL after ht_program_start() */
    uint64_t ready_by_ms; /* after this time it waits no longer for its peers */
    /* It leaves the admin socket, the port file, ready_fd and the service
     * manager to its parent. */
    bool is_subprocess;
    bool announced; /* it has reported that it is ready */
    /* the level at which it has logged why it is not ready, or 0 */
    ht_log_level fault_logged;
};

/* Implements ht_run().  last, which may be NULL, is called when the node has
 * ended, and its time counts against the time limit of the stop. */
HT_MUSTUSE ht_err hti_program_run(ht_config_file *file, void (*last)(void));

/* Catches the signals, and unblocks them in this thread.  From the first
 * SIGTERM or SIGINT on, the process has drain_ms to call
 * hti_program_release_signals().  HT_EIO, HT_ENOMEM. */
HT_MUSTUSE ht_err hti_program_catch_signals(struct hti_program *program,
                                            uint32_t drain_ms);
/* Installs the handlers again, in case a part has replaced them. */
void hti_program_keep_signals(void);
/* Restores the handlers and the mask. */
void hti_program_release_signals(struct hti_program *program);
/* Fills set with the signals that hti_program_catch_signals() catches. */
void hti_program_signal_set(sigset_t *set);
/* Waits for at most timeout_ms.  Returns SIGTERM, SIGINT, SIGHUP or 0. */
int hti_program_next_signal(struct hti_program *program, uint32_t timeout_ms);

/* Installs handlers that log a crash to the program's log before the process
 * ends.  A signal for which the program has installed a handler is left alone.
 * If program is NULL, the handlers are removed. */
void hti_program_report_crashes(const struct hti_program *program);

/* Starts those of the first count parts that do not run yet.  Simulations call
 * this function and the next two as well, so the three use only the members
 * file, node and states. */
HT_MUSTUSE ht_err hti_program_start_parts(struct hti_program *program,
                                          size_t count);
/* Leaves the cluster, lets the parts hand over, and drains the node. */
ht_err hti_program_drain(struct hti_program *program);
void hti_program_stop_parts(struct hti_program *program);

/* Logs a line of the program itself, as hti_log() does. */
void hti_program_log(const struct hti_program *program,
                     ht_log_level level,
                     const char *id,
                     const char *format,
                     ...) __attribute__((format(printf, 4, 5)));

/* Makes a relative path absolute.  Returns buf. */
const char *hti_absolute(const char *path, char *buf, size_t len);
/* Chooses the path of the admin socket, program->socket. */
void hti_program_choose_socket(struct hti_program *program);

/* Returns HT_ECONFIG if the setting ready_fd is not a writable descriptor. */
HT_MUSTUSE ht_err hti_program_check_fd(const struct hti_program *program);
/* Whether the node has tried to reach each peer, and its parts can work.  text
 * gets the parts' key=value pairs. */
bool hti_program_is_ready(const struct hti_program *program,
                          char *text,
                          size_t len);
/* Writes the port file and the line for ready_fd, and tells the service
 * manager. */
HT_MUSTUSE ht_err hti_program_tell_ready(struct hti_program *program,
                                         const char *text);
void hti_program_remove_port_file(const struct hti_program *program);
/* Sends one or more lines NAME=VALUE to the service manager, if there is one;
 * see sd_notify(3). */
void hti_program_notify(const struct hti_program *program, const char *lines);

/* Logs the warnings of program->file. */
void hti_program_warn(const struct hti_program *program);
/* Reads the configuration again, and applies what can change while the node
 * runs.  If the file is invalid, the error is logged and nothing changes. */
ht_err hti_program_reload(struct hti_program *program);

#endif /* HTI_NODE_PROGRAM_PROGRAM_H */
