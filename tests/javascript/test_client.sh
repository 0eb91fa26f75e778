#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The JavaScript client against the nodes of this build.
build=$(cd "$(dirname "$0")/../.." && pwd) || exit 1
here=$(dirname "$(readlink -f "$0")")
"$here/../../scripts/javascript-tools" || exit
exec node "$here/run.js" "$build" "$@"
