#!/bin/bash
# Compiles a port of the default image into archives, and points build/archives/NAME to them.
# Usage: port_archive.sh NAME COMPILER [FLAG...]
#
# user/ports/NAME/archive.sh does the work, in an empty directory. As with newlib, the result is kept under a hash of its
# inputs in build/third_party, where it survives `make clean`. A change to the C library's code only relinks the port.
set -eu -o pipefail

name=$1
shift
third=build/third_party/$name
inputs() {
    echo "$*"
    readlink build/newlib
    cat "$third/version" "$0"
    find "user/ports/$name" user/libc/include -type f ! -path '*/include/shoal/*' -print0 | LC_ALL=C sort -z | xargs -0 cat
}
hash=$(inputs "$@" | sha256sum | cut -c1-12)
out=$third/out-$hash

exec 9>"$out.lock"
flock 9
if [ ! -e "$out/done" ]; then
    echo "$name: building $(cat "$third/version")"
    rm -rf "$out" && mkdir -p "$out"
    export CC="$*"
    # The include flags are relative to the top of the tree.
    ln -s "$PWD/user" "$PWD/tools" "$PWD/build" "$out"
    (unset MAKEFLAGS MAKELEVEL MFLAGS && cd "$out" && bash -eu -o pipefail "user/ports/$name/archive.sh") >"$out.log" 2>&1 || {
        tail -n 30 "$out.log" >&2
        echo "$name: building failed; the whole output is in $out.log" >&2
        exit 1
    }
    find "$out" -mindepth 1 -maxdepth 1 ! -name '*.a' ! -name .config -exec rm -rf {} +
    touch "$out/done"
fi
mkdir -p build/archives
ln -sfn "../third_party/$name/out-$hash" "build/archives/$name"
