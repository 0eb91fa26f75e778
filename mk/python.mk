# SPDX-License-Identifier: Apache-2.0
# The Python package, its wheel and its tests.  PYTHON chooses the interpreter whose
# headers are used, and HARDTACK_STORE=no leaves out the store and entities.

.PHONY: python wheel

PYTHON     ?= python3
PY_INCLUDE  = $(shell $(PYTHON) -c 'import sysconfig; print(sysconfig.get_path("include"))')
PY_NO_STORE := $(filter no,$(HARDTACK_STORE))
PY_BUILD   := $(BUILD)/python$(if $(PY_NO_STORE),-no-store)
PY_SOURCES := $(wildcard $(addprefix bindings/python/hardtack/,*.py *.pyi py.typed))
PY_OBJS    := $(patsubst bindings/python/native/%.c,$(PY_BUILD)/native/%.o,$(wildcard bindings/python/native/*.c))
PY_NATIVE  := $(PY_BUILD)/hardtack/_native.abi3.so
PY_FILES   := $(PY_SOURCES:bindings/python/%=$(PY_BUILD)/%)
PY_LINKS   := $(if $(PY_NO_STORE),,$(ENTITY_A) $(RAFT_A)) $(GW_A) $(LIB_A)

python: $(PY_NATIVE) $(PY_FILES) ## the Python package, for PYTHONPATH=build/debug/python
	@:

$(PY_FILES): $(PY_BUILD)/%: bindings/python/%
	$(Q)mkdir -p $(@D) && ln -sf $(abspath $<) $@

$(PY_OBJS): $(PY_BUILD)/native/%.o: bindings/python/native/%.c | $(PB_ALL)
	$(Q)mkdir -p $(@D) && $(CC) $(BASE) $(WARN) -isystem $(PY_INCLUDE) $(if $(PY_NO_STORE),-DHTPY_NO_STORE) -c $< -o $@

# The extension contains the libraries, and exports nothing of them.  The linker gold gets
# its thread-local variables wrong.
PY_LINK = mkdir -p $(@D) && $(CC) -shared $(SAN) $(filter-out -fuse-ld=gold,$(LDFLAGS)) -Wl,--version-script=bindings/python/native/exports.map -o $@ $(LINKED)

$(PY_NATIVE): $(PY_OBJS) $(PY_LINKS) bindings/python/native/exports.map
	$(Q)$(PY_LINK) $(LIBS)

tests: python
