HOST_FLAGS_rings := -iquote user/libc -Iuser/libos/include -Ilib/base/include -I$(GEN)
HOST_NEEDS_rings := $(IDL_STAMP)
HOST_SRCS_rings := tests/host/lib/base_assert.c
