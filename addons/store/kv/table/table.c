/* SPDX-License-Identifier: Apache-2.0 */
/* table.c - the actor of a store member whose log is kept in a database table.
 * It makes the calls that log.c chooses, and reports the log's status to the
 * operator. */
#include "addons/store/kv/table/table.h"

#include <hardtack/metrics.h>
#include <inttypes.h>
#include <stdio.h>

#include "addons/store/kv/request/client.h"
#include "addons/store/kv/table/calls.h"

/* The timeout for a call to the driver.  The driver's own is shorter. */
#define CALL_MS 15000u
/* How often to look for the driver at startup. */
#define DRIVER_MS 10u
#define QUIET_MS  1000u /* minimum time between logged errors */
/* How often a persistent error is logged again. */
#define REMIND_MS             60000u

#define STANDARD_BYTES        ((uint64_t)16 << 20)
#define STANDARD_SAVE_ENTRIES 4096u
#define STANDARD_SAVE_BYTES   (16u << 20)

const char *hts_table_configure(ht_kv_config *config)
{
    if (config->directory != NULL || config->bootstrap ||
        config->members_count > 0) {
        return "postgres excludes the settings directory, members and "
               "bootstrap, because the database keeps the store";
    }
    if (config->bytes_max > HTI_KV_TABLE_BYTES_MAX) {
        return "bytes may be at most 32MiB together with postgres";
    }
    if (config->bytes_max == 0) {
        config->bytes_max = STANDARD_BYTES;
    }
    if (config->snapshot_after_entries == 0) {
        config->snapshot_after_entries = STANDARD_SAVE_ENTRIES;
    }
    if (config->snapshot_after_bytes == 0) {
        config->snapshot_after_bytes = STANDARD_SAVE_BYTES;
    }
    return NULL;
}

/* ---- metrics and status reports ------------------------------------------ */

#define AT(field) offsetof(struct hts_table_numbers, field), NULL

static const ht_metric metrics[] = {
    {"hardtack_store_postgres_up",
     "Whether this node can use the store's log in PostgreSQL.", HT_FLAG,
     AT(up)},
    {"hardtack_store_postgres_applied_index",
     "Index of the last applied entry of the store's log in PostgreSQL.",
     HT_GAUGE, AT(applied)},
    {"hardtack_store_postgres_snapshot_index",
     "Index of the last log entry covered by the store's snapshot in "
     "PostgreSQL.",
     HT_GAUGE, AT(saved)},
    {"hardtack_store_postgres_polls_total",
     "Statements that only read the store's log in PostgreSQL.", HT_COUNTER,
     AT(polls)},
    {"hardtack_store_postgres_appends_total",
     "Statements that append to the store's log in PostgreSQL.", HT_COUNTER,
     AT(appends)},
    {"hardtack_store_postgres_failures_total",
     "Failed statements and connections for the store's log in PostgreSQL.",
     HT_COUNTER, AT(failures)},
    {"hardtack_store_postgres_losses_total",
     "Number of times this node found that the database had lost entries from "
     "the store's log, for example after a restore or a failover.",
     HT_COUNTER, AT(losses)},
};

static void read_metrics(ht_metric_rows *rows, void *arg)
{
    const struct hts_table_log *log = arg;

    ht_metrics_row(rows, &log->numbers,
                   (const char *[]){
                       "store", hts_kv_store_label(log->member->store), NULL});
}

static void set_fault(const struct hts_kv_member *member, const char *why)
{
    char name[80];

    hts_table_member_name(member->store, name);
    ht_node_set_fault(member->node, name, why);
}

/* Logs rollbacks of the database, failures and recoveries, and sets or clears
 * the node's fault accordingly. */
static void report(struct hts_table *table, bool was_up)
{
    const struct hts_table_log *log = &table->log;
    const struct hts_kv_member *member = log->member;
    bool same = strcmp(log->why, table->logged_why) == 0;

    if (table->losses != log->numbers.losses) {
        table->losses = log->numbers.losses;
        ht_node_log(member->node, HT_LOG_ERROR, "HT-KV-GONE-BACK",
                    "store=%s revision=%" PRIu64, member->store, log->seen - 1);
    }
    if (log->numbers.up && !was_up) {
        set_fault(member, NULL);
        table->logged_why[0] = '\0';
        ht_node_log(member->node, HT_LOG_INFO, "HT-KV-POSTGRES-UP",
                    "store=%s id=%016" PRIx64 " index=%" PRIu64, member->store,
                    member->kv->store, (uint64_t)log->numbers.applied);
    } else if (log->why[0] != '\0' && (table->logged_why[0] == '\0' ||
                                       log->now_ms - table->logged_ms >=
                                           (same ? REMIND_MS : QUIET_MS))) {
        set_fault(member, log->why);
        memcpy(table->logged_why, log->why, sizeof(table->logged_why));
        table->logged_ms = log->now_ms;
        ht_node_log(member->node, HT_LOG_ERROR, "HT-KV-POSTGRES-DOWN",
                    "store=%s text=%s", member->store, log->why);
    }
}

/* ---- the actor ----------------------------------------------------------- */

static struct hts_table *enter(ht_actor *self)
{
    struct hts_table *table = ht_state(self);

    table->log.now_ms = ht_now_ms(ht_actor_node(self));
    return table;
}

/* Sets the timer for the next call to the driver.  Calls always start from a
 * timer, even if they are due immediately.  That way, a call picks up all the
 * writes that have arrived, and does not inherit the deadline or trace of any
 * one of them. */
static void schedule_call(struct hts_table *table)
{
    const struct hts_table_log *log = &table->log;
    uint64_t due_ms = hts_table_log_due_ms(log);

    if (due_ms != UINT64_MAX &&
        (table->timer.id == 0 || due_ms < table->timer_ms)) {
        table->timer_ms = due_ms;
        hts_kv_member_set_timer(log->member, &table->timer,
                                due_ms > log->now_ms ? due_ms - log->now_ms
                                                     : 0);
    }
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *)
{
    struct hts_table *table = enter(self);
    bool was_up = table->log.numbers.up;

    if (reply->err == HT_OK) {
        hts_table_log_take(&table->log, (ht_bytes){reply->data, reply->len});
    } else {
        hts_table_log_fail(&table->log, reply->reason[0] != '\0'
                                            ? reply->reason
                                            : ht_strerror(reply->err));
    }
    hts_kv_member_publish(table->log.member);
    report(table, was_up);
    if (table->log.serves) {
        hts_table_rivals_update(&table->rivals);
        hts_table_addresses_update(&table->addresses, table->log.member);
    }
    schedule_call(table);
}

static void call_driver(struct hts_table *table)
{
    struct hts_kv_member *member = table->log.member;
    char name[sizeof(HTI_KV_TABLE_DRIVER) + sizeof(member->store)];
    ht_args args = HT_ARGS_INIT;
    const char *method;
    ht_ref driver;
    ht_err err;

    (void)snprintf(name, sizeof(name), HTI_KV_TABLE_DRIVER "%s", member->store);
    driver = ht_whereis(member->node, name);
    table->has_driver |= !ht_ref_is_none(driver);
    if (!table->has_driver) {
        hts_kv_member_set_timer(member, &table->timer, DRIVER_MS);
        return;
    }
    method = hts_table_log_next(&table->log, ht_random(member->node), &args);
    err = ht_args_call_async(member->self, driver, method, &args, CALL_MS,
                             on_reply, NULL);
    if (err != HT_OK) {
        on_reply(member->self, &(ht_reply){.err = err, .reason = ""}, NULL);
    }
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct hts_table *table = enter(self);
    ht_err err = HT_OK;

    if (hti_begins(ht_msg_variant(msg), "Raft")) {
        (void)ht_reply_error(self, call, HT_EFAILED,
                             "this store is kept in PostgreSQL, and has no "
                             "Raft group; see `hardtack kv status`");
    } else if (strcmp(ht_msg_variant(msg), HTI_KV_CLAIM) == 0) {
        hts_table_rivals_answer(&table->rivals, ht_msg_args(msg), call);
    } else {
        err = hts_kv_machine.on_message(table->log.member, self, msg, call);
    }
    schedule_call(table);
    return err;
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    struct hts_table *table = enter(self);
    ht_err err = HT_OK;

    if (event->kind == HT_EVENT_TIMER &&
        event->u.timer.timer.id == table->timer.id) {
        table->timer.id = 0;
        call_driver(table);
    } else if (event->kind == HT_EVENT_GROUP) {
        table->rivals.due_ms = 0;
    } else {
        err = hts_kv_machine.on_event(table->log.member, self, event);
    }
    schedule_call(table);
    return err;
}

static ht_err init(ht_actor *self, void *arg)
{
    struct hts_table *table = arg;
    struct hts_kv_member *member = table->log.member;
    ht_err err = ht_timer_start(self, 0, 0, NULL, &table->timer);

    ht_set_state(self, table);
    hts_kv_member_start(member, &hts_table_log_ops, &table->log, self);
    err = err == HT_OK ? ht_group_monitor(self, HTI_KV_SCOPE, member->store)
                       : err;
    if (err == HT_OK) {
        err = ht_metrics_add(member->node, metrics,
                             sizeof(metrics) / sizeof(metrics[0]), read_metrics,
                             &table->log);
    }
    if (err == HT_OK) {
        set_fault(member, "the store has not been read from PostgreSQL yet");
        table->running = true;
    }
    return err;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    struct hts_table *table = enter(self);
    struct hts_kv_member *member = table->log.member;

    hts_table_log_fail(&table->log, "the member has stopped");
    hts_kv_machine.on_stop(member);
    ht_metrics_remove(member->node, &table->log);
    set_fault(member, NULL);
    hts_table_rivals_fini(&table->rivals);
    table->running = false;
}

ht_err hts_table_start(struct hts_table *table,
                       ht_node *node,
                       struct hts_kv_member *member,
                       const ht_kv_config *config)
{
    static const ht_behavior behavior = {.init = init,
                                         .handle = handle,
                                         .on_event = on_event,
                                         .terminate = terminate};
    char name[sizeof(HTI_KV_ON_TABLE) + sizeof(member->store)];
    const ht_actor_spec spec = {.name = name,
                                .behavior = &behavior,
                                .arg = table,
                                .system = true,
                                .mailbox_messages_max = 65536,
                                .mailbox_bytes_max = 64u << 20};
    ht_err err;

    hts_table_member_name(member->store, name);
    member->own.on_table = true;
    hts_table_log_init(&table->log, member, config);
    table->rivals.log = &table->log;
    table->rivals.started_ms = ht_now_ms(node);
    err = ht_spawn(node, &spec, &table->ref);
    (void)snprintf(name, sizeof(name), HTI_KV_ON_TABLE "%s", member->store);
    return err == HT_OK ? ht_register(node, name, table->ref) : err;
}
