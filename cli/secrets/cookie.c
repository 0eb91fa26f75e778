/* SPDX-License-Identifier: Apache-2.0 */
/* cookie.c - implements `hardtack cookie`, which generates a cookie (the shared
 * secret of a cluster) or checks a file of cookies. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sodium.h>

#include "cli/shell/cli.h"
#include "cli/shell/client.h"
#include "cli/shell/out.h"

#define SECRET_BYTES 32

static struct cookie {
    struct cli cli;
    const char *output;
} given;

static int write_all(int fd, const char *text)
{
    size_t left = strlen(text);

    while (left > 0) {
        ssize_t n = write(fd, text, left);

        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            return -1;
        }
        text += n;
        left -= (size_t)n;
    }
    return 0;
}

/* Writes a secret to a new file with mode 0600.  Refuses to overwrite an
 * existing file, which may hold the only copy of a cookie or key that is still
 * in use. */
static int write_secret(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int saved;

    if (fd < 0 && errno == EEXIST) {
        return cli_fail("%s exists and is not overwritten; remove it first if "
                        "nobody uses it",
                        path);
    }
    if (fd < 0) {
        return cli_fail("cannot make %s: %s", path, strerror(errno));
    }
    /* Set the mode explicitly, since the umask may have removed the owner's
     * permissions. */
    if (fchmod(fd, 0600) != 0 || write_all(fd, text) != 0 || fsync(fd) != 0) {
        saved = errno;
        (void)close(fd);
        (void)unlink(path);
        return cli_fail("cannot write %s: %s", path, strerror(saved));
    }
    (void)close(fd);
    return EXIT_OK;
}

/* Makes standard output private if it is redirected to a regular file.  The
 * shell may have created the file readable by others, and no node would accept
 * such a cookie file. */
static int make_stdout_private(void)
{
    struct stat status;

    if (fstat(STDOUT_FILENO, &status) != 0 || !S_ISREG(status.st_mode) ||
        (status.st_mode & 077u) == 0 || fchmod(STDOUT_FILENO, 0600) == 0) {
        return EXIT_OK;
    }
    return cli_fail("others can read the file that standard output goes to, "
                    "and that cannot be changed: %s",
                    strerror(errno));
}

int cli_make_secret(const char *path)
{
    uint8_t random[SECRET_BYTES];
    char text[2 * SECRET_BYTES + 2];
    int code = path == NULL ? make_stdout_private() : EXIT_OK;

    if (code != EXIT_OK) {
        return code;
    }
    if (sodium_init() < 0) {
        return cli_fail("no source of random numbers");
    }
    randombytes_buf(random, sizeof(random));
    (void)sodium_bin2hex(text, sizeof(text), random, sizeof(random));
    text[sizeof(text) - 2] = '\n';
    text[sizeof(text) - 1] = '\0';
    if (path != NULL) {
        code = write_secret(path, text);
    } else {
        say_value(text, strlen(text));
    }
    sodium_memzero(random, sizeof(random));
    sodium_memzero(text, sizeof(text));
    return code;
}

/* Validates a cookie file by starting a node that does not listen.  This way,
 * the file goes through exactly the same checks as on a real node. */
static int check_cookie(const char *path)
{
    ht_config config = {
        .name = "hardtack-cookie-check",
        .hidden = true,
        .threads = 1,
        .cookie_file = path,
        .log = client_log_nothing,
    };
    ht_node *node = NULL;
    ht_err err = ht_node_start(&config, &node);

    if (err != HT_OK) {
        const char *message_text = ht_start_error();
        return cli_fail("%s", message_text[0] != '\0' ? message_text
                                                      : ht_strerror(err));
    }
    ht_node_free(node);
    say("%s: good\n", path);
    return EXIT_OK;
}

static int check(void *arg)
{
    const struct cookie *in = arg;

    return in->cli.count == 0 || (in->cli.count == 2 && in->output == NULL &&
                                  strcmp(in->cli.arguments[0], "check") == 0)
               ? EXIT_OK
               : cli_usage("expected nothing, --output FILE, or check FILE");
}

static int run(void *arg)
{
    const struct cookie *in = arg;

    return in->cli.count > 0 ? check_cookie(in->cli.arguments[1])
                             : cli_make_secret(in->output);
}

static const ht_setting options[] = {
    {.name = "output",
     .option = "o",
     CLI_OPTION(TEXT, cookie, output),
     .value = "FILE",
     .help = "Write the cookie to a new file that only you can read."},
    {.name = NULL}};

const struct command cookie_commands[] = {
    {.name = "cookie",
     .help = "Generate a cookie for a cluster, or check a cookie file.  A "
             "generated cookie has 256 random bits.  All nodes in a cluster "
             "need the same cookie.  `hardtack cookie check FILE` reports "
             "whether a node would accept the file.",
     .run = run,
     .check = check,
     .in = &given,
     .arguments = "[check FILE]",
     .most = 2,
     .options = options},
    {.name = NULL}};
