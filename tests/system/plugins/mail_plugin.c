/* SPDX-License-Identifier: Apache-2.0 */
/* mail_plugin - hosts job queues if its arguments contain "host", and serves
 * the queue "mail" of mail.proto if they contain "work".  With "singleton", it
 * also runs the singleton "clerk", which has the same service.  With "carried",
 * it has a carried actor, whose restore writes the file "restoring", and fails
 * once that has been removed.
 *
 * Files in the working directory control the rest of a worker's start.  With
 * "warm-up", it awaits a job.  It then waits for as long as "hold" exists, and
 * crashes if "crash" does. */
#include <fcntl.h>
#include <hardtack/carry.h>
#include <hardtack/jobs.h>
#include <hardtack/kv.h>
#include <hardtack/plugin.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "mail.pb-ht.h"

static void mailer_send(Mail__Mailer_Service *,
                        const Mail__Letter *in,
                        Mail__Sent_Closure reply,
                        void *call)
{
    const ht_job_info *job = ht_job_current(ht_current());
    Mail__Sent out = MAIL__SENT__INIT;

    out.to = in->to;
    out.attempt = job != NULL ? job->attempt : 0;
    out.process = (uint32_t)getpid();
    while (in->gate[0] != '\0' && access(in->gate, F_OK) != 0) {
        if (ht_sleep(ht_current(), 10) != HT_OK) {
            return;
        }
    }
    if (strcmp(in->to, "crash") == 0 && out.attempt == 1) {
        (void)raise(SIGKILL);
    }
    if (strcmp(in->to, "bad") == 0) {
        ht_fail(call, HT_EARGS, "no such \033[31maddress");
    } else if (strcmp(in->to, "busy") == 0) {
        ht_fail(call, HT_EFAILED, "the line is busy");
    } else {
        reply(&out, call);
    }
}

static ht_err save(ht_actor *, ht_args *)
{
    return HT_OK;
}

static ht_err restore(ht_actor *, const ht_saved *, ht_reader *)
{
    (void)close(creat("restoring", 0600));
    while (access("restoring", F_OK) == 0) {
        (void)usleep(10000);
    }
    return HT_EFAILED;
}

static ht_err spawn_carried(ht_node *node)
{
    static const ht_carry carry = {
        .kind = "tray", .save = save, .restore = restore};
    static const ht_behavior tray = {.carry = &carry};

    return ht_spawn(node, &(ht_actor_spec){.name = "tray", .behavior = &tray},
                    NULL);
}

static ht_err finish_start(ht_node *node)
{
    const ht_job job = {.queue = "mail", .key = "warm-up"};
    const Mail__Letter letter = MAIL__LETTER__INIT;
    ht_err err = HT_OK;

    if (access("warm-up", F_OK) == 0 && (err = mail__mailer__send__enqueue_wait(
                                             node, &job, &letter)) == HT_OK) {
        err = mail__mailer__send__result_wait(node, &job, HT_INFINITE, NULL);
    }
    while (access("hold", F_OK) == 0) {
        (void)usleep(10000);
    }
    if (access("crash", F_OK) == 0) {
        (void)raise(SIGKILL);
    }
    return err;
}

static ht_err start(ht_node *node, const char *args)
{
    static const Mail__Mailer_Service mailer = MAIL__MAILER__INIT(mailer_);
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &mailer.base};
    const ht_actor_spec worker = {.behavior = &behavior, .waits = true};
    ht_err err = strstr(args, "host") != NULL ? ht_jobs_host(node) : HT_OK;

    if (err == HT_OK && strstr(args, "singleton") != NULL) {
        err = ht_singleton_start(node, &(ht_actor_spec){.name = "clerk",
                                                        .behavior = &behavior,
                                                        .waits = true});
    }
    if (err == HT_OK && strstr(args, "carried") != NULL) {
        err = spawn_carried(node);
    }
    if (err == HT_OK && strstr(args, "work") != NULL &&
        (err = ht_jobs_serve(node, "mail", &worker, 4)) == HT_OK) {
        err = finish_start(node);
    }
    return err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "mail", start, NULL};
