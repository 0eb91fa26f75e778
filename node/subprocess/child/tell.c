/* SPDX-License-Identifier: Apache-2.0 */
/* tell.c - sends crash details, log lines, heartbeats and metrics from a
 * subprocess to its parent.  See tell.h. */
#include "node/subprocess/child/tell.h"

#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actor/registry/directory.h"
#include "actor/run/work.h"
#include "actor/state/thread.h"
#include "base/data/bytes.h"
#include "base/report/setting.h"
#include "node/server/server.h"
#include "node/subprocess/child/catch.h"
#include "subprocess/uplink.h"

/* The longest that a report waits for space in the pipe.  Log lines and
 * heartbeats do not wait at all. */
#define WAIT_MS    1000
#define WAIT_TRIES 10

static _Atomic unsigned log_level;
static _Atomic size_t lines_lost;

/* Writes a report to the pipe, and returns whether that succeeded.  If the pipe
 * is full and `waits` is set, retries for up to WAIT_MS. */
static bool tell(const struct hti_report *report, bool waits)
{
    struct pollfd room = {.fd = HTI_FD_REPORTS, .events = POLLOUT};
    char buf[HTI_REPORT_BYTES_MAX];
    size_t len = hti_report_write(report, buf);

    for (unsigned i = 0; write(HTI_FD_REPORTS, buf, len) < 0; i++) {
        if (!waits || errno != EAGAIN || i == WAIT_TRIES) {
            return false;
        }
        (void)poll(&room, 1, WAIT_MS / WAIT_TRIES);
    }
    return true;
}

/* ---- crashes ------------------------------------------------------------ */

static void tell_crash(int number, const void *const *address)
{
    const ht_actor *a = hti_thread.actor;
    char actor[HTI_NAME_BYTES_MAX + 1];
    struct hti_report report = {
        .kind = HTI_REPORT_CRASH,
        .count = HTI_CRASH_NUMBERS,
        .numbers = {[HTI_CRASH_SIGNAL] = (uint64_t)number,
                    [HTI_CRASH_HAS_ADDRESS] = address != NULL,
                    [HTI_CRASH_ADDRESS] =
                        address != NULL ? (uintptr_t)*address : 0},
        .texts = {actor, hti_sched_running(actor, sizeof(actor))}};

    if (a != NULL) {
        report.numbers[HTI_CRASH_PID] = a->self_pid;
        report.numbers[HTI_CRASH_CALL] = hti_uplink_call_of(a);
        report.numbers[HTI_CRASH_TAG] = hti_layer_tag_of(a);
        report.numbers[HTI_CRASH_IS_ENTITY] = a->layer != NULL;
    }
    (void)tell(&report, true);
}

static void tell_frame(int, const struct hti_symbol *symbol)
{
    (void)tell(&(struct hti_report){.kind = HTI_REPORT_FRAME,
                                    .count = 1,
                                    .numbers = {symbol->offset},
                                    .texts = {symbol->function, symbol->file}},
               true);
}

/* Reports an exit() from within a callback or blocking job as a crash.  An exit
 * from anywhere else is the normal end of the program. */
static void on_exit_called(void)
{
    if (hti_thread.actor != NULL || hti_thread.job_for != NULL) {
        hti_crashes_report_exit();
    }
}

/* Registers on_exit_called() with the sanitizer, if there is one.  A sanitizer
 * that finds a bug ends the process with _exit(), which skips atexit()
 * handlers. */
static void hook_sanitizer_exit(void)
{
    void *found = dlsym(RTLD_DEFAULT, "__sanitizer_set_death_callback");
    void (*set_callback)(void (*)(void));

    if (found != NULL) {
        memcpy((void *)&set_callback, (const void *)&found, sizeof(found));
        set_callback(on_exit_called);
    }
}

void hti_tell_joined(void)
{
    static const struct hti_crash_sink sink = {
        .begin = tell_crash, .frame = tell_frame, .with_sanitizers = true};

    hti_crashes_catch(&sink);
    (void)atexit(on_exit_called);
    hook_sanitizer_exit();
    (void)tell(&(struct hti_report){.kind = HTI_REPORT_JOINED,
                                    .count = 1,
                                    .numbers = {(uint64_t)getpid()}},
               true);
}

void hti_tell_failed(const char *why)
{
    (void)tell(&(struct hti_report){.kind = HTI_REPORT_FAILED, .texts = {why}},
               true);
}

void hti_tell_busy(ht_node *node)
{
    char names[HTI_BUSY_BYTES];
    bool holds_up_movers = hti_work_name_busy(node, names, sizeof(names));

    if (names[0] != '\0') {
        (void)tell(&(struct hti_report){.kind = HTI_REPORT_BUSY,
                                        .count = 1,
                                        .numbers = {holds_up_movers},
                                        .texts = {names}},
                   false);
    }
}

void hti_tell_terminated(void)
{
    (void)tell(&(struct hti_report){.kind = HTI_REPORT_TERMINATED}, true);
}

void hti_tell_cause(enum hti_cause cause, bool blames_callback)
{
    (void)tell(&(struct hti_report){.kind = HTI_REPORT_CAUSE,
                                    .count = 1,
                                    .numbers = {cause}},
               true);
    if (!blames_callback) {
        (void)tell(&(struct hti_report){.kind = HTI_REPORT_CRASH,
                                        .count = 1,
                                        .numbers = {SIGKILL}},
                   true);
    }
}

/* ---- the log ------------------------------------------------------------ */

static bool tell_line(ht_log_level level, const char *id, const char *text)
{
    return tell(&(struct hti_report){.kind = HTI_REPORT_LOG,
                                     .count = 1,
                                     .numbers = {level},
                                     .texts = {id, text}},
                false);
}

/* Returns whether a log id announces the start, stop or reload of a node.  In
 * the parent's log, such a line would appear to be about the parent itself. */
static bool is_about_node(const char *id)
{
    return hti_word("HT-NODE-START HT-NODE-STOPPING HT-NODE-DRAINED "
                    "HT-NODE-STOPPED HT-NODE-RELOADED",
                    id, strlen(id)) != 0;
}

void hti_tell_log(ht_log_level level, const char *id, const char *text, void *)
{
    int saved = errno;

    if ((unsigned)level >= log_level &&
        (level > HT_LOG_INFO || !is_about_node(id)) &&
        !tell_line(level, id, text)) {
        lines_lost++;
    }
    errno = saved;
}

void hti_tell_set_log_level(unsigned level)
{
    log_level = level;
}

void hti_tell_beat(ht_node *node)
{
    size_t lost = lines_lost;
    char text[300];

    (void)hti_server_fault(hti_server_of(node), NULL, text, sizeof(text));
    (void)tell(&(struct hti_report){.kind = HTI_REPORT_BEAT, .texts = {text}},
               false);
    (void)snprintf(text, sizeof(text), "lines=%zu", lost);
    if (lost != 0 && tell_line(HT_LOG_WARN, "HT-LOG-LOST", text)) {
        lines_lost -= lost;
    }
}

/* ---- metrics ------------------------------------------------------------ */

static void tell_sample(const ht_sample *sample, void *arg)
{
    const struct hti_report report = {
        .kind = HTI_REPORT_SAMPLE,
        .count = 2,
        .numbers = {sample->counter, hti_f64_bits(sample->value)},
        .texts = {sample->name, sample->labels, sample->help}};
    bool *parent_keeps_up = arg;

    *parent_keeps_up = *parent_keeps_up && tell(&report, true);
}

static void tell_histogram(const ht_histogram_sample *sample, void *arg)
{
    struct hti_report report = {
        .kind = HTI_REPORT_HISTOGRAM,
        .count = HT_HISTOGRAM_BUCKETS + 2,
        .numbers = {[HT_HISTOGRAM_BUCKETS] = sample->histogram.sum,
                    sample->divisor},
        .texts = {sample->name, sample->labels, sample->help}};
    bool *parent_keeps_up = arg;

    memcpy(report.numbers, sample->histogram.buckets,
           sizeof(sample->histogram.buckets));
    *parent_keeps_up = *parent_keeps_up && tell(&report, true);
}

void hti_tell_metrics(ht_node *node)
{
    bool parent_keeps_up = true; /* cleared if the parent is not keeping up */
    bool is_whole =
        ht_metric_each(node, tell_sample, &parent_keeps_up) == HT_OK &&
        ht_histogram_each(node, tell_histogram, &parent_keeps_up) == HT_OK;

    (void)tell(&(struct hti_report){.kind = HTI_REPORT_SAMPLES_END,
                                    .count = 1,
                                    .numbers = {is_whole && parent_keeps_up}},
               true);
}
