#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The gateway's gRPC, with grpcio and with raw frames, on the nodes of this build.
build=$(cd "$(dirname "$0")/../.." && pwd) || exit 1
# Debian's packages serve only the system's Python.
if ! /usr/bin/python3 -c 'import grpc, hpack, google.protobuf' 2>/dev/null; then
    echo "skip: needs python3-grpcio, python3-hpack and python3-protobuf"
    exit 77
fi
exec /usr/bin/python3 "$(dirname "$(readlink -f "$0")")/../system/run.py" --suite grpc --build "$build"
