/* Processes: an address space, a handle table, threads, and how it ended. Kernel lock held. */
#pragma once

#include <abi/clone.h>
#include <abi/info.h>
#include <kernel/arch.h>
#include <kernel/memory.h>
#include <kernel/object.h>
#include <kernel/signal.h>

#define PROCESS_NAME_MAX 31u

struct process {
    struct object object;
    struct arch_aspace aspace;
    struct handle_table handles;
    struct list regions; /* struct region.node, by rising address */
    struct region *region_tree;
    uint64_t own_pages, cow_pages; /* private pages; see page_entries.c */
    struct budget *cow_payer;      /* NULL until it first takes part in a PROCESS_CLONE */
    uint64_t gather_credit;        /* store faults that have not yet paid for copying a block into a huge page */
    struct process *lender;        /* see loan.c */
    struct list borrowers, borrower_node;
    uint64_t settled_end;       /* below it, it has all of the lender's pages */
    struct list threads;        /* struct thread.process_node */
    struct list frozen_threads; /* struct thread.wait_node: stopped on their way to user mode */
    uint32_t thread_count;      /* created and not yet freed by the reaper */
    uint32_t live_threads;      /* started and not ended */
    uint32_t priority_max;
    uint8_t nice;   /* up to NICE_MAX */
    bool ending;    /* no new threads, mappings or handles */
    bool started;   /* some thread of it was started */
    bool ended;     /* torn down; `cause` is final */
    bool vital;     /* its end is the end of the node */
    bool exit_kept; /* its exit record holds a reference until it is read */
    bool has_aspace;
    bool sheds;        /* is in vm_shed() */
    bool unfinished;   /* PROCESS_CLONE is building it, and nobody gets a handle to it */
    bool given_lock;   /* was granted the handle of a lock by who made it: acts under it */
    bool frozen;       /* no thread of it comes back to user mode */
    bool cloning;      /* one of the reasons for `frozen` */
    bool lease_frozen; /* another; the others are a stop signal and its Budgets */
    bool maps_shared;  /* has mapped MEMORY_SHARED writable: its futexes need a lookup */
    uint32_t cause;    /* EXIT_RUNNING until it is torn down */
    uint32_t cause_pending, code;
    uint64_t table_bytes; /* page tables below the root */
    uint64_t fault_address, fault_ip;
    uint64_t ended_cpu_ns;    /* of threads that are gone */
    struct handle_ref faults; /* where its faults are told; object NULL: nowhere */
    struct list watches;      /* struct watch.subject_node */
    struct list reap_node;
    void (*on_end)(struct process *p, void *context); /* set by whoever ties sessions to it; called once, at its end */
    void *on_end_context;
    struct process_signals signals;
    uint64_t note[PROCESS_NOTE_WORDS];
    uint64_t ended_host_ns, page_faults, peak_pages; /* abi/usage.h; the most private pages after a fault */
    bool replaced;
    uint64_t ended_switches; /* as the value of PROCESS_THREAD */
    char name[PROCESS_NAME_MAX + 1];
};

err_t process_create(struct budget *b, const char *name, uint32_t priority_max, struct process **out);
/* Ends it with that cause, if it has not ended; returns at once. */
void process_kill(struct process *p, uint32_t cause, uint32_t code);
/* Stops its threads where they cannot act: on their way back to user mode. */
void process_freeze(struct process *p);
void process_thaw(struct process *p);
void process_update_frozen(struct process *p); /* after a reason has changed */
uint64_t process_cpu_ns(const struct process *p);
/* Who is given a lock's handle acts under it, and not while those who do are frozen. */
void process_note_lock(struct process *p, struct object *o);
/* A copy of the current process and thread, not started. One reference to each. `loan` may be NULL. */
err_t process_clone(struct budget *b, const struct clone_loan *loan, struct process **process_out,
                    struct thread **thread_out);
err_t process_replace(struct process *image, const struct process_replace *request);
/* After a page fault found no memory: frees some by ending another process. False: it did not. */
bool out_of_memory_resolve(void);
/* The same after a system call failed for lack of memory, if that was for a running task on an exhausted node. */
bool out_of_memory_resolve_call(void);
/* The last of its running threads has ended: hands it to the reaper. */
void process_threads_gone(struct process *p);
void process_finish(struct process *p);    /* for the reaper: after its handles and regions */
void process_exit_read(struct process *p); /* its end has been read: the record may go */
static inline struct process *object_process(struct object *o)
{
    return container_of(o, struct process, object);
}

/* A Notification signalled once, when a process or thread ends. Freed when either side goes. */
struct notification;
struct watch {
    struct list subject_node;
    struct list notification_node;
    struct notification *notification;
    uint64_t bits;
    uint64_t also; /* what else signals it, without ending it: abi/signal_watch.h. For power: the bits of a reboot */
};
err_t watch_add(struct list *subject_watches, struct notification *n, uint64_t bits);
void watch_fire_all(struct list *subject_watches);
void watch_free(struct watch *w);
