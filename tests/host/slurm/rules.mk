HOST_SRCS_slurm := $(wildcard user/lib/slurm/*.c) user/lib/jobs/pattern.c lib/sched/spec/indices.c lib/base/saved_text.c
HOST_FLAGS_slurm := -O0 -D_GNU_SOURCE -Iuser/lib/slurm/include -Iuser/lib/jobs/include -Ilib/sched/include -Ilib/base/include
