/* SPDX-License-Identifier: Apache-2.0 */
/* logger.h - writes the log to stderr, in a program that runs its node with
 * ht_run().  Each message is one line, as key=value pairs or as JSON.
 *
 * Thread: any.  Logging never waits for whoever reads the log (log_queue.h).
 * Level and format may change while the node runs. */
#ifndef HTI_NODE_PROGRAM_LOGGER_H
#define HTI_NODE_PROGRAM_LOGGER_H

#include <hardtack/node.h>
#include <stdatomic.h>

#include "node/config/table.h"
#include "node/program/log_queue.h"

struct hti_logger {
    _Atomic unsigned level;  /* an ht_log_level */
    _Atomic unsigned format; /* HTI_LOG_TEXT or HTI_LOG_JSON */
    _Atomic(ht_log_fn) sink; /* of ht_program_set_log(); NULL: the queue */
    struct hti_log_queue queue;
};

/* Gets the logger of the process, which is never freed, because its thread may
 * hang in a write.  Returns 0, or an error number of hti_thread_start(). */
HT_MUSTUSE int hti_logger(struct hti_logger **ret_logger);
/* Applies the section [log]; 0 means the default. */
void hti_logger_set(struct hti_logger *logger,
                    const struct hti_node_file *config);
/* Waits a short time until everything is written.  Call it before the process
 * ends, and before something else is written to stderr. */
void hti_logger_flush(struct hti_logger *logger);

/* An ht_log_fn; arg is a struct hti_logger. */
void hti_logger_write(ht_log_level level,
                      const char *id,
                      const char *text,
                      void *arg);

/* Formats one line as hti_logger_write() does, and returns its length.  time is
 * in seconds and milliseconds.  For tests. */
size_t hti_logger_format(char *buf,
                         size_t len,
                         unsigned format,
                         long long seconds,
                         unsigned ms,
                         ht_log_level level,
                         const char *id,
                         const char *text);

#endif /* HTI_NODE_PROGRAM_LOGGER_H */
