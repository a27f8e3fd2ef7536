/* The pids of all nodes. The macros of abi/posix.h are compiled into released programs, and fit only nodes 1 to 64.
 *
 * Those macros divide the pids into *blocks* of PID_SERIALS. Block 0 is for processes without a node. Each of the
 * other 64 is divided into 16 *slices*, and node n has slice (n - 1) / 64 of block (n - 1) % 64 + 1. So process 2.117
 * has pid 20000117, and process 66.117 has pid 20625117.
 *
 * A node of release 0.6 or earlier uses its whole block. Its cluster has no node above 64 while it runs, but a task can
 * keep such a pid through a move or a checkpoint. Only that task then knows the process by it. */
#pragma once

#include <abi/node_set.h>
#include <abi/posix.h>

#define PID_SLICE_SERIALS 625000u /* a node's serials stay below this */
_Static_assert(PID_SERIALS / PID_SLICE_SERIALS * NODES_MAX >= CLUSTER_NODES_MAX, "every node has a slice");

/* For the id of a process, as `ps` shows it. The large serial of an earlier release gives that release's pid. */
static inline uint32_t pid_of_process(process_id_t id)
{
    const uint32_t node = PROCESS_ID_NODE(id);
    const uint32_t first =
        node ? ((node - 1) % NODES_MAX + 1) * PID_SERIALS + (node - 1) / NODES_MAX * PID_SLICE_SERIALS : 0;
    return first + PROCESS_ID_SERIAL(id);
}

/* A number beyond the blocks, such as a thread's id, gives a node above CLUSTER_NODES_MAX. */
static inline uint32_t pid_node(uint32_t pid)
{
    const uint32_t block = PID_NODE(pid);
    if (block > NODES_MAX)
        return UINT32_MAX;
    return block ? block + PID_SERIAL(pid) / PID_SLICE_SERIALS * NODES_MAX : 0;
}

static inline uint32_t pid_serial(uint32_t pid)
{
    return PID_NODE(pid) ? pid % PID_SLICE_SERIALS : pid;
}

static inline process_id_t pid_process(uint32_t pid)
{
    return PROCESS_ID(pid_node(pid), pid_serial(pid));
}

/* The value of startup.process_id, which is the process's id only up to node 64. Above, its serial is offset so that
 * PID_OF, which computes modulo 2^32, yields the pid. The process server accepts it in place of the id. */
static inline uint64_t process_id_for_startup(process_id_t id)
{
    return PROCESS_ID(PROCESS_ID_NODE(id), pid_of_process(id) - PROCESS_ID_NODE(id) * PID_SERIALS);
}
