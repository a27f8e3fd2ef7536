/* Rows and constants for the queue; see abi/idl/scheduler.msg. They extend those of abi/job.h. */
#pragma once

#include <abi/job.h>

/* The processes of a task that get a signal. */
enum job_signal_target { JOB_SIGNAL_ALL, JOB_SIGNAL_FIRST, JOB_SIGNAL_CHILDREN };

/* What keeps the next task of a job from starting. */
enum job_wait_cause {
    JOB_WAIT_NONE,
    JOB_WAIT_HELD,
    JOB_WAIT_HELD_BY_ADMIN,
    JOB_WAIT_BEGIN,
    JOB_WAIT_DEPENDENCY,
    JOB_WAIT_RESOURCES,
    JOB_WAIT_PRIORITY,   /* another job waits ahead of it */
    JOB_WAIT_TASK_LIMIT, /* of --max-running */
    JOB_WAIT_ACCOUNT_LIMIT,
    JOB_WAIT_SCHEDULE,
    JOB_WAIT_SUSPENDED,
    JOB_WAIT_LICENSES,
    JOB_WAIT_MAINTENANCE,
    JOB_WAIT_PARTITION_DOWN
};

/* What single ranks of a job can have. With the value 0, a rank has none of its own. */
enum job_rank_setting {
    JOB_RANK_HOLD,    /* 1: the owner can release it; 2: not if an admin sets it */
    JOB_RANK_BEGIN,   /* Unix time */
    JOB_RANK_TIMEOUT, /* milliseconds */
    JOB_RANK_MEMORY,  /* bytes */
    JOB_RANK_FROZEN,  /* 1: it is suspended on its node */
    JOB_RANK_SETTINGS
};

/* With enum task_flags, for a task that is placed or runs. */
enum {
    TASK_FROZEN = 64, /* neither it nor its time limit runs */
    TASK_YIELDS = 128 /* other tasks may have its CPUs */
};

struct job_wait_row {
    uint64_t job;
    uint64_t start_s; /* Unix time at which its next task is expected to start; 0: unknown */
    uint32_t cause, reserved;
};

#define JOB_PARTITIONS_MAX     16u
#define JOB_PARTITION_NAME_MAX 31u
#define JOB_PARTITION_USERS    256u

struct job_partition_row {
    uint64_t nodes;              /* bit n-1: node n meets `require`. Only in answers */
    uint64_t default_ms, max_ms; /* time limits; 0: none */
    uint32_t is_default;
    uint32_t account_count;                 /* 0: it is open to all */
    uint16_t accounts[JOB_PARTITION_USERS]; /* user ids */
    char name[JOB_PARTITION_NAME_MAX + 1];
    char require[128]; /* a constraint; empty: all nodes */
};

#define JOB_OWNER_DEFAULT 1u /* in place of a user id: every account that has no limit of its own */
#define JOB_UNLIMITED     UINT64_MAX

enum job_limit {
    JOB_LIMIT_MILLICORES, /* reserved at one time */
    JOB_LIMIT_MEMORY,     /* likewise, in bytes */
    JOB_LIMIT_RUNNING,    /* tasks */
    JOB_LIMIT_JOBS,       /* unfinished ones */
    JOB_LIMIT_TIME,       /* of a task, in milliseconds */
    JOB_LIMIT_SHARES,     /* its weight in fair share */
    JOB_LIMITS
};

struct job_owner_row {
    uint32_t owner, reserved;
    uint64_t limits[JOB_LIMITS]; /* those that apply; 0: none */
    uint64_t millicores, memory_bytes, running, jobs;
    uint64_t cpu_ms;     /* the CPU time that its tasks have reserved so far */
    uint64_t recent_ppm; /* millionths of the cluster that it has held, as a decaying average */
};
