/* PROCESS_CLONE. The copy has the same addresses and handle numbers. Memory and Notifications on the caller's own
 * Budget are private and are copied; all other objects are shared. The pages of VM_PRIVATE regions are copied on write.
 * The kernel lock is held throughout. */
#include <kernel/process.h>
#include <kernel/sched.h>

struct clone {
    struct process *from, *to;
    struct thread *thread; /* of `to` */
};

static bool is_own(const struct clone *c, const struct object *o)
{
    return o->budget == c->from->object.budget && !o->dead;
}

static err_t memory_for(const struct clone *c, struct memory *m, struct object **out)
{
    err_t err = E_OK;
    if (!m->copy && is_own(c, &m->object) && memory_is_paged(m) && !(m->flags & MEMORY_SHARED))
        err = memory_clone(c->to->object.budget, m, &m->copy);
    *out = m->copy ? &m->copy->object : &m->object;
    return err;
}

/* An ordinary Notification does not use `context`, so that holds its copy meanwhile. */
static err_t notification_for(const struct clone *c, struct notification *n, struct object **out)
{
    struct notification *copy = n->context;
    if (n->handler || !is_own(c, &n->object))
        return E_OK;
    err_t err = copy ? E_OK : notification_create(c->to->object.budget, &copy);
    if (err == E_OK) {
        n->context = copy;
        *out = &copy->object;
    }
    return err;
}

/* What a handle to `o` refers to in the copy; NULL: the handle is not inherited. */
static err_t object_for(const struct clone *c, struct object *o, struct object **out)
{
    *out = o;
    if (o->type == OBJECT_MEMORY)
        return memory_for(c, container_of(o, struct memory, object), out);
    if (o->type == OBJECT_NOTIFICATION)
        return notification_for(c, container_of(o, struct notification, object), out);
    if (o == &c->from->object)
        *out = &c->to->object;
    else if (o == &c->from->object.budget->object)
        *out = &c->to->object.budget->object;
    else if (o == &thread_current()->object)
        *out = &c->thread->object;
    else if (o->type == OBJECT_REPLY || o->type == OBJECT_THREAD)
        *out = NULL;
    return E_OK;
}

static void forget_copies(const struct clone *c)
{
    list_for_each(node, &c->from->object.budget->objects)
    {
        struct object *o = container_of(node, struct object, budget_node);
        struct memory *m = container_of(o, struct memory, object);
        struct notification *n = container_of(o, struct notification, object);
        if (o->type == OBJECT_MEMORY && m->copy) {
            object_put(&m->copy->object);
            m->copy = NULL;
        } else if (o->type == OBJECT_NOTIFICATION && !n->handler && n->context) {
            object_put(&((struct notification *)n->context)->object);
            n->context = NULL;
        }
    }
}

/* The parent, if charging it in place of `b` escapes no limit. */
static struct budget *equivalent_parent(const struct budget *b)
{
    return (b->flags & BUDGET_BY_USE) && b->limit == b->parent->limit ? b->parent : NULL;
}

static bool can_pay_for(const struct budget *payer, const struct budget *b)
{
    while (b && b != payer)
        b = equivalent_parent(b);
    return b != NULL;
}

/* Without a common payer, as when a server starts a program, the copy gets private pages of its own at once. */
static void choose_cow_payer(const struct clone *c)
{
    struct budget *payer = c->from->cow_payer ? c->from->cow_payer : c->from->object.budget;
    while (payer && !can_pay_for(payer, c->to->object.budget))
        payer = c->from->cow_payer ? NULL : equivalent_parent(payer);
    if (payer)
        c->from->cow_payer = c->to->cow_payer = payer;
}

static err_t copy_regions(const struct clone *c)
{
    err_t err = E_OK;
    choose_cow_payer(c);
    list_for_each(node, &c->from->regions)
    {
        struct region *r = container_of(node, struct region, node);
        struct object *memory = NULL;
        if (err == E_OK && !r->pinned && r->memory)
            err = memory_for(c, r->memory, &memory);
        if (err == E_OK && !r->pinned)
            err = vm_copy_region(c->to, r, memory ? container_of(memory, struct memory, object) : NULL);
    }
    arch_aspace_flush(&c->from->aspace, 0, USER_END);
    return err;
}

static err_t copy_handle(const struct clone *c, uint32_t index)
{
    struct handle_table *table = &c->to->handles;
    struct handle_entry *from = handle_slot(&c->from->handles, index), *to = handle_slot(table, index);
    struct object *o = NULL;
    err_t err = from->object ? object_for(c, from->object, &o) : E_OK;
    to->generation = from->generation;
    table->used++;
    if (err != E_OK || !o) {
        handle_slot_release(table, to, index);
        return err;
    }
    struct handle_ref r = handle_ref_make(o, from->gate, from->rights);
    to->object = r.object;
    to->gate = r.gate;
    to->rights = r.rights;
    process_note_lock(c->to, o);
    return E_OK;
}

static err_t copy_handles(const struct clone *c)
{
    err_t err = handle_reserve(c->to, c->from->handles.capacity);
    c->to->handles.free = 0; /* the free list is rebuilt */
    for (uint32_t i = c->from->handles.capacity; err == E_OK && i-- > 0;)
        err = copy_handle(c, i);
    return err;
}

static err_t copy_thread(const struct clone *c)
{
    const struct thread *self = thread_current();
    struct thread_registers registers;
    c->to->signals.ignored = c->from->signals.ignored;
    c->to->signals.caught = c->from->signals.caught;
    c->to->signals.on_stack = c->from->signals.on_stack;
    c->to->signals.entry = c->from->signals.entry;
    c->thread->signals.mask = self->signals.mask;
    c->thread->affinity = self->affinity;
    *signal_control_of(c->thread->ipc) = *signal_control_of(self->ipc);
    thread_registers_get(self, &registers);
    registers.rax = E_OK;
    registers.rdx = 0;
    return thread_registers_set(c->thread, &registers);
}

err_t process_clone(struct budget *b, struct process **process_out, struct thread **thread_out)
{
    const struct thread *self = thread_current();
    struct clone c = {.from = self->process};
    err_t err = process_create(b, c.from->name, c.from->priority_max, &c.to);
    if (err != E_OK)
        return err;
    err = thread_create(b, c.to, self->ipc_address, self->priority, &c.thread);
    if (err == E_OK)
        err = copy_thread(&c);
    if (err == E_OK)
        err = copy_regions(&c);
    if (err == E_OK)
        err = copy_handles(&c);
    forget_copies(&c);
    if (err == E_OK) {
        *process_out = c.to;
        *thread_out = c.thread;
        return E_OK;
    }
    process_kill(c.to, EXIT_KILLED, SIGNAL_KILL);
    if (c.thread)
        object_put(&c.thread->object);
    object_put(&c.to->object);
    return err;
}
