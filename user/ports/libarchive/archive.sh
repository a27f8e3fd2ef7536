# The parts of libarchive that read and write tar archives. Run by tools/build/third_party.sh.
mkdir libarchive
cp build/third_party/libarchive/src/libarchive/*.[ch] libarchive
tools/build/apply_patches.sh libarchive .

printf '#define HAVE_%s 1\n' {CTYPE,ERRNO,FCNTL,INTTYPES,LIMITS,STDARG,STDINT,STDLIB,STRING,TIME,UNISTD,WCHAR}_H \
    SYS_{STAT,TYPES,WAIT}_H DECL_{SIZE,SSIZE,UINT32,UINT64,UINTMAX}_MAX DECL_INT{32,64,MAX}_{MIN,MAX} \
    MBRTOWC MEMMOVE MKSTEMP STRCHR STRDUP WCRTOMB WCSCPY WCSLEN WMEMCMP WMEMCPY WMEMMOVE >libarchive/config.h
sources=(libarchive/archive_{acl,check_magic,options,string,string_sprintf,util,virtual}.c
    libarchive/archive_entry{,_copy_stat,_sparse,_strmode,_xattr}.c
    libarchive/archive_read{,_support_format_tar}.c
    libarchive/archive_write{,_set_format,_set_format_pax,_set_format_ustar,_set_options}.c)
tools/build/compile_many.py $CC -DHAVE_CONFIG_H -DMAJOR_IN_SYSMACROS -D_GNU_SOURCE \
    -Wno-everything -Werror=implicit-function-declaration -- "${sources[@]}"
llvm-ar qcs "$OUT/libarchive.a" "${sources[@]/%.c/.o}"
cp libarchive/archive{,_entry}.h "$OUT"
