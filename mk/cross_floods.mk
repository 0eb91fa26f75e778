# SPDX-License-Identifier: Apache-2.0
# The test of floods: each flood beside modest senders, on each kind of link (tests/cross/floods.py).

.PHONY: cross-floods

FLOOD          := $(BUILD)/tests/cross/flood
FLOOD_PROGRAMS := $(FLOOD)/flood $(FLOOD)/flood_plugin.so

tests: $(FLOOD_PROGRAMS)

$(FLOOD)/flood_plugin.so: $(addprefix $(FLOOD)/,flood_plugin.o floods.o)
	$(Q)$(CC) -shared $(SAN) $(LDFLAGS) -o $@ $(LINKED)

$(FLOOD)/flood: $(addprefix $(FLOOD)/,main.o floods.o bystanders.o line.o) $(ENTITY_A) $(RAFT_A) $(LIB_A)
	$(Q)$(CC) $(PROGRAM_LINKER) $(SAN) $(LDFLAGS) -o $@ $(LINKED) $(RAFT_LIBS) $(LIBS)

cross-floods: $(CLI_BIN) $(FLOOD_PROGRAMS) ## releasing: modest senders beside each kind of flood, on each kind of link
	$(Q)$(PYTEST) tests/cross/floods.py
