LZ4 := $(THIRD)/lz4/src
$(LZ4)/lib/lz4.c: $(LZ4).stamp ;
$(eval $(call USER_ARCHIVE,liblz4.a,$(LZ4)/lib/lz4.c,-w $(USER_INCLUDE_C),$(NEWLIB_STAMP)))
PROGRAM_SRCS_mover += $(wildcard user/bin/mover/data/*.c user/bin/mover/nfs/*.c)
PROGRAM_FLAGS_mover += $(CONTROL_INCLUDE) -isystem $(LZ4)/lib
PROGRAM_LIBS_mover += $(USER)/libjobs.a $(USER)/liblz4.a
PROGRAM_NEEDS_mover += $(LZ4).stamp
