# The part of libnfs that encodes and decodes messages. Run by tools/build/third_party.sh, for Shoal and for the host tests.
cp -r build/third_party/libnfs/src/{include,lib,mount,nfs,nfs4,nlm,portmap} .
tools/build/apply_patches.sh libnfs .

options="-w -ffunction-sections -fdata-sections -DHAVE_ARPA_INET_H -DHAVE_UNISTD_H -DHAVE_SOCKADDR_STORAGE -DHAVE_NET_IF_H -include sys/time.h"
sources=(lib/libnfs-zdr.c mount/libnfs-raw-mount.c nfs/libnfs-raw-nfs.c nlm/libnfs-raw-nlm.c portmap/libnfs-raw-portmap.c)
tools/build/compile_many.py $CC $options -Iinclude -Iinclude/nfsc -- "${sources[@]}"
llvm-ar qcs "$OUT/libnfs.a" "${sources[@]/%.c/.o}"
