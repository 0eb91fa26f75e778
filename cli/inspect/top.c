/* SPDX-License-Identifier: Apache-2.0 */
/* top.c - implements `hardtack top`, which shows the state of the cluster
 * continuously, in a terminal or for scripts.
 *
 * The program joins the cluster with a node of its own, which is not announced
 * to other nodes.  An actor on that node queries the cluster
 * (addons/view/asker.h) and prints each snapshot.  The main thread handles key
 * presses and signals, and restores the terminal at the end. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "addons/view/asker.h"
#include "cli/inspect/top_screen.h"
#include "cli/shell/cli.h"
#include "cli/shell/client.h"
#include "cli/shell/pb_json.h"

#define DRAW "draw"
/* How often the clock on the screen changes. */
#define CLOCK_MS 1000
/* Rates need two answers. */
#define ROUNDS_FOR_ONCE 2
/* Terminal sequences: the alternate screen without a cursor, and back. */
#define ENTER "\033[?1049h\033[?25l"
#define LEAVE "\033[?25h\033[?1049l"
#define HOME  "\033[H"
#define REST  "\033[J"

static struct top {
    struct cli cli;
    bool once;
    bool json;
    uint32_t interval_ms;

    const char *peer;
    struct htv_asker *asker;
    uint64_t shown; /* the round that was printed last */
    int wake;       /* an eventfd: it is over */
    _Atomic bool by_mailbox, system;
    _Atomic unsigned node, page; /* as in struct top_screen */
    _Atomic bool lost;
    _Atomic int code;
} given = {.interval_ms = HTI_ASKER_INTERVAL_MS};

/* ---- showing ------------------------------------------------------------ */

/* Use one write(), so that the screen does not flicker. */
static void draw(const struct top *top, const Hardtack__Dashboard__ViewReply *v)
{
    struct top_screen screen = {.colours = true,
                                .by_mailbox = top->by_mailbox,
                                .system = top->system,
                                .node = top->node,
                                .page = top->page};
    struct winsize size = {0};
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);

    if (out == NULL) {
        return;
    }
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) {
        screen.rows = size.ws_row;
        screen.columns = size.ws_col;
    }
    fputs(HOME REST, out);
    top_screen_print(&screen, v, out);
    if (fclose(out) == 0 && len > 0) {
        /* The last line feed would scroll the screen. */
        len -= text[len - 1] == '\n';
        if (write(STDOUT_FILENO, text, len) < 0) {
            /* The terminal is gone.  We get SIGHUP. */
        }
    }
    free(text);
}

static void print_once(struct top *top, const Hardtack__Dashboard__ViewReply *v)
{
    /* Scripts read this output, so it lists all actors. */
    struct top_screen screen = {.by_mailbox = top->by_mailbox, .system = true};

    if (top->json) {
        top->code = pb_json_print(pb_json(&v->base));
    } else {
        top_screen_print(&screen, v, stdout);
    }
}

static void print_line(struct top *top, const Hardtack__Dashboard__ViewReply *v)
{
    top->code = pb_json_print_line(pb_json(&v->base));
}

static void end(struct top *top)
{
    uint64_t one = 1;

    if (write(top->wake, &one, sizeof(one)) < 0) {
        /* It is full, so the other thread wakes up anyway. */
    }
}

static void show(struct top *top)
{
    struct htv_survey *survey = htv_asker_survey(top->asker);
    uint64_t rounds = htv_survey_rounds(survey);
    struct htv_view view;

    if (top->once && rounds < ROUNDS_FOR_ONCE) {
        return;
    }
    if (htv_survey_view(survey, top->json ? top->shown : 0, NULL, SIZE_MAX,
                        htv_asker_now(top->asker), &view) != HT_OK) {
        return;
    }
    view.reply.interval_ms = top->interval_ms;
    if (top->once) {
        print_once(top, &view.reply);
    } else if (top->json) {
        print_line(top, &view.reply);
    } else {
        draw(top, &view.reply);
    }
    top->shown = rounds;
    htv_view_fini(&view);
    if (top->once || top->code != EXIT_OK) {
        end(top);
    }
}

static void on_round(void *arg)
{
    show(arg);
}

/* ---- the actor ---------------------------------------------------------- */

static ht_err on_init(ht_actor *self, void *arg)
{
    struct top *top = arg;
    ht_timer_id timer;
    ht_err err;

    ht_set_state(self, top);
    top->asker = htv_asker_new(self, top->peer, true, on_round, top);
    err = top->asker != NULL ? ht_monitor_nodes(self, true) : HT_ENOMEM;
    if (err == HT_OK) {
        err = ht_timer_start(self, 0, top->interval_ms, NULL, &timer);
    }
    if (err == HT_OK && !top->once && !top->json) {
        err = ht_timer_start(self, CLOCK_MS, CLOCK_MS, top, &timer);
    }
    return err;
}

static ht_err on_message(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct top *top = ht_state(self);

    (void)call;
    if (strcmp(ht_msg_variant(msg), DRAW) != 0) {
        return HT_ENOVARIANT;
    }
    if (htv_survey_rounds(htv_asker_survey(top->asker)) > 0) {
        show(top);
    }
    return HT_OK;
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    struct top *top = ht_state(self);

    if (event->kind == HT_EVENT_TIMER && event->u.timer.arg == NULL) {
        htv_asker_begin(top->asker, true);
    } else if (event->kind == HT_EVENT_TIMER) {
        show(top); /* the clock goes on if no node answers */
    } else if (event->kind == HT_EVENT_NODE &&
               event->u.node.event == HT_NODE_DISCONNECTED) {
        top->lost = true;
        end(top);
    }
    return HT_OK;
}

static void on_end(ht_actor *self, const ht_exit *why)
{
    struct top *top = ht_state(self);

    (void)why;
    htv_asker_free(top->asker);
    top->asker = NULL;
}

/* ---- keys and signals --------------------------------------------------- */

static void redraw(const struct client *client, ht_ref actor)
{
    if (ht_cast(client->node, actor, DRAW, NULL, 0) != HT_OK) {
        /* The next round will draw. */
    }
}

/* Handle a key.  Returns false if the program should end. */
static bool on_key(struct top *top)
{
    char key = 0;
    ssize_t n = read(STDIN_FILENO, &key, 1);

    if (n == 0 || (n < 0 && errno != EINTR && errno != EAGAIN)) {
        return false;
    }
    if (key == 'm' || key == 'h') {
        top->by_mailbox = key == 'm';
        top->node = 0;
    } else if (key == 'a') {
        top->system = !top->system;
    } else if (key == 'n') {
        top->node++;
        top->page = 0;
    } else if (key == ' ') {
        top->page++;
    }
    return key != 'q' && key != 'Q';
}

static bool on_signal(int fd)
{
    struct signalfd_siginfo info = {0};

    return read(fd, &info, sizeof(info)) != (ssize_t)sizeof(info) ||
           info.ssi_signo == SIGWINCH;
}

/* Handle keys and signals until the program should end. */
static void wait_for_the_end(struct top *top,
                             const struct client *client,
                             ht_ref actor,
                             int signals,
                             bool keys)
{
    struct pollfd fds[] = {
        {.fd = top->wake, .events = POLLIN},
        {.fd = signals, .events = POLLIN},
        {.fd = keys ? STDIN_FILENO : -1, .events = POLLIN},
    };

    for (;;) {
        if (poll(fds, 3, -1) < 0) {
            continue;
        }
        if (fds[0].revents != 0 ||
            (fds[1].revents != 0 && !on_signal(signals)) ||
            (fds[2].revents != 0 && !on_key(top))) {
            return;
        }
        redraw(client, actor);
    }
}

/* ---- the terminal ------------------------------------------------------- */

static bool terminal_enter(struct termios *saved)
{
    struct termios raw;

    if (tcgetattr(STDIN_FILENO, saved) != 0) {
        return false;
    }
    raw = *saved;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    return write(STDOUT_FILENO, ENTER, sizeof(ENTER) - 1) > 0;
}

static void terminal_leave(const struct termios *saved)
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, saved);
    if (write(STDOUT_FILENO, LEAVE, sizeof(LEAVE) - 1) < 0) {
        /* The terminal is gone. */
    }
}

/* ---- the command -------------------------------------------------------- */

static int watch(struct top *top, struct client *client, int signals)
{
    static const ht_behavior behavior = {
        .init = on_init,
        .handle = on_message,
        .on_event = on_event,
        .terminate = on_end,
    };
    bool screen = !top->once && !top->json;
    struct termios saved = {0};
    ht_ref actor;
    ht_err err;

    top->peer = client->peer;
    if (screen && !terminal_enter(&saved)) {
        return cli_fail("this is no terminal: --once or --json is for scripts");
    }
    err = ht_spawn(client->node,
                   &(ht_actor_spec){.behavior = &behavior, .arg = top}, &actor);
    if (err == HT_OK) {
        wait_for_the_end(top, client, actor, signals, screen);
    }
    /* The actor has ended after this, and draws no more. */
    client_close(client);
    if (screen) {
        terminal_leave(&saved);
    }
    if (err != HT_OK) {
        return cli_fail("%s", ht_strerror(err));
    }
    return top->lost ? cli_fail("the node went away") : top->code;
}

/* Receive signals by a descriptor.  Threads that start later inherit the mask.
 */
static int signals_open(void)
{
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGINT);
    (void)sigaddset(&set, SIGTERM);
    (void)sigaddset(&set, SIGHUP);
    (void)sigaddset(&set, SIGWINCH);
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static int run(void *arg)
{
    struct top *in = arg;
    struct client *client = &in->cli.client;
    int signals;
    int code;

    in->json = client->json;
    if (!in->once && !in->json &&
        (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO))) {
        return cli_fail("this is no terminal: --once or --json is for scripts");
    }
    signals = signals_open();
    in->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (signals < 0 || in->wake < 0) {
        return cli_fail("no descriptors: %s", strerror(errno));
    }
    code = client_open(client);
    if (code == EXIT_OK) {
        code = watch(in, client, signals);
    }
    (void)close(signals);
    (void)close(in->wake);
    return code;
}

static const ht_setting options[] = {
    {.name = "once",
     CLI_OPTION(BOOL, top, once),
     .help = "Print one snapshot and end."},
    {.name = "interval",
     CLI_OPTION(MS, top, interval_ms),
     .min = 200,
     .otherwise = "2s",
     .help = "The time between two snapshots."},
    {.name = NULL}};

const struct command top_commands[] = {
    {.name = "top",
     .help = "Show a node and its peers, live.  With --json it prints one line "
             "for each snapshot."
             "\vKeys: q ends; m and h list actors by mailbox and by messages "
             "handled; a shows or hides system actors, which --once "
             "always lists; n shows all metrics of the next node, and space "
             "more of them.",
     .run = run,
     .in = &given,
     .arguments = "[ADDRESS]",
     .most = 1,
     .at_argument = true,
     .timeout_ms = 5000,
     .opens = true,
     .options = options},
    {.name = NULL}};
