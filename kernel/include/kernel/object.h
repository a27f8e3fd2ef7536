/* Objects, handles and Budgets. Kernel lock held for all of these.
 *
 * An object lives while anything refers to it. It is charged to one Budget, which can kill it: then it is `dead`, has
 * given back what it held, and only its shell waits for the last reference (charged to the parent Budget meanwhile).
 * A handle (in a process, or a loose handle_ref inside the kernel) is a reference that carries rights and, for
 * Endpoints, a badge.
 */
#pragma once

#include <abi/capture.h>
#include <abi/info.h>
#include <abi/paging.h>
#include <abi/sizes.h>
#include <abi/types.h>
#include <base/list.h>
#include <kernel/arch.h>
#include <kernel/share.h>
#include <kernel/timer.h>

/* A plain queue of waiting threads; see sched.h. */
struct wait_queue {
    struct list threads;
};

struct budget;
struct gate;
struct process;

struct object {
    uint8_t type; /* enum object_type; OBJECT_NONE: internal */
    bool dead;    /* killed by its Budget, or ended: operations answer E_GONE */
    bool remote;  /* a stand-in for an object of another node */
    uint8_t cpu;  /* Process, Endpoint: the only CPU that may use it in an unlocked section */
    uint32_t refs;
    uint32_t handles; /* the refs that are handles */
    uint64_t serial;
    struct budget *budget; /* NULL: the kernel's own, never charged */
    struct list budget_node;
    uint64_t charged; /* bytes charged to the Budget for it, its shell included */
};

/* What each type does. NULL members do nothing. */
struct object_type_ops {
    void (*kill)(struct object *o); /* give back everything but the shell; wake who waits; called at most once */
    void (*free)(struct object *o); /* no reference is left: free the shell. kill ran before */
    size_t shell_bytes;             /* in place of `free`, if that would only free the shell */
    void (*handle_added)(struct object *o, uint32_t rights);
    void (*handle_removed)(struct object *o, uint32_t rights);
    void (*last_handle)(struct object *o); /* the last handle has gone; references may remain */
};
void object_type_register(enum object_type type, const struct object_type_ops *ops);

/* Charges `bytes`, allocates them zeroed and fills in the header with one reference. E_NO_MEMORY: nothing happened. */
err_t object_create(struct budget *b, enum object_type type, size_t bytes, void *object_out);
/* The header of an object that is part of something else (Reply) or static (System). */
void object_init(struct object *o, enum object_type type);
void object_shell_free(struct object *o, size_t bytes); /* for ops->free: uncharges the shell and frees it */
static inline void object_get(struct object *o)
{
    o->refs++;
}
void object_put(struct object *o);
/* Ends it for all holders, as when its Budget is destroyed. */
void object_kill(struct object *o);
/* Ends it, and releases the caller's reference. A kernel handler does that when it is done with its object. */
void object_drop(struct object *o);
/* More, or less, memory that belongs to an object. */
err_t object_charge(struct object *o, uint64_t bytes);
void object_uncharge(struct object *o, uint64_t bytes);
/* A zeroed block of the heap that is charged to an object. `block_out` is the address of a pointer. */
err_t object_alloc(struct object *o, size_t bytes, void *block_out);
void object_dealloc(struct object *o, void *block, size_t bytes);
uint64_t object_count(enum object_type type);
uint32_t object_rights(enum object_type type); /* all rights that mean something for the type */

/* ---- Budgets ---- */
struct budget {
    struct object object; /* charged to the parent */
    struct budget *parent;
    struct list children; /* struct budget.sibling, by rising label */
    struct list sibling;
    struct list objects;      /* struct object.budget_node */
    struct list destroy_node; /* queue of the reaper */
    struct wait_queue destroy_waiters;
    uint64_t label;
    uint64_t limit, used, peak;
    uint64_t cow_bytes; /* of `used`: pages that processes of its subtree share since PROCESS_CLONE */
    uint32_t child_count;
    uint32_t process_count; /* not ended */
    uint32_t busy;          /* processes not torn down and threads not freed: destroying waits for them */
    bool dying;
    bool cloning;          /* one of its processes is in PROCESS_CLONE */
    uint8_t flags;         /* enum budget_flags */
    uint8_t frozen;        /* enum freeze_reason; holds for the subtree */
    uint32_t cpu_millis;   /* limit of the subtree; 0: none */
    uint64_t ended_cpu_ns; /* of its threads and child Budgets that are gone */
    uint64_t sampled_ns, sampled_cpu_ns;
    int64_t credit_ns;
    struct timer cpu_timer, freeze_timer;
    uint64_t thaw_ns;      /* when FREEZE_ORDERED ends by itself, or DEADLINE_NEVER */
    struct budget *sharer; /* itself, or the ancestor whose share it belongs to */
    struct share share;    /* if it is its own sharer */
    struct task_mark mark;
    struct task_reach reach; /* in the top Budget of a task */
};
extern struct budget root_budget;
err_t budget_charge(struct budget *b, uint64_t bytes); /* E_NO_MEMORY */
void budget_uncharge(struct budget *b, uint64_t bytes);
/* For memory that is in use already, so only limits can refuse it. */
err_t budget_transfer(struct budget *from, struct budget *to, uint64_t bytes);
err_t budget_create(struct budget *parent, uint64_t bytes, uint64_t label, uint64_t flags, struct budget **out);
struct budget *budget_next(struct budget *parent, uint64_t label); /* smallest label above; NULL: none */
struct process *budget_process(struct budget *b, uint64_t n);      /* NULL past the last */
/* Each process that there is. `found` must not end any. */
typedef void (*process_found)(struct process *p);
void budget_each_process(process_found found);
/* Kills all that is charged to it and to its children; the reaper finishes and wakes destroy_waiters. */
void budget_destroy_begin(struct budget *b);
bool budget_destroy_ready(struct budget *b);
bool budget_destroy_step(struct budget *b);
/* The next Budget of the subtree of `top`, parents before children; NULL after the last. */
struct budget *budget_subtree_next(struct budget *top, struct budget *b);
/* The process on `b` after `p`, or the first; NULL after the last. */
struct process *budget_process_next(struct budget *b, struct process *p);
#define budget_for_each_process(p, top)                                                                                \
    for (struct budget *p##_budget = (top); p##_budget; p##_budget = budget_subtree_next((top), p##_budget))           \
        for (struct process *p = budget_process_next(p##_budget, NULL); p; p = budget_process_next(p##_budget, p))
/* Would the node's whole reserve be left after `bytes` more? */
bool budget_reserve_intact(uint64_t bytes);
/* The same, and would every limit allow them? */
bool budget_has_room(struct budget *b, uint64_t bytes);
extern struct budget *budget_exhausted; /* the one that rejected the latest charge */
extern struct budget *budget_refused;   /* the share whose small charge the node itself rejected last */

/* ---- process trees: the processes of a Budget's subtree ---- */
enum freeze_reason { FREEZE_LEASE = 1, FREEZE_ORDERED = 2, FREEZE_CPU = 4, FREEZE_REACH = 8 };
void tree_begin(struct budget *b);
void tree_end(struct budget *b);
void tree_freeze(struct budget *b, enum freeze_reason reason, bool frozen);
void tree_freeze_between(struct budget *b, uint64_t deadline_ns, uint64_t thaw_ns);
void tree_kill(struct budget *b, uint32_t cause, uint32_t code);
void tree_limit_cpu(struct budget *b, uint32_t millis, uint64_t pause_ns); /* either may be 0 */
uint64_t tree_cpu_ns(struct budget *b);
bool trees_leased(void); /* is there a BUDGET_LEASED one? */
void trees_lease_uncertain(bool uncertain);

/* ---- loose handles: a handle's content outside any process, e.g. in a message on its way ---- */
struct handle_ref {
    struct object *object; /* NULL: none */
    struct gate *gate;     /* Endpoints: the badge; NULL: badge 0 */
    uint32_t rights;
};
struct handle_ref handle_ref_make(struct object *o, struct gate *gate, uint32_t rights); /* counts as a handle */
struct handle_ref handle_ref_dup(const struct handle_ref *r, uint32_t rights_mask);
void handle_ref_drop(struct handle_ref *r); /* and clears it */
/* A handle_ref that holds a Reply is known by its address (a caller that gives up must find it): never copy one that
 * outlives the present hold of the lock, move it. */
void handle_ref_move(struct handle_ref *from, struct handle_ref *to);
void object_handle_added(struct object *o, uint32_t rights); /* for code that fills in entries itself */
extern uint64_t object_counts[OBJECT_TYPES];

/* ---- handle tables ---- */
#define HANDLE_CHUNK 64u

struct handle_entry {
    struct object *object; /* NULL: free */
    union {
        struct gate *gate;
        uint32_t next_free; /* index + 1; 0 ends the list */
    };
    uint32_t rights;
    uint16_t generation; /* never 0 */
    uint16_t kept;       /* only during PROCESS_REPLACE */
};

struct handle_table {
    struct handle_entry **chunks; /* and a spare NULL for arch_index_below() */
    uint32_t capacity;            /* entries that exist */
    uint32_t used;
    uint32_t free;    /* index + 1 of the first free entry */
    uint32_t drained; /* entries at its end that handle_table_drain() has emptied */
};

always_inline struct handle_entry *handle_slot(struct handle_table *t, uint32_t index)
{
    return &t->chunks[index / HANDLE_CHUNK][index % HANDLE_CHUNK];
}

/* The entry; NULL if there is none. */
always_inline struct handle_entry *handle_entry(struct handle_table *t, handle_t h)
{
    uint32_t index = h & 0xffff;
    if (!arch_index_below(&index, &t->capacity))
        return NULL;
    struct handle_entry *e = handle_slot(t, index);
    return e->generation == h >> 16 && e->object ? e : NULL;
}

/* Fills the first free entry, which must be there. */
always_inline handle_t handle_slot_take(struct handle_table *t, struct object *o, struct gate *gate, uint32_t rights)
{
    uint32_t index = t->free - 1;
    struct handle_entry *e = handle_slot(t, index);
    t->free = e->next_free;
    t->used++;
    e->object = o;
    e->gate = gate;
    e->rights = rights;
    return (handle_t)e->generation << 16 | index;
}

always_inline void handle_slot_release(struct handle_table *t, struct handle_entry *e, uint32_t index)
{
    e->object = NULL;
    if (unlikely(++e->generation == 0))
        *(volatile uint16_t *)&e->generation = 1; /* volatile keeps this a branch */
    e->next_free = t->free;
    t->free = index + 1;
    t->used--;
}

/* The object, if `h` is one of `type`, living, with all of `rights`, and without a gate that would have to be looked
 * at; NULL: handle_decode() knows more. */
always_inline struct object *handle_plain(struct handle_table *t, uint64_t h, enum object_type type, uint32_t rights)
{
    struct handle_entry *e = likely(h >> 32 == 0) ? handle_entry(t, (handle_t)h) : NULL;
    if (unlikely(!e || e->object->type != type || (e->rights & rights) != rights || e->object->dead || e->gate))
        return NULL;
    return e->object;
}

/* Checks that `h` is a living object of `type` with all of `rights`. E_BAD_HANDLE, E_WRONG_TYPE, E_NO_RIGHT, E_GONE. */
err_t handle_decode(struct process *p, uint64_t h, enum object_type type, uint32_t rights, struct handle_entry **out);
/* The same, but answers for objects that have ended, too. */
err_t handle_decode_any(struct process *p, uint64_t h, enum object_type type, uint32_t rights,
                        struct handle_entry **out);
err_t handle_object(struct process *p, uint64_t h, enum object_type type, uint32_t rights, void *object_out);
/* Makes sure that `count` handles fit. E_FULL, E_NO_MEMORY (or the Budget's). */
err_t handle_reserve(struct process *p, uint32_t count);
/* Takes over the reference that *r is. Room must have been reserved. */
handle_t handle_install(struct process *p, struct handle_ref *r);
err_t handle_insert(struct process *p, struct handle_ref *r, handle_t *out); /* reserve and install; drops r on error */
/* Takes the handle out of the table: the caller owns what it was. */
struct handle_ref handle_take(struct process *p, handle_t h);
void handle_close(struct process *p, handle_t h);
/* Is some handle of it to such an object? Walks the whole table: for rare events. */
typedef bool (*handle_wanted)(const struct process *p, const struct object *o);
bool handle_any(struct process *p, handle_wanted wanted);
/* Closes up to `limit` handles of a process that has ended; false when none is left. */
bool handle_table_drain(struct process *p, uint32_t limit);
/* Closes all handles but the `count` at a user address. */
err_t handle_table_retain(struct process *p, uint64_t keep, uint32_t count);
void handle_table_free(struct process *p);
