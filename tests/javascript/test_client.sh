#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The JavaScript client against the nodes of this build.
build=$(cd "$(dirname "$0")/../.." && pwd) || exit 1
here=$(dirname "$(readlink -f "$0")")
if ! command -v node >/dev/null 2>&1 || ! command -v npm >/dev/null 2>&1; then
    echo "skip: there is no node or no npm"
    exit 77
fi
"$here/../../scripts/javascript-tools" || exit 1
exec node "$here/run.js" "$build" "$@"
