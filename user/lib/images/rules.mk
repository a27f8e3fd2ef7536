# Image files and their store in /data, with the part of zlib that unpacks.
ZLIB := $(THIRD)/zlib/src
ZLIB_SOURCES := $(addprefix $(ZLIB)/,inflate.c inffast.c inftrees.c adler32.c crc32.c zutil.c)
ZLIB_FLAGS := -isystem $(ZLIB) -DZ_SOLO -DNO_GZIP
$(ZLIB_SOURCES): $(ZLIB).stamp ;
IMAGES_INCLUDE := -Iuser/lib/images/include
$(eval $(call USER_ARCHIVE,libinflate.a,$(ZLIB_SOURCES),-w $(ZLIB_FLAGS) $(USER_INCLUDE_C),$(NEWLIB_STAMP)))
$(eval $(call USER_ARCHIVE,libimages.a,$(wildcard user/lib/images/*.c),\
  $(IMAGES_INCLUDE) -Ilib/sched/include $(ZLIB_FLAGS) $(USER_INCLUDE_C) $(USER_INCLUDE_OS),$(IDL_STAMP) $(NEWLIB_STAMP) $(ZLIB).stamp))
