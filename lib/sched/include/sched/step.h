/* Placement of a step within its job's allocation, by the rules of <sched/place.h>. */
#pragma once

#include <sched/place.h>

struct sched_step_node {
    uint32_t node;
    uint32_t cpus, held_cpus; /* of the job, and of its other steps. The job has 1 to UINT16_MAX */
};

/* A step has one *part* on each of its nodes. */
struct sched_step {
    const struct sched_step_node *nodes; /* that it may use */
    uint32_t node_count;
    uint32_t fixed; /* this many parts must take the first nodes, in order */
    uint32_t id;
    uint32_t parts;
    const uint64_t *cpus; /* by part. A part gets at most the job's CPUs, so each step fits once it is alone */
};

struct sched_step_part {
    uint32_t node, cpus;
};

/* False: too few CPUs are free. */
bool sched_place_step(const struct sched_step *step, struct sched_step_part *parts_out);
