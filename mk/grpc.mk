# SPDX-License-Identifier: Apache-2.0
# The services that the tests of gRPC call, and the checks by programs from Go's module proxy.

.PHONY: grpc-interop

GRPC_PLUGIN := $(BUILD)/tests/grpc/testing_plugin.so

tests: $(GRPC_PLUGIN)

$(GRPC_PLUGIN): $(BUILD)/tests/grpc/testing_plugin.o $(call folder_protos,tests/grpc/)
	$(Q)$(CC) -shared $(SAN) $(LDFLAGS) -o $@ $^

build/grpc-tools/h2spec: $(wildcard tests/grpc/tools/*)
	$(Q)cd tests/grpc/tools && go build -buildvcs=false -o $(CURDIR)/$(@D)/ google.golang.org/grpc/interop/client \
		github.com/fullstorydev/grpcurl/cmd/grpcurl github.com/summerwind/h2spec/cmd/h2spec && touch $(CURDIR)/$@

grpc-interop: all $(GRPC_PLUGIN) build/grpc-tools/h2spec ## releasing: the gateway against grpc-go, grpcurl and h2spec (needs go)
	$(Q)$(PYTEST) tests/grpc/go_peers.py
