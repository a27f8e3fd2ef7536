/* Control operations. Their types and rights come from the tables of the ABI. */
#include "kernel_objects.h"

#include <abi/pager.h>
#include <os/log.h>

static err_t check_operation(handle_t h, uint32_t op)
{
    static const struct {
        uint32_t op, type, rights;
    } operations[] = {
#define OBJECT_ANY                          OBJECT_NONE
#define OP(name, type, number, right, text) {number, OBJECT_##type, right},
#include <../capture_ops.def>
#include <../grant_ops.def>
#include <../ops.def>
#include <../pager_ops.def>
    };
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (operations[i].op == op)
            return handle_check(h, operations[i].type, operations[i].rights);
    os_panic("control operation %#x is in none of the included tables", op);
}

static err_t reach(const struct object *reply, uint64_t other_task)
{
    struct task_mark mark;
    if (!reply->call)
        return E_GONE;
    return the_kernel.holds_tasks && reply_mark(reply, &mark) == E_OK && mark.task != other_task ? E_AGAIN : E_OK;
}

struct sys_result os_control(handle_t h, enum control_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
    const err_t err = check_operation(h, op);
    if (err)
        return (struct sys_result){err, 0};
    struct object *o = object_of(h);
    switch ((uint32_t)op) {
    case OP_ENDPOINT_BIND:
        return (struct sys_result){endpoint_bind(o, (handle_t)a), 0};
    case OP_REPLY_INFO:
        return (struct sys_result){E_OK, o->call != NULL};
    case OP_REPLY_MARK:
        return (struct sys_result){reply_mark(o, (struct task_mark *)a), 0};
    case OP_REPLY_REACH:
        return (struct sys_result){reach(o, b), 0};
    case OP_MEMORY_USERS:
        return (struct sys_result){E_OK, o->handles - 1};
    case OP_MEMORY_TAKE_DIRTY:
        return (struct sys_result){E_OK, memory_take_dirty(o, a, b)};
    case OP_MEMORY_INFO:
        return (struct sys_result){E_OK, memory_describe(o, (struct memory_info *)a, b)};
    case OP_MEMORY_SUPPLY:
        return (struct sys_result){memory_supply(o, a, (const char *)b, c, d), 0};
    case OP_MEMORY_UNPIN:
        return (struct sys_result){memory_unpin(o, a), 0};
    case OP_MEMORY_EVICT:
        memory_evict(o, a, b);
        break;
    case OP_MEMORY_MAKE_CACHE:
        o->is_cache = true;
        break;
    case OP_MEMORY_RESIZE:
        memory_resize(o, a);
        break;
    case OP_NOTIFICATION_TIMER:
        notification_set_timer(o, a, b);
        break;
    case OP_REPLY_SHARE:   /* no caller has one */
    case OP_SYSTEM_RANDOM: /* the bytes stay the same in every run */
        break;
    default:
        if (!the_kernel.control)
            os_panic("the fake kernel lacks control operation %#x", op);
        return the_kernel.control(h, op, a, b);
    }
    return (struct sys_result){E_OK, 0};
}
