/* The fixed part of process.launch. The fields are those of the separate messages that it combines. */
#pragma once

#include <abi/ipc.h>

/* Beside enum tree_flags, for a job's task: it is batch work from its start, and gets its role's name space here. */
#define TREE_TASK 8u
/* Its kills for memory do not count in control.memory_kills of the trees around it. */
#define TREE_VISITOR 16u

struct launch_plan {
    uint64_t memory_bytes;
    uint32_t flags;
    uint32_t argc, envc;
    uint32_t tree_flags, cpu_millis, group, session;
    uint32_t start;                  /* 0: the caller has more to send */
    uint32_t slots[IPC_HANDLES_MAX]; /* for each handle, a bit per startup slot that it fills */
};
_Static_assert(sizeof(struct launch_plan) == 56, "launch_plan");
