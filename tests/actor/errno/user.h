/* SPDX-License-Identifier: Apache-2.0 */
/* user.h - the interface between user.c and mover.c. */
#ifndef TESTS_ACTOR_ERRNO_USER_H
#define TESTS_ACTOR_ERRNO_USER_H

#ifdef __cplusplus
extern "C" {
#endif

/* Uses errno between waits, and aborts if it has a wrong value. */
void use_errno(void);
/* Waits, and returns on another thread. */
void move_to_another_thread(void);

#ifdef __cplusplus
}
#endif

#endif /* TESTS_ACTOR_ERRNO_USER_H */
