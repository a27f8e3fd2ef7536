/* The operations of abi/traced_ops.def. */
#include <abi/held_locks.h>
#include <kernel/mm.h>

#include "../mm/vm_local.h"
#include "control_local.h"

err_t control_PROCESS_WRITE(struct control *c)
{
    static uint8_t copy[PAGE_BYTES]; /* a fault on the caller's buffer may free the page */
    struct process *p = object_process(c->object);
    const uint64_t offset = c->a % PAGE_BYTES, page = c->a - offset;
    c->value = smaller(c->c, PAGE_BYTES - offset);
    if (copy_from_user(copy, c->b, c->value) != E_OK || vm_readable_frame(p, page) == PAGE_NONE)
        return E_BAD_POINTER;
    struct region *r = vm_region(p, page);
    if (!((r->flags & VM_WRITE) || (c->d && r->private)) || entry_fill(r, page, true) != E_OK)
        return E_BAD_POINTER;
    __builtin_memcpy((uint8_t *)phys_to_virt(arch_aspace_lookup(&p->aspace, page).phys) + offset, copy, c->value);
    return E_OK;
}

err_t control_PROCESS_HOST(struct control *c)
{
    list_for_each(node, &object_process(c->object)->threads)
    {
        struct thread *t = container_of(node, struct thread, process_node);
        if (t->state == THREAD_ENDED || !t->ipc || held_locks_of(t->ipc)->owner != c->a)
            continue;
        __atomic_or_fetch(&host_control_of(t->ipc)->is_summoned, c->b == HOST_SUMMON, __ATOMIC_SEQ_CST);
        c->value = host_control_of(t->ipc)->name;
        if (c->value) {
            if (c->b == HOST_FIND)
                return E_OK;
            return signal_host(t, c->b, c->c, c->d);
        }
    }
    return E_NOT_FOUND;
}
