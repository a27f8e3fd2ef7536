#!/bin/bash
# Builds Linux with its own build system, for the architecture in drivers/linux/arch.
# Usage: build.sh headers|object FOLDER OPTION...
#
# `headers` copies the generated headers to FOLDER, for the linter. `object` writes FOLDER/linux.o, which exports the
# functions of shoal/port.h. Each OPTION is turned on beside those of linux.config.
set -eu -o pipefail

goal=$1 folder=$2
source=build/third_party/linux/src
objects=$source/obj # here Linux's build system uses relative paths, so that checkouts share ccache's objects

compiler=clang
if [ -n "${CCACHE-}" ] && mkdir -p "$CCACHE_DIR" 2>/dev/null && [ -w "$CCACHE_DIR" ]; then
    compiler="ccache clang"
fi

kbuild() {
    env -u MAKEFLAGS -u MAKELEVEL -u MFLAGS CCACHE_NAMESPACE="$(cd drivers/linux/arch/include && echo asm/* uapi/asm/* | cksum)" \
        make -s -k -j"$(nproc)" -C $source O=obj ARCH=shoal LLVM=1 CC="$compiler" \
        CLANG_TARGET_FLAGS_shoal=x86_64-linux-gnu KCFLAGS=-fno-omit-frame-pointer KBUILD_BUILD_USER=shoal KBUILD_BUILD_HOST=shoal \
        CFLAGS_bnxt.o="-include shoal/one_cpu.h" "$@"
}

configure() {
    local missing
    ln -sfnr drivers/linux/arch $source/arch/shoal
    { grep -v '^#' drivers/linux/linux.config && printf 'CONFIG_%s=y\n' "$@"; } >$objects/wanted.config
    kbuild KCONFIG_ALLCONFIG=wanted.config allnoconfig
    missing=$(grep -vxFf $objects/.config $objects/wanted.config) || return 0
    echo "build: Linux does not know these options, or they depend on others that are off: $missing" >&2
    return 1
}

link() {
    local exports
    mapfile -t exports < <(grep -oP '\blinux_\w+(?=\()' drivers/linux/arch/include/shoal/port.h)
    ld.lld -r --gc-sections -T $objects/arch/shoal/kernel/vmlinux.lds "${exports[@]/#/--undefined=}" \
        --wrap=firmware_request_builtin_buf --wrap=firmware_is_builtin --wrap=napi_gro_receive --wrap=dma_direct_supported \
        --wrap=scsi_decide_disposition --wrap=scsi_eh_done --wrap=scsi_host_complete_all_commands --wrap=nvme_cancel_tagset \
        --wrap=pci_iov_init --wrap=vmap --wrap=vunmap --wrap=firmware_request_nowarn \
        --whole-archive $objects/built-in.a --no-whole-archive $objects/lib/lib.a -o "$folder/linux.o"
    llvm-objcopy "${exports[@]/#/--keep-global-symbol=}" "$folder/linux.o"
}

mkdir -p $objects
exec 9>$objects/build.lock
flock 9
configure "${@:3}"
if [ "$goal" = headers ]; then
    kbuild prepare
    cp -r $objects/include/generated $objects/arch/shoal/include/generated/* "$folder"
else
    echo "build: Linux's drivers (several minutes, the first time)"
    kbuild .
    link
fi
