HOST_SRCS_block := drivers/lib/block.c drivers/lib/block_buffers.c tests/host/lib/base_assert.c
HOST_FLAGS_block := -Itests/host/lib/kernel/fake -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include -I$(GEN)
HOST_NEEDS_block := $(IDL_STAMP)
