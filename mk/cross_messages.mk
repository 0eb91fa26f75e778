# SPDX-License-Identifier: Apache-2.0
# The test of messages: each pair of signals in each placement (tests/cross/messages.py).

.PHONY: cross-messages

MESSAGES      := $(BUILD)/tests/cross/messages
MESSAGES_ENDS := $(addprefix $(MESSAGES),_sender.o _signals.o _receiver.o _thread.o .pb-c.o)

tests: $(MESSAGES)_plugin.so $(MESSAGES)_memory

$(MESSAGES)_plugin.so: $(MESSAGES)_plugin.o $(MESSAGES_ENDS)
	$(Q)$(CC) -shared $(SAN) $(LDFLAGS) -o $@ $^

# A weak symbol takes nothing out of an archive, so the program links all objects of the library.
$(MESSAGES)_memory: $(MESSAGES)_memory.o $(MESSAGES_ENDS) $(BUILD)/tests/subprocess/scene.o $(TEST_LIB) $(LIB_OBJS) $(GW_A)
	$(Q)$(CC) $(SAN) $(LDFLAGS) -o $@ $(LINKED) -lcmocka $(LIBS)

cross-messages: $(CLI_BIN) $(PLUGINS) python $(MESSAGES)_plugin.so $(MESSAGES)_memory ## releasing: order and delivery, for each pair of signals in each placement
	$(Q)$(PYTEST) tests/cross/messages.py
