#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The gateway's scenarios, on the nodes of this build.
build=$(cd "$(dirname "$0")/../.." && pwd) || exit 1
exec "$(dirname "$(readlink -f "$0")")/../system/run.py" --suite gateway --build "$build"
