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
    unsigned left_out;

    if (node == NULL) {
        return;
    }
    if (hti_log_allow(&node->invalid_limit, ht_now_ms(node), LINES_MAX,
                      &left_out)) {
        hti_log(&node->log, HT_LOG_WARN, "HT-INVALID",
                "type=%s why=%s left_out=%u", type, problem, left_out);
    }
}
