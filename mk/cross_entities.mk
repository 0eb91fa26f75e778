# SPDX-License-Identifier: Apache-2.0
# The tests that cross the features of entities, and the drills (tests/cross).

.PHONY: cross-entities drills

LEDGER          := $(BUILD)/tests/cross/ledger
LEDGER_PROGRAMS := $(LEDGER)/shop_plugin.so $(LEDGER)/client

tests: $(LEDGER_PROGRAMS)

$(addprefix $(LEDGER)/,shop_plugin.o clerk.o): $(LEDGER)/ledger.pb-c.c

$(LEDGER)/shop_plugin.so: $(addprefix $(LEDGER)/,shop_plugin.o clerk.o ledger.pb-c.o)
	$(Q)$(CC) -shared $(SAN) $(LDFLAGS) -o $@ $(LINKED)

$(LEDGER)/client: $(addprefix $(LEDGER)/,client.o clerk.o ledger.pb-c.o) $(ENTITY_A) $(RAFT_A) $(LIB_A)
	$(Q)$(CC) $(SAN) $(LDFLAGS) -o $@ $(LINKED) $(LIBS)

cross-entities: $(CLI_BIN) $(LEDGER_PROGRAMS) $(PLUGINS) python ## releasing: the guarantees of entities, for each storage, language, process and caller
	$(Q)$(PYTEST) tests/cross/entities.py

drills: $(CLI_BIN) $(LEDGER_PROGRAMS) python ## releasing: the manual's procedures for a bad day, and rollouts, under load
	$(Q)$(PYTEST) tests/cross/drills.py tests/cross/rollouts.py
