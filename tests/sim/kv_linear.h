/* SPDX-License-Identifier: Apache-2.0 */
/* kv_linear.h - checks that the history of one key is linearizable: that the
 * operations could have taken effect one at a time, each between its start and
 * its end.  It uses Wing and Gong's search with Lowe's cache, which tries every
 * order that the times allow, but never revisits a combination of completed
 * operations and current value.
 *
 * An operation that got no reply may have taken effect at any time after its
 * start, or never.  Values are numbers, each written only once, and 0 means
 * that the key does not exist. */
#ifndef TESTS_SIM_KV_LINEAR_H
#define TESTS_SIM_KV_LINEAR_H

#include <stddef.h>
#include <stdint.h>

#define LINEAR_OPS_MAX 256u /* per key */

enum linear_kind {
    LINEAR_READ,  /* `result` is the value read */
    LINEAR_WRITE, /* writes `value` */
    LINEAR_DEL,   /* `result` is whether the key existed */
    LINEAR_SWAP,  /* replaces `expected` with `value`; `result` is success */
};

struct linear_op {
    enum linear_kind kind;
    uint64_t value;
    uint64_t expected;
    uint64_t result;
    uint64_t begin; /* logical times, unique across all begins and ends */
    uint64_t end;   /* UINT64_MAX if there was no reply */
};

/* Returns whether the history is linearizable.  Sorts `ops` in place. */
bool linear_check(struct linear_op *ops, size_t count);

#endif /* TESTS_SIM_KV_LINEAR_H */
