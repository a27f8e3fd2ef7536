HOST_SRCS_fs_transport := $(addprefix $(FS)/,server/network/transport.c buffer.c peers/envelopes.c) $(addprefix tests/host/lib/,base_assert.c os_panic.c)
HOST_FLAGS_fs_transport := -ffunction-sections $(FAKE_KERNEL_FLAGS) $(FS_SERVER_FLAGS)
HOST_LIBS_fs_transport := -pthread -Wl,--gc-sections
HOST_NEEDS_fs_transport := $(IDL_STAMP) $(THIRD)/xxhash/src.stamp
