/* SPDX-License-Identifier: Apache-2.0 */
/* dial_failure.c - takes the report that a dial has failed before it had a
 * link. The dial was either a check of a peer's port, or an attempt to connect
 * to a target, whose failure is logged. */
#include <stdio.h>
#include <string.h>

#include "cluster/dial/dial.h"
#include "cluster/health/health.h"

/* A peer that is not running yet is normal.  One that answers but does not fit
 * needs a change of the settings, so the lowest default level must show it. */
static ht_log_level level_of_failed_dial(ht_err err)
{
    return err == HT_EAUTH || err == HT_ETLS || err == HT_EPROTO ? HT_LOG_WARN
                                                                 : HT_LOG_INFO;
}

void hti_cluster_dial_failed(struct hti_cluster *c,
                             uint64_t dial_id,
                             ht_err err,
                             const char *text)
{
    uint64_t now_ms = ht_now_ms(c->node);
    char address[HTI_NAME_BUF] = "", source[HTI_NAME_BUF] = "";
    const struct hti_dial *at;
    struct hti_dial *dial;
    bool again = false;

    if (text == NULL || text[0] == '\0') {
        text = ht_strerror(err);
    }
    pthread_mutex_lock(&c->lock);
    hti_port_checked(c, dial_id, false);
    dial = hti_dial_by_id(c, dial_id);
    if (dial != NULL) {
        for (at = dial; at->source != NULL; at = at->source) {
        }
        snprintf(address, sizeof address, "%s", dial->target.address);
        snprintf(source, sizeof source, "%s", at->target.address);
        again = dial->last_err == err && strcmp(dial->last_text, text) == 0;
        hti_dial_ended(c, dial, err, text);
    }
    hti_cluster_unlock(c);
    if (dial != NULL) {
        hti_cluster_log_limited(
            c, &c->log_unreachable,
            again ? HT_LOG_DEBUG : level_of_failed_dial(err),
            "HT-NODE-UNREACHABLE",
            "address=\"%s\" source=\"%s\" err=%s text=\"%s\"", address, source,
            ht_errname(err), text);
    }
    c->io->tick_at(c->io_arg, now_ms);
}

void hti_cluster_list_is_late(struct hti_cluster *c, uint64_t dial_id)
{
    struct hti_dial *dial;

    pthread_mutex_lock(&c->lock);
    dial = hti_dial_by_id(c, dial_id);
    if (dial != NULL) {
        dial->is_late = true;
    }
    hti_cluster_unlock(c);
    hti_cluster_dial_failed(c, dial_id, HT_ETIMEDOUT,
                            "looking up the addresses took too long");
}
