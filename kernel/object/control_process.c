/* Operations of Processes. */
#include <abi/page_policy.h>
#include <base/compare.h>
#include <kernel/mm.h>

#include "control_local.h"

static struct process *process_of(struct control *c)
{
    return object_process(c->object);
}

uint64_t process_cpu_ns(const struct process *p)
{
    uint64_t ns = p->ended_cpu_ns;
    list_for_each(node, &p->threads) ns += sched_thread_ns(container_of(node, struct thread, process_node));
    return ns;
}

err_t control_PROCESS_INFO(struct control *c)
{
    struct process *p = process_of(c);
    const uint64_t resident_bytes = vm_resident_bytes(p); /* first, because it breathes */
    struct process_info info = {
        .serial = p->object.serial,
        .cause = p->cause,
        .code = p->ending && !p->ended ? 0 : p->code,
        .threads = p->live_threads,
        .handles = p->handles.used,
        .memory_bytes = resident_bytes,
        .cpu_ns = process_cpu_ns(p),
        .fault_address = p->fault_address,
        .fault_ip = p->fault_ip,
    };
    __builtin_memcpy(info.name, p->name, sizeof(p->name));
    err_t err = copy_to_user(c->a, &info, sizeof(info));
    if (err == E_OK && p->ended)
        process_exit_read(p);
    return err;
}

void process_note_lock(struct process *p, struct object *o)
{
    struct endpoint *e = container_of(o, struct endpoint, object);
    if (o->type != OBJECT_ENDPOINT || !e->handler || !e->handler->fence)
        return;
    p->given_lock = true;
    if (e->handler->freezes(e))
        process_freeze(p);
}

err_t control_PROCESS_GRANT(struct control *c)
{
    struct process *from = c->c == 1 ? process_of(c) : c->self, *p = c->c == 1 ? c->self : process_of(c);
    struct handle_entry *e;
    if (c->b & ~(uint64_t)RIGHTS_ALL)
        return E_INVALID;
    err_t err = handle_decode(from, c->a, c->c == 1 ? OBJECT_ENDPOINT : OBJECT_NONE, RIGHT_TRANSFER, &e);
    if (err == E_OK)
        err = handle_reserve(p, 1);
    if (err != E_OK)
        return err;
    struct handle_ref r = e->object->type == OBJECT_REPLY
                              ? handle_take(c->self, (handle_t)c->a)
                              : handle_ref_make(e->object, e->gate, e->rights & (uint32_t)c->b);
    process_note_lock(p, r.object);
    c->value = handle_install(p, &r);
    return E_OK;
}

err_t control_PROCESS_KILL(struct control *c)
{
    if (c->a == EXIT_RUNNING || c->a > EXIT_NODE_LOST || c->b >> 32)
        return E_RANGE;
    process_kill(process_of(c), (uint32_t)c->a, (uint32_t)c->b);
    return E_OK;
}

err_t control_PROCESS_WATCH(struct control *c)
{
    struct process *p = process_of(c);
    err_t err = control_watch(c, &p->watches, p->ended);
    if (err == E_OK && !p->ended)
        container_of(p->watches.prev, struct watch, subject_node)->also = c->c;
    return err;
}

err_t control_PROCESS_FAULTS(struct control *c)
{
    struct process *p = process_of(c);
    struct handle_ref r = {0};
    if (p->ending)
        return E_GONE;
    if (c->a != HANDLE_NONE) {
        struct handle_entry *e;
        err_t err = handle_decode(c->self, c->a, OBJECT_ENDPOINT, RIGHT_CALL, &e);
        if (err != E_OK)
            return err;
        r = handle_ref_make(e->object, e->gate, RIGHT_CALL);
    }
    handle_ref_drop(&p->faults);
    p->faults = r;
    return E_OK;
}

err_t control_PROCESS_NAME(struct control *c)
{
    char name[PROCESS_NAME_MAX + 1] = {0};
    err_t err = process_name_decode(c->a, c->b, name);
    if (err == E_OK)
        __builtin_memcpy(process_of(c)->name, name, sizeof name);
    return err;
}

err_t control_PROCESS_NOTE(struct control *c)
{
    const uint64_t note[PROCESS_NOTE_WORDS] = {c->a, c->b, c->c};
    __builtin_memcpy(process_of(c)->note, note, sizeof(note));
    return E_OK;
}

/* Turns a reference into a handle of the caller, for which a slot was reserved. */
static uint64_t install(struct control *c, struct object *o)
{
    struct handle_ref r = handle_ref_make(o, NULL, object_rights((enum object_type)o->type));
    object_put(o);
    return handle_install(c->self, &r);
}

err_t control_PROCESS_CLONE(struct control *c)
{
    struct budget *b;
    struct process *p;
    struct thread *t;
    struct clone_loan loan;
    if (process_of(c) != c->self)
        return E_INVALID;
    err_t err = c->b ? copy_from_user(&loan, c->b, sizeof loan) : E_OK;
    if (err == E_OK)
        err = handle_object(c->self, c->a, OBJECT_BUDGET, RIGHT_SPEND, &b);
    if (err == E_OK)
        err = handle_reserve(c->self, 2);
    if (err == E_OK)
        err = process_clone(b, c->b ? &loan : NULL, &p, &t);
    if (err != E_OK)
        return err;
    c->value = install(c, &p->object);
    c->value |= install(c, &t->object) << 32;
    return E_OK;
}

err_t control_PROCESS_REPLACE(struct control *c)
{
    struct process_replace request;
    struct process *image;
    err_t err = process_of(c) == c->self ? copy_from_user(&request, c->a, sizeof(request)) : E_INVALID;
    if (err == E_OK)
        err = handle_object(c->self, request.image, OBJECT_PROCESS, RIGHT_MANAGE, &image);
    return err == E_OK ? process_replace(image, &request) : err;
}

err_t control_PROCESS_REGION(struct control *c)
{
    const struct region *r = region_above(process_of(c), c->a);
    if (!r)
        return E_NOT_FOUND;
    struct region_info info = {.start = r->start, .end = r->end, .flags = r->flags | (r->private ? VM_PRIVATE : 0)};
    if (r->memory) {
        info.memory = r->memory->object.serial;
        info.offset = r->offset;
        info.memory_flags = r->memory->flags;
    }
    return copy_to_user(c->b, &info, sizeof(info));
}

static uint8_t residence_of(const struct region *r, uint64_t page)
{
    const struct page_entry e = arch_aspace_lookup(&r->process->aspace, page);
    if (e.flags & PAGE_PRIVATE)
        return page_is_shared(e.phys) ? RESIDENCE_INHERITED : RESIDENCE_OWN;
    if (e.flags)
        return r->memory ? RESIDENCE_VIEWED : RESIDENCE_LOADED;
    const uint64_t index = (r->offset + (page - r->start)) / PAGE_BYTES;
    return r->memory && memory_resident_frame(r->memory, index) != PAGE_NONE ? RESIDENCE_LOADED : RESIDENCE_ABSENT;
}

/* One call covers one page table, or all the zeros that a missing table would show. */
err_t control_PROCESS_RESIDENCE(struct control *c)
{
    uint8_t states[RESIDENCE_PAGES] = {0};
    const struct region *r = process_of(c)->ending ? NULL : vm_region(process_of(c), c->a);
    if (!r || c->a % PAGE_BYTES || !c->b)
        return r ? E_INVALID : E_NOT_FOUND;
    const uint32_t missing = r->memory ? 0 : arch_aspace_tables_needed(&r->process->aspace, c->a);
    const uint64_t span = PAGE_BYTES << 9 * larger(missing, 1);
    c->value = smaller(c->b, smaller(r->end - c->a, span - c->a % span) / PAGE_BYTES);
    for (uint64_t i = 0; !missing && i < c->value; i++)
        states[i] = residence_of(r, c->a + i * PAGE_BYTES);
    return copy_to_user(c->c, states, smaller(c->value, sizeof states));
}

err_t control_PROCESS_REMAP(struct control *c)
{
    c->value = c->d;
    return vm_remap(process_of(c), c->a, c->b, c->c, &c->value);
}

err_t control_PROCESS_PAGES(struct control *c)
{
    return vm_pages(process_of(c), c->a, c->b, c->c, c->d);
}

err_t control_PROCESS_PLACE(struct control *c)
{
    const struct region *r = process_of(c)->ending ? NULL : vm_region(process_of(c), c->a);
    if (!r)
        return E_NOT_FOUND;
    const struct page_entry e = arch_aspace_lookup(&r->process->aspace, c->a & -PAGE_BYTES);
    const struct page_place place = {r->policy, e.flags ? page_numa_node(e.phys) : NUMA_NODES_MAX};
    return copy_to_user(c->b, &place, sizeof place);
}
