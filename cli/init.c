/* SPDX-License-Identifier: Apache-2.0 */
/* init.c - does the work of process 1 when `hardtack start` is the first
 * process of a container.
 *
 * That process inherits every orphan, and must reap it (pid_namespaces(7)).
 * The node cannot do that itself, because it would also take the exit statuses
 * for which its plugins wait, as in system().  So process 1 starts the node as
 * its child, and then only reaps, passes signals on, and ends with the node. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/shell/cli.h"

/* Without close_range(), only the descriptors below this are closed. */
#define USUAL_DESCRIPTORS 1024

/* The node overwrites the cookie in its own environment, and closes ready_fd so
 * that the reader sees its end.  A copy here would undo both. */
static void keep_nothing(void)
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

/* Process 1 cannot end by a signal, so it reports one as a shell does. */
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

/* The terminal sends Ctrl-C to the node too.  A second SIGINT would end the
 * node without its drain. */
static bool has_reached_node(const siginfo_t *info)
{
    return info->si_code == SI_KERNEL && info->si_signo != SIGHUP;
}

static _Noreturn void serve(pid_t node, const sigset_t *all)
{
    siginfo_t info;

    keep_nothing();
    for (;;) {
        int number = sigwaitinfo(all, &info);

        if (number == SIGCHLD) {
            reap(node);
        } else if (number > 0 && !has_reached_node(&info)) {
            (void)kill(node, number);
        }
    }
}

int init_if_first(void)
{
    sigset_t all, before;
    pid_t node;
    int code;

    if (getpid() != 1) {
        return EXIT_OK;
    }
    /* If SIGCHLD were ignored, the end of the node would go unnoticed. */
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    node = fork();
    code = errno;
    if (node > 0) {
        serve(node, &all);
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return node == 0 ? EXIT_OK
                     : cli_fail("cannot start a process for the node: %s",
                                strerror(code));
}
