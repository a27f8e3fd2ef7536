# The part of liberofs that lays out an uncompressed file system. Run by tools/build/third_party.sh.
# user/bin/image/layout.c supplies its output and its allocator.
cp -r build/third_party/erofs-utils/src/{include,lib} .
tools/build/apply_patches.sh erofs-utils .

printf '#define HAVE_%s 1\n' MEMRCHR SYS_SYSMACROS_H >include/config.h
sources=(lib/{bitops,cache,inode,super,xattr}.c)
tools/build/compile_many.py $CC -DHAVE_CONFIG_H -DNDEBUG -D_GNU_SOURCE -Iinclude -ffunction-sections -fdata-sections \
    -Wno-everything -Werror=implicit-function-declaration -- "${sources[@]}"

# These serve compression, chunks, copying and reading, which layout.c never selects.
unused=(erofs_{begin,write}_compressed_file z_erofs_{apply_compress_hints,drop_inline_pcluster} xxh32
    erofs_blob_write_{chunked_file,chunk_indexes} erofs_diskbuf_{close,getfd} erofs_{io_xcopy,pread,read_inode_from_disk})
for object in "${sources[@]/%.c/.o}"; do
    llvm-objcopy --redefine-syms <(printf '%s abort\n' "${unused[@]}") \
        --redefine-sym malloc=build_allocate --redefine-sym calloc=build_allocate_zeroed "$object"
done
llvm-ar qcs "$OUT/liberofs.a" "${sources[@]/%.c/.o}"
cp -r include/erofs{,_fs.h} "$OUT"
