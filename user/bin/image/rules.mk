EROFS := $(ARCHIVES)/erofs-utils
$(eval $(call THIRD_PARTY_ARCHIVES,erofs-utils,user/ports/erofs-utils/archive.sh,erofs-utils,$(call patches_of,erofs-utils),liberofs.a,-Os))
lint-needs: $(EROFS).stamp

COMPRESS_SOURCES := $(addprefix $(DEFLATE)/lib/,deflate_compress.c zlib_compress.c)
$(COMPRESS_SOURCES): $(DEFLATE).stamp ;
$(eval $(call USER_ARCHIVE,libcompress.a,$(COMPRESS_SOURCES),-w -Os -isystem $(DEFLATE) $(USER_INCLUDE_C),$(NEWLIB_STAMP)))

PROGRAM_FLAGS_image += $(CONTROL_INCLUDE) -isystem $(EROFS) -isystem $(DEFLATE)
PROGRAM_LIBS_image += $(CONTROL_LIBS) $(USER)/libinflate.a $(USER)/libcompress.a $(EROFS)/liberofs.a
PROGRAM_NEEDS_image += $(EROFS).stamp $(DEFLATE).stamp
