HOST_SRCS_offloads := $(wildcard drivers/lib/net/*.c) lib/base/ring.c \
  $(addprefix tests/host/,offloads/oracle.c lib/base_assert.c)
HOST_FLAGS_offloads := -iquote drivers/lib -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include
