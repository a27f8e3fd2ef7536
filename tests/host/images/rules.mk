# The writable layers of the image server on the host; see world.h. The tests run mkfs.erofs.
HOST_SRCS_images := $(addprefix user/servers/images/,files.c objects.c paths.c) \
  $(addprefix user/servers/images/layers/,carry.c environments.c events.c furnish.c known.c layer.c nodes.c saved.c shared.c site_paths.c stored.c xattrs.c) \
  $(VFS_SOURCES) $(MOUNTS_SOURCES) $(addprefix user/lib/images/,erofs.c settings.c) lib/base/crc32c.c lib/base/format.c tests/host/images/world.c tests/host/lib/faults.c $(FAKE_KERNEL)
HOST_FLAGS_images = -O0 -D_GNU_SOURCE -include tests/host/fuzz/bsd_strings.h $(FAKE_KERNEL_FLAGS) -Iuser/servers/images \
  $(IMAGES_INCLUDE) -Ilib/sched/include -ffunction-sections $(VFS_INCLUDE) $(MOUNTS_INCLUDE) -idirafter user/libc/include
HOST_NEEDS_images := $(IDL_STAMP)
HOST_LIBS_images := -Wl,--gc-sections $(patsubst %,-Xlinker --wrap=%,malloc calloc realloc strdup open rmdir)
