# newlib for Shoal, as include/ and lib/libc.a. Run by tools/build/third_party.sh.
#
# newlib's configure writes its settings. Its makefiles are not used: they spend most of their time on starting programs and
# on code that musl replaces.
shopt -s extglob nullglob
source=build/third_party/newlib/src/newlib
cc="$CC --target=x86_64-unknown-none-elf -nostdlibinc -isystem user/libc/newlib -Wno-everything"

configure() {
    $source/configure --no-recursion --host=x86_64-elf --disable-multilib --disable-dependency-tracking \
        --disable-newlib-supplied-syscalls --enable-newlib-io-long-long --enable-newlib-io-c99-formats \
        --enable-newlib-mb --enable-newlib-retargetable-locking --enable-newlib-long-time_t --enable-newlib-register-fini \
        --enable-newlib-global-stdio-streams CC="$cc" AR=llvm-ar RANLIB=llvm-ranlib READELF=llvm-readelf
}

take_headers() {
    cp -rL $source/libc/include .
    cp -rL newlib.h _newlib_version.h $source/libc/machine/{shared_x86/sys,x86_64/machine} include
    rm -r include/rpc
}

# The streams are left out, since their code must never meet musl's FILE.
take_sources() {
    mkdir libc libm
    cp -rL $source/libc/{argz,ctype,errno,locale,misc,reent,search,signal,ssp,stdio,stdlib,string,time,machine/x86_64} libc
    cp -rL $source/libm/{common,complex,fenv,machine,math} libm
    rm libc/stdio/*.c
    rm libc/*/*printf*.c libc/reent/*64r.c libc/stdlib/nano-mallocr.c libc/string/mem{cpy,set}.c
}

compile_libc() {
    local file part
    for part in libc/!(stdio|x86_64); do
        tools/build/compile_many.py $cc -I"$part" -- "$part"/!(?(_)mallocr).c
    done
    for file in libc/x86_64/*.S; do
        $cc -c "$file" -o "${file%.S}.o"
    done
}

# Only the functions that musl lacks, and what they call.
compile_libm() {
    tools/build/compile_many.py $cc -fbuiltin -fno-math-errno -- \
        libm/common/{s?(f)_@(fpclassify|infinity|isinf*|isnan*|lib_ver|signbit),sl_finite,math_err?(f)}.c
    tools/build/compile_many.py $cc -Ilibm/common -- libm/complex/clog10?(f).c libm/fenv/fe_dfl_env.c libm/machine/x86_64/fenv.c \
        libm/math/{@(w|wr|er)?(f)_gamma,er?(f)_lgamma,e?(f)_@(exp|log),k?(f)_@(sin|cos),?(signgam)}.c
}

configure
take_headers
take_sources
cc+=" -isystem include -idirafter $source/../include $(sed -n 's/^NEWLIB_CFLAGS =//p' Makefile) -O2 -g1 -fdebug-compilation-dir=. -ffunction-sections
    -fdata-sections -mno-red-zone -fno-pic -fno-stack-protector -fno-omit-frame-pointer -fno-asynchronous-unwind-tables
    -D__shoal__=1 -D_COMPILING_NEWLIB -DREENTRANT_SYSCALLS_PROVIDED -DGETREENT_PROVIDED -DHAVE_FCNTL -DHAVE_RENAME
    -DHAVE_NANOSLEEP -DHAVE_BLKSIZE"
compile_libc
compile_libm
mkdir "$OUT/lib"
llvm-ar qcs "$OUT/lib/libc.a" lib[cm]/*/*.o libm/machine/*/*.o
tools/build/trim_newlib.py include user/libc/newlib/absent.txt
mv include "$OUT"
