# The server that finds disks and their partitions.
$(eval $(call PLAIN_PROGRAM,bin/disks,$(wildcard user/servers/disks/*.c),$(ZLIB_FLAGS)))
$(USER)/programs/bin/disks: $(USER)/libinflate.a
$(USER)/programs/bin/disks.dir/user/servers/disks/gpt.o: | $(ZLIB).stamp
$(call manifests,user/servers/disks)
