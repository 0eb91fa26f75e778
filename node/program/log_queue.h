/* SPDX-License-Identifier: Apache-2.0 */
/* log_queue.h - queues log lines for a file descriptor that may be slow or may
 * block indefinitely.
 *
 * A dedicated thread writes the lines, so that no other thread ever waits for
 * the log's reader.  If the queue fills up, lines are dropped until the writer
 * has caught up, and it then logs how many were lost.
 *
 * Thread: any.  The queue is never freed, because its thread may be stuck in
 * write(). */
#ifndef HTI_NODE_PROGRAM_LOG_QUEUE_H
#define HTI_NODE_PROGRAM_LOG_QUEUE_H

#include <pthread.h>
#include <stddef.h>

#define HTI_LOG_QUEUE_BYTES (256 * 1024)

struct hti_log_queue {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int fd;
    /* Formats a log line in `buf` reporting that `lost` lines were dropped, and
     * returns its length. */
    size_t (*tell_lost)(char *buf, size_t len, size_t lost, void *arg);
    void *arg;
    bool writing;
    size_t lost;
    size_t len; /* bytes queued in buffers[filling] */
    unsigned filling;
    char buffers[2][HTI_LOG_QUEUE_BYTES];
};

/* Initializes a zeroed queue and starts its writer thread.  Returns 0, or the
 * error number from hti_thread_start(), in which case nothing will be
 * written. */
int hti_log_queue_start(
    struct hti_log_queue *queue,
    int fd,
    size_t (*tell_lost)(char *buf, size_t len, size_t lost, void *arg),
    void *arg);
/* Copies a line into the queue.  The line is dropped if it does not fit, or if
 * the writer has not yet caught up after an earlier overflow.  Never blocks. */
void hti_log_queue_put(struct hti_log_queue *queue,
                       const char *line,
                       size_t len);
/* Waits up to limit_ms for all queued lines to be written. */
void hti_log_queue_flush(struct hti_log_queue *queue, unsigned limit_ms);

#endif /* HTI_NODE_PROGRAM_LOG_QUEUE_H */
