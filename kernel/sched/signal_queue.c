/* What is pending. A signal below SIGNAL_QUEUED_FIRST is one bit. From that number on each sending is also an entry in
 * the process's queue, and the bit says that there is one. */
#include <kernel/capture.h>
#include <kernel/mm.h>
#include <kernel/process.h>
#include <kernel/sched.h>

struct queued_signal {
    struct queued_signal *next;
    const struct thread *thread; /* NULL: for any */
    struct signal_detail detail;
    uint32_t number;
};

static uint64_t *pending_of(struct process *p, struct thread *t)
{
    return t ? &t->signals.pending : &p->signals.pending;
}

static void entry_free(struct process *p, struct queued_signal **link)
{
    struct queued_signal *entry = *link;
    *link = entry->next;
    object_dealloc(&p->object, entry, sizeof *entry);
}

err_t signal_enqueue(struct process *p, struct thread *t, uint32_t number, struct signal_detail detail, bool merge)
{
    struct queued_signal **link = &p->signals.queue;
    uint32_t length = 0;
    if (number < SIGNAL_QUEUED_FIRST && merge && (*pending_of(p, t) & SIGNAL_BIT(number)))
        return E_EXISTS;
    if (number < SIGNAL_QUEUED_FIRST) {
        p->signals.details[arch_index_masked(number, SIGNAL_QUEUED_FIRST)] = detail;
    } else {
        for (; *link; link = &(*link)->next, length++)
            if (merge && (*link)->number == number && (*link)->detail.word == detail.word)
                return E_EXISTS;
        if (length == SIGNAL_QUEUE_MAX || object_alloc(&p->object, sizeof **link, link) != E_OK)
            return E_AGAIN;
        **link = (struct queued_signal){NULL, t, detail, number};
    }
    *pending_of(p, t) |= SIGNAL_BIT(number);
    return E_OK;
}

static struct queued_signal **find(struct queued_signal **link, const struct thread *t, uint32_t number)
{
    while (*link && ((*link)->thread != t || (*link)->number != number))
        link = &(*link)->next;
    return link;
}

uint32_t signal_dequeue(struct thread *t, uint64_t set, struct signal_detail *detail_out)
{
    struct process *p = t->process;
    const uint32_t number = signal_lowest(set);
    struct thread *target = t->signals.pending & SIGNAL_BIT(number) ? t : NULL;
    struct queued_signal **link = find(&p->signals.queue, target, number);
    *detail_out = *link ? (*link)->detail : p->signals.details[number % SIGNAL_QUEUED_FIRST];
    if (*link)
        entry_free(p, link);
    if (!*find(link, target, number))
        *pending_of(p, target) &= ~SIGNAL_BIT(number);
    return number;
}

void signal_discard(struct process *p, const struct thread *only, uint64_t set)
{
    for (struct queued_signal **link = &p->signals.queue; *link;) {
        if ((SIGNAL_BIT((*link)->number) & set) && (!only || (*link)->thread == only))
            entry_free(p, link);
        else
            link = &(*link)->next;
    }
    if (only)
        return;
    p->signals.pending &= ~set;
    list_for_each(node, &p->threads) container_of(node, struct thread, process_node)->signals.pending &= ~set;
}

bool signal_queued(const struct process *p, uint64_t n, struct captured_signal *out)
{
    const struct queued_signal *entry = p->signals.queue;
    for (; entry && n; n--)
        entry = entry->next;
    if (entry)
        *out = (struct captured_signal){entry->thread ? entry->thread->object.serial : 0, entry->detail.word,
                                        entry->number | (uint64_t)entry->detail.extension << 32};
    return entry != NULL;
}
