#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# libraft is built from a tarball that the user gives, only if that is the pinned
# release, and the core library does not need it.  It gets the caller's hardening
# options, and an installed libraft is never used.
set -eu
root=$(cd "$(dirname "$(readlink -f "$0")")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() {
    echo "$*"
    exit 1
}

mkdir "$work/scripts" "$work/source"
cp "$root/scripts/setup-raft" "$work/scripts/"
MAKEFLAGS='' make -n -C "$root" BUILD="$work/debug" FETCHED="$work/none" "$work/debug/libhardtack.a" >"$work/plan"
! grep -q setup-raft "$work/plan" || fail "the core library needs libraft"

tarball=$(find "$root/build/deps" -name 'raft-*.tar.gz')
[ -n "$tarball" ] || fail "the build has not kept libraft's tarball"
tar -xf "$tarball" -C "$work/source"
for file in "$work"/source/*/src/raft.c; do
    echo "/* a later commit */" >>"$file"
done
(cd "$work/source" && tar -czf ../later.tar.gz ./* --transform 's|^\./||')

! RAFT_TARBALL=$work/later.tar.gz "$work/scripts/setup-raft" >"$work/log" 2>&1 || fail "a changed source was accepted"
grep -q "is not the release" "$work/log" || fail "the refusal does not say why: $(cat "$work/log")"
RAFT_TARBALL=$tarball "$work/scripts/setup-raft"
nm "$work/build/deps/lib/libraft.o" | grep -q ' T raft_step$' || fail "libraft was not built"

# This imitates Debian 13's libraft-dev, whose archive cannot be linked into a shared library.
mkdir "$work/bin" "$work/system"
printf '#!/bin/sh\nprintf 0.22.1-1\n' >"$work/bin/dpkg-query"
printf '#!/bin/sh\necho %s\n' "$work/system" >"$work/bin/pkg-config"
chmod +x "$work"/bin/*
: >"$work/system/raft.h" && ar rc "$work/system/libraft.a"
object=$work/build/deps/lib/libraft.o
rm "$object"
PATH=$work/bin:$PATH "$work/scripts/setup-raft"
nm "$object" | grep -q ' T raft_step$' || fail "the installed libraft was used"

build() { MAKEFLAGS='' make -C "$root" BUILD="$work/debug" FETCHED="$work/build/deps" "$@" "$object" >"$work/log"; }
canaries() { readelf -Wr "$object" | grep -c __stack_chk_fail; }
build CFLAGS=-O2
by_default=$(canaries) || fail "libraft is not hardened by default"
build CFLAGS="-O2 -fstack-protector-all -fsanitize=address"
[ "$(canaries)" -gt "$by_default" ] || fail "libraft lacks the caller's hardening"
! nm "$object" | grep -q __asan || fail "libraft needs the runtime of one build"
for flags in "-O2 -fstack-protector-all" -O2; do
    build CFLAGS="$flags"
    ! grep -q "building libraft" "$work/log" || fail "libraft was compiled again for $flags"
done
