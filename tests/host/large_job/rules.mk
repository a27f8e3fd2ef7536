# The shapes and layouts of Slurm's commands on 1,000 mocked nodes.
HOST_SRCS_large_job := $(addprefix user/bin/shoal/slurm/,common.c srun/srun_layout.c srun/srun_programs.c submit/request.c submit/shape.c submit/variables.c) \
  user/lib/slurm/lists.c user/lib/slurm/values.c user/lib/cli/options.c user/lib/jobs/step_history.c lib/agent/layout.c $(wildcard lib/sched/*/*.c) \
  $(addprefix lib/base/,crc32c.c format.c shares.c) tests/host/lib/base_assert.c
HOST_FLAGS_large_job = -O0 -ffunction-sections -fdata-sections -D_GNU_SOURCE= -include tests/host/fuzz/bsd_strings.h $(FAKE_KERNEL_FLAGS) \
  -Iuser/bin/shoal -Iuser/lib/slurm/include -Ilib/agent/include -Ilib/wire/include $(CONTROL_INCLUDE) -idirafter user/libc/include
HOST_NEEDS_large_job = $(IDL_STAMP)
HOST_LIBS_large_job := -Wl,--gc-sections
