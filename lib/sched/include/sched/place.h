/* Placement: which node takes the next task. Used by the scheduler and by foreground `run`. Arrays of nodes have
 * NODES_MAX entries, node n at index n-1; an entry with `node` 0 is unused. */
#pragma once

#include <sched/spec.h>

#define SCHED_DEFAULT_MEMORY (4ull << 20) /* reserved for a task without a memory limit */

/* The first obstacle to placing a task on a node. */
enum sched_verdict {
    SCHED_FITS,
    /* permanent */
    SCHED_CONSTRAINT,
    SCHED_SMALL_MEMORY,
    SCHED_SMALL_CPU,
    /* temporary */
    SCHED_DOWN,
    SCHED_DRAINED,
    SCHED_PER_NODE,
    SCHED_AVOIDED,
    SCHED_HELD,
    /* capacity, which preemption can free */
    SCHED_NO_MEMORY,
    SCHED_NO_CPU,
    SCHED_NO_SLOT,
    /* from what the job's tasks did */
    SCHED_SET_ASIDE,
    SCHED_MEMORY_IN_USE,
    SCHED_CPU_IN_USE,
    SCHED_OTHER_CPU, /* than a saved task needs */
    SCHED_PORT_TAKEN,
    SCHED_SMALL_SCRATCH, /* temporary, but the end of no task helps */
    SCHED_NO_SCRATCH,    /* capacity */
    SCHED_MAINTENANCE,   /* temporary, but the end of no task helps */
    SCHED_VERDICTS
};

/* What a node offers to the tasks that have a scratch limit. It changes with the free space of its disks. */
struct sched_scratch {
    uint32_t mib;
    uint32_t in_memory; /* 1: it has no disk */
};

/* A node as placement sees it. Clients get its `row`. */
struct sched_node {
    union {
        struct job_node_row row;
        struct {
            uint64_t memory_bytes, memory_reserved;
            uint32_t node, up, drained, tasks;
            uint32_t millicores, millicores_reserved, slots, slots_used;
            char name[32];
            char labels[JOB_LABELS_MAX + 1];
        };
    };
    struct sched_scratch scratch;
    uint64_t scratch_reserved_mib;
};
_Static_assert(__builtin_offsetof(struct sched_node, labels) == __builtin_offsetof(struct job_node_row, labels),
               "the same fields");

/* A job as placement sees it. Masks have bit n-1 for node n. */
struct sched_demand {
    const struct sched_spec *spec;
    uint64_t outside;                   /* nodes that are in none of its partitions */
    bool is_unconstrained;              /* `spec` is known to have no constraints */
    uint64_t closed;                    /* nodes on which a task would run into a maintenance window */
    uint64_t avoided;                   /* nodes that run a job it must not share a node with */
    uint64_t held;                      /* nodes kept free for a job ahead of it */
    uint64_t set_aside;                 /* nodes that fail its tasks */
    uint64_t disliked;                  /* nodes to take only if no other has as few of its tasks */
    uint64_t memory_in_use, cpu_in_use; /* nodes that are full by measured use */
    uint64_t other_cpu;                 /* nodes that cannot restore the task */
    bool has_ports;                     /* so a node takes only one of its tasks */
    uint64_t port_taken;                /* nodes on which another job holds one of them */
    uint32_t own[NODES_MAX];            /* its tasks on each node */
    uint32_t extra_slots[NODES_MAX];    /* that it may use on each node, since other owners hold the regular ones */
    bool fills_gaps;                    /* jobs wait for capacity, so it leaves the large free spaces alone */
    uint16_t busy_minutes[NODES_MAX];   /* with that: for how much of its time limit each node is in use anyway */
    uint64_t limited;                   /* nodes of which a part is kept for a job ahead of it */
    uint32_t most[NODES_MAX];           /* how high `own` may rise on those */
};

static inline uint64_t sched_node_bit(uint32_t node)
{
    return 1ull << (node - 1);
}

enum sched_verdict sched_fit(const struct sched_node *node, const struct sched_demand *demand);
const char *sched_verdict_text(uint32_t verdict);
/* How many more tasks fit on a node, and on all nodes. */
uint32_t sched_room(const struct sched_node *node, const struct sched_demand *demand);
uint32_t sched_total_room(const struct sched_node *nodes, const struct sched_demand *demand);
/* The mask of the nodes that are equally best for the next task; 0: it fits nowhere. */
uint64_t sched_best(const struct sched_node *nodes, const struct sched_demand *demand);

void sched_reserve(struct sched_node *node, const struct sched_spec *spec);
void sched_release(struct sched_node *node, const struct sched_spec *spec);
/* Reserves capacity for up to `count` tasks and returns how many fit. */
uint32_t sched_fill(struct sched_node *nodes, struct sched_demand *demand, uint32_t count);

/* True, with the reason, if no node could run a task even when it is up and empty. It skips the nodes `outside`. */
bool sched_never_fits(const struct sched_node *nodes, uint64_t outside, const struct sched_spec *spec,
                      char why_out[JOB_TEXT_MAX + 1]);
/* The obstacles with their node counts: "not enough free memory (2 nodes), drained (1 node)". */
void sched_obstacles(const struct sched_node *nodes, const struct sched_demand *demand, char *to, uint32_t capacity);

/* Labels are KEY=VALUE pairs, each followed by a space. */
bool sched_labels_match(const struct job_node_row *node, const char *constraint);
/* Applies KEY=VALUE or KEY-. Returns NULL, or why nothing was changed. */
const char *sched_labels_change(char labels[JOB_LABELS_MAX + 1], const char *change);
