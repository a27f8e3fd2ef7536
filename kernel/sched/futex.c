/* Futexes: threads that wait for a word of their process's memory, in buckets by process and address. */
#include <abi/futex_date.h>
#include <abi/futex_requeue.h>
#include <abi/held_locks.h>
#include <kernel/capture.h>
#include <kernel/init.h>
#include <kernel/lock.h>
#include <kernel/mm.h>
#include <kernel/process.h>
#include <kernel/realtime.h>
#include <kernel/sched.h>
#include <kernel/syscall.h>

#define PAGES_PER_BUCKET 64u                   /* about eight threads fit in them */
#define GOLDEN           0x9e3779b97f4a7c15ull /* 2^64 divided by the golden ratio */

static struct bucket {
    struct leaf_lock lock; /* against sharers of the kernel lock; its holder can do without */
    struct list waiters;
} * buckets;
static uint32_t bucket_bits;

/* A word of MEMORY_SHARED is known by its Memory and offset, any other by its process and address. */
struct futex_key {
    uint64_t serial, place;
};

static struct futex_key key_of(struct process *p, uint64_t address)
{
    const struct region *r = p->maps_shared ? vm_region(p, address) : NULL;
    if (r && !r->private && (r->memory->flags & MEMORY_SHARED))
        return (struct futex_key){r->memory->object.serial, r->offset + (address - r->start)};
    return (struct futex_key){p->object.serial, address};
}

static uint64_t mixed(uint64_t number)
{
    number *= GOLDEN;
    return (number ^ number >> 32) * GOLDEN;
}

static struct bucket *bucket_of(struct futex_key key)
{
    return &buckets[mixed(mixed(key.serial) ^ key.place) >> (64 - bucket_bits)];
}

/* A rewound wait is repeated at its first address, where a moved thread would miss its wake-up. So that thread gets
 * GOLDEN as its expected value, which no word matches. */
static void enqueue(struct thread *t, struct bucket *b, struct futex_key key, uint64_t expected)
{
    t->wait = WAIT_QUEUE;
    t->entry_rdx = expected;
    t->futex_serial = key.serial;
    t->wait_mask = key.place;
    list_append(&b->waiters, &t->wait_node);
}

static err_t join_waiters(struct thread *t, uint64_t address, uint64_t expected, uint64_t deadline)
{
    const struct futex_key key = key_of(t->process, address);
    struct bucket *b = bucket_of(key);
    uint32_t value;
    leaf_lock(&b->lock);
    err_t err = copy_from_user(&value, address, sizeof(value));
    if (err == E_OK && (value != (uint32_t)expected || expected == GOLDEN))
        err = E_AGAIN;
    if (err == E_OK)
        err = deadline == DEADLINE_POLL ? E_TIMED_OUT : sched_pending(t);
    if (err == E_OK)
        enqueue(t, b, key, expected);
    leaf_unlock(&b->lock);
    return err;
}

static err_t futex_wait(uint64_t address, uint64_t expected, uint64_t deadline)
{
    err_t err;
    while ((err = join_waiters(thread_current(), address, expected, deadline)) == E_BAD_POINTER &&
           (kernel_is_shared() || pager_await()))
        kernel_upgrade(); /* to bring the page in */
    if (err != E_OK)
        return err;
    sched_rest(deadline);
}

static uint64_t deadline_of_date(uint64_t date_ns)
{
    const uint64_t today_ns = time_realtime_ns();
    if (date_ns <= today_ns)
        return DEADLINE_POLL;
    if (date_ns > INT64_MAX)
        return DEADLINE_NEVER;
    return clock_from_node(thread_current()->process->object.budget, time_now_ns() + (date_ns - today_ns));
}

void futex_date_was_set(void)
{
    for (struct bucket *b = buckets; b < buckets + (1ull << bucket_bits); b++)
        list_for_each_safe(node, &b->waiters)
        {
            struct thread *t = container_of(node, struct thread, wait_node);
            if (t->arch.frame->rdi == FUTEX_OP_WAIT_DATE)
                sched_cancel(t, E_TIMED_OUT);
        }
}

/* Only the holder of the kernel lock may give a word `to`, for which the chosen threads wait instead of waking. */
static uint64_t futex_wake(struct process *p, uint64_t address, uint64_t count, const struct futex_key *to)
{
    struct futex_key key = key_of(p, address);
    struct bucket *b = bucket_of(key);
    struct list chosen = LIST_INIT(chosen);
    uint64_t woken = 0;
    leaf_lock(&b->lock);
    list_for_each_safe(node, &b->waiters)
    {
        struct thread *t = container_of(node, struct thread, wait_node);
        if (woken == count)
            break;
        if (t->futex_serial != key.serial || t->wait_mask != key.place)
            continue;
        list_remove(node);
        list_append(&chosen, node);
        woken++;
    }
    leaf_unlock(&b->lock);
    for (struct list *node; (node = list_pop(&chosen));)
        if (to)
            enqueue(container_of(node, struct thread, wait_node), bucket_of(*to), *to, GOLDEN);
        else
            mail_wake(container_of(node, struct thread, wait_node));
    return woken;
}

static err_t futex_requeue(struct process *p, struct trap_frame *f, uint64_t to_wake)
{
    uint32_t value;
    kernel_upgrade();
    if (copy_from_user(&value, f->rsi, sizeof value) || (f->r9 <= UINT32_MAX && value != f->r9))
        return E_AGAIN;
    const struct futex_key to = key_of(p, f->r8);
    f->rdx = futex_wake(p, f->rsi, to_wake, NULL);
    f->rdx += futex_wake(p, f->rsi, f->r10, &to);
    return E_OK;
}

static err_t read_paged(void *to, uint64_t from, size_t bytes)
{
    while (copy_from_user(to, from, bytes) != E_OK)
        if (!pager_await())
            return E_BAD_POINTER;
    return E_OK;
}

/* Others can only add HELD_WAITERS meanwhile, and all waiters look again. A free lock may have a waiter that this
 * thread was about to wake. */
static void release_lock(uint64_t address, uint32_t owner)
{
    uint32_t word;
    if (address % sizeof word || read_paged(&word, address, sizeof word) != E_OK)
        return;
    const uint32_t abandoned = (word & HELD_WAITERS) | HELD_OWNER_DIED;
    while ((word & HELD_OWNER_MASK) == owner && copy_to_user(address, &abandoned, sizeof word) && pager_await())
        continue;
    futex_wake(thread_current()->process, address, UINT64_MAX, NULL);
}

void futex_release_held(void)
{
    kernel_upgrade();
    const struct held_locks held = *held_locks_of(thread_current()->ipc);
    struct held_list list;
    *held_locks_of(thread_current()->ipc) = (struct held_locks){0};
    if (held.word)
        release_lock(held.word, held.owner);
    if (!held.list || copy_from_user(&list, held.list, sizeof list) != E_OK)
        return;
    uint64_t entry = list.first & ~1ull, next;
    for (uint32_t count = 0; count < HELD_LIST_MAX && entry != held.list; count++, entry = next & ~1ull) {
        if (read_paged(&next, entry, sizeof next) != E_OK) /* first, because the next owner may change it */
            break;
        release_lock(entry + (uint64_t)list.word_offset, held.owner);
    }
    if (list.in_progress)
        release_lock((list.in_progress & ~1ull) + (uint64_t)list.word_offset, held.owner);
}

err_t sys_futex(struct trap_frame *f)
{
    uint64_t op = f->rdi, address = f->rsi, argument = f->rdx;
    f->rdx = 0;
    if (address % sizeof(uint32_t))
        return E_INVALID;
    if (address >= USER_END)
        return E_BAD_POINTER;
    if (op == FUTEX_OP_WAIT)
        return futex_wait(address, argument, f->r10);
    if (op == FUTEX_OP_WAIT_DATE)
        return futex_wait(address, argument, deadline_of_date(f->r10));
    if (op == FUTEX_OP_WAKE)
        f->rdx = futex_wake(thread_current()->process, address, argument, NULL);
    else if (op == FUTEX_OP_REQUEUE && f->r8 < USER_END && f->r8 % sizeof(uint32_t) == 0)
        return futex_requeue(thread_current()->process, f, argument);
    else if (op == FUTEX_OP_RELEASE_HELD)
        futex_release_held();
    else
        return E_INVALID;
    return E_OK;
}

static void futex_init(void)
{
    bucket_bits = 63 - (uint32_t)__builtin_clzll(pages_total() / PAGES_PER_BUCKET);
    buckets = boot_alloc(sizeof *buckets << bucket_bits);
    for (uint64_t i = 0; i < 1ull << bucket_bits; i++)
        list_init(&buckets[i].waiters);
}
INIT_HOOK(INIT_MEMORY, futex_init);
