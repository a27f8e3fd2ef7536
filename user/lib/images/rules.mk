# Image files and their store in /data, with zlib's CRC-32 and the part of libdeflate that unpacks.
ZLIB := $(THIRD)/zlib/src
ZLIB_FLAGS := -isystem $(ZLIB) -DZ_SOLO -DNO_GZIP
$(ZLIB)/crc32.c: $(ZLIB).stamp ;
DEFLATE := $(THIRD)/libdeflate/src
DEFLATE_SOURCES := $(addprefix $(DEFLATE)/lib/,adler32.c deflate_decompress.c utils.c x86/cpu_features.c zlib_decompress.c)
$(DEFLATE_SOURCES): $(DEFLATE).stamp ;
# libdeflate 1.23 asks for the feature evex512 in its checksums for AVX-512, and clang 22 no longer has that feature.
DEFLATE_FLAGS := -isystem $(DEFLATE) -DLIBDEFLATE_ASSEMBLER_DOES_NOT_SUPPORT_AVX512VNNI
IMAGES_INCLUDE := -Iuser/lib/images/include
$(eval $(call USER_ARCHIVE,libinflate.a,$(ZLIB)/crc32.c $(DEFLATE_SOURCES),-w $(ZLIB_FLAGS) $(DEFLATE_FLAGS) $(USER_INCLUDE_C),$(NEWLIB_STAMP)))
$(eval $(call USER_ARCHIVE,libimages.a,$(wildcard user/lib/images/*.c),\
  $(IMAGES_INCLUDE) -Ilib/sched/include $(ZLIB_FLAGS) -isystem $(DEFLATE) $(USER_INCLUDE_C) $(USER_INCLUDE_OS),\
  $(IDL_STAMP) $(NEWLIB_STAMP) $(ZLIB).stamp $(DEFLATE).stamp))
