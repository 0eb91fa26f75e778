/* SPDX-License-Identifier: Apache-2.0 */
/* catch.h - catches the signals of a crash, such as SIGSEGV, and passes the
 * signal and a backtrace to a sink.  ht_run() has a sink that writes the log,
 * and a subprocess has one that tells its parent.
 *
 * The process then ends by the same signal, so that its exit status and its
 * core dump are the usual ones.  Only the first thread that crashes reports,
 * and a child of fork() does not. */
#ifndef HTI_NODE_SUBPROCESS_CHILD_CATCH_H
#define HTI_NODE_SUBPROCESS_CHILD_CATCH_H

#include <stdbool.h>

#include "base/os/symbol.h"

/* The functions run in a signal handler, on the thread that has crashed.  They
 * must not allocate, and together they have five seconds. */
struct hti_crash_sink {
    /* address is NULL for a signal that was sent, as by abort(). */
    void (*begin)(int number, const void *const *address);
    /* This runs for each frame of the backtrace, the innermost first. */
    void (*frame)(int index, const struct hti_symbol *symbol);
    void (*end)(void); /* may be NULL */
    /* The sink also reports before the handler of a sanitizer runs. */
    bool with_sanitizers;
};

/* Installs the handlers, or removes them if sink is NULL.  A signal for which
 * the program has installed a handler is left alone.  The calling thread gets a
 * stack for signals. */
void hti_crashes_catch(const struct hti_crash_sink *sink);
/* Reports, with the signal 0, that this thread is about to end the process in
 * another way, and returns. */
void hti_crashes_report_exit(void);

/* Returns "SIGSEGV", or "a signal" if the number has no well-known name. */
const char *hti_signal_name(int number);

#endif /* HTI_NODE_SUBPROCESS_CHILD_CATCH_H */
