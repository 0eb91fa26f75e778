/* SPDX-License-Identifier: Apache-2.0 */
/* inspect.c - implements `hardtack inspect` and `hardtack stop`. */
#include <string.h>
#include <time.h>

#include "base/text/utf8.h"
#include "cli/inspect/inspector.h"
#include "cli/shell/out.h"
#include "cli/shell/pb_json.h"
#include "node/inspect/service.h"

#define POLL_MS 20

static struct inspect {
    struct cli cli;
    uint32_t wait_ms;
    const char *reason;
    bool kill;
} given = {.wait_ms = HTI_INSPECT_MS};

/* ---- inspect ------------------------------------------------------------ */

static int run_inspect(void *arg)
{
    struct inspect *in = arg;
    Hardtack__Inspect__InspectRequest request =
        HARDTACK__INSPECT__INSPECT_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    struct subject subject;
    int code = subject_find(&in->cli, in->cli.arguments[0], &subject);

    if (code != EXIT_OK) {
        return code;
    }
    request.actor = &subject.which;
    request.wait_ms = in->wait_ms;
    /* The node gives an actor up to wait_ms to finish its running handler.  If
     * the actor is in a subprocess, the node waits for only three quarters of
     * our call's timeout, so we extend the timeout by twice wait_ms rather than
     * once. */
    if (subject_call(&subject, "Inspect", &request.base, 2 * in->wait_ms,
                     &message) != HT_OK) {
        return subject_fail(&subject, "inspect");
    }
    if (in->cli.client.json) {
        json_t *json = pb_json(message);

        (void)json_object_del(json, "text");
        code = pb_json_print(json);
    } else {
        const Hardtack__Inspect__Inspection *seen = (const void *)message;

        say_value(seen->text, strlen(seen->text));
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return code;
}

/* ---- stop --------------------------------------------------------------- */

/* Describes in `why` what is keeping the actor from stopping. */
static void explain_pending_stop(const struct inspect *in,
                                 const Hardtack__Inspect__Row *row,
                                 char why[CLIENT_REASON_MAX])
{
    if (row->running[0] != '\0') {
        (void)hti_utf8_format(why, CLIENT_REASON_MAX,
                              "its handler of %s has run for %.1f s, and "
                              "nothing can interrupt that",
                              row->running, (double)row->running_ms / 1000);
    } else if (row->waits_for[0] != '\0') {
        (void)hti_utf8_format(why, CLIENT_REASON_MAX, "it waits for %s%s",
                              row->waits_for,
                              in->kill ? "" : ", which --kill interrupts");
    } else {
        (void)hti_utf8_format(why, CLIENT_REASON_MAX, "it is still busy");
    }
}

/* Checks whether the actor has stopped.  Sets `why` to "" if it has, and
 * otherwise to the reason that it is still running. */
static ht_err check_stopped(const struct inspect *in,
                            struct subject *subject,
                            char why[CLIENT_REASON_MAX])
{
    Hardtack__Inspect__ListRequest request =
        HARDTACK__INSPECT__LIST_REQUEST__INIT;
    const Hardtack__Inspect__ListReply *reply;
    ProtobufCMessage *message = NULL;
    ht_err err;

    request.only = &subject->which;
    err = subject_call(subject, "List", &request.base, 0, &message);
    reply = (const void *)message;
    why[0] = '\0';
    if (err == HT_OK && reply->n_rows > 0) {
        explain_pending_stop(in, reply->rows[0], why);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return err;
}

/* Polls until the actor has stopped or the --wait time has passed.  On success,
 * `why` is "" if the actor has stopped, and otherwise says why it is still
 * running. */
static ht_err await_end(const struct inspect *in,
                        struct subject *subject,
                        char why[CLIENT_REASON_MAX])
{
    static const struct timespec pause = {0, POLL_MS * 1000000L};
    ht_node *node = subject->client->node;
    uint64_t until_ms = ht_now_ms(node) + in->wait_ms;
    ht_err err;

    while ((err = check_stopped(in, subject, why)) == HT_OK && why[0] != '\0' &&
           ht_now_ms(node) < until_ms) {
        (void)nanosleep(&pause, NULL);
    }
    return err;
}

static int print_end(const struct subject *subject, const char *why)
{
    bool ended = why[0] == '\0';
    int code = EXIT_OK;

    if (subject->client->json) {
        code = pb_json_print(json_pack("{s:s, s:b, s:s}", "ref", subject->ref,
                                       "ended", ended, "reason", why));
    } else if (ended) {
        say("%s has ended\n", subject->ref);
    } else {
        cli_error("the end of %s is pending: %s", subject->text, why);
    }
    return ended ? code : EXIT_FAILED;
}

static int run_stop(void *arg)
{
    struct inspect *in = arg;
    Hardtack__Inspect__EndRequest request =
        HARDTACK__INSPECT__END_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    char why[CLIENT_REASON_MAX];
    struct subject subject;
    int code = subject_find(&in->cli, in->cli.arguments[0], &subject);

    if (code != EXIT_OK) {
        return code;
    }
    request.actor = &subject.which;
    request.reason = (char *)(in->reason != NULL ? in->reason : "");
    request.kill = in->kill;
    if (subject_call(&subject, "End", &request.base, 0, &message) != HT_OK) {
        return subject_fail(&subject, "stop");
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return await_end(in, &subject, why) == HT_OK
               ? print_end(&subject, why)
               : subject_fail(&subject, "see the end of");
}

static int check_stop(void *arg)
{
    const struct inspect *in = arg;

    return in->kill && in->reason != NULL
               ? cli_usage("--kill and --reason exclude each other")
               : EXIT_OK;
}

/* ---- the commands ------------------------------------------------------- */

#define WAIT_OPTION(text)                                                      \
    {.name = "wait",                                                           \
     CLI_OPTION(MS, inspect, wait_ms),                                         \
     .max = HTI_INSPECT_MS_MAX,                                                \
     .otherwise = "1500ms",                                                    \
     .help = (text)}

static const ht_setting inspect_options[] = {
    WAIT_OPTION("How long to wait for a running handler to return."),
    {.name = NULL}};
static const ht_setting stop_options[] = {
    {.name = "reason",
     CLI_OPTION(TEXT, inspect, reason),
     .value = "TEXT",
     .help = "The exit reason to report to the actor's monitors and links."},
    {.name = "kill",
     CLI_OPTION(BOOL, inspect, kill),
     .help =
         "Kill the actor, as ht_kill() does.  This interrupts any call that it "
         "is waiting for.  Linked actors end too, unless they have chosen to "
         "receive an event instead (see ht_trap_exit())."},
    WAIT_OPTION("How long to wait for the actor to end."),
    {.name = NULL}};

#define ONE_ACTOR                                                              \
    .in = &given, .timeout_ms = 5000, .arguments = "TARGET", .least = 1,       \
    .most = 1

const struct command inspect_commands[] = {
    {.name = "inspect",
     .help =
         "Show an actor's state, mailbox, links, monitors, groups and timers."
         "\vThe request bypasses the mailbox, and works even while the actor "
         "is waiting.  If a handler hangs, the output is limited to what can "
         "be read from outside the actor.  The state is the text written by "
         "the actor's `show` callback.\n\n" SUBJECT_HELP,
     .run = run_inspect,
     ONE_ACTOR,
     .options = inspect_options},
    {.name = "stop",
     .help = "Stop an actor once its current handler has returned."
             "\vThe messages in its mailbox are not handled, and its "
             "supervisor may restart it.  If the actor does not end in time, "
             "the command exits with status 1, and the request stays pending.  "
             "To stop a whole node, send it SIGTERM instead.\n\n" SUBJECT_HELP,
     .run = run_stop,
     .check = check_stop,
     ONE_ACTOR,
     .options = stop_options},
    {.name = NULL}};
