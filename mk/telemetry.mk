# SPDX-License-Identifier: Apache-2.0
# The export of spans to the real OpenTelemetry Collector.  Building that takes minutes, so CI does not run this.

OTEL_COLLECTOR := build/otel/collector

$(OTEL_COLLECTOR): tests/otel/main.go tests/otel/go.mod
	$(Q)cd tests/otel && go build -gcflags='all=-N -l' -ldflags='-s -w' -o $(CURDIR)/$@ .

.PHONY: otel
otel: $(OTEL_COLLECTOR) $(BUILD)/bin/hardtack $(BUILD)/examples/calculator/calculator_plugin.so $(BUILD)/tests/system/plugins/gateway_plugin.so ## releasing: export spans to the real OpenTelemetry Collector; needs Go
	$(Q)$(PYTEST_ALONE) tests/otel
