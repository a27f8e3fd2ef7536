HOST_SRCS_steps := tests/host/lib/base_assert.c $(addprefix user/lib/jobs/,step_history.c step_table.c)
HOST_FLAGS_steps = -O0 -ffunction-sections -D_DEFAULT_SOURCE -Iuser/lib/jobs/include -Ilib/sched/include $(FAKE_KERNEL_FLAGS)
HOST_NEEDS_steps := $(IDL_STAMP)
HOST_LIBS_steps := -Wl,--gc-sections
