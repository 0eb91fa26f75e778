/* SPDX-License-Identifier: Apache-2.0 */
/* report.h - the protocol by which a parent and its subprocess exchange
 * information about the process itself.  Messages between actors use a separate
 * channel (subprocess/child_process.h).
 *
 * The parent passes four descriptors and a struct hti_launch_params.  The
 * subprocess writes *reports* to a pipe: heartbeats, log lines, metrics and
 * crash details.  Each report is a single write() that needs no lock,
 * allocation or event loop.  A signal handler can therefore send one, and log
 * lines are not lost in a crash.
 *
 * The program may be linked against a different Hardtack release than its
 * parent.  New report kinds and numbers must therefore be added only at the
 * end, and readers ignore those that they do not know. */
#ifndef HTI_NODE_SUBPROCESS_CHILD_REPORT_H
#define HTI_NODE_SUBPROCESS_CHILD_REPORT_H

#include <hardtack/metrics.h>
#include <limits.h>

#define HTI_PARENT_FD_VARIABLE "HARDTACK_PARENT_FD"

/* The descriptors that a subprocess inherits.  The environment variable above
 * holds the number of the first one. */
enum {
    HTI_FD_LINK = 3,
    HTI_FD_REPORTS,
    /* When the parent's end of this pipe is closed, the kernel kills the
     * subprocess's process group. */
    HTI_FD_LIFELINE,
    HTI_FD_CODE,
    HTI_FD_END
};

/* The settings that the parent passes to a new process.  The struct is followed
 * by NUL-terminated strings, in the order of enum hti_launch_params_text. */
struct hti_launch_params {
    uint32_t size; /* size of this struct in bytes */
    uint32_t parent_pid;
    uint64_t memory_bytes;   /* 0 for no limit */
    uint32_t watchdog_ms;    /* HT_INFINITE for no limit */
    uint32_t plugin_is_kept; /* load it from HTI_FD_CODE, not from its path */
    /* The remaining fields are taken from the parent's ht_config. */
    uint32_t log_level, threads, pool_threads, spin_us, heartbeat_ms, drain_ms;
    uint32_t mailbox_messages_max, mailbox_bytes_max, outbox_bytes_max;
    uint32_t calls_max, frame_bytes_max, message_bytes_max;
};
enum hti_launch_params_text {
    HTI_LAUNCH_PARAMS_PLUGIN,
    HTI_LAUNCH_PARAMS_ARGS,
    HTI_LAUNCH_PARAMS_ZONE,
    HTI_LAUNCH_PARAMS_NO_TRIM, /* non-empty if the parent sets no_heap_trim */
    HTI_LAUNCH_PARAMS_TEXTS
};

/* The kind of record that the parent sends with hti_child_process_send() to
 * change the log level.  Its payload is one byte, the new level. */
#define HTI_RECORD_LOG_LEVEL 1
/* The kind of record that tells a process when its stopping node will kill it.
 * Its payload is a uint32_t, the milliseconds until then. */
#define HTI_RECORD_TIME_LEFT 2
/* The kind of record that asks for an HTI_REPORT_BUSY.  It has no payload. */
#define HTI_RECORD_NAME_BUSY 3
#define HTI_BUSY_BYTES       1024 /* the space for the names in that report */

/* The reasons why a process can end. */
enum hti_cause {
    HTI_CAUSE_SIGNAL,
    HTI_CAUSE_WATCHDOG,
    HTI_CAUSE_MEMORY,
    /* The remaining causes are diagnosed only by the parent. */
    HTI_CAUSE_EXCEPTION,
    HTI_CAUSE_EXIT,
    HTI_CAUSE_SILENCE,
    HTI_CAUSE_PROTOCOL,
    HTI_CAUSE_START,
};

/* The kinds of report.  Each comment lists the numbers and texts that the
 * report carries. */
enum hti_report_kind {
    HTI_REPORT_JOINED = 1, /* numbers: the pid */
    HTI_REPORT_BEAT,       /* texts: the node's fault, or "" */
    HTI_REPORT_LOG,        /* numbers: level; texts: log id, message */
    /* numbers: whether it is a counter, the bits of its value as a double;
     * texts: name, labels, help. */
    HTI_REPORT_SAMPLE,
    /* numbers: buckets, sum, divisor; texts: name, labels, help. */
    HTI_REPORT_HISTOGRAM,
    HTI_REPORT_SAMPLES_END, /* numbers: whether all samples were sent */
    HTI_REPORT_FAILED,      /* texts: why the code cannot start */
    /* numbers: why the process is about to kill itself, as an enum
     * hti_cause. */
    HTI_REPORT_CAUSE,
    /* numbers: see enum hti_crash_number; texts: actor, method. */
    HTI_REPORT_CRASH,
    HTI_REPORT_FRAME,      /* numbers: offset; texts: function, file */
    HTI_REPORT_TERMINATED, /* no data; a signal has told it to stop */
    /* numbers, texts: the result and the names of hti_work_name_busy(). */
    HTI_REPORT_BUSY,
};
/* Indexes into the numbers of an HTI_REPORT_CRASH report. */
enum hti_crash_number {
    HTI_CRASH_SIGNAL, /* 0 if the process is exiting without a signal */
    HTI_CRASH_HAS_ADDRESS,
    HTI_CRASH_ADDRESS,
    /* The next three identify the crashing actor, the call that it was
     * handling, and that message's ht_layer_msg.tag.  They become `pid`, `call`
     * and `tag` in struct hti_child_process_end. */
    HTI_CRASH_PID,
    HTI_CRASH_CALL,
    HTI_CRASH_TAG,
    HTI_CRASH_IS_ENTITY,
    HTI_CRASH_NUMBERS
};

#define HTI_REPORT_NUMBERS (HT_HISTOGRAM_BUCKETS + 2)
#define HTI_REPORT_TEXTS   3
/* The maximum size of an encoded report.  Pipe writes up to this size are
 * atomic, so reports from different threads are not interleaved. */
#define HTI_REPORT_BYTES_MAX PIPE_BUF

struct hti_report {
    unsigned kind;
    unsigned count; /* entries used in `numbers`; the rest are 0 */
    uint64_t numbers[HTI_REPORT_NUMBERS];
    const char *texts[HTI_REPORT_TEXTS]; /* a sender may leave these NULL */
};

/* Encodes a report into `buf` and returns its length.  Texts are truncated to
 * fit. */
size_t hti_report_write(const struct hti_report *report,
                        char buf[HTI_REPORT_BYTES_MAX]);
/* Decodes the first report in `buf`, which may hold untrusted data.  Returns
 * the report's length, 0 if it is still incomplete, or -1 if it is invalid.
 * The decoded texts point into `buf`, and may contain arbitrary bytes. */
int hti_report_read(const char *buf, size_t len, struct hti_report *ret_report);

#endif /* HTI_NODE_SUBPROCESS_CHILD_REPORT_H */
