/* SPDX-License-Identifier: Apache-2.0 */
/* seeded.c - defines the variables of seeded.h. */
#include "tests/entity/seeded.h"

char names[DIARIES][8] = {"diary/a", "diary/b", "diary/c",
                          "diary/d", "diary/e", "diary/f"};

struct run run;
struct total total;
