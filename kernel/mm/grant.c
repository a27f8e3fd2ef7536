/* A grant lets a server's caller copy from a MEMORY_FILE or a cache without a handle. An ordinary grant ends with
 * its first copy. A *standing* one lasts, and its copies only share the kernel lock. So do those of a *timed* one
 * (abi/timed_grants.h).
 *
 * - A thread has at most one that is not timed. A grant holds no reference, so it keeps no page and is no user of the
 *   Memory.
 * - A recall ends all grants of a Memory and waits for the copies in flight. So a copy that succeeds has seen nothing
 *   that the server changed after a recall. The end of the Memory is a recall too.
 * - Neither PROCESS_CLONE nor a checkpoint carries a grant over. */
#include <kernel/memory.h>
#include <kernel/sched.h>
#include <kernel/syscall.h>
#include <kernel/system.h>

static void grant_end(struct grant *g)
{
    if (g->memory)
        list_remove(&g->node);
    *g = (struct grant){0};
}

static void grant_replace(struct grant *g, struct memory *m)
{
    grant_end(g);
    g->memory = m;
    list_append(&m->grantees, &g->node);
}

void grants_end(struct thread *t)
{
    grant_end(&t->grant);
    for (uint32_t i = 0; i < TIMED_GRANTS_MAX; i++)
        grant_end(&t->timed_grants[i]);
}

void grant_begin(struct thread *t, struct memory *m, bool stands)
{
    grant_replace(&t->grant, m);
    t->grant_stands = stands;
}

uint64_t grant_begin_timed(struct thread *t, struct memory *m, struct grant_deadline deadline)
{
    static uint64_t tickets;
    struct grant *chosen = t->timed_grants;
    for (struct grant *g = chosen; g < t->timed_grants + TIMED_GRANTS_MAX && chosen->memory != m; g++)
        if (g->memory == m || g->used_at < chosen->used_at)
            chosen = g;
    grant_replace(chosen, m);
    chosen->used_at = ++t->grant_uses;
    while (!m->ticket)
        m->ticket = system_boot_id()[0] + ++tickets;
    m->grant_deadline = deadline;
    return m->ticket;
}

void grants_recall(struct memory *m)
{
    while (!list_empty(&m->grantees))
        grant_end(container_of(m->grantees.next, struct grant, node));
    m->ticket = 0;
    memory_await_copies(m);
}

err_t grant_copy(struct memory_copy *copy)
{
    struct thread *t = thread_current();
    if (!t->grant.memory)
        return E_BAD_HANDLE;
    const uint64_t size = t->grant.memory->pages * PAGE_BYTES;
    err_t err = E_RANGE;
    if (copy->offset <= size && copy->bytes <= size - copy->offset)
        err = memory_copy_step(t->grant.memory, copy);
    while (err == E_OK && copy->done < copy->bytes) {
        sched_breathe();
        if (t->grant.memory && !(t->pending & THREAD_DYING))
            err = memory_copy_step(t->grant.memory, copy);
        else
            err = E_GONE;
    }
    grant_end(&t->grant);
    return err;
}

static bool is_before(struct grant_deadline deadline)
{
    return time_now_ns() < deadline.monotonic_ns &&
           (!deadline.hardware_s || arch_rtc_count() - 1 < deadline.hardware_s - 1); /* 0 is no time */
}

static struct memory *find_timed(struct thread *t, uint64_t ticket)
{
    for (struct grant *g = t->timed_grants; g < t->timed_grants + TIMED_GRANTS_MAX; g++) {
        if (g->memory && g->memory->ticket == ticket) {
            g->used_at = ++t->grant_uses;
            return is_before(g->memory->grant_deadline) ? g->memory : NULL;
        }
    }
    return NULL;
}

/* Inlined, it would give every system call a canary. */
__attribute__((noinline)) err_t sys_read_standing(struct trap_frame *f)
{
    struct thread *t = thread_current();
    struct memory_copy copy = {.offset = f->rsi, .user = f->rdx, .bytes = f->r10, .to_user = true};
    struct memory *m = t->grant_stands ? t->grant.memory : NULL;
    if (f->r8 == IPC_READ_TIMED)
        m = find_timed(t, f->rdi);
    if (!m)
        return E_BAD_HANDLE;
    err_t err = E_OK;
    if (copy.bytes)
        err = memory_copy_step(m, &copy);
    f->rdx = copy.done;
    return err;
}
