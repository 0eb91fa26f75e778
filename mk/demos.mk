# SPDX-License-Identifier: Apache-2.0
# The demonstrations of subprocesses and of the other languages.

.PHONY: crash crash-parts fleet fleet-check fleet-parts

# The three releases of the shop come from one source.
SHOP_RELEASES := $(foreach n,1 2 3,$(BUILD)/examples/crash/shop-$(n).so)

$(SHOP_RELEASES): $(BUILD)/examples/crash/shop-%.so: examples/crash/shop_plugin.c $(BUILD)/examples/crash/shop_plugin.o $(call folder_protos,examples/crash/)
	$(Q)$(CC) $(BASE) $(WARN) -I$(@D) -DRELEASE=$* -MF $(@:.so=.d) -shared $(LDFLAGS) -o $@ $< $(filter %.pb-c.o,$^)

build/crash/installed: examples/crash/requirements.txt
	$(Q)$(PYTHON) -m venv --clear $(@D) && $(@D)/bin/pip install --quiet --disable-pip-version-check -r $< && touch $@

crash-parts: $(CLI_BIN) $(SHOP_RELEASES)
	@:

fleet-parts: $(CLI_BIN) $(BUILD)/examples/fleet/device_plugin.so python
	@:

crash: ## demonstrations: a plugin crashes, hangs and leaks under load, and is replaced; no other call fails
	$(Q)scripts/setup --demos
	$(BUILD_GOALS) crash-parts build/crash/installed
	$(Q)build/crash/bin/python examples/crash/run --build $(BUILD)

fleet: ## demonstrations: devices in C, their analysis in Python and a live page, on three nodes
fleet-check: ## demonstrations: the fleet without a browser: kill a node, check that nothing is lost, and end
fleet fleet-check:
	$(Q)scripts/setup --demos
	$(BUILD_GOALS) fleet-parts
	$(Q)$(PYTHON) examples/fleet/run $(if $(filter fleet-check,$@),--check) --build $(BUILD)
