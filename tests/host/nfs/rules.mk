HOST_SRCS_nfs := $(NFS_CLIENT) $(VFS_RULES) $(VFS_EVENTS) lib/base/crc32c.c lib/base/shares.c $(addprefix tests/host/,lib/base_assert.c nfs/stub.c nfs/world.c)
HOST_FLAGS_nfs := $(NFS_INCLUDE) -Ilib/base/include -Iuser/libos/include
HOST_NEEDS_nfs := $(THIRD)/libnfs/src.stamp
HOST_ARCHIVES_nfs := $(HOST_OUT)/nfs/libnfs/libnfs.a
HOST_LIBS_nfs := -pthread
$(eval $(call THIRD_PARTY_BUILD,$(HOST_OUT)/nfs/libnfs,$(NFS)/libnfs/archive.sh,libnfs,$(call patches_of,libnfs),\
  $(CLANG) -fsanitize=address $(FUZZ_COVERAGE)))
$(HOST_ARCHIVES_nfs): $(HOST_OUT)/nfs/libnfs.stamp ;
