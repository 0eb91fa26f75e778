#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs the tests of the Python package against the build that contains this link.
set -eu
HT_BUILD=$(cd "$(dirname "$0")/../.." && pwd)
export HT_BUILD
here=$(dirname "$(readlink -f "$0")")
native=$HT_BUILD/python/hardtack/_native.abi3.so
names="test_types test_values test_hints test_restorer test_actors test_order test_entities test_supervisors test_inspect" # These run in one process.

if ldd "$native" | grep -q libtsan; then
    echo "skip: the interpreter cannot load a library that has the thread sanitizer"
    exit 77
fi
asan=$(ldd "$native" | awk '/libasan/ {print $3}')
if [ -n "$asan" ]; then
    # The interpreter does not free everything at its end.  With malloc(), the sanitizer sees Python's objects too.
    python=$("${PYTHON:-python3}" -c 'import sys; print(sys.executable)')
    # shellcheck disable=SC2086
    LD_PRELOAD=$asan ASAN_OPTIONS=detect_leaks=0 PYTHONMALLOC=malloc exec "$python" "$here/run.py" $names
fi
# shellcheck disable=SC2086
exec "${PYTHON:-python3}" "$here/run.py" $names test_processes test_client test_states test_context test_limits test_callers test_manual test_kinds test_subprocess test_scripts test_migrations test_upgrades test_versions
