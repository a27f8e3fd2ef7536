/* The server's System handle: the size of the node, and the capture of tasks. */
#include "machine.h"

#include <os/startup.h>

static handle_t witness;
static struct task_reach held_for;

void hold_task(struct task_reach reach)
{
    held_for = reach;
    os_signal(witness, 1);
    AWAIT(!held_for.kinds);
}

static err_t read_or_release(struct task_reach *reach_out)
{
    if (!held_for.kinds)
        return E_NOT_FOUND;
    if (reach_out)
        *reach_out = held_for;
    else
        held_for.kinds = 0;
    return E_OK;
}

static struct sys_result control(handle_t h, uint32_t op, uint64_t a, uint64_t b)
{
    if (op == OP_SYSTEM_INFO) {
        *(struct system_info *)a = (struct system_info){
            .cpus = 4, .usable_bytes = 1u << 30, .free_bytes = 1u << 29, .idle_ns = 4 * os_deadline_ms(0)};
    } else if (op == OP_CAPTURE_WITNESS) {
        witness = (handle_t)a;
    } else if (op == OP_CAPTURE_REACH) {
        return (struct sys_result){read_or_release((struct task_reach *)b), 0};
    } else if (op == OP_CAPTURE_MARK) {
        processes.journal = ((const struct task_mark *)b)->journal;
    } else {
        CHECK_EQUAL(op, OP_THREAD_PRIORITY);
    }
    return (struct sys_result){E_OK, 0};
}

void system_boot(void)
{
    the_kernel.control = control;
    the_kernel.prints_log = true;
    for (enum startup_handle slot = 0; slot < STARTUP_HANDLES; slot++)
        os_startup_set(slot,
                       slot == STARTUP_CLUSTER ? authority_of(CLUSTER_MAY_ALL) : handle_new(OBJECT_SYSTEM, NULL, NULL));
}
