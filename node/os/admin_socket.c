/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/admin_socket.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define SYSTEM_DIRECTORY "/run/hardtack"
#define SOCKET_NAME      "/hardtack.sock"

static const char *directory_of(const char *variable, const char *otherwise)
{
    const char *value = getenv(variable);

    return value != NULL && value[0] == '/' ? value : otherwise;
}

static const char *usual_directory(void)
{
    return directory_of("XDG_RUNTIME_DIR", SYSTEM_DIRECTORY);
}

static void temporary_directory(char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/hardtack-%lu",
                   directory_of("TMPDIR", "/tmp"), (unsigned long)geteuid());
}

static bool is_private(const char *directory)
{
    struct stat st;

    return lstat(directory, &st) == 0 && S_ISDIR(st.st_mode) &&
           st.st_uid == geteuid() && (st.st_mode & 077) == 0;
}

static const char *socket_in(const char *directory, char *path, size_t len)
{
    (void)snprintf(path, len, "%s" SOCKET_NAME, directory);
    return path;
}

/* Returns whether a process is listening on the socket at `path`.  Does not
 * block if the listen backlog is full. */
static bool is_listening(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    bool listens = false;

    if (fd >= 0 && strlen(path) < sizeof(address.sun_path)) {
        memcpy(address.sun_path, path, strlen(path) + 1);
        listens = connect(fd, (const struct sockaddr *)(const void *)&address,
                          sizeof(address)) == 0 ||
                  errno == EAGAIN;
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return listens;
}

const char *hti_admin_socket_choose(char *path, size_t len)
{
    const char *directory = usual_directory();
    char temporary[PATH_MAX];

    if (access(directory, W_OK) != 0) {
        temporary_directory(temporary);
        directory = temporary;
    }
    if (strlen(socket_in(directory, path, len)) >=
        sizeof((struct sockaddr_un){}.sun_path)) {
        return "the path is too long for a socket";
    }
    if (directory == temporary) {
        if (mkdir(directory, 0700) != 0 && errno != EEXIST) {
            return "the directory cannot be made";
        }
        if (!is_private(directory)) {
            return "the directory is not this user's alone";
        }
        if (access(directory, W_OK) != 0) {
            return "the directory cannot be written";
        }
    }
    return is_listening(path) ? "another node has it" : NULL;
}

const char *hti_admin_socket_find(char *path, size_t len)
{
    char login[40], temporary[PATH_MAX];
    const char *places[4] = {usual_directory(), SYSTEM_DIRECTORY};
    const char *found[4];
    size_t count = 0;

    (void)snprintf(login, sizeof(login), "/run/user/%lu",
                   (unsigned long)geteuid());
    temporary_directory(temporary);
    /* Skip /run/user/UID and the temporary directory if XDG_RUNTIME_DIR points
     * to a custom, writable directory.  A script that sets it that way does not
     * want to reach the user's regular node. */
    if (strcmp(places[0], SYSTEM_DIRECTORY) == 0 ||
        strcmp(places[0], login) == 0 || access(places[0], W_OK) != 0) {
        places[2] = is_private(login) ? login : NULL;
        places[3] = is_private(temporary) ? temporary : NULL;
    }
    for (size_t i = 0; i < 4; i++) {
        if (places[i] != NULL &&
            (i == 0 || strcmp(places[i], places[0]) != 0) &&
            access(socket_in(places[i], path, len), F_OK) == 0) {
            found[count++] = places[i];
        }
    }
    /* If there are several sockets, prefer one that accepts connections.  A
     * killed node leaves a stale socket behind, and we may lack permission for
     * the system-wide node's socket.  Neither should hide the user's own
     * node. */
    for (size_t i = 0; count > 1 && i < count; i++) {
        if (is_listening(socket_in(found[i], path, len))) {
            return path;
        }
    }
    return socket_in(count > 0 ? found[0] : places[0], path, len);
}
