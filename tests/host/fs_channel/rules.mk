HOST_SRCS_fs_channel := $(addprefix $(FS)/,server/network/channel.c server/network/record_keys.c buffer.c peers/envelopes.c) $(wildcard lib/seal/src/chacha*.c) \
  $(addprefix lib/seal/src/,noise.c primitives.c cipher.c) lib/base/sha256.c $(addprefix tests/host/lib/,base_assert.c os_panic.c)
HOST_FLAGS_fs_channel := -ffunction-sections $(FAKE_KERNEL_FLAGS) $(FS_SERVER_FLAGS)
HOST_LIBS_fs_channel := $(BUILD)/host/bearssl.a -pthread -Wl,--gc-sections
HOST_NEEDS_fs_channel := $(BUILD)/host/bearssl.a $(IDL_STAMP) $(THIRD)/xxhash/src.stamp
