# The runtime for Linux programs. It lies just below 2 GiB, because the programs that it loads start at 0x400000.
$(eval $(call C_PROGRAM,lib/linux,$(wildcard user/linux/*.c user/linux/*/*.c) $(MOUNTS_SOURCES),-D_GNU_SOURCE -Iuser/lib/vfs/include $(MOUNTS_INCLUDE),$(USER)/liblinux.a))
$(eval $(call USER_ARCHIVE,liblinux.a,user/linux/guest.S,,))
$(USER)/programs/lib/linux: private PROGRAM_LDFLAGS += --defsym=program_start=0x7f000000 --defsym=os_maps_high=1
