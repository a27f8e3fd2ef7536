/* Finds the process that a pid from another node stands for. */
#pragma once

#include <abi/pids.h>

/* As pid_process, unless the slice's node is not a member. The pid then belongs to the node of its block, which may
 * run an earlier release. `cluster` may be HANDLE_NONE. */
process_id_t os_pid_process(handle_t cluster, uint64_t deadline, uint32_t pid);
/* The value of startup.process_id for this process or a child of it. It rarely has to ask the cluster service. */
uint64_t os_pid_for_startup(uint32_t pid);
