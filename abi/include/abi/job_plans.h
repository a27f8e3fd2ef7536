/* What an admin plans: licenses, maintenance windows, and the nodes, states and groups of partitions. See
 * abi/idl/scheduler.msg. */
#pragma once

#include <abi/queue.h>

#define JOB_LISTED_NODES_MAX 1024u

struct job_node_list {
    uint32_t is_listed; /* 0: it stands for all nodes, including those that join later */
    uint32_t count;
    uint16_t numbers[JOB_LISTED_NODES_MAX];
};

enum job_partition_state {
    JOB_PARTITION_UP,
    JOB_PARTITION_DOWN,    /* no task starts in it */
    JOB_PARTITION_DRAIN,   /* it rejects new jobs */
    JOB_PARTITION_INACTIVE /* both bits */
};

struct job_partition_plan {
    struct job_partition_row row;
    uint32_t state, reserved;
    struct job_node_list nodes; /* the partition has those that meet `row.require` */
};

#define JOB_PARTITION_GROUPS 64u

/* Their members may submit to a partition, besides the accounts in its row. With neither, it is open to all. */
struct job_partition_groups {
    uint32_t count;
    uint32_t ids[JOB_PARTITION_GROUPS];
};

#define JOB_LICENSES_MAX      64u
#define JOB_LICENSE_NAME_MAX  47u
#define JOB_LICENSE_COUNT_MAX 1000000000u

struct job_license_row {
    uint32_t count, used;
    uint32_t waiting; /* jobs that need it and wait for licenses */
    char name[JOB_LICENSE_NAME_MAX + 1];
};

#define JOB_WINDOWS_MAX     64u
#define JOB_WINDOW_NAME_MAX 31u

struct job_window_row {
    uint64_t start_s, end_s; /* Unix time. End 0: it lasts until it is removed */
    uint32_t lead_s;         /* movable tasks and services leave this long before the start */
    uint32_t
        overrunning; /* tasks that will not move and may not end in time; from the start on, all. Only in answers */
    char name[JOB_WINDOW_NAME_MAX + 1];
    struct job_node_list nodes;
};
