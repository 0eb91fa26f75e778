/* SPDX-License-Identifier: Apache-2.0 */
/* spawn.c - starts processes with posix_spawn(), and signals and reaps them
 * through pidfds.  See spawn.h. */
#include "node/subprocess/spawn.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/config/error.h"
#include "node/os/socket.h"
#include "node/subprocess/child/report.h"

#define WAIT_FOR_PIDFD ((idtype_t)3) /* P_PIDFD, which some libcs lack */
#define REPORTS_BYTES  (1024 * 1024)
#define PASSED         (HTI_FD_END - HTI_FD_LINK)

static bool is_hardtack;

void hti_spawn_use_own_program(void)
{
    is_hardtack = true;
}

bool hti_find_program(const char *name, char *buf, size_t len)
{
    const char *at = getenv("PATH");
    struct stat st;

    for (at = at != NULL ? at : "/usr/local/bin:/usr/bin:/bin"; *at != '\0';
         at += strspn(at, ":")) {
        size_t dir_len = strcspn(at, ":");

        if (at[0] == '/' &&
            (size_t)snprintf(buf, len, "%.*s/%s", (int)dir_len, at, name) <
                len &&
            stat(buf, &st) == 0 && S_ISREG(st.st_mode) &&
            access(buf, X_OK) == 0) {
            return true;
        }
        at += dir_len;
    }
    return false;
}

/* ---- the command -------------------------------------------------------- */

struct command {
    char path[PATH_MAX];
    char **argv, **environment;
    char *words; /* storage for the strings in argv */
};

/* Splits `text` into words in place, honoring and removing quotes, and stores
 * pointers to the words in `argv`. */
static ht_err split(char *text, char **argv)
{
    char *to = text, quote = '\0';
    bool in_word = false;

    for (const char *at = text; *at != '\0'; at++) {
        if (quote == '\0' && (*at == ' ' || *at == '\t')) {
            *to++ = '\0';
            in_word = false;
            continue;
        }
        if (!in_word) {
            *argv++ = to;
            in_word = true;
        }
        if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else if (*at == quote) {
            quote = '\0';
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
    return quote == '\0'
               ? HT_OK
               : hti_start_fail(HT_ECONFIG, "a quote in args is not closed");
}

/* Chooses the file to execute.  A program that we hold open is run through its
 * descriptor, any other program or interpreter by its path, and a plugin by the
 * `hardtack` program. */
static ht_err choose_path(struct command *command,
                          const ht_subprocess_spec *spec,
                          const struct hti_code *code)
{
    char *path = command->path;

    if (spec->plugin == NULL && spec->script == NULL &&
        code->not_kept == NULL) {
        (void)snprintf(path, PATH_MAX, "/proc/self/fd/%d", HTI_FD_CODE);
    } else if (spec->plugin == NULL) {
        (void)snprintf(path, PATH_MAX, "%s", spec->program);
    } else if (is_hardtack && access("/proc/self/exe", X_OK) == 0) {
        (void)snprintf(path, PATH_MAX, "/proc/self/exe");
    } else if (!hti_find_program("hardtack", path, PATH_MAX)) {
        return hti_start_fail(HT_ENOENT, "the program hardtack, which runs "
                                         "plugins, is not in PATH");
    }
    return HT_OK;
}

/* Builds the argument vector.  For a Python script, -P prevents modules in the
 * working directory from shadowing Python's own.  The other arguments are
 * explained in bindings/python/hardtack/script.py. */
static ht_err make_argv(struct command *command,
                        const ht_subprocess_spec *spec,
                        const struct hti_code *code)
{
    const char *const python[] = {"-P",
                                  "-m",
                                  "hardtack",
                                  "run",
                                  code->not_kept == NULL ? "6" : "-",
                                  spec->script};
    size_t before =
        spec->script != NULL ? sizeof(python) / sizeof(python[0]) : 0;
    bool is_plugin = spec->plugin != NULL;

    static_assert(HTI_FD_CODE == 6, "the command names another descriptor");
    if (asprintf(&command->words, "%s%s", is_plugin ? HTI_RUN_PLUGIN " " : "",
                 is_plugin ? spec->name : spec->args) < 0) {
        command->words = NULL;
        return HT_ENOMEM;
    }
    command->argv =
        calloc(strlen(command->words) / 2 + 3 + before, sizeof(char *));
    if (command->argv == NULL) {
        return HT_ENOMEM;
    }
    command->argv[0] = (char *)(is_plugin ? "hardtack" : spec->program);
    memcpy((void *)(command->argv + 1), (const void *)python,
           before * sizeof(char *));
    return split(command->words, command->argv + 1 + before);
}

static bool sets_variable(const char *entry, const char *variable)
{
    return variable != NULL &&
           strncmp(entry, variable, strlen(variable)) == 0 &&
           entry[strlen(variable)] == '=';
}

/* Builds the child's environment from ours, adding the variable that marks it
 * as a subprocess.  We leave out `secret`, and also NOTIFY_SOCKET, because only
 * the parent should talk to the service manager. */
static ht_err make_environment(struct command *command, const char *secret)
{
    size_t count = 0, kept = 0;

    static_assert(HTI_FD_LINK == 3, "the variable names another descriptor");
    while (environ != NULL && environ[count] != NULL) {
        count++;
    }
    command->environment = calloc(count + 2, sizeof(char *));
    if (command->environment == NULL) {
        return HT_ENOMEM;
    }
    for (size_t i = 0; i < count; i++) {
        if (!sets_variable(environ[i], secret) &&
            !sets_variable(environ[i], "NOTIFY_SOCKET") &&
            !sets_variable(environ[i], HTI_PARENT_FD_VARIABLE)) {
            command->environment[kept++] = environ[i];
        }
    }
    command->environment[kept] = (char *)HTI_PARENT_FD_VARIABLE "=3";
    return HT_OK;
}

/* ---- the descriptors ---------------------------------------------------- */

/* Adds actions that close all descriptors from HTI_FD_END up in the child.  The
 * program's own libraries may have opened files without O_CLOEXEC. */
static int close_the_rest(posix_spawn_file_actions_t *actions)
{
#if defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 234
    return posix_spawn_file_actions_addclosefrom_np(actions, HTI_FD_END);
#else
    DIR *dir = opendir("/proc/self/fd");
    const struct dirent *entry;
    int code = 0;

    while (code == 0 && dir != NULL && (entry = readdir(dir)) != NULL) {
        int fd = (int)strtol(entry->d_name, NULL, 10);

        if (fd >= HTI_FD_END) {
            code = posix_spawn_file_actions_addclose(actions, fd);
        }
    }
    if (dir != NULL) {
        (void)closedir(dir);
    }
    return code;
#endif
}

/* Adds the actions that set up the child's descriptors.  Each passed descriptor
 * is first duplicated to a number above the target range, so that one dup2()
 * cannot overwrite the source of a later one.  Standard input is redirected
 * from /dev/null, because a process outside the terminal's foreground group
 * would be stopped if it read from the terminal. */
static int add_actions(posix_spawn_file_actions_t *actions,
                       const int passed[PASSED],
                       int copies[PASSED])
{
    int code = posix_spawn_file_actions_addopen(actions, STDIN_FILENO,
                                                "/dev/null", O_RDONLY, 0);

    for (int i = 0; code == 0 && i < PASSED; i++) {
        copies[i] = fcntl(passed[i], F_DUPFD_CLOEXEC, HTI_FD_END);
        code = copies[i] < 0 ? errno
                             : posix_spawn_file_actions_adddup2(
                                   actions, copies[i], HTI_FD_LINK + i);
    }
    return code == 0 ? close_the_rest(actions) : code;
}

static void close_if_open(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
}

/* Spawns the command in a process group of its own, so that Ctrl-C reaches only
 * the parent.  Returns 0 or an errno value. */
static int
run(const struct command *command, const int passed[PASSED], pid_t *ret_pid)
{
    int copies[PASSED] = {-1, -1, -1, -1};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t none, all;
    int code;

    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attr);
    (void)posix_spawnattr_setsigmask(&attr, &none);
    (void)posix_spawnattr_setsigdefault(&attr, &all);
    (void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF |
                                              POSIX_SPAWN_SETPGROUP);
    code = add_actions(&actions, passed, copies);
    if (code == 0) {
        code = posix_spawn(ret_pid, command->path, &actions, &attr,
                           command->argv, command->environment);
    }
    for (int i = 0; i < PASSED; i++) {
        close_if_open(copies[i]);
    }
    (void)posix_spawnattr_destroy(&attr);
    (void)posix_spawn_file_actions_destroy(&actions);
    return code;
}

/* Opens a pidfd for the process, and arranges for the kernel to kill its
 * process group when the write end of the lifeline pipe is closed.
 * PR_SET_PDEATHSIG is unsuitable, because it fires as soon as the spawning
 * thread exits.  Returns 0 or an errno value. */
static int arm_lifeline(struct hti_spawned *spawned, int lifeline)
{
    int code;

    spawned->pid_fd = (int)syscall(SYS_pidfd_open, spawned->pid, 0);
    if (spawned->pid_fd >= 0 && fcntl(lifeline, F_SETSIG, SIGKILL) == 0 &&
        fcntl(lifeline, F_SETOWN, -spawned->pid) == 0 &&
        fcntl(lifeline, F_SETFL, O_ASYNC) == 0) {
        return 0;
    }
    code = errno;
    if (code != ESRCH) { /* ESRCH: the program has already reaped it */
        (void)kill(-spawned->pid, SIGKILL);
        (void)waitpid(spawned->pid, NULL, 0);
    }
    return code;
}

/* Creates the report pipe and the lifeline pipe, and spawns the command. */
static ht_err run_with_pipes(const struct command *command,
                             int link,
                             int code_fd,
                             struct hti_spawned *spawned)
{
    int reports[2] = {-1, -1}, lifeline[2] = {-1, -1};
    int code = pipe2(reports, O_CLOEXEC | O_NONBLOCK) == 0 &&
                       pipe2(lifeline, O_CLOEXEC) == 0
                   ? 0
                   : errno;

    *spawned = (struct hti_spawned){.pid_fd = -1,
                                    .reports = hti_fd_mark(reports[0]),
                                    .lifeline = hti_fd_mark(lifeline[1])};
    if (code == 0) {
        (void)fcntl(reports[0], F_SETPIPE_SZ, REPORTS_BYTES);
        code = run(command, (int[]){link, reports[1], lifeline[0], code_fd},
                   &spawned->pid);
    }
    if (code == 0) {
        code = arm_lifeline(spawned, lifeline[0]);
    }
    close_if_open(reports[1]);
    close_if_open(lifeline[0]);
    if (code != 0) {
        hti_spawned_close(spawned);
        return hti_start_fail(HT_EIO, "cannot run %s: %s", command->argv[0],
                              code == ENOENT
                                  ? "it, or its interpreter, does not exist"
                                  : strerror(code));
    }
    return HT_OK;
}

/* Checks that the pidfd system calls are available.  Old kernels lack them, and
 * a container's seccomp filter may forbid them.  Other errors, such as running
 * out of descriptors, are ignored here and reported where they occur. */
static ht_err check_system_calls(void)
{
    int fd = (int)syscall(SYS_pidfd_open, getpid(), 0);
    int code = fd >= 0 && syscall(SYS_pidfd_send_signal, fd, 0, NULL, 0) == 0
                   ? 0
                   : errno;

    close_if_open(fd);
    if (code != ENOSYS && code != EPERM && code != EACCES) {
        return HT_OK;
    }
    return hti_start_fail(HT_EIO,
                          "the system call %s fails: %s; subprocesses need "
                          "Linux 5.4, and a seccomp profile that allows "
                          "pidfd_open and pidfd_send_signal",
                          fd < 0 ? "pidfd_open" : "pidfd_send_signal",
                          strerror(code));
}

ht_err hti_spawn(const ht_subprocess_spec *spec,
                 const struct hti_code *code,
                 int link,
                 const char *secret,
                 struct hti_spawned *ret_spawned)
{
    struct command command = {.argv = NULL};
    ht_err err = check_system_calls();

    if (err == HT_OK) {
        err = choose_path(&command, spec, code);
    }
    if (err == HT_OK) {
        err = make_argv(&command, spec, code);
    }
    if (err == HT_OK) {
        err = make_environment(&command, secret);
    }
    if (err == HT_OK) {
        err = run_with_pipes(&command, link, code->fd, ret_spawned);
    }
    free((void *)command.argv);
    free((void *)command.environment);
    free(command.words);
    return err == HT_ENOMEM ? hti_start_fail(err, "%s", ht_strerror(err)) : err;
}

/* ---- signalling and reaping ---------------------------------------------- */

/* Signals the process through its pidfd.  If the signal is SIGKILL, it is sent
 * to the process group as well.  We can signal the group by its id, because
 * that id is not reused until this process has been reaped. */
void hti_spawned_signal(const struct hti_spawned *spawned, int number)
{
    if (syscall(SYS_pidfd_send_signal, spawned->pid_fd, number, NULL, 0) == 0 &&
        number == SIGKILL) {
        (void)kill(-spawned->pid, SIGKILL);
    }
}

/* Kills the process group and waits for the process.  If the parent program
 * ignores SIGCHLD or reaps all children itself, the exit status is lost, and we
 * report it as 0. */
void hti_spawned_reap(const struct hti_spawned *spawned,
                      int *ret_signal,
                      int *ret_status)
{
    siginfo_t info = {.si_code = CLD_EXITED};
    int result;

    hti_spawned_signal(spawned, SIGKILL);
    do {
        result = waitid(WAIT_FOR_PIDFD, (id_t)spawned->pid_fd, &info, WEXITED);
    } while (result != 0 && errno == EINTR);
    /* As pid 1 of a container, we inherit the orphaned members of the group, so
     * reap those too. */
    while (getpid() == 1 &&
           (waitpid(-spawned->pid, NULL, 0) > 0 || errno == EINTR)) {
    }
    *ret_signal =
        result == 0 && info.si_code != CLD_EXITED ? info.si_status : 0;
    *ret_status =
        result == 0 && info.si_code == CLD_EXITED ? info.si_status : 0;
}

void hti_spawned_close(struct hti_spawned *spawned)
{
    close_if_open(spawned->pid_fd);
    close_if_open(spawned->reports);
    close_if_open(spawned->lifeline);
}
