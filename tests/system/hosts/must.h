/* SPDX-License-Identifier: Apache-2.0 */
/* must.h - ends a program of this folder when a step fails. */
#ifndef TESTS_SYSTEM_HOSTS_MUST_H
#define TESTS_SYSTEM_HOSTS_MUST_H

#include <stdio.h>
#include <unistd.h>

#define MUST(condition)                                                        \
    ((condition)                                                               \
         ? (void)0                                                             \
         : (fprintf(stderr, "line %d: %s\n", __LINE__, #condition), _exit(1)))

#endif /* TESTS_SYSTEM_HOSTS_MUST_H */
