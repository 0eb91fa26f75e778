#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# scripts/setup goes on without a package that only a test needs, and stops without one
# that the build needs.  The package tools are mocks that keep their state in files.
set -eu
root=$(cd "$(dirname "$(readlink -f "$0")")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
fail() {
    echo "$*"
    cat log
    exit 1
}
mock() {
    { echo '#!/bin/sh' && cat; } >"bin/$1"
    chmod +x "bin/$1"
}

mkdir bin installed unknown
cp "$root/scripts/setup" "$root/scripts/has-package" "$root/scripts/check-python" bin/
cp "$root/pyproject.toml" .
echo 'echo 0' | mock id
echo 'echo raft' | mock setup-raft
mock dpkg-query <<'END'
[ ! -e "installed/$4" ] || echo installed
END
mock apt-cache <<'END'
shift
for p; do [ ! -e lists ] || [ -e "unknown/$p" ] || echo "$p | 1 | main Packages"; done
END
mock apt-get <<'END'
[ "$3" != update ] || exec touch lists
shift 5
for p; do [ ! -e "unknown/$p" ] || exit 100; done
cd installed && touch "$@"
END
PATH=$work/bin:$PATH
unset CROSS

setup --core >log 2>&1 || fail "the core cannot be set up"
! grep -q -e raft -e g++ -e jansson log || fail "the core takes what only the add-ons need"
setup --tests >log 2>&1 || fail "the tests cannot be set up"
! grep -q -e npm -e golang -e postgresql log || fail "the tests take a second ecosystem"

echo 'echo 3.9.18' | mock old-python
! PYTHON=old-python setup --tests >log 2>&1 || fail "an old Python was accepted"
grep -q 'old-python is 3.9.18' log || fail "the old Python is not named"
! grep -qx raft log || fail "libraft was built before the old Python was named"

# This machine has no apt, and has everything except libsodium.
mkdir other
for program in dirname grep; do ln -s "$(command -v "$program")" other/; done
for program in cc make protoc protoc-gen-c openssl; do ln -s /bin/true "other/$program"; done
mock pkg-config <<'END'
[ "${2#lib}" != sodium ]
END
mv bin/pkg-config other/
env -u CC -u PKG_CONFIG PATH="$work/other" bin/setup --core >log 2>&1 || fail "the setup stops without apt"
grep -q ': libsodium-dev$' log || fail "the setup does not name exactly the missing library"

rm lists installed/*
touch unknown/grpc-proto unknown/libssl-dev
! setup --all >log 2>&1 || fail "a missing library was accepted"

rm lists unknown/libssl-dev
setup --all >log 2>&1 || fail "a package for tests stops the setup"
grep -q 'will skip: grpc-proto$' log || fail "the missing package is not named"
grep -qx raft log || fail "libraft was not set up"
[ -e installed/nghttp2-client ] || fail "an offered package for tests was not installed"

setup --all >log 2>&1 || fail "the second run fails"
! grep -q installing log || fail "the second run tries the missing package again"

rm installed/libcurl4-openssl-dev
touch installed/libcurl4-gnutls-dev
setup >log 2>&1 || fail "another flavour of libcurl stops the setup"
[ ! -e installed/libcurl4-openssl-dev ] || fail "the flavour of libcurl's headers was replaced"
[ -e installed/libcurl4 ] || fail "libcurl.so.4 was not installed"

mv installed/libcurl4 installed/libcurl4t64
setup >log 2>&1 || fail "libcurl4t64 stops the setup"
! grep -q installing log || fail "libcurl4t64 was not accepted"

[ -e installed/tzdata ] || fail "the time zones were not installed"
mv installed/libglib2.0-0 installed/libglib2.0-0t64
setup >log 2>&1 || fail "libglib2.0-0t64 stops the setup"
! grep -q installing log || fail "libglib2.0-0t64 was not accepted"
