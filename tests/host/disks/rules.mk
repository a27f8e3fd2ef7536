HOST_SRCS_disks := $(patsubst %,user/servers/disks/%.c,gpt key_header partition signature volume zeros) $(XTS_SOURCES) \
  lib/seal/src/primitives.c lib/base/sha256.c tests/host/disks/mock_medium.c tests/host/lib/base_assert.c
HOST_FLAGS_disks := -Ilib/base/include -Ilib/seal/include -Iuser/servers/disks $(XTS_INCLUDE)
HOST_LIBS_disks := $(BUILD)/host/bearssl.a -lz -lcrypto
HOST_NEEDS_disks := $(BUILD)/host/bearssl.a
