/* A grant lets a server's caller copy from a MEMORY_FILE or a cache without a handle. An ordinary grant ends with
 * its first copy. A *standing* one lasts, and its copies only share the kernel lock.
 *
 * - A thread has at most one. It holds no reference, so it keeps no page and is no user of the Memory.
 * - A recall ends all grants of a Memory and waits for the copies in flight. So a copy that succeeds has seen nothing
 *   that the server changed after a recall. The end of the Memory is a recall too.
 * - Neither PROCESS_CLONE nor a checkpoint carries a grant over. */
#include <kernel/memory.h>
#include <kernel/sched.h>
#include <kernel/syscall.h>

void grant_end(struct thread *t)
{
    if (t->granted)
        list_remove(&t->grant_node);
    t->granted = NULL;
}

void grant_begin(struct thread *t, struct memory *m, bool stands)
{
    grant_end(t);
    t->grant_stands = stands;
    t->granted = m;
    list_append(&m->grantees, &t->grant_node);
}

void grants_recall(struct memory *m)
{
    while (!list_empty(&m->grantees))
        grant_end(container_of(m->grantees.next, struct thread, grant_node));
    memory_await_copies(m);
}

err_t grant_copy(struct memory_copy *copy)
{
    struct thread *t = thread_current();
    if (!t->granted)
        return E_BAD_HANDLE;
    const uint64_t size = t->granted->pages * PAGE_BYTES;
    err_t err = E_RANGE;
    if (copy->offset <= size && copy->bytes <= size - copy->offset)
        err = memory_copy_step(t->granted, copy);
    while (err == E_OK && copy->done < copy->bytes) {
        sched_breathe();
        if (t->granted && !(t->pending & THREAD_DYING))
            err = memory_copy_step(t->granted, copy);
        else
            err = E_GONE;
    }
    grant_end(t);
    return err;
}

/* Inlined, it would give every system call a canary. */
__attribute__((noinline)) err_t sys_read_standing(struct trap_frame *f)
{
    const struct thread *t = thread_current();
    struct memory_copy copy = {.offset = f->rsi, .user = f->rdx, .bytes = f->r10, .to_user = true};
    if (!t->granted || !t->grant_stands)
        return E_BAD_HANDLE;
    const err_t err = memory_copy_step(t->granted, &copy);
    f->rdx = copy.done;
    return err;
}
