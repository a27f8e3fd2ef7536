/* DPDK's hook for an operating system: the BSD lists, and what its sources expect of glibc's headers. */
#pragma once

#include <alloca.h>
#include <limits.h>
#include <pthread.h>
#include <strings.h>
#include <sys/queue.h>

#define RTE_TAILQ_HEAD    TAILQ_HEAD
#define RTE_TAILQ_ENTRY   TAILQ_ENTRY
#define RTE_TAILQ_FOREACH TAILQ_FOREACH
#define RTE_TAILQ_FIRST   TAILQ_FIRST
#define RTE_TAILQ_NEXT    TAILQ_NEXT
#define RTE_STAILQ_HEAD   STAILQ_HEAD
#define RTE_STAILQ_ENTRY  STAILQ_ENTRY

typedef struct {
    unsigned long bits;
} rte_cpuset_t;
