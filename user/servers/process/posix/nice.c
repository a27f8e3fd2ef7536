/* getpriority and setpriority. The kernel keeps the value, which can only rise. */
#include "nominal_ids.h"

#include <os/syscall.h>

enum { BY_PID, BY_GROUP, BY_OWNER, NICE_MOST = 19 };

static bool is_selected(const struct request *r, const struct child *c, const struct process_nice_in *in)
{
    if (in->kind == BY_PID)
        return child_pid_for(c, child_calling(r)) == in->who;
    return in->kind == BY_GROUP ? child_is_in_group(c, in->who, child_calling(r)) : child_real_user(c) == in->who;
}

static err_t raise_nice(const struct request *r, const struct child *c, uint32_t from, uint32_t to)
{
    if (!caller_may_signal(r, c) || !ids_allow_scheduling(r, c))
        return E_NOT_PERMITTED;
    return to < from ? E_ACCESS : os_control(c->process, OP_PROCESS_NICE, to, 0, 0, 0).err;
}

err_t serve_nice(struct request *r, const struct process_nice_in *in, struct process_nice_out *out)
{
    err_t failure = E_OK;
    if (in->kind > BY_OWNER || in->value > NICE_MOST)
        return E_INVALID;
    out->lowest = UINT32_MAX;
    for_each_child(c)
    {
        struct process_usage usage = {0};
        if (c->state != CHILD_RUNNING || !is_selected(r, c, in))
            continue;
        os_control(c->process, OP_PROCESS_USAGE, (uint64_t)&usage, false, 0, 0);
        if (usage.nice < out->lowest)
            out->lowest = usage.nice;
        err_t err = E_OK;
        if (in->set)
            err = raise_nice(r, c, usage.nice, in->value);
        if (err)
            failure = err;
    }
    return out->lowest == UINT32_MAX ? E_NOT_FOUND : failure;
}
