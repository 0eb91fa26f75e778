/* SPDX-License-Identifier: Apache-2.0 */
/* invalid.h - lets a public function refuse a struct argument that the program
 * has filled in wrongly.
 *
 * The function returns HT_EINVAL.  That code does not say which of perhaps
 * twenty fields is wrong, so a log line gives the reason.
 *
 * Thread: any.  No lock may be held. */
#ifndef BASE_REPORT_INVALID_H
#define BASE_REPORT_INVALID_H

#include <hardtack/layer.h>
#include <hardtack/node.h>

#include "base/os/error_message.h"
#include "base/report/reserved.h"

#define HTI_NOT_ZEROED "was not zeroed, or is for a newer library"

/* Makes the checks that apply to every public struct.  It yields a description
 * of the problem, or NULL. */
#define HTI_WHY_INVALID(given)                                                 \
    ((given) == NULL        ? "it is NULL"                                     \
     : HTI_ASKS_MORE(given) ? "it " HTI_NOT_ZEROED                             \
                            : NULL)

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

/* Warns of a field that has no effect, if is_ignored is true.  The rate is not
 * limited, so use it only where something starts or is reloaded. */
static inline void
hti_warn_if(ht_node *node, const char *type, bool is_ignored, const char *why)
{
    if (is_ignored) {
        ht_node_log(node, HT_LOG_WARN, "HT-INVALID", "type=%s why=%s", type,
                    why);
    }
}

/* Yields the last two arguments of that function for an array without its
 * count.  Such an array is empty, which is allowed but seldom meant. */
#define HTI_LACKS_COUNT(given, array)                                          \
    (given)->array != NULL && (given)->array##_count == 0,                     \
        #array " is set, but " #array "_count is 0, so it has no effect"

#endif /* BASE_REPORT_INVALID_H */
