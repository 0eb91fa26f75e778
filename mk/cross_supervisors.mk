# SPDX-License-Identifier: Apache-2.0
# The test of supervisors: each behaviour in each placement (tests/cross/supervisors.py).

.PHONY: cross-supervisors

SUPERVISORS := $(BUILD)/tests/cross/supervisors_plugin

tests: $(SUPERVISORS).so

$(SUPERVISORS).so: $(SUPERVISORS).o
	$(Q)$(CC) -shared $(SAN) $(LDFLAGS) -o $@ $(LINKED)

cross-supervisors: $(CLI_BIN) $(SUPERVISORS).so python ## releasing: the behaviours of supervisors, for each placement of their children
	$(Q)$(PYTEST) tests/cross/supervisors.py
