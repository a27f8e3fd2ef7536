# Compiles the files of OpenSSL that sources.txt lists. Run by tools/build/third_party.sh, after configure.sh.
#
# The list has only what bin/access links. If the linker misses a symbol of OpenSSL, add the file that defines it.
list=user/servers/access/port/openssl/sources.txt
mkdir tree
cp -r build/third_party/openssl/src/{crypto,include,providers,ssl} tree
cp -r build/openssl/* tree
# Each SSH connection's process has the table of algorithm names. With so few algorithms, 1,024 places are enough, and save 16 KiB.
sed -i 's/^\(#define NAMEMAP_HT_BUCKETS\) .*/\1 256/' tree/crypto/core_namemap.c
grep -q 'NAMEMAP_HT_BUCKETS 256' tree/crypto/core_namemap.c
read -ra defines <<<"$(tr -d '\n' <tree/defines)"
mapfile -t c_files < <(sed -n 's|.*\.c$|tree/&|p' $list)

# clang 14 does not define __ELF__ for our target, and without it OpenSSL does not look for getentropy().
options=(-Os -w -fno-vectorize -fno-slp-vectorize -D_GNU_SOURCE -D__ELF__ -DL_ENDIAN -DNDEBUG -DOPENSSL_BUILDING_OPENSSL "${defines[@]}"
    -D{OPENSSL,ENGINES,MODULES}DIR='"/dev/null"'
    -Itree{,/include,/crypto,/crypto/modes,/providers/{common/include{,/prov},implementations/include,fips/include}})

# Half of the time would go into parsing the same headers. internal/deprecated.h changes them, so its users get their own copy.
printf '#include <%s.h>\n' internal/cryptlib openssl/{asn1t,bn,core_dispatch,core_names,ec,evp,params,pem,rsa,x509v3} >current.h
{ echo '#include <internal/deprecated.h>' && cat current.h; } >deprecated.h
mapfile -t current < <(grep -L 'include.*internal/deprecated\.h' "${c_files[@]}")
mapfile -t deprecated < <(grep -l 'include.*internal/deprecated\.h' "${c_files[@]}")
tools/build/compile_many.py $CC "${options[@]}" -- current.h "${current[@]}"
tools/build/compile_many.py $CC "${options[@]}" -- deprecated.h "${deprecated[@]}"
sed -n 's|\(.*\)\.s$|tree/\1|p' $list | xargs -P"$(nproc)" -I% $CC -w -Qunused-arguments -c %.s -o %.o
sed 's|\(.*\).$|tree/\1o|' $list | xargs llvm-ar qcs "$OUT/openssl.a"
