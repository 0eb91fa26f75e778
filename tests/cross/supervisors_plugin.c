/* SPDX-License-Identifier: Apache-2.0 */
/* supervisors_plugin - the supervisor and the children of supervisors.py, which
 * explains their ids and methods.  The argument is "offer", which offers the
 * children's kind, or "local" or "remote" and then the description of a tree.
 */
#include <fcntl.h>
#include <hardtack/plugin.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHILDREN_MAX 8
#define PATIENCE_MS  600000
#define SHORT_MS     100

/* What a child's spec points to. */
struct plan {
    char args[16];
    ht_remote_spec remote;
};

static const ht_behavior child;
static bool is_remote;
static ht_ref supervisor;

static void trace(const char *what, const char *id)
{
    int fd = open("trace", O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    char word[32];

    (void)!write(fd, word,
                 (size_t)snprintf(word, sizeof(word), "%s%s ", what, id));
    (void)close(fd);
}

/* ---- children ----------------------------------------------------------- */

/* The ids are static, because a child's arg must outlive its spec. */
static char *id_of(char letter)
{
    static char ids[][2] = {"a", "b", "c", "d", "s", "T", "x", "y"};

    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        if (ids[i][0] == letter) {
            return ids[i];
        }
    }
    return NULL;
}

static ht_child_spec plan(struct plan *p, const char *word, bool anywhere)
{
    char *id = id_of(word[0]);
    ht_child_spec spec = {
        .id = id,
        .restart = strstr(word, ":transient") != NULL   ? HT_TRANSIENT
                   : strstr(word, ":temporary") != NULL ? HT_TEMPORARY
                                                        : HT_PERMANENT,
        .shutdown_ms = word[0] == 's' ? SHORT_MS : PATIENCE_MS};
    int len = snprintf(p->args, sizeof(p->args), "{\"id\":\"%c\"}", word[0]);

    p->remote = (ht_remote_spec){.kind = "child",
                                 .name = id,
                                 .args = p->args,
                                 .args_len = (size_t)len,
                                 .timeout_ms = PATIENCE_MS};
    if (anywhere) {
        spec.remote = &p->remote;
    } else {
        spec.actor = (ht_actor_spec){
            .name = id, .behavior = &child, .arg = id, .waits = true};
    }
    return spec;
}

static ht_err start_branch(ht_node *node)
{
    struct plan plans[2];
    const ht_child_spec children[] = {plan(&plans[0], "x", false),
                                      plan(&plans[1], "y", false)};

    return ht_supervisor_start(node,
                               &(ht_supervisor_spec){.name = "branch",
                                                     .children = children,
                                                     .children_count = 2},
                               NULL);
}

static ht_err child_init(ht_actor *self, void *arg)
{
    const ht_bytes args = ht_spawn_args(self);
    char *id = args.len > 7 ? id_of(((const char *)args.data)[7]) : arg;
    char refusal[32];

    if (id == NULL) {
        (void)raise(SIGSEGV);
        return HT_EARGS;
    }
    (void)snprintf(refusal, sizeof(refusal), "refuse-%s", id);
    if (unlink(refusal) == 0) {
        trace("!", id);
        return HT_EIO;
    }
    ht_set_state(self, id);
    trace("+", id);
    return id[0] == 'T' ? start_branch(ht_actor_node(self)) : HT_OK;
}

static ht_err child_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    ht_node *node = ht_actor_node(self);
    ht_reply reply;

    if (strcmp(method, "Crash") == 0) {
        return HT_EIO;
    }
    if (strcmp(method, "Quit") == 0) {
        (void)ht_stop(node, ht_self(self), NULL);
    } else if (strcmp(method, "Resist") == 0) {
        trace("~", ht_state(self));
        (void)!ht_call_wait(node, ht_self(self), "Ping", NULL, 0, HT_INFINITE,
                            &reply);
        ht_reply_fini(&reply);
    } else if (strcmp(method, "Block") == 0) {
        trace("~", ht_state(self));
        (void)usleep(6 * SHORT_MS * 1000);
    } else if (strcmp(method, "Work") == 0) {
        trace("~", ht_state(self));
        if (ht_sleep(self, 6 * SHORT_MS) != HT_OK) {
            return HT_OK;
        }
    } else if (strcmp(method, "Mutiny") == 0 &&
               ht_stop_wait(node, ht_whereis(node, "branch"), NULL,
                            PATIENCE_MS) == HT_OK) {
        trace("stopped", "");
    }
    (void)ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

/* The pause gives whatever does not wait for this end the time to overtake it.
 */
static void child_end(ht_actor *self, const ht_exit *)
{
    (void)usleep(20000);
    trace("-", ht_state(self));
}

static const ht_behavior child = {
    .init = child_init, .handle = child_handle, .terminate = child_end};

/* ---- the driver --------------------------------------------------------- */

static ht_err drive(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    ht_node *node = ht_actor_node(self);
    struct plan added;
    const ht_child_spec spec = plan(&added, "d", is_remote);
    ht_err err = strcmp(method, "Halt") == 0
                     ? ht_stop_wait(node, supervisor, NULL, PATIENCE_MS)
                 : strcmp(method, "Kill") == 0 ? ht_kill(node, supervisor)
                 : strcmp(method, "Add") == 0
                     ? ht_supervisor_add(node, supervisor, &spec)
                 : strcmp(method, "Remove") == 0
                     ? ht_supervisor_remove(node, supervisor, "b")
                     : HT_OK;

    if (err == HT_OK) {
        (void)ht_reply_ok(self, call, NULL, 0);
    }
    return err;
}

static ht_err supervise(ht_node *node, char *words)
{
    static const ht_behavior driver = {.handle = drive};
    struct plan plans[CHILDREN_MAX];
    ht_child_spec children[CHILDREN_MAX];
    ht_supervisor_spec spec = {.period_ms = PATIENCE_MS, .children = children};
    char *rest, *word = strtok_r(words, " ", &rest);
    ht_err err;

    is_remote = strcmp(word, "remote") == 0;
    word = strtok_r(NULL, " ", &rest);
    spec.strategy = strcmp(word, "one_for_all") == 0    ? HT_ONE_FOR_ALL
                    : strcmp(word, "rest_for_one") == 0 ? HT_REST_FOR_ONE
                                                        : HT_ONE_FOR_ONE;
    spec.intensity = (uint32_t)strtoul(strtok_r(NULL, " ", &rest), NULL, 10);
    for (size_t i = 0;
         i < CHILDREN_MAX && (word = strtok_r(NULL, " ", &rest)) != NULL; i++) {
        children[spec.children_count++] = plan(&plans[i], word, is_remote);
    }
    err = ht_supervisor_start(node, &spec, &supervisor);
    return err == HT_OK ? ht_spawn(node,
                                   &(ht_actor_spec){.name = "driver",
                                                    .behavior = &driver,
                                                    .waits = true},
                                   NULL)
                        : err;
}

static ht_err start(ht_node *node, const char *args)
{
    char words[256];

    if (strcmp(args, "offer") == 0) {
        return ht_kind_add(node, &(ht_kind_spec){.name = "child",
                                                 .actor = {.behavior = &child,
                                                           .waits = true}});
    }
    (void)snprintf(words, sizeof(words), "%s", args);
    return supervise(node, words);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "supervisors", start, NULL};
