/* SPDX-License-Identifier: Apache-2.0 */
/* init.c - acts as the init process (PID 1) when `hardtack start` is the first
 * process in a container.
 *
 * PID 1 inherits every orphaned process and must reap it (pid_namespaces(7)).
 * The node cannot do this itself, because it would also collect the exit
 * statuses that its plugins are waiting for, in system() for example.  PID 1
 * therefore runs the node as its child.  From then on it only reaps children
 * and forwards signals, and it exits when the node does. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/shell/cli.h"

/* If close_range() is unavailable, only descriptors below this number are
 * closed. */
#define USUAL_DESCRIPTORS 1024

/* Wipes the init process's environment and closes its descriptors.  The node
 * erases the cookie from its own environment, and closes ready_fd so that the
 * reader sees end-of-file.  Neither would have the intended effect if this
 * process kept a copy. */
static void wipe_environment_and_fds(void)
{
    for (char **entry = environ; entry != NULL && *entry != NULL; entry++) {
        explicit_bzero(*entry, strlen(*entry));
    }
#ifdef SYS_close_range
    if (syscall(SYS_close_range, 0u, ~0u, 0u) == 0) {
        return;
    }
#endif
    for (int fd = 0; fd < USUAL_DESCRIPTORS; fd++) {
        (void)close(fd);
    }
}

/* Reaps all terminated children.  If the node is one of them, exits with the
 * node's status.  PID 1 cannot die from a signal, so if the node did, we exit
 * with 128 plus the signal number, as a shell does. */
static void reap(pid_t node)
{
    int status;
    pid_t ended;

    while ((ended = waitpid(-1, &status, WNOHANG)) > 0) {
        if (ended == node) {
            _exit(WIFEXITED(status) ? WEXITSTATUS(status)
                                    : 128 + WTERMSIG(status));
        }
    }
}

/* Returns whether the node has also received this signal, in which case we must
 * not forward it.  The terminal sends Ctrl-C to both processes, and a second
 * SIGINT would terminate the node without letting it drain. */
static bool has_reached_node(const siginfo_t *info)
{
    return info->si_code == SI_KERNEL && info->si_signo != SIGHUP;
}

/* Runs the init process's main loop, which reaps children and forwards signals
 * to the node. */
[[noreturn]] static void run_init_loop(pid_t node, const sigset_t *all)
{
    siginfo_t info;

    wipe_environment_and_fds();
    for (;;) {
        int number = sigwaitinfo(all, &info);

        if (number == SIGCHLD) {
            reap(node);
        } else if (number > 0 && !has_reached_node(&info)) {
            (void)kill(node, number);
        }
    }
}

int become_init_if_pid1(void)
{
    sigset_t all, before;
    pid_t node;
    int code;

    if (getpid() != 1) {
        return EXIT_OK;
    }
    /* If SIGCHLD were ignored, we would not notice when the node exits. */
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    node = fork();
    code = errno;
    if (node > 0) {
        run_init_loop(node, &all);
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return node == 0 ? EXIT_OK
                     : cli_fail("cannot start a process for the node: %s",
                                strerror(code));
}
