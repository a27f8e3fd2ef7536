HOST_SRCS_sched := $(wildcard lib/sched/*/*.c) lib/base/format.c lib/base/shares.c tests/host/sched/world.c
HOST_FLAGS_sched := -Ilib/sched/include -Ilib/base/include
