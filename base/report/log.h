/* SPDX-License-Identifier: Apache-2.0 */
/* log.h - writes structured log lines.  Each kind of line has an id that does
 * not change, followed by text that consists of key=value pairs.
 *
 * Library code returns errors and does not log them; whoever handles an error
 * logs it once.
 *
 * The text is given as a printf format that contains the keys, such as
 * "peer=%s text=\"%s\"".  The argument of a %s always stays a single value.  If
 * the format has quotes around the %s, the argument is escaped; otherwise it is
 * also quoted if necessary.  So text from outside cannot add pairs or lines to
 * the log.
 *
 * Thread: any.  Lifetime: a log must outlive everything that writes to it. */
#ifndef BASE_REPORT_LOG_H
#define BASE_REPORT_LOG_H

#include <hardtack/node.h>
#include <stdarg.h>

#include "base/os/spin.h"

struct hti_log {
    ht_log_fn fn; /* never NULL */
    void *arg;
    ht_log_level level;
};

/* Initialises a log.  If fn is NULL, lines are written to stderr, as long as
 * that does not block.  A level of 0 means info if fn is set, and warn
 * otherwise. */
void hti_log_init(struct hti_log *log,
                  ht_log_fn fn,
                  void *arg,
                  ht_log_level level);

const char *hti_log_level_name(ht_log_level level); /* "warn" */

void hti_log(const struct hti_log *log,
             ht_log_level level,
             const char *id,
             const char *format,
             ...) __attribute__((format(printf, 4, 5)));
void hti_log_v(const struct hti_log *log,
               ht_log_level level,
               const char *id,
               const char *format,
               va_list args) __attribute__((format(printf, 4, 0)));

/* Works like hti_log_v(), and appends " left_out=N" unless left_out is 0.
 * hti_log_allow() provides that number. */
void hti_log_left_out(const struct hti_log *log,
                      ht_log_level level,
                      const char *id,
                      unsigned left_out,
                      const char *format,
                      va_list args) __attribute__((format(printf, 5, 0)));

/* Writes s as a quoted and escaped string, cut to fit: "..." with \xNN for what
 * is neither printable ASCII nor valid UTF-8.  Use it for messages outside the
 * log; the log quotes by itself.  Returns buf. */
const char *hti_quote(char *buf, size_t buf_len, const void *s, size_t len);

/* Limits a log line that a peer can cause: at most burst lines (1 or more) in
 * HTI_LOG_PERIOD_MS.  The first line of a new period says how many were left
 * out.  A limit starts as zeros, and has its own lock, so threads may share it.
 */
#define HTI_LOG_PERIOD_MS    1000
#define HTI_LOG_PAUSE_MS_MAX 60000
#define HTI_LOG_REASONS      32
struct hti_log_limit {
    uint64_t period_start_ms;
    unsigned count;
    unsigned suppressed;
    struct hti_spin lock;
    struct hti_log_reason {
        uint64_t hash, seen_ms, due_ms;
        unsigned lines, suppressed;
    } reasons[HTI_LOG_REASONS]; /* those that were seen last */
};
bool hti_log_allow(struct hti_log_limit *limit,
                   uint64_t now_ms,
                   unsigned burst,
                   unsigned *ret_suppressed);
/* Works like hti_log_allow(), and also quiets a reason that lasts.  After burst
 * lines, its pauses double from a period to HTI_LOG_PAUSE_MS_MAX.  It is new
 * again when it has been absent for that long.  The reason 0 is always new. */
bool hti_log_allow_for(struct hti_log_limit *limit,
                       uint64_t reason,
                       uint64_t now_ms,
                       unsigned burst,
                       unsigned *ret_suppressed);
/* Returns the reason that consists of a number and two texts. */
uint64_t hti_log_reason(uint64_t number, const char *text, const char *more);
/* Returns a reason for the whole text of a warning or an error, and otherwise
 * 0. any_port leaves out the ports, since a client has a new one each time. */
uint64_t hti_log_reason_of_line(ht_log_level level,
                                bool any_port,
                                const char *format,
                                va_list args)
    __attribute__((format(printf, 3, 0)));

#endif /* BASE_REPORT_LOG_H */
