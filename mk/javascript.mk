# SPDX-License-Identifier: Apache-2.0
# The JavaScript client in bindings/js, and its tests.

# The gateway embeds the client, and ccache does not see that it has changed.
$(BUILD)/addons/gateway/script.o: bindings/js/hardtack.js
$(BUILD)/addons/gateway/script.o: export CCACHE_DISABLE = 1

.PHONY: javascript-types
javascript-types: ## building: write the .d.ts files of bindings/js from its JSDoc comments
	$(Q)scripts/javascript-types

# The actors that the client's tests call.
JS_PLUGIN := $(BUILD)/tests/javascript/lab_plugin.so
$(JS_PLUGIN): $(JS_PLUGIN:.so=.o) $(BUILD)/tests/javascript/lab.pb-c.o
	$(Q)$(CC) -shared $(SAN) $(LDFLAGS) -o $@ $^
tests: $(JS_PLUGIN)
