/* SPDX-License-Identifier: Apache-2.0 */
/* invalid.c - logs why a function rejected a struct with HT_EINVAL
 * (base/report/invalid.h), and warns about fields that have no effect. */
#include <hardtack/layer.h>
#include <stdarg.h>

#include "actor/state/invalid.h"
#include "actor/state/state.h"
#include "base/data/table.h"

/* The maximum number of lines logged per second.  A handler may repeat the same
 * invalid call for every message. */
#define LINES_MAX 5

static thread_local struct {
    bool is_on;
    const char *type, *why;
} held;

void ht_log_mistake(ht_node *node, const char *type, const char *problem)
{
    unsigned left_out;

    if (node == NULL) {
        return;
    }
    if (hti_log_allow_for(&node->misuse.invalid_limit,
                          hti_log_reason(0, type, problem), ht_now_ms(node),
                          LINES_MAX, &left_out)) {
        hti_log(&node->log, HT_LOG_WARN, "HT-INVALID",
                "type=%s why=%s left_out=%u", type, problem, left_out);
    }
}

/* Returns whether to log the warning with this key, which is normally true only
 * the first time.  If the table of keys is full, we rate-limit the warning
 * instead. */
static bool should_log_once(ht_node *node, uint64_t key)
{
    unsigned left_out;

    for (size_t i = 0;
         i < sizeof(node->misuse.warned) / sizeof(node->misuse.warned[0]);
         i++) {
        uint64_t seen = atomic_load(&node->misuse.warned[i]);

        if (seen == 0 && atomic_compare_exchange_strong(&node->misuse.warned[i],
                                                        &seen, key)) {
            return true;
        }
        if (seen == key) {
            return false;
        }
    }
    return hti_log_allow_for(&node->misuse.invalid_limit, key, ht_now_ms(node),
                             1, &left_out);
}

void ht_log_mistake_once(ht_node *node,
                         const char *type,
                         const char *format,
                         ...)
{
    uint64_t cause = hti_hash_stable(format, strlen(format), 0);
    char why[768];
    va_list args;

    if (node == NULL ||
        !should_log_once(node, hti_hash_stable(type, strlen(type), cause))) {
        return;
    }
    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    hti_log(&node->log, HT_LOG_WARN, "HT-INVALID", "type=%s why=%s", type, why);
}

void hti_warn_once(ht_node *node, const char *type, const char *why)
{
    if (held.is_on) {
        held.type = type;
        held.why = why;
    } else if (why != NULL && should_log_once(node, (uintptr_t)why)) {
        hti_log(&node->log, HT_LOG_WARN, "HT-INVALID", "type=%s why=%s", type,
                why);
    }
}

void hti_warnings_hold(void)
{
    held.is_on = true;
    held.why = NULL;
}

void hti_warnings_release(ht_node *node)
{
    held.is_on = false;
    hti_warn_once(node, held.type, held.why);
}
