# lib/base as programs link it. The kernel and the loader compile it with their own flags.
$(eval $(call USER_ARCHIVE,libbase.a,$(wildcard lib/base/*.c),$(WHOLE) $(USER_INCLUDE_BASE),))
build: $(USER)/libbase.a
