/* SPDX-License-Identifier: Apache-2.0 */
/* sim_table.h - a simulated database, for stores that keep their log in a
 * table.  It mimics the statements of addons/postgres/log_sql.c.  Statements
 * and replies can be delayed or lost, and a statement may still run after its
 * call has failed.  Only one such simulation can exist at a time. */
#ifndef TESTS_SIM_SIM_TABLE_H
#define TESTS_SIM_SIM_TABLE_H

#include <hardtack/test.h>

struct hts_kv;

/* Works like ht_sim_new(), but the first config.members nodes use the database
 * instead of Raft.  It sets config.parts and config.configure. */
ht_sim *sim_table_new(ht_sim_config config);
/* Works like ht_sim_free(), and frees the database too. */
void sim_table_free(ht_sim *sim);

/* Sets how many statements per 1000 fail. */
void sim_table_set_mishaps(unsigned mishaps);
/* Sets the maximum one-way delay between a node and the server. */
void sim_table_set_delay(unsigned delay_ms);
/* Takes the server down for `for_ms`.  It comes back with a new start time, as
 * after a failover. */
void sim_table_fail_over(uint32_t for_ms);
void sim_table_cut_off(unsigned node, uint32_t for_ms);
void sim_table_shift_clock(int64_t by_ms);
/* Injects one of the faults above at random, or changes the server's speed. */
void sim_table_fault(void);
void sim_table_heal(void);

void sim_table_back_up(void);
void sim_table_restore(void);
/* Points the node at a different database: the backup, if there is one. */
void sim_table_misdirect(unsigned node);

/* Returns the node's copy of the store, or NULL if it serves none. */
struct hts_kv *sim_table_state(unsigned node);

/* Totals over all simulations. */
extern struct sim_table_totals {
    unsigned lost_replies, late_statements, trimmed, gone_back;
} sim_table_totals;

#endif /* TESTS_SIM_SIM_TABLE_H */
