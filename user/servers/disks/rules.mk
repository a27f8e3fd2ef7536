# The server that finds disks and their partitions.
DISKS_SOURCES := $(wildcard user/servers/disks/*.c) $(XTS_SOURCES) lib/seal/src/primitives.c
$(eval $(call PLAIN_PROGRAM,bin/disks,$(DISKS_SOURCES),$(ZLIB_FLAGS) $(XTS_INCLUDE) -Ilib/seal/include -isystem $(BEARSSL)/inc))
$(USER)/programs/bin/disks: $(USER)/libinflate.a $(USER_CRYPTO)
$(USER)/programs/bin/disks.dir/user/servers/disks/gpt.o: | $(ZLIB).stamp
$(USER)/programs/bin/disks.dir/lib/seal/src/primitives.o: | $(BEARSSL).stamp
$(call manifests,user/servers/disks)
