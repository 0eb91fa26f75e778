# SPDX-License-Identifier: Apache-2.0
# The scenes of tests/threads, which run the thread sanitizer's objects under a seeded scheduler.

.PHONY: scenes

SCENES       := $(BUILD)/tests/threads
SCENE_OBJS   := $(call folder_sources,tests/threads/)
NO_SANITIZER := $(SCENES)/shuffle/no_sanitizer.o
SHUFFLE_OBJS := $(filter-out $(NO_SANITIZER),$(call folder_sources,tests/threads/shuffle/))

scenes: ## building: the programs of tests/threads, which try rare orders of threads
	$(BUILD_GOALS) $(TSAN) $(addprefix build/tsan/tests/threads/,quick sanitized)

# Most callbacks of a scene need few of their parameters.
$(SCENE_OBJS): private WARN += -Wno-unused-parameter
$(SHUFFLE_OBJS) $(NO_SANITIZER): private override SAN =
$(SHUFFLE_OBJS) $(NO_SANITIZER): private override CFLAGS = -O2 -g -fno-omit-frame-pointer -U_FORTIFY_SOURCE

# The addresses in a trace are fixed, so that addr2line can explain them.
$(SCENES)/quick $(SCENES)/sanitized: $(SCENE_OBJS) $(SHUFFLE_OBJS) $(LIB_A)
	$(Q)$(CC) -no-pie -Wl,-z,now,--wrap=free $(SAN) $(LDFLAGS) -o $@ $(filter %.o,$^) $(LIB_A) $(LIBS)
$(SCENES)/quick: $(NO_SANITIZER)
$(SCENES)/quick: private override SAN =
