/* The operations for monitors. abi/include/abi/usage.h has their records. */
#include <abi/held_locks.h>
#include <abi/usage.h>
#include <kernel/bundle.h>
#include <kernel/mm.h>
#include <kernel/topology.h>

#include "control_local.h"

#define REGION_SEARCH_EFFORT 100u

static bool is_runnable(const struct thread *t)
{
    return t->state == THREAD_READY || t->state == THREAD_RUNNING;
}

/* Its thread changes these fields without the lock, so a system call that is just ending may count twice. */
static uint64_t host_ns(const struct thread *t)
{
    const uint64_t all = sched_thread_ns(t), since = t->host_since_ticks;
    uint64_t ns = arch_ticks_span_ns(t->host_ticks);
    if (since && !t->in_guest && all > arch_ticks_span_ns(since))
        ns += all - arch_ticks_span_ns(since);
    return ns < all ? ns : all;
}

void thread_end_hosting(struct thread *t, struct process *p)
{
    p->ended_host_ns += host_ns(t);
    t->host_ticks = t->host_since_ticks = 0;
}

static void measure_memory(const struct process *p, struct process_usage *out)
{
    const uint64_t pages = p->own_pages + p->cow_pages;
    out->resident_bytes = vm_resident_bytes(p);
    out->peak_bytes = out->resident_bytes + (p->peak_pages > pages ? p->peak_pages - pages : 0) * PAGE_BYTES;
    for (const struct region *r = region_above(p, 0); r;) {
        const uint64_t end = r->end;
        out->mapped_bytes += end - r->start;
        sched_pace(REGION_SEARCH_EFFORT);
        r = region_above(p, end);
    }
}

err_t control_PROCESS_USAGE(struct control *c)
{
    const struct process *p = object_process(c->object);
    struct process_usage out = {.host_ns = p->ended_host_ns,
                                .faults = p->page_faults,
                                .nice = p->nice,
                                .replaced = p->replaced,
                                .threads = p->live_threads};
    c->value = p->ended_switches;
    list_for_each(node, &p->threads)
    {
        const struct thread *t = container_of(node, struct thread, process_node);
        out.host_ns += host_ns(t);
        c->value += (uint64_t)t->preemptions << 32 | t->wakeups;
        if (is_runnable(t))
            out.runnable++;
        if (node == p->threads.next)
            out.cpu = t->cpu;
    }
    out.cpu_ns = process_cpu_ns(p);
    if (c->b && !p->ending)
        measure_memory(p, &out);
    return copy_to_user(c->a, &out, sizeof out);
}

err_t control_PROCESS_THREAD(struct control *c)
{
    struct thread_usage out = {0};
    list_for_each(node, &object_process(c->object)->threads)
    {
        const struct thread *t = container_of(node, struct thread, process_node);
        const uint32_t owner = t->ipc ? held_locks_of(t->ipc)->owner : 0;
        if (!owner || owner < c->a || (out.owner && out.owner < owner))
            continue;
        out = (struct thread_usage){
            .host_ns = host_ns(t), .affinity = cpu_mask_fold(&t->affinity), .owner = owner, .cpu = t->cpu};
        out.cpu_ns = t->earlier_cpu_ns + sched_thread_ns(t);
        out.runnable = is_runnable(t);
        c->value = (uint64_t)t->preemptions << 32 | t->wakeups; /* the record has no space for them */
    }
    if (!out.owner)
        return E_NOT_FOUND;
    return copy_to_user(c->b, &out, sizeof out);
}

err_t control_PROCESS_READ(struct control *c)
{
    static uint8_t copy[PAGE_BYTES]; /* a fault on the caller's buffer may free the page */
    const uint64_t offset = c->a % PAGE_BYTES, phys = vm_readable_frame(object_process(c->object), c->a - offset);
    if (phys == PAGE_NONE)
        return E_BAD_POINTER;
    c->value = c->c < PAGE_BYTES - offset ? c->c : PAGE_BYTES - offset;
    __builtin_memcpy(copy, (const uint8_t *)phys_to_virt(phys) + offset, c->value);
    return copy_to_user(c->b, copy, c->value);
}

err_t control_SYSTEM_CPU(struct control *c)
{
    if (c->a >= cpu_count())
        return E_NOT_FOUND;
    const struct cpu_usage out = sched_cpu_usage((uint32_t)arch_index_masked(c->a, CPUS_MAX));
    return copy_to_user(c->b, &out, sizeof out);
}

err_t control_SYSTEM_TOPOLOGY(struct control *c)
{
    pages_free_by_node(topology.free_pages);
    topology.unused_mib = boot_info_get()->unused_mib;
    return copy_to_user(c->a, &topology, sizeof topology);
}
