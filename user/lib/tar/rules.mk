# libarchive, and the settings with which `tar` and `backup` write through it.
LIBARCHIVE := $(ARCHIVES)/libarchive
TAR_INCLUDE := -Iuser/lib/tar/include -isystem $(LIBARCHIVE)
TAR_LIBS := $(USER)/libtar.a $(LIBARCHIVE)/libarchive.a
$(eval $(call THIRD_PARTY_ARCHIVES,libarchive,user/ports/libarchive/archive.sh,libarchive,$(call patches_of,libarchive),libarchive.a))
$(eval $(call USER_ARCHIVE,libtar.a,$(wildcard user/lib/tar/*.c),$(TAR_INCLUDE) -Ilib/base/include $(USER_INCLUDE_C),$(LIBARCHIVE).stamp))
lint-needs: $(LIBARCHIVE).stamp
