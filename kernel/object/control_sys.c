/* control: from operation number to function, with the checks that abi/ops.def states. */
#include <kernel/syscall.h>

#include "control_local.h"

#define OPS_OF_A_TYPE 48u

struct control_row {
    uint32_t right;
    err_t (*function)(struct control *c);
};

/* An operation's number is its type and a count. The spare row and column are for arch_index_below(). */
static const struct control_row rows[OBJECT_TYPES + 1][OPS_OF_A_TYPE + 1] = {
#define OP(name, type, number, right, text) [OBJECT_##type][(number)&0xff] = {right, control_##name},
#include "control_ops.def"
#undef OP
};

#define OP(name, type, number, right, text)                                                                            \
    _Static_assert((number) >> 8 == OBJECT_##type && ((number)&0xff) < OPS_OF_A_TYPE, "number of " #name);
#include "control_ops.def"
#undef OP

/* Asks only, so also about what has ended. */
static bool answers_for_ended(uint64_t op)
{
    return op == OP_PROCESS_INFO || op == OP_PROCESS_WATCH || op == OP_THREAD_INFO || op == OP_THREAD_WATCH ||
           op == OP_REPLY_INFO || op == OP_PROCESS_USAGE;
}

err_t sys_control(struct trap_frame *f)
{
    static const uint32_t types = OBJECT_TYPES, counts = OPS_OF_A_TYPE;
    uint64_t op = f->rsi;
    uint32_t type = (uint32_t)(op >> 8), count = op & 0xff;
    struct control c = {.self = thread_current()->process, .a = f->rdx, .b = f->r10, .c = f->r8, .d = f->r9};
    f->rdx = 0;
    if (op >> 32 || !arch_index_below(&type, &types) || !arch_index_below(&count, &counts) ||
        !rows[type][count].function)
        return E_BAD_SYSCALL;
    const struct control_row *row = &rows[type][count];
    struct handle_entry *e;
    err_t err = handle_decode_any(c.self, f->rdi, (enum object_type)type, row->right, &e);
    if (err == E_OK && e->object->dead && !answers_for_ended(op))
        err = E_GONE;
    if (err != E_OK)
        return err;
    c.object = e->object;
    const bool breathes = type == OBJECT_MEMORY || type == OBJECT_PROCESS; /* another thread may close the handle */
    if (breathes)
        object_get(c.object);
    err = row->function(&c);
    if (breathes)
        object_put(c.object);
    f->rdx = c.value;
    return err;
}

err_t control_return_copy(struct control *c, struct object *o, struct gate *gate, uint32_t rights)
{
    handle_t h = HANDLE_NONE;
    struct handle_ref r = handle_ref_make(o, gate, rights);
    err_t err = handle_insert(c->self, &r, &h);
    c->value = h;
    return err;
}

err_t control_return_handle(struct control *c, struct object *o)
{
    return control_return_copy(c, o, NULL, object_rights((enum object_type)o->type));
}

err_t control_watch(struct control *c, struct list *watches, bool ended)
{
    struct notification *n;
    err_t err = handle_object(c->self, c->a, OBJECT_NOTIFICATION, RIGHT_SIGNAL, &n);
    if (err == E_OK && c->b == 0)
        err = E_INVALID;
    if (err == E_OK && n->handler) /* the kernel's own, or another node's: the caller would not pay for the watch */
        err = E_NOT_SUPPORTED;
    if (err != E_OK)
        return err;
    if (!ended)
        return watch_add(watches, n, c->b);
    notification_signal(n, c->b);
    return E_OK;
}
