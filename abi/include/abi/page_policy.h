/* Which NUMA node supplies a new page of a process.
 *
 * A *page policy* is a 64-bit word. Its low 32 bits are a set of NUMA nodes. The kernel only stores the bits above
 * POLICY_INTERLEAVES, so a program can keep its own name of the policy there.
 *
 * 1. The policy of the region applies (PAGES_POLICY). If that is 0, the policy of the thread that causes the allocation
 * applies.
 * 2. The page comes from the node of the set that is nearest to the CPU. With POLICY_INTERLEAVES, the nodes of the set
 *    take the 2 MiB blocks of the address space in turn instead, so that huge pages remain possible.
 * 3. If the set is empty, or that node is full or absent, the nearest node with a free page supplies it. So a policy
 *    never makes an allocation fail.
 * 4. A page that exists stays where it is.
 *
 * PROCESS_CLONE copies both kinds of policy, and PROCESS_REPLACE keeps the thread's. A checkpoint keeps only the
 * thread's. */
#pragma once

#include <abi/ipc.h>
#include <abi/residence.h>
#include <abi/topology.h>

#define POLICY_INTERLEAVES (1ull << NUMA_NODES_MAX)

/* The thread's policy is in the reserved part of its IPC buffer. */
#define PAGE_POLICY_OFFSET 2168u

static inline volatile uint64_t *page_policy_of(struct ipc_buffer *ipc)
{
    return (volatile uint64_t *)((uint8_t *)ipc + PAGE_POLICY_OFFSET);
}

/* What PROCESS_PLACE reports. */
struct page_place {
    uint64_t policy; /* of the region */
    uint64_t node;   /* of the page in the page tables, or NUMA_NODES_MAX if there is none */
};
