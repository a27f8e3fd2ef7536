/* Locks that must not stay held when their thread ends, however it ends, or when its process calls exec.
 *
 * A lock is a futex word that holds its owner's id. The kernel replaces the id by HELD_OWNER_DIED and wakes all
 * waiters. Words and lists have the format of Linux's robust futexes. */
#pragma once

#include <abi/ipc.h>

#define HELD_OWNER_MASK 0x3fffffffu
#define HELD_OWNER_DIED 0x40000000u
#define HELD_WAITERS    0x80000000u
#define HELD_LIST_MAX   2048u /* entries that are looked at */

/* A ring of entries, each of which begins with the address of the next. Bit 0 of an address is ignored. */
struct held_list {
    uint64_t first;
    int64_t word_offset;  /* from an entry to its lock */
    uint64_t in_progress; /* an entry that is being added or removed, or 0 */
};

/* In the reserved part of a thread's IPC buffer. It is empty after fork and exec. */
struct held_locks {
    uint64_t list; /* the address of a struct held_list, or 0 */
    uint64_t word; /* the address of one more lock, for the C library, or 0 */
    uint32_t owner;
};
#define HELD_LOCKS_OFFSET 2176u

static inline volatile struct held_locks *held_locks_of(struct ipc_buffer *ipc)
{
    return (volatile struct held_locks *)((uint8_t *)ipc + HELD_LOCKS_OFFSET);
}
