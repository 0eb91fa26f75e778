/* SPDX-License-Identifier: Apache-2.0 */
/* row.h - adds and removes the members that a group has on one node (struct
 * hti_dir_row).  Each change takes constant time.
 *
 * Thread: any that holds the directory lock. */
#ifndef HTI_ACTOR_GROUPS_ROW_H
#define HTI_ACTOR_GROUPS_ROW_H

#include "actor/registry/records.h"

/* Returns false if memory is short, which it never is for the first member. */
bool hti_row_add(struct hti_dir_row *row, struct hti_dir_member *m);
/* The last member takes the place of m. */
void hti_row_remove(struct hti_dir_row *row, const struct hti_dir_member *m);
/* Lets m change places with the member at that index. */
void hti_row_move(struct hti_dir_row *row,
                  struct hti_dir_member *m,
                  uint32_t index);
void hti_row_fini(struct hti_dir_row *row);

#endif /* HTI_ACTOR_GROUPS_ROW_H */
