HOST_SRCS_agent := $(wildcard lib/agent/*.c) lib/base/crc32c.c lib/base/format.c tests/host/lib/base_assert.c tests/host/agent/host.c
HOST_FLAGS_agent := -Ilib/agent/include -Ilib/base/include
