# Whole nodes of tests/host/node, each with the disks server's code for keys and an encrypted disk; see site.h.
HOST_SRCS_key_changes = $(NODE_SOURCES) $(wildcard lib/raft/src/*.c lib/link/src/*.c lib/seal/src/*.c lib/tables/src/*.c lib/base/*.c) \
  $(patsubst %,user/servers/disks/%.c,gpt key_header partition signature volume zeros) $(XTS_SOURCES) \
  $(addprefix tests/host/,lib/base_assert.c node/lab.c node/disk.c key_changes/site.c)
HOST_FLAGS_key_changes = -D_GNU_SOURCE $(FAKE_KERNEL_FLAGS) $(patsubst %,-I%,$(wildcard lib/*/include)) -Ilib/node -iquote tests/host/node \
  -iquote user/servers/disks $(XTS_INCLUDE) -isystem $(BEARSSL)/inc
HOST_LIBS_key_changes := $(BUILD)/host/bearssl.a -lz
HOST_NEEDS_key_changes := $(BUILD)/host/bearssl.a $(IDL_STAMP)
LONG_TESTS_encryption += $(HOST_OUT)/key_changes/test_power_cuts,--all
