/* SPDX-License-Identifier: Apache-2.0 */
/* crash.h - collects what is known about the end of a process, from its reports
 * and its exit status, and puts that into words.  It does no I/O.  The reports
 * may hold any bytes, and all texts that come out are printable. */
#ifndef HTI_NODE_SUBPROCESS_CRASH_H
#define HTI_NODE_SUBPROCESS_CRASH_H

#include <hardtack/subprocess.h>

#include "node/subprocess/child/report.h"
#include "node/subprocess/code.h"

/* A new one is filled with zeros. */
struct hti_crash {
    uint64_t at_ms, pid;
    char code[HTI_HASH_CHARS + 1];

    enum hti_cause cause;
    char detail[400]; /* what the parent or the process has said of the cause */
    bool has_failed;  /* the process has said why it cannot go on */
    bool has_report;
    uint64_t numbers[HTI_CRASH_NUMBERS];
    char actor[256], method[128];
    char backtrace[768];    /* the log takes no longer value */
    size_t directory_bytes; /* of a whole copy of the names and groups */

    /* hti_crash_judge() fills in the rest. */
    int signal; /* 0: the process has exited */
    int status;
    char address[24]; /* "" or "0x8" */
    char why[900];    /* "SIGSEGV in cart/alice, method Add" */
};

/* Takes a report that concerns a crash, and ignores all others. */
void hti_crash_take(struct hti_crash *crash, const struct hti_report *report);
/* Notes why the parent ends the process, unless a cause is known already. */
void hti_crash_set_cause(struct hti_crash *crash,
                         enum hti_cause cause,
                         const char *detail);
/* Call it when the process has ended, with the signal that has ended it, or
 * else with 0 and its exit status. */
void hti_crash_judge(struct hti_crash *crash,
                     const ht_subprocess_spec *spec,
                     int signal,
                     int status);
/* Returns whether a message may have made the process crash. */
bool hti_crash_blames_message(const struct hti_crash *crash);

const char *hti_cause_name(enum hti_cause cause);
/* Prints a time as in the configuration file, and returns buf. */
const char *hti_time_text(uint32_t ms, char buf[32]);

#endif /* HTI_NODE_SUBPROCESS_CRASH_H */
