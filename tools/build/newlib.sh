#!/bin/bash
# Configures, builds and installs newlib for Shoal and makes build/newlib point to the result (include/, lib/).
# Usage: newlib.sh STAMP
#
# What comes out depends on newlib's version, on the headers in user/libc/newlib and on this script. It is kept under a name
# made of their hash, so that working copies that share build/third_party do not undo each other's.
set -eu -o pipefail

stamp=$1
third=build/third_party/newlib
overlay=$PWD/user/libc/newlib

tools/build/fetch.sh newlib
hash=$({ cat "$third/version" tools/build/newlib.sh; find user/libc/newlib -name '*.h' -print0 | sort -z |
    xargs -0 sha256sum; } | sha256sum | cut -c1-12)
out=$PWD/$third/out-$hash

flags="-O2 -g1 -ffunction-sections -fdata-sections -mno-red-zone -fno-pic -fno-stack-protector -fno-omit-frame-pointer \
-fno-asynchronous-unwind-tables -D__shoal__=1 -D_COMPILING_NEWLIB -DREENTRANT_SYSCALLS_PROVIDED -DGETREENT_PROVIDED \
-DHAVE_FCNTL -DHAVE_RENAME -DHAVE_NANOSLEEP -DHAVE_BLKSIZE -Wno-everything"
cc="clang --target=x86_64-unknown-none-elf -nostdlibinc -isystem $overlay"

# It runs where "set -e" does not reach, so each step says itself that it failed.
build_library() {
    local source=$PWD/$third/src
    mkdir -p "$1" && cd "$1" || return
    "$source/configure" --target=x86_64-elf --prefix="$out" --disable-multilib --disable-libgloss \
        --disable-newlib-supplied-syscalls --enable-newlib-io-long-long --enable-newlib-io-c99-formats \
        --enable-newlib-mb --enable-newlib-retargetable-locking --enable-newlib-long-time_t --enable-newlib-register-fini \
        --enable-newlib-global-stdio-streams \
        CC_FOR_TARGET="$cc" AS_FOR_TARGET="$cc" AR_FOR_TARGET=llvm-ar RANLIB_FOR_TARGET=llvm-ranlib \
        NM_FOR_TARGET=llvm-nm STRIP_FOR_TARGET=llvm-strip READELF_FOR_TARGET=llvm-readelf \
        OBJDUMP_FOR_TARGET=llvm-objdump OBJCOPY_FOR_TARGET=llvm-objcopy LD_FOR_TARGET=ld.lld CFLAGS_FOR_TARGET="$flags" &&
        make -j2 MAKEINFO=true all-target-newlib &&
        make MAKEINFO=true install-target-newlib
}

exec 9>"$third/build.lock"
flock 9
if [ ! -e "$out/done" ]; then
    echo "newlib: building $(cat "$third/version") (about a minute)"
    rm -rf "$out" "$third/build-$hash"
    (unset MAKEFLAGS MAKELEVEL MFLAGS; build_library "$third/build-$hash") >"$third/build-$hash.log" 2>&1 || {
        tail -n 30 "$third/build-$hash.log" >&2
        echo "newlib: building failed; the whole output is in $third/build-$hash.log" >&2
        exit 1
    }
    rm -rf "$third/build-$hash"
    touch "$out/done"
fi
trimmed=trimmed-$(cat tools/build/trim_newlib.py "$overlay/absent.txt" | sha256sum | cut -c1-12)
if [ ! -e "$out/$trimmed" ]; then
    rm -rf "$out/new"
    tools/build/trim_newlib.py "$out/x86_64-elf" "$third/src" "$overlay/absent.txt" "$out/new"
    mv "$out/new" "$out/$trimmed"
fi
ln -sfn "third_party/newlib/out-$hash/$trimmed" build/newlib
touch "$stamp"
