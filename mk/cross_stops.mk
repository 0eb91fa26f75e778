# SPDX-License-Identifier: Apache-2.0
# The test of stops: ordinary programs whose node stops under traffic (tests/cross/stops.py).

.PHONY: cross-stops

STOPS := $(BUILD)/tests/cross/stops

tests: $(STOPS)_driver

$(STOPS)_driver: $(STOPS)_driver.o $(STOPS)_pipeline.o $(ENTITY_A) $(RAFT_A) $(LIB_A)
	$(Q)$(CC) $(PROGRAM_LINKER) $(SAN) $(LDFLAGS) -o $@ $(LINKED) $(RAFT_LIBS) $(LIBS)

cross-stops: $(CLI_BIN) $(STOPS)_driver python ## releasing: no stop under traffic loses accepted work in silence
	$(Q)$(PYTEST) tests/cross/stops.py
