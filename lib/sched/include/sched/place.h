/* Placement: which node takes the next task. Used by the scheduler and by foreground `run`. Arrays of nodes have
 * node n at index n-1. Only the entries of a demand's `among` are read, and of those, one with `node` 0 is unused. */
#pragma once

#include <abi/node_set.h>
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
static_assert(__builtin_offsetof(struct sched_node, labels) == __builtin_offsetof(struct job_node_row, labels),
              "the same fields");

/* A job as placement sees it. It is large, so sched_demand_begin() and sched_demand_copy() touch only what is in use.
 */
struct sched_demand {
    const struct sched_spec *spec;
    const struct node_set *among;              /* the nodes to consider */
    bool is_unconstrained;                     /* `spec` is known to have no constraints */
    bool has_ports;                            /* so a node takes only one of its tasks */
    bool fills_gaps;                           /* jobs wait for capacity, so it leaves the large free spaces alone */
    struct node_set preferred;                 /* nodes that store its input */
    struct node_set outside;                   /* nodes that are in none of its partitions */
    struct node_set closed;                    /* nodes on which a task would run into a maintenance window */
    struct node_set avoided;                   /* nodes that run a job it must not share a node with */
    struct node_set held;                      /* nodes kept free for a job ahead of it */
    struct node_set set_aside;                 /* nodes that fail its tasks */
    struct node_set memory_in_use, cpu_in_use; /* nodes that are full by measured use */
    struct node_set other_cpu;                 /* nodes that cannot restore the task */
    struct node_set port_taken;                /* nodes on which another job holds one of its ports */
    struct node_set limited;                   /* nodes of which a part is kept for a job ahead of it */
    uint32_t disliked;                         /* a node to take only if no other has as few of its tasks; 0: none */
    /* By node: */
    uint32_t own[CLUSTER_NODES_MAX];         /* its tasks */
    uint32_t extra_slots[CLUSTER_NODES_MAX]; /* that it may use, since other owners hold the regular ones */
    uint32_t most[CLUSTER_NODES_MAX];        /* how high `own` may rise on a limited node */
    uint16_t
        busy_minutes[CLUSTER_NODES_MAX]; /* with `fills_gaps`: for how much of its time limit it is in use anyway */
};

/* The indices of a set's nodes in the arrays by node. */
#define EACH_INDEX_OF(i, set) for (uint32_t i = node_set_next(set, 0); i--; i = node_set_next(set, i + 1))

/* The node's bit in a released mask. A higher node has none. */
static inline uint64_t sched_node_bit(uint32_t node)
{
    return node <= NODES_MAX ? 1ull << (node - 1) : 0;
}

/* A demand that only its specification restricts. Both arguments must outlive it. */
void sched_demand_begin(struct sched_demand *demand_out, const struct sched_spec *spec, const struct node_set *among);
void sched_demand_copy(struct sched_demand *to, const struct sched_demand *from);

enum sched_verdict sched_fit(const struct sched_node *node, const struct sched_demand *demand);
const char *sched_verdict_text(uint32_t verdict);
/* How many more tasks fit on a node, and on all nodes. */
uint32_t sched_room(const struct sched_node *node, const struct sched_demand *demand);
uint32_t sched_total_room(const struct sched_node *nodes, const struct sched_demand *demand);
/* How well a node suits the next task. Lower is better. */
#define SCHED_NO_FIT UINT64_MAX
uint64_t sched_score(const struct sched_node *node, const struct sched_demand *demand);
/* The nodes that are equally best for the next task. Empty: it fits nowhere. */
struct node_set sched_best(const struct sched_node *nodes, const struct sched_demand *demand);
bool sched_fits_somewhere(const struct sched_node *nodes, const struct sched_demand *demand);

void sched_reserve(struct sched_node *node, const struct sched_spec *spec);
void sched_release(struct sched_node *node, const struct sched_spec *spec);

/* True, with the reason, if none of these nodes could run a task even when it is up and empty. */
bool sched_never_fits(const struct sched_node *nodes, const struct node_set *among, const struct sched_spec *spec,
                      char why_out[JOB_TEXT_MAX + 1]);
/* The obstacles with their node counts: "not enough free memory (2 nodes), drained (1 node)". */
void sched_obstacles(const struct sched_node *nodes, const struct sched_demand *demand, char *to, uint32_t capacity);

/* Labels are KEY=VALUE pairs, each followed by a space. */
bool sched_labels_match(const struct job_node_row *node, const char *constraint);
/* Applies KEY=VALUE or KEY-. Returns NULL, or why nothing was changed. */
const char *sched_labels_change(char labels[JOB_LABELS_MAX + 1], const char *change);
