/* process.launch: runs the handlers of a whole spawn for one message. */
#include "process.h"

#include <abi/launch.h>
#include <os/capture.h>
#include <os/syscall.h>
#include <string.h>

static err_t give_copy(struct request *r, handle_t handle, uint32_t slot)
{
    struct handle_info info;
    struct control_give_in give = {.slot = slot};
    err_t err = os_handle_info(handle, &info);
    if (!err)
        err = os_handle_dup(handle, info.rights, &give.object);
    if (err)
        return err;
    err = control_handlers.give(r, &give, NULL);
    if (err)
        os_handle_close(give.object);
    return err;
}

static err_t configure(struct request *r, const struct process_launch_in *in, const struct launch_plan *plan)
{
    const handle_t handles[IPC_HANDLES_MAX] = {in->first, in->second, in->third, in->fourth};
    const struct control_arguments_in arguments = {
        .argc = plan->argc, .envc = plan->envc, .strings = in->strings, .strings_length = in->strings_length};
    const struct control_tree_in tree = {plan->tree_flags, plan->cpu_millis, plan->group, plan->session};
    err_t err = control_handlers.arguments(r, &arguments, NULL);
    for (uint32_t i = 0; i < IPC_HANDLES_MAX; i++)
        for (uint32_t slots = plan->slots[i]; slots && !err; slots &= slots - 1)
            err = give_copy(r, handles[i], (uint32_t)__builtin_ctz(slots));
    if (!err && plan->memory_bytes)
        err = control_handlers.limits(r, &(struct control_limits_in){plan->memory_bytes, PRIORITY_NORMAL}, NULL);
    if (err)
        return err;
    return control_handlers.tree(r, &tree, NULL);
}

err_t serve_launch(struct request *r, const struct process_launch_in *in, struct process_launch_out *out)
{
    const struct launch_plan *plan = in->plan;
    struct process_prepare_out prepared = {0};
    struct handle_info control = {0};
    struct image image;
    if (in->plan_length != sizeof *plan)
        return E_INVALID;
    if (plan->start && !child_calling(r) && !reply_may_reach(r->reply, REACH_WORK, 0))
        return E_INTERRUPTED;
    const struct process_prepare_in prepare = {.path = in->path, .path_length = in->path_length, .flags = plan->flags};
    err_t err = process_handlers.prepare(r, &prepare, &prepared);
    if (err)
        return err;
    os_handle_info(prepared.control, &control);
    r->badge = control.badge; /* from here on the caller acts as the child's owner */
    err = configure(r, in, plan);
    /* Other programs go through bin/loader, whose result is the answer to control.start. */
    bool starts = plan->start && bundle_program(in->path, &image);
    if (!err && starts && child_is_barred(child_by_badge(r->badge)))
        err = E_ACCESS;
    if (!err && starts)
        err = child_start(child_by_badge(r->badge), &image);
    if (err)
        os_handle_close(prepared.control);
    else
        *out = (struct process_launch_out){
            .control = prepared.control, .control_give = true, .process_id = prepared.process_id, .started = starts};
    return err;
}
