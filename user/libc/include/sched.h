/* newlib's, with CPU affinity. */
#pragma once
#include_next <sched.h>

#if __GNU_VISIBLE
#ifndef SCHED_IDLE
#define SCHED_IDLE  5
#define SCHED_BATCH 6
#endif
#undef SCHED_RESET_ON_FORK
#define SCHED_RESET_ON_FORK 0x40000000

#define CPU_SETSIZE 1024
typedef struct {
    unsigned long __bits[CPU_SETSIZE / 64];
} cpu_set_t;

#define __CPU_BIT(cpu)       (1ul << (size_t)(cpu) % 64)
#define __CPU_WORD(cpu, set) ((set)->__bits[(size_t)(cpu) / 64])
#define CPU_ZERO(set)        ((void)__builtin_memset(set, 0, sizeof(cpu_set_t)))
#define CPU_SET(cpu, set)    ((size_t)(cpu) < CPU_SETSIZE ? (void)(__CPU_WORD(cpu, set) |= __CPU_BIT(cpu)) : (void)0)
#define CPU_CLR(cpu, set)    ((size_t)(cpu) < CPU_SETSIZE ? (void)(__CPU_WORD(cpu, set) &= ~__CPU_BIT(cpu)) : (void)0)
#define CPU_ISSET(cpu, set)  ((size_t)(cpu) < CPU_SETSIZE && (__CPU_WORD(cpu, set) & __CPU_BIT(cpu)))
#define CPU_EQUAL(a, b)      (__builtin_memcmp(a, b, sizeof(cpu_set_t)) == 0)
#define CPU_COUNT(set)       __sched_cpucount(sizeof(cpu_set_t), set)

int __sched_cpucount(size_t bytes, const cpu_set_t *set);
int sched_getaffinity(pid_t pid, size_t bytes, cpu_set_t *set);
int sched_setaffinity(pid_t pid, size_t bytes, const cpu_set_t *set);
#endif
