# BusyBox as one archive, with calls to the cluster's additions to the shell. Run by tools/build/third_party.sh.
port=user/ports/busybox
cp -r build/third_party/busybox/src/. .
tools/build/apply_patches.sh busybox .

# CC=false skips the probes of compiler options, and -o a repeated scan of all sources.
configure() {
    local option
    make HOSTCFLAGS=-w CC=false allnoconfig >/dev/null
    set -f
    for option in $(tr a-z A-Z <$port/applets) $(grep -v '^#' $port/options); do
        grep -q "CONFIG_${option%%=*}[ =]" .config || { echo "BusyBox has no option $option" >&2; exit 1; }
        case $option in
        *=*) echo "s|^CONFIG_${option%%=*}=.*|CONFIG_$option|" ;;
        *) echo "s|^# \(CONFIG_$option\) is not set|\1=y|" ;;
        esac
    done | sed -i -f - .config
    set +f
    make -o gen_build_files HOSTCFLAGS=-w CC=false oldconfig < <(yes '') >/dev/null
}

export KCONFIG_NOTIMESTAMP=1
configure
parts="archival archival/libarchive console-tools coreutils coreutils/libcoreutils debianutils editors findutils libbb libpwdgrp
    miscutils networking procps shell util-linux"
flags="-Os -funsigned-char -DBB_GLOBAL_CONST= -Wno-everything -Werror=implicit-function-declaration"
# BusyBox's makefiles generate its headers, and name its sources and preprocessor flags.
make -o gen_build_files HOSTCFLAGS=-w CC="$CC" CFLAGS="$flags" AR=llvm-ar LD=ld.lld applets
eval "set -- $(sed -n '1s/.* -Wp,-MD,[^ ]*\(.*\) -c -o .*/\1/p' applets/.applets.o.cmd)"
objects=$(for part in $parts; do
    make -s -f .config -f "$part/Kbuild" --eval "objects: ; @echo \$(addprefix $part/,\$(sort \$(lib-y)))" objects
done)
with_libbb=() others=()
for object in $objects; do
    if [ -e "${object%.o}.S" ]; then
        $CC "$@" -c "${object%.o}.S" -o "$object"
    elif grep -q '^#include "libbb.h"' "${object%.o}.c"; then
        with_libbb+=("${object%.o}.c")
    else
        others+=("${object%.o}.c")
    fi
done
echo '#include "libbb.h"' >common.h
tools/build/compile_many.py $CC "$@" -- common.h "${with_libbb[@]}"
tools/build/compile_many.py $CC "$@" -- "${others[@]}"
llvm-ar qcs "$OUT/command.a" $objects
cp .config "$OUT"
