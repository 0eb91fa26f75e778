/* SPDX-License-Identifier: Apache-2.0 */
/* invalid.h - helpers with which a public function rejects a struct argument
 * that the program has filled in incorrectly.
 *
 * The function returns HT_EINVAL.  Since that does not say which of perhaps
 * twenty fields is wrong, the reason is also logged.
 *
 * Thread: any.  The caller must not hold any lock. */
#ifndef BASE_REPORT_INVALID_H
#define BASE_REPORT_INVALID_H

#include <hardtack/layer.h>
#include <hardtack/node.h>

#include "base/os/error_message.h"

/* Evaluates to a description of the problem if `given` is NULL, and otherwise
 * to NULL. */
#define HTI_WHY_INVALID(given) ((given) == NULL ? "it is NULL" : NULL)

/* Returns HT_OK if problem is NULL.  Otherwise logs the problem and returns
 * HT_EINVAL.  type is the name of the struct. */
static inline ht_err
hti_invalid(ht_node *node, const char *type, const char *problem)
{
    if (problem == NULL) {
        return HT_OK;
    }
    ht_log_mistake(node, type, problem);
    return HT_EINVAL;
}

/* Logs a warning that a field has no effect, if is_ignored is true.  The
 * warning is not rate-limited, so use this only when something is started or
 * reloaded. */
static inline void
hti_warn_if(ht_node *node, const char *type, bool is_ignored, const char *why)
{
    if (is_ignored) {
        ht_node_log(node, HT_LOG_WARN, "HT-INVALID", "type=%s why=%s", type,
                    why);
    }
}

/* Expands to the last two arguments of hti_warn_if(), to warn about an array
 * field that is set while its count is 0.  That makes the array empty, which is
 * allowed but rarely intended. */
#define HTI_LACKS_COUNT(given, array)                                          \
    (given)->array != NULL && (given)->array##_count == 0,                     \
        #array " is set, but " #array "_count is 0, so it has no effect"

#endif /* BASE_REPORT_INVALID_H */
