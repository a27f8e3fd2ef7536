HOST_SRCS_pids := user/libos/pids.c $(addprefix user/servers/process/,children.c serials.c) tests/host/lib/base_assert.c
HOST_FLAGS_pids := -O0 -ffunction-sections $(FAKE_KERNEL_FLAGS) -iquote user/servers/process $(BUNDLE_INCLUDE)
HOST_NEEDS_pids := $(IDL_STAMP)
HOST_LIBS_pids := -Wl,--gc-sections
