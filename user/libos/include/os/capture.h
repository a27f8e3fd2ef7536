/* For servers that answer abi/idl/capture.msg. */
#pragma once

#include <abi/capture.h>
#include <abi/info.h>
#include <os/serve.h>
#include <os/syscall.h>

static inline struct sys_result os_capture(handle_t handle, enum capture_op op, uint64_t a, uint64_t b, uint64_t c,
                                           uint64_t d)
{
    return os_control(handle, (enum control_op)op, a, b, c, d);
}

static inline bool capture_is_permitted(handle_t authority)
{
    struct handle_info info;
    return os_handle_info(authority, &info) == E_OK && info.type == OBJECT_SYSTEM && (info.rights & RIGHT_MANAGE);
}

/* Zeroed unless the caller belongs to a movable or a watched task. */
static inline struct task_mark request_any_mark(const struct request *r)
{
    struct task_mark mark = {0};
    (void)os_capture(r->reply, OP_REPLY_MARK, (uint64_t)&mark, 0, 0, 0);
    return mark;
}

/* Zeroed unless the caller belongs to a movable task. */
static inline struct task_mark request_mark(const struct request *r)
{
    const struct task_mark mark = request_any_mark(r);
    return mark_is_movable(&mark) ? mark : (struct task_mark){0};
}

/* Before a server lets a call reach outside the caller's task. `other`: the task at the other end, if there is one.
 * False: the call is taken back, and the server must do nothing for it. */
static inline bool reply_may_reach(handle_t reply, enum reach_kind kind, uint64_t other)
{
    return os_capture(reply, OP_REPLY_REACH, kind, other, 0, 0).err != E_AGAIN;
}

#define CAPTURE_RECORD(out, pointer) ((out)->record = (const void *)(pointer), (out)->record_length = sizeof *(pointer))
#define CAPTURE_REFUSE(out, text)    ((out)->refusal = (text), (out)->refusal_length = sizeof(text) - 1, E_OK)
