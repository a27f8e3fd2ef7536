/* How a sharer of the kernel lock, which may not touch another CPU's queues, gets a thread to run there.
 *
 * - A thread that is woken goes to the CPU on which it began to wait. That CPU has its timer, and may still be on its
 *   stack. There it becomes ready, and may be mailed on to a better CPU.
 * - A CPU reads its mail when the sender's interrupt arrives, unless a holder of the kernel lock has done it first. */
#include "sched_local.h"

struct mailbox mailboxes[CPUS_MAX];
static struct cpu_marks mailed;

void mail_send(uint32_t cpu, struct thread *t)
{
    struct mailbox *box = &mailboxes[cpu];
    ASSERT(kernel_is_shared() && cpu != cpu_this()->index && t != thread_current());
    leaf_lock(&box->lock);
    const bool is_first = !box->has_mail;
    if (is_first)
        list_init(&box->threads);
    list_append(&box->threads, &t->run_node);
    publish(box->has_mail, true);
    leaf_unlock(&box->lock);
    marks_add(&mailed, cpu);
    if (is_first)
        cpu_interrupt(cpu);
}

static struct thread *mail_take(struct mailbox *box)
{
    leaf_lock(&box->lock);
    struct list *node = list_pop(&box->threads);
    publish(box->has_mail, !list_empty(&box->threads));
    leaf_unlock(&box->lock);
    return container_of(node, struct thread, run_node);
}

void mail_read(uint32_t cpu)
{
    ASSERT(cpu == cpu_this()->index || kernel_lock_held());
    while (peek(mailboxes[cpu].has_mail)) {
        struct thread *t = mail_take(&mailboxes[cpu]);
        t->cpu = cpu;
        if (t->state == THREAD_WAITING)
            sched_wake(t, E_OK);
        else
            sched_start(t);
    }
}

void mail_settle(void)
{
    static uint8_t cpus[CPUS_MAX];
    if (!marks_any(&mailed))
        return;
    for (uint32_t i = marks_take(&mailed, cpus); i > 0; i--)
        mail_read(cpus[i - 1]);
}

void mail_wake(struct thread *t)
{
    if (kernel_is_shared() && t->cpu != cpu_this()->index)
        mail_send(t->cpu, t);
    else
        sched_wake(t, E_OK);
}
