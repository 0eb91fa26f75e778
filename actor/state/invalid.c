/* SPDX-License-Identifier: Apache-2.0 */
/* invalid.c - logs why a function has refused a struct with HT_EINVAL
 * (base/report/invalid.h). */
#include <hardtack/layer.h>

#include "actor/state/state.h"

/* The most lines in a second.  A handler may repeat an invalid call for each
 * message. */
#define LINES_MAX 5

void ht_log_mistake(ht_node *node, const char *type, const char *problem)
{
    uint64_t now_ms;
    unsigned left_out;
    bool allowed;

    if (node == NULL) {
        return;
    }
    now_ms = ht_now_ms(node);
    pthread_mutex_lock(&node->lock);
    allowed = hti_log_allow(&node->invalid_limit, now_ms, LINES_MAX, &left_out);
    pthread_mutex_unlock(&node->lock);
    if (allowed) {
        hti_log(&node->log, HT_LOG_WARN, "HT-INVALID",
                "type=%s why=%s left_out=%u", type, problem, left_out);
    }
}
