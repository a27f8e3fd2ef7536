/* What DPDK's own build system would find out: one x86-64 thread that drives one port. */
#pragma once

#define RTE_ARCH                  "x86_64"
#define RTE_ARCH_64               1
#define RTE_ARCH_X86              1
#define RTE_ARCH_X86_64           1
#define RTE_CACHE_LINE_SIZE       64
#define RTE_COMPILE_TIME_CPUFLAGS RTE_CPUFLAG_SSE4_2
#define RTE_IOVA_AS_PA            1
#define RTE_MAX_ETHPORTS          1
#define RTE_MAX_LCORE             1
#define RTE_MAX_NUMA_NODES        1
#define RTE_TOOLCHAIN             "clang"
#define RTE_TOOLCHAIN_CLANG       1

/* Drivers take their Linux paths, which the adapter serves. */
#define RTE_EXEC_ENV            1
#define RTE_EXEC_ENV_LINUX      1
#define RTE_EXEC_ENV_IS_LINUX   1
#define RTE_EXEC_ENV_IS_FREEBSD 0
#define RTE_EXEC_ENV_IS_WINDOWS 0

/* Some drivers report DPDK's version to their firmware. rules.mk defines the year and month. */
#define RTE_VER_MINOR   0
#define RTE_VER_RELEASE 99
#define RTE_VER_SUFFIX  ""
