/* Finding CPUs for threads, and threads for CPUs. place.c has the rules. Also for sharers of the kernel lock. */
#pragma once

#include <kernel/sched.h>

#define NO_CPU CPUS_MAX

enum cpu_class { CPUS_IDLE, CPUS_QUEUED, CPUS_ONLINE, CPU_CLASSES };

void place_mark(enum cpu_class kind, uint32_t cpu, bool is_member);

/* Visits the CPUs of a class, NUMA node by NUMA node, from the nearest. Set the first four fields, and clear the rest.
 */
struct cpu_walk {
    enum cpu_class kind;
    uint32_t origin;                /* a NUMA node */
    uint32_t from;                  /* in each node it begins at this CPU, and wraps around */
    const struct cpu_mask *allowed; /* NULL: all */
    uint32_t nodes_begun;
    struct cpu_mask left;
};
uint32_t place_next(struct cpu_walk *walk); /* NO_CPU: the end */

uint32_t place_origin(const struct thread *t);   /* its home, or else its last NUMA node */
uint32_t place_idle_cpu(const struct thread *t); /* the best, or NO_CPU */
void place_review_home(struct thread *t);        /* after its affinity has changed */
