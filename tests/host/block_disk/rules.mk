HOST_SRCS_block_disk := user/servers/logstore/block_disk.c $(XTS_SOURCES) tests/host/lib/base_assert.c
HOST_FLAGS_block_disk := -Iuser/servers/logstore -Iuser/libos/include -Ilib/base/include -I$(GEN) $(XTS_INCLUDE)
HOST_LIBS_block_disk := $(BUILD)/host/bearssl.a
HOST_NEEDS_block_disk := $(IDL_STAMP) $(BUILD)/host/bearssl.a
