/* Operations of Budgets. */
#include "control_local.h"

static struct budget *budget_of(struct control *c)
{
    return container_of(c->object, struct budget, object);
}

err_t control_BUDGET_INFO(struct control *c)
{
    const struct budget *b = budget_of(c);
    struct budget_info info = {
        .label = b->label,
        .limit_bytes = b->limit,
        .used_bytes = b->used,
        .peak_bytes = b->peak,
        .children = b->child_count,
        .processes = b->process_count,
    };
    return copy_to_user(c->a, &info, sizeof(info));
}

err_t control_BUDGET_NEXT(struct control *c)
{
    struct budget *child = budget_next(budget_of(c), c->a);
    return child ? control_return_handle(c, &child->object) : E_NOT_FOUND;
}

err_t control_BUDGET_PROCESS(struct control *c)
{
    struct process *p = budget_process(budget_of(c), c->a);
    return p ? control_return_handle(c, &p->object) : E_NOT_FOUND;
}

err_t control_BUDGET_DESTROY(struct control *c)
{
    struct budget *b = budget_of(c);
    if (b == &root_budget)
        return E_BUSY;
    object_get(&b->object);
    budget_destroy_begin(b);
    err_t err = wait_queue_block(&b->destroy_waiters, DEADLINE_NEVER);
    object_put(&b->object);
    return err;
}

err_t control_BUDGET_CPU(struct control *c)
{
    if (c->a >> 32 || (!c->a && c->b > 1000000000))
        return E_RANGE;
    tree_limit_cpu(budget_of(c), (uint32_t)c->a, c->a ? 0 : c->b);
    c->value = tree_cpu_ns(budget_of(c));
    return E_OK;
}

err_t control_BUDGET_CPU_LIMIT(struct control *c)
{
    for (const struct budget *b = budget_of(c); b; b = b->parent)
        if (b->cpu_millis && (!c->value || b->cpu_millis < c->value))
            c->value = b->cpu_millis;
    return E_OK;
}

/* An operation of the parent, because a program can manage its own Budget. */
err_t control_BUDGET_RESERVE(struct control *c)
{
    struct budget *child;
    err_t err = handle_object(c->self, c->a, OBJECT_BUDGET, RIGHT_MANAGE, &child);
    if (err != E_OK)
        return err;
    if (child->parent != budget_of(c) || child->sharer != child)
        return E_INVALID;
    if (c->c >> 32)
        return E_RANGE;
    share_reserve(child, c->b, (uint32_t)c->c);
    return E_OK;
}

err_t control_BUDGET_FREEZE(struct control *c)
{
    if (budget_of(c) == &root_budget)
        return E_BUSY;
    if (c->b && c->b <= c->a)
        return E_RANGE;
    tree_freeze_between(budget_of(c), c->a, c->b ? c->b : DEADLINE_NEVER);
    return E_OK;
}

err_t control_BUDGET_KILL(struct control *c)
{
    if (c->a == EXIT_RUNNING || c->a > EXIT_NODE_LOST || c->b >> 32)
        return E_RANGE;
    if (budget_of(c) == &root_budget)
        return E_BUSY;
    tree_kill(budget_of(c), (uint32_t)c->a, (uint32_t)c->b);
    return E_OK;
}

err_t control_BUDGET_NEXT_FAULT(struct control *c)
{
    if (c->b)
        pager_answer(c->object->serial, c->b, c->c);
    return pager_next_fault(c->object->serial, c->a);
}
