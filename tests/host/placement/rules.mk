HOST_SRCS_placement := tests/host/lib/base_assert.c $(patsubst %,kernel/sched/%.c,mail place sched share timer) $(addprefix tests/host/placement/,touches.c unreached.c)
HOST_FLAGS_placement := -Itests/host/sharers/include -Ikernel/include -Ilib/base/include -I$(GEN) -ffunction-sections
HOST_LIBS_placement := -Wl,--gc-sections
HOST_NEEDS_placement := $(IDL_STAMP)
