/* The kernel's part of checkpoints: reading a frozen process from outside, and building one from what was read. The
 * operations are in abi/capture_ops.def. Those that take `n` answer E_NOT_FOUND past the last. Objects are named by
 * their serials, and times are on the clock of the object's Budget.
 *
 * These records are also stored in checkpoints, so a change needs a new version of that format. */
#pragma once

#include <abi/loss.h>
#include <abi/signal.h>
#include <abi/types.h>

enum capture_op {
#define OP(name, type, number, right, text) OP_##name = number,
#include "../../capture_ops.def"
#undef OP
};

/* What the Budgets of a movable or a watched task carry. New Budgets inherit it. */
struct task_mark {
    uint64_t task;           /* its job and rank; 0: it is neither */
    uint64_t journal;        /* the number of the journal that records its changes to /data; 0: none */
    int64_t clock_offset_ns; /* its monotonic clock, less the node's */
};

static inline bool mark_is_movable(const struct task_mark *mark)
{
    return mark->task && !journal_is_of_watched(mark->journal);
}

enum object_traits { TRAIT_DEAD = 1, TRAIT_REMOTE = 2, TRAIT_KERNEL = 4, TRAIT_LOCK = 8, TRAIT_SEALED = 16 };

struct captured_object {
    uint64_t serial, budget;
    uint32_t type, traits;
    uint32_t holders; /* handles with the same mint, or else to the object; for Memory, its regions too */
    uint32_t watches; /* that signal a Notification */
    union {
        struct {
            uint64_t badge;
        } endpoint;
        struct {
            uint64_t bits, timer_ns, timer_bits;
        } notification;
        struct {
            uint64_t bytes, resident_bytes, flags;
        } memory;
        struct {
            uint64_t cause, code; /* of a Thread, `cause` is 1 once it has ended */
        } end;
    };
};

struct captured_handle {
    handle_t number; /* of a free entry: the next handle that it will be */
    uint32_t rights;
    struct captured_object object; /* OBJECT_NONE: the entry is free */
};

struct restored_handle {
    handle_t number, source; /* `source` is the caller's, or HANDLE_NONE */
    uint32_t rights;
};

struct captured_region {
    uint64_t start, end, offset;
    uint32_t flags;   /* VM_READ, VM_WRITE, VM_EXEC, VM_PRIVATE */
    uint16_t allowed; /* what vm_protect may grant */
    uint16_t pinned;  /* an IPC buffer */
    struct captured_object memory;
};

enum process_ties { TIE_ENDING = 1, TIE_CLUSTER = 2, TIE_FAULTS = 4, TIE_TERMINAL = 8 };

struct captured_process {
    uint64_t serial;
    uint64_t pending, ignored, caught, on_stack, entry, details[SIGNAL_QUEUED_FIRST];
    uint64_t alarm_ns, alarm_interval_ns, cpu_soft_ns, cpu_hard_ns, cpu_ns;
    uint32_t stop_signal, stop_changes;
    uint32_t priority_max, nice;
    uint32_t ties, ended;
    char name[32];
};

enum thread_position {
    THREAD_IS_NEW,
    THREAD_IS_PARKED,  /* frozen on its way to user mode, so its registers are complete */
    THREAD_IS_WAITING, /* for a futex, a Notification or a signal */
    THREAD_IS_CALLING,
    THREAD_IS_BUSY
};

struct captured_thread {
    uint64_t serial, budget;
    struct thread_registers registers;
    uint64_t host_ip, host_sp, host_fs_base;
    uint64_t pending, mask;
    uint64_t ipc_address, affinity, cpu_ns;
    uint64_t callee; /* the Endpoint that it calls, with the message's tag in registers.rsi */
    uint8_t position, priority, in_guest, interrupted, has_registers, has_vectors, reserved[2];
};

struct captured_signal {
    uint64_t thread;         /* 0: for any */
    uint64_t detail, number; /* the upper half of the number is the detail's extension */
};

struct captured_watch {
    uint64_t subject, notification, bits, also;
};

#define PAGE_BATCH_ENTRIES 256u
#define PAGE_BATCH_PAGES   64u
#define PAGE_UNCHANGED     1u /* in an entry: the page is as the last batch that had it, and is not in `pages` */
#define PAGE_GAP       2u /* in an entry: there are no private pages from here up to the address in the next entry */
#define PAGE_BATCH_END 0x7ffffffff000ull /* no page of a process lies beyond */

/* Which entries a batch of a process has. */
enum page_listing {
    LIST_ALL,
    LIST_UNCHANGED_TOO, /* as PAGE_UNCHANGED */
    LIST_CHANGES        /* the changed pages and the gaps */
};

struct page_batch {
    uint64_t next, end; /* addresses, or offsets in a Memory; the kernel advances `next` */
    uint64_t pages;     /* the address of PAGE_BATCH_PAGES pages, which are filled in the order of the entries */
    uint32_t only_changed, count; /* `only_changed` is an enum page_listing */
    uint64_t entries[PAGE_BATCH_ENTRIES];
};
