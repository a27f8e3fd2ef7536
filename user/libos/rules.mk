# The IPC runtime, with the stubs that are generated from abi/idl.
$(eval $(call USER_ARCHIVE,libos.a,$(wildcard user/libos/*.c user/libos/*.S) $(IDL_SOURCES),$(WHOLE) $(USER_INCLUDE_OS),$(IDL_STAMP)))
build: $(USER)/libos.a
