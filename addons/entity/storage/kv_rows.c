/* SPDX-License-Identifier: Apache-2.0 */
/* kv_rows.c - stores each row of an entity under its own key in the key-value
 * store.  Type names and entity ids cannot contain slashes, so the row keys of
 * different entities cannot collide. */
#include "addons/entity/storage/kv_rows.h"

#include <assert.h>
#include <stdlib.h>

#include "addons/store/kv/request/limits.h"
#include "base/text/text.h"

static_assert(HTE_ROW_KEY_MAX <= HTI_KV_KEY_MAX, "the store takes each key");
static_assert(HT_ENTITY_PAGE_MAX <= HTI_KV_RANGE_MAX, "one Range has a page");

struct step {
    Op op;
    union {
        PutRequest put;
        DelRequest del;
    };
    char key[HTE_ROW_KEY_MAX];
};

struct steps {
    Op *all[HTI_KV_TXN_MAX];
    struct step of_rows[];
};

char *hte_kv_row_key(char key[HTE_ROW_KEY_MAX],
                     const char *type,
                     const char *id,
                     const char *row)
{
    (void)HTI_CONCAT(key, HTE_ROW_KEY_MAX, "hardtack/entity-row/", type, "/",
                     id, "/", row);
    return key;
}

static void step_init(struct step *step, const struct hte_row *row)
{
    hardtack__kv__op__init(&step->op);
    if (row->kind == HTE_ROW_PUT) {
        step->op.op_case = HARDTACK__KV__OP__OP_PUT;
        hardtack__kv__put_request__init(step->op.put = &step->put);
        step->put.key = step->key;
        step->put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_VALUE;
        step->put.value = (ProtobufCBinaryData){
            row->value.len, (uint8_t *)(uintptr_t)row->value.data};
    } else {
        step->op.op_case = HARDTACK__KV__OP__OP_DEL;
        hardtack__kv__del_request__init(step->op.del = &step->del);
        step->del.key = step->key; /* shares a union with `prefix` */
        step->del.what_case = row->kind == HTE_ROW_CLEAR
                                  ? HARDTACK__KV__DEL_REQUEST__WHAT_PREFIX
                                  : HARDTACK__KV__DEL_REQUEST__WHAT_KEY;
    }
}

void *hte_kv_add_changes(TxnRequest *txn,
                         const char *type,
                         const char *id,
                         ht_bytes changes)
{
    size_t count = hte_rows_count(changes);
    struct steps *steps = malloc(sizeof(*steps) + count * sizeof(struct step));
    struct hte_row row;

    assert(txn->n_then + count <= HTI_KV_TXN_MAX);
    if (steps == NULL) {
        return NULL;
    }
    txn->then = memcpy(steps->all, txn->then, txn->n_then * sizeof(Op *));
    for (struct step *s = steps->of_rows; hte_row_next(&changes, &row); s++) {
        (void)hte_kv_row_key(s->key, type, id, row.key);
        step_init(s, &row);
        txn->then[txn->n_then++] = &s->op;
    }
    return steps;
}

bool hte_kv_ends_with_clearing(const TxnRequest *txn)
{
    const Op *last = txn->then[txn->n_then - 1];

    return last->op_case == HARDTACK__KV__OP__OP_DEL &&
           last->del->what_case == HARDTACK__KV__DEL_REQUEST__WHAT_PREFIX;
}

bool hte_kv_is_cleared(const TxnReply *reply)
{
    const Hardtack__Kv__OpReply *last =
        reply->n_replies > 0 ? reply->replies[reply->n_replies - 1] : NULL;

    return reply->held && last != NULL &&
           last->op_case == HARDTACK__KV__OP_REPLY__OP_DEL && !last->del->more;
}

void hte_kv_report_rows(const RangeReply *page,
                        size_t skipped,
                        ht_entity_done_fn done,
                        void *arg)
{
    ht_entity_record *rows = calloc(page->n_kvs + 1, sizeof(*rows));

    if (rows == NULL) {
        done(arg, HT_ENOMEM, NULL, 0);
        return;
    }
    for (size_t i = 0; i < page->n_kvs; i++) {
        const KeyValue *kv = page->kvs[i];

        rows[i] = (ht_entity_record){.id = kv->key + strnlen(kv->key, skipped),
                                     .number = page->more != 0,
                                     .data = {kv->value.data, kv->value.len}};
    }
    done(arg, HT_OK, rows, page->n_kvs);
    free(rows);
}
