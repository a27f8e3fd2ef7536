/* PROCESS_REPLACE. The Process and the calling Thread stay, and with them watches, locks, timers and pending signals.
 */
#include <base/try.h>
#include <kernel/process.h>
#include <kernel/sched.h>

#define THREAD_END_POLL_NS 200000ull

/* It must have no page tables: they would still point at the pages that it gives up. */
static bool image_usable(const struct process *p, const struct process *image)
{
    return image->object.budget == p->object.budget && !image->started && !image->ending && !image->thread_count &&
           !image->table_bytes;
}

static err_t end_other_threads(struct thread *self)
{
    while (!(self->pending & THREAD_DYING)) {
        list_for_each_safe(node, &self->process->threads)
        {
            if (node != &self->process_node)
                thread_kill(container_of(node, struct thread, process_node));
        }
        if (self->process->thread_count == 1)
            return E_OK;
        thread_pause(THREAD_END_POLL_NS);
    }
    return E_INTERRUPTED;
}

static err_t take_over(struct thread *self, struct process *image, const struct process_replace *request)
{
    struct process *p = self->process;
    if (!image_usable(p, image))
        return E_INVALID;
    TRY(handle_table_retain(p, request->keep, request->keep_count));
    futex_release_held();
    grants_end(self);
    if (!vm_fits(p, image))
        return E_EXISTS;
    TRY(vm_clear(p));
    if (!image_usable(p, image) || !vm_fits(p, image)) /* somebody has changed it meanwhile */
        return E_INVALID;
    vm_take_regions(p, image);
    __builtin_memcpy(p->name, image->name, sizeof(p->name));
    p->replaced = true;
    thread_end_hosting(self, p);
    *signal_control_of(self->ipc) = (struct signal_control){0};
    volatile struct host_control *host = host_control_of(self->ipc);
    *host = (struct host_control){.is_summoned = host->is_traced || host->is_summoned};
    signal_set_actions(p, p->signals.ignored, 0);
    return thread_registers_set(
        self, &(struct thread_registers){.rip = request->entry, .rsp = request->stack, .rdi = request->argument});
}

err_t process_replace(struct process *image, const struct process_replace *request)
{
    struct thread *self = thread_current();
    if (!image_usable(self->process, image))
        return E_INVALID;
    if (request->entry >= USER_END || request->stack > USER_END)
        return E_BAD_POINTER;
    object_get(&image->object);
    err_t err = end_other_threads(self);
    if (err == E_OK)
        err = take_over(self, image, request);
    object_put(&image->object);
    return err;
}
