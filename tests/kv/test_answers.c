/* SPDX-License-Identifier: Apache-2.0 */
/* Stored answers are part of the state, so they must agree with those of other
 * releases, whatever the caller is told. */
#include "proto/pb.h"
#include "tests/kv/one_machine.h"

/* ---- reads in a transaction --------------------------------------------- */

/* Deletes a key that does not exist, reads, writes, and reads again. */
static TxnReply *read_around_a_write(void)
{
    GetRequest get = HARDTACK__KV__GET_REQUEST__INIT;
    PutRequest put = HARDTACK__KV__PUT_REQUEST__INIT;
    DelRequest del = HARDTACK__KV__DEL_REQUEST__INIT;
    TxnRequest txn = HARDTACK__KV__TXN_REQUEST__INIT;
    Op reads = HARDTACK__KV__OP__INIT, writes = reads, deletes = reads;

    get.key = put.key = (char *)"a";
    put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_VALUE;
    del.what_case = HARDTACK__KV__DEL_REQUEST__WHAT_KEY;
    del.key = (char *)"missing";
    reads.op_case = HARDTACK__KV__OP__OP_GET;
    reads.get = &get;
    writes.op_case = HARDTACK__KV__OP__OP_PUT;
    writes.put = &put;
    deletes.op_case = HARDTACK__KV__OP__OP_DEL;
    deletes.del = &del;
    txn.then = (Op *[]){&deletes, &reads, &writes, &reads};
    txn.n_then = 4;
    return machine_txn(&m, &txn);
}

TEST(test_a_read_has_the_revision_of_the_writes_before_it)
{
    machine_put(&m, "a", "1");
    m.client = "script";
    for (int repeated = 0; repeated < 2; repeated++) {
        TxnReply *reply = read_around_a_write();

        assert_int_equal(reply->revision, 2);
        assert_int_equal(reply->replies[1]->get->revision, 1);
        assert_int_equal(reply->replies[3]->get->revision, 2);
        assert_int_equal(reply->replies[3]->get->kv->revision, 2);
        hardtack__kv__txn_reply__free_unpacked(reply, NULL);
    }
}

TEST(test_the_stored_answer_is_that_of_release_0_2_0)
{
    struct hti_pb_in in;
    ht_bytes stored;
    TxnReply *reply;

    machine_put(&m, "a", "1");
    m.client = "script";
    hardtack__kv__txn_reply__free_unpacked(read_around_a_write(), NULL);
    CHECK(hts_kv_dedupe_find(&m.kv->callers, "script", 0, &stored) ==
          HTI_KV_AGAIN);
    in = hti_pb_open(stored);
    CHECK(*in.p++ == HTI_KV_DONE && hti_pb_len(&in, &stored));
    reply = hardtack__kv__txn_reply__unpack(NULL, stored.len, stored.data);
    assert_int_equal(reply->replies[3]->get->revision, 1);
    hardtack__kv__txn_reply__free_unpacked(reply, NULL);
}

/* ---- snapshots ---------------------------------------------------------- */

/* A snapshot from before release 0.1.0, in which the client "c" has put a key
 * with its request 1, at revision 7. */
static const char old_snapshot[] =
    "\x06\x0a\x04\x08\x01\x10\x07" /* the head: format 1, revision 7 */
    "\x10\x1a\x0e\x0a\x01\x63"     /* the client */
    "\x1a\x09\x08\x01\x12\x05"     /* its request 1 */
    "\x00\x08\x07\x10\x07"         /* done, and a PutReply without its length */
    "\x02\x2a\x00";                /* the end */

static void repeat_the_request(void)
{
    m.client = "c";
    m.sequence = 1;
    machine_put(&m, "a", "again");
    CHECK(m.error == HTI_KV_DONE && m.revision == 7);
    CHECK(machine_get(&m, "a") == NULL);
}

TEST(test_answers_of_the_oldest_snapshots_are_converted)
{
    ht_bytes snapshot = {old_snapshot, sizeof(old_snapshot) - 1};

    CHECK_OK(machine_restore(m.kv, snapshot, 5));
    repeat_the_request();

    /* They are converted once, even before the store has met its group. */
    snapshot = machine_snapshot(m.kv, 4096);
    CHECK_OK(machine_restore(m.kv, snapshot, 5));
    repeat_the_request();
    free((void *)(uintptr_t)snapshot.data);
}

TEST(test_a_snapshot_tells_its_format)
{
    uint8_t newer[sizeof(old_snapshot)];

    memcpy(newer, old_snapshot, sizeof(newer));
    newer[4] = 9;
    assert_int_equal(hts_kv_snapshot_format((ht_bytes){newer, sizeof(newer)}),
                     9);
    assert_int_equal(hts_kv_snapshot_format((ht_bytes){newer, 5}), 0);
}

CHECK_MAIN(setup, teardown)
