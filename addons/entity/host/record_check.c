/* SPDX-License-Identifier: Apache-2.0 */
/* record_check.c - asserts which combinations of a record's state, its trust
 * and the rest of the entity are legal.  record.c has the table of
 * transitions. */
#include <assert.h>

#include "addons/entity/host/host.h"
#include "addons/entity/work/job.h"

void hte_record_check(const struct hte_entity *e)
{
    const struct hte_record *r = &e->record;
    bool is_packed = r->write.version > r->stored.version;
    bool is_import = e->job != NULL && e->job->is_whole && e->job->version != 0;

    assert(r->stored.version <= r->write.version &&
           r->write.version <= e->version);
    if (e->shard == NULL) {
        return;
    }
    assert(!r->in_io || e->for_io.queue == NULL);
    assert(r->trust != HTE_VERIFYING || (r->in_io && hte_entity_is_loaded(e)));
    assert(r->newer_format == 0 || r->damaged);
    assert((e->removal == HTE_REMOVING) ==
           (r->state == HTE_RECORD_REMOVING ||
            r->state == HTE_RECORD_REMOVING_IN_DOUBT));
    /* Nothing but an import overwrites a record that we could not read. */
    assert(!r->damaged || e->version == 0 || is_import);
    /* The copy in memory is stale during an import, so packing it would undo
     * the import, and yet let its job succeed. */
    assert(!is_import || r->state == HTE_RECORD_READY ||
           (is_packed && e->version == r->write.version));
    switch (r->state) {
    case HTE_RECORD_UNREAD:
    case HTE_RECORD_REMOVING:
    case HTE_RECORD_REMOVING_IN_DOUBT:
        assert(e->version == 0 && !r->damaged && ht_ref_is_none(e->actor.ref));
        assert(e->running.count + e->held.count + e->done.count == 0);
        break;
    case HTE_RECORD_READY:
        assert(!is_packed);
        assert(!r->in_io || r->trust != HTE_TRUSTED);
        break;
    case HTE_RECORD_REFUSED:
        assert(!is_packed && e->version > r->stored.version);
        assert(e->piece == NULL);
        assert(!r->in_io || r->trust != HTE_TRUSTED);
        break;
    case HTE_RECORD_WRITING:
        assert(is_packed && (r->in_io || is_import));
        break;
    case HTE_RECORD_LAST_TRY:
        assert(is_packed && r->in_io && !r->write.is_piece);
        break;
    case HTE_RECORD_IN_DOUBT:
    case HTE_RECORD_COMPARING:
        assert(is_packed);
        break;
    case HTE_RECORD_DENIED:
        assert(is_packed && r->trust != HTE_TRUSTED);
        break;
    }
}
