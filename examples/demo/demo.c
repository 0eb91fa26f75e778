/* SPDX-License-Identifier: Apache-2.0 */
/* demo.c - three processes form a cluster, which survives when one of them is
 * killed.
 *
 * `make demo` builds and runs this program.  It forks two nodes, beta and
 * gamma, and then becomes a third node, alpha, which runs each step of the demo
 * and checks the result. */
#include <hardtack.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

enum { COOKIE_BYTES = 32, TEXT_BYTES = 80, PATIENCE_MS = 60000 };

struct cookie {
    char text[2 * COOKIE_BYTES + 1];
};

/* A node that runs in a child process. */
struct peer {
    pid_t pid;
    char name[TEXT_BYTES];
    char address[TEXT_BYTES];
};

static const ht_connect_opts patiently = {.timeout_ms = PATIENCE_MS};

static void check(bool holds, const char *expected)
{
    if (!holds) {
        fprintf(stderr, "demo: this check has failed: %s\n", expected);
        exit(1);
    }
}

static void must(ht_err err, const char *action)
{
    if (err != HT_OK) {
        fprintf(stderr, "demo: cannot %s: %s\n", action, ht_explain(NULL, err));
        exit(1);
    }
}

/* ---- the actors --------------------------------------------------------- */

/* Handles the messages of a sailor actor.  Where returns the name of its node,
 * News saves a text as its state, and Recall returns that text. */
static ht_err sailor_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    const char *node = ht_node_name(ht_actor_node(self));
    ht_bytes args = ht_msg_args(msg);
    char *news = ht_state(self);

    if (strcmp(method, "Where") == 0)
        ht_reply_ok(self, call, node, strlen(node));
    else if (strcmp(method, "News") == 0)
        snprintf(news, TEXT_BYTES, "%.*s", (int)args.len,
                 (const char *)args.data);
    else if (strcmp(method, "Recall") == 0)
        ht_reply_ok(self, call, news, strlen(news));
    else
        return HT_ENOVARIANT;
    return HT_OK;
}

static ht_err sailor_init(ht_actor *self, void *group)
{
    ht_set_state(self, calloc(1, TEXT_BYTES));
    if (ht_state(self) == NULL)
        return HT_ENOMEM;
    return ht_group_join(ht_actor_node(self), NULL, group, ht_self(self));
}

static void sailor_terminate(ht_actor *self, const ht_exit *why)
{
    (void)why;
    free(ht_state(self));
}

static const ht_behavior sailor = {.init = sailor_init,
                                   .handle = sailor_handle,
                                   .terminate = sailor_terminate};
static char crew[] = "crew", lookouts[] = "lookouts"; /* group names */

/* ---- the nodes ---------------------------------------------------------- */

static struct cookie random_cookie(void)
{
    unsigned char bytes[COOKIE_BYTES];
    struct cookie cookie;

    check(getentropy(bytes, sizeof(bytes)) == 0, "the system has random bytes");
    for (size_t i = 0; i < sizeof(bytes); i++)
        snprintf(cookie.text + 2 * i, 3, "%02x", bytes[i]);
    return cookie;
}

static ht_node *start_node(const char *name, struct cookie cookie)
{
    ht_listener_config local = {.address = "127.0.0.1", .port = HT_PORT_ANY};
    ht_config config = {.name = name,
                        .hostname = "demo",
                        .cookie = cookie.text,
                        .listeners = &local,
                        .listeners_count = 1,
                        .log_level = HT_LOG_ERROR};
    ht_node *node = NULL;

    must(ht_node_start(&config, &node), "start a node");
    return node;
}

/* Sets up beta or gamma.  Spawns a sailor in the "crew" group, and registers
 * the "lookout" kind so that other nodes can spawn lookouts on this node. */
static void add_actors(ht_node *node)
{
    ht_actor_spec spec = {.name = "sailor", .behavior = &sailor, .arg = crew};
    ht_kind_spec kind = {.name = "lookout",
                         .actor = {.behavior = &sailor, .arg = lookouts}};
    ht_ref ref;

    must(ht_spawn(node, &spec, &ref), "spawn the sailor");
    must(ht_kind_add(node, &kind), "offer the kind");
}

/* Starts a node in a child process, and returns when it is ready.  The node
 * connects to `other`, unless that is NULL. */
static struct peer
fork_peer(const char *name, struct cookie cookie, const struct peer *other)
{
    struct peer peer = {0};
    int ready[2], port;

    check(pipe(ready) == 0, "there is a free descriptor");
    peer.pid = fork();
    check(peer.pid >= 0, "a process starts");
    if (peer.pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* Die when the demo exits. */
        close(ready[0]);
        ht_node *node = start_node(name, cookie);

        add_actors(node);
        if (other != NULL)
            must(ht_connect_wait(node, other->address, &patiently), "connect");
        port = ht_node_port(node);
        check(write(ready[1], &port, sizeof(port)) > 0, "alpha gets the port");
        exit(ht_node_run(node) != HT_OK);
    }
    close(ready[1]);
    check(read(ready[0], &port, sizeof(port)) > 0, "the node is ready");
    close(ready[0]);
    snprintf(peer.name, sizeof(peer.name), "%s@demo", name);
    snprintf(peer.address, sizeof(peer.address), "127.0.0.1:%d", port);
    return peer;
}

static void kill_peer(const struct peer *peer)
{
    kill(peer->pid, SIGKILL);
    waitpid(peer->pid, NULL, 0);
}

/* ---- what alpha does ---------------------------------------------------- */

static void
expect_reply(ht_node *node, ht_dest to, const char *method, const char *text)
{
    ht_reply reply = {0};

    to.timeout_ms = PATIENCE_MS;
    must(ht_ask_wait(node, &to, method, NULL, 0, &reply), "call an actor");
    check(reply.len == strlen(text) && memcmp(reply.data, text, reply.len) == 0,
          "the reply is right");
    ht_reply_fini(&reply);
}

static const ht_event *await_event(ht_actor *self, ht_event_kind kind)
{
    ht_received got;

    do
        must(ht_receive_any(self, PATIENCE_MS, &got), "receive an event");
    while (got.event == NULL || got.event->kind != kind);
    return got.event;
}

static ht_ref await_lookout(ht_actor *self)
{
    ht_ref lookout;

    must(ht_group_follow(self, NULL, lookouts), "follow the group");
    lookout = await_event(self, HT_EVENT_GROUP)->u.group.refs[0];
    ht_group_demonitor(self, NULL, lookouts);
    return lookout;
}

static void show_link(const ht_peer_info *info, void *arg)
{
    (void)arg;
    check(strcmp(info->encryption, "cookie") == 0, "the link is encrypted");
    printf("   Alpha has an encrypted link to %s at %s.\n", info->name,
           info->address);
}

static void connect_all(ht_node *node, const struct peer peers[2])
{
    puts("1. Three processes share a secret cookie, and connect.");
    for (int i = 0; i < 2; i++)
        must(ht_connect_wait(node, peers[i].address, &patiently), "connect");
    ht_peer_each(node, show_link, NULL);
}

static void call_by_name(ht_node *node, const struct peer peers[2])
{
    puts("\n2. Alpha calls the actor \"sailor\" on each of the others.");
    for (int i = 0; i < 2; i++) {
        ht_dest to = {.node = peers[i].name, .name = "sailor"};

        expect_reply(node, to, "Where", peers[i].name);
        printf("   A sailor answers from %s.\n", peers[i].name);
    }
}

static void cast_to_group(ht_node *node, const struct peer peers[2])
{
    const char *news = "Land in sight";
    ht_dest everybody = {.group = crew, .all = true};

    puts("\n3. Alpha casts one message to the whole group \"crew\".");
    must(ht_cast_to(node, &everybody, "News", news, strlen(news)), "cast");
    /* Messages from one sender stay in order, so these calls arrive after the
     * cast. */
    for (int i = 0; i < 2; i++) {
        ht_dest to = {.node = peers[i].name, .name = "sailor"};

        expect_reply(node, to, "Recall", news);
        printf("   The sailor on %s has heard \"%s\".\n", peers[i].name, news);
    }
}

/* Starts a supervised actor on one of the peers, kills that peer, and checks
 * that the actor is restarted on the other one.  Returns the surviving peer. */
static const struct peer *survive_a_kill(ht_node *node,
                                         const struct peer peers[2])
{
    ht_remote_spec anywhere = {.kind = "lookout", .name = "lookout"};
    ht_child_spec child = {.remote = &anywhere};
    ht_supervisor_spec supervisor = {.children = &child, .children_count = 1};
    ht_monitor_id monitor;
    ht_actor *self = NULL;

    puts("\n4. A supervisor on alpha keeps a lookout running on another node.");
    must(ht_attach(node, NULL, &self), "give this thread a mailbox");
    must(ht_supervisor_start(node, &supervisor, NULL), "start the supervisor");
    ht_ref lookout = await_lookout(self);
    int host = strcmp(ht_ref_node_name(node, lookout), peers[1].name) == 0;
    const struct peer *victim = &peers[host], *survivor = &peers[1 - host];

    must(ht_monitor(self, lookout, &monitor), "monitor the lookout");
    expect_reply(node, (ht_dest){.ref = lookout}, "Where", victim->name);
    printf("   The lookout runs on %s.  We kill that process.\n", victim->name);
    kill_peer(victim);

    const ht_event *down = await_event(self, HT_EVENT_DOWN);

    check(down->u.down.why.kind == HT_EXIT_NOCONNECTION, "the node is lost");
    check(ht_group_members(node, NULL, crew, NULL, 0) == 1, "the crew shrinks");
    puts("   A monitor reports the loss, and the crew has one member left.");

    lookout = await_lookout(self);
    expect_reply(node, (ht_dest){.ref = lookout}, "Where", survivor->name);
    printf("   The lookout is back, and answers from %s.\n", survivor->name);
    ht_detach(self);
    return survivor;
}

static void try_a_wrong_cookie(const struct peer *peer)
{
    ht_node *stranger = start_node("stranger", random_cookie());

    puts("\n5. A node with another cookie tries to join.");
    check(ht_connect_wait(stranger, peer->address, &patiently) == HT_EAUTH,
          "the wrong cookie is refused");
    printf("   It is refused: %s\n", ht_explain(stranger, HT_EAUTH));
    ht_node_free(stranger);
}

int main(void)
{
    struct cookie cookie = random_cookie();
    struct peer peers[2];

    /* Fork before starting alpha's node, because a child process would not
     * inherit the node's threads. */
    setvbuf(stdout, NULL, _IOLBF, 0);
    peers[0] = fork_peer("beta", cookie, NULL);
    peers[1] = fork_peer("gamma", cookie, &peers[0]);
    ht_node *node = start_node("alpha", cookie);

    connect_all(node, peers);
    call_by_name(node, peers);
    cast_to_group(node, peers);
    const struct peer *survivor = survive_a_kill(node, peers);

    try_a_wrong_cookie(survivor);
    ht_node_free(node);
    kill_peer(survivor);
    puts("\nEvery step has worked.  The program is examples/demo/demo.c.");
    return 0;
}
