/* PROCESS_CLONE. The copy has the same addresses and handle numbers. Memory and Notifications on the caller's own
 * Budget are private and are copied; all other objects are shared. The pages of VM_PRIVATE regions are copied on write.
 *
 * It breathes. The caller's other threads are frozen meanwhile, so that the copy shows one moment, and nobody can get
 * at the copy. Calls that are in flight can still change regions and handles, and either process can be killed. */
#include <abi/page_policy.h>
#include <base/try.h>
#include <kernel/process.h>
#include <kernel/sched.h>

#define TURN_POLL_NS  200000ull
#define HANDLE_EFFORT 100u

struct clone {
    struct process *from, *to;
    struct thread *thread; /* of `to` */
    const struct clone_loan *loan;
};

static err_t pace(const struct clone *c, uint32_t effort)
{
    sched_pace(effort);
    return c->to->ending || (thread_current()->pending & THREAD_DYING) ? E_GONE : E_OK;
}

static bool is_own(const struct clone *c, const struct object *o)
{
    return o->budget == c->from->object.budget && !o->dead;
}

/* *m becomes its copy, if it gets one. Only then does this breathe. */
static err_t memory_for(const struct clone *c, struct memory **m)
{
    struct memory *original = *m;
    if (!is_own(c, &original->object) || !memory_is_paged(original) || (original->flags & MEMORY_SHARED))
        return E_OK;
    err_t err = E_OK;
    if (!original->copy) {
        object_get(&original->object);
        err = memory_clone(c->to->object.budget, original, &original->copy);
    }
    if (err != E_OK) {
        object_put(&original->object);
        return err;
    }
    *m = original->copy;
    return pace(c, 0);
}

/* An ordinary Notification does not use `context`, so that holds its copy meanwhile. */
static err_t notification_for(const struct clone *c, struct notification *n, struct object **out)
{
    struct notification *copy = n->context;
    if (n->handler || !is_own(c, &n->object))
        return E_OK;
    err_t err = E_OK;
    if (!copy)
        err = notification_create(c->to->object.budget, &copy);
    if (err == E_OK) {
        if (!n->context)
            object_get(&n->object);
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
        return memory_for(c, (struct memory **)out);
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
    struct list *objects = &c->from->object.budget->objects;
    for (struct list *node = objects->next; node != objects;) {
        struct object *o = container_of(node, struct object, budget_node), *copy = NULL;
        struct memory *m = container_of(o, struct memory, object);
        struct notification *n = container_of(o, struct notification, object);
        if (o->type == OBJECT_MEMORY && m->copy) {
            copy = &m->copy->object;
            m->copy = NULL;
        } else if (o->type == OBJECT_NOTIFICATION && !n->handler && n->context) {
            copy = &((struct notification *)n->context)->object;
            n->context = NULL;
        }
        if (copy)
            object_put(copy); /* it may be the next in the list */
        node = node->next;
        if (copy)
            object_put(o);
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

static bool is_lent(const struct clone *c, const struct region *r)
{
    if (!c->loan || r->memory)
        return false;
    for (uint32_t i = 0; i < CLONE_COPIED_RANGES; i++)
        if (r->start < c->loan->copied[i].end && c->loan->copied[i].start < r->end)
            return false;
    return true;
}

static err_t copy_regions(const struct clone *c)
{
    err_t err = E_OK;
    for (uint64_t at = 0; err == E_OK;) {
        const struct region *r = region_above(c->from, at);
        if (!r)
            break;
        struct region like = *r;
        if (like.start < at) { /* it has been joined with one that is copied already */
            like.offset += at - like.start;
            like.start = at;
        }
        at = like.end;
        if (like.pinned)
            continue;
        like.borrowed = is_lent(c, r);
        if (like.memory)
            err = memory_for(c, &like.memory);
        if (err == E_OK)
            err = vm_add_region(c->to, &like);
        if (err == E_OK)
            err = pace(c, 0);
    }
    return err;
}

static err_t copy_handle(const struct clone *c, uint32_t index)
{
    const struct handle_entry from = *handle_slot(&c->from->handles, index);
    struct object *o = NULL;
    if (from.object)
        TRY(object_for(c, from.object, &o));
    struct handle_table *table = &c->to->handles;
    struct handle_entry *to = handle_slot(table, index);
    to->generation = from.generation;
    table->used++;
    if (o) {
        struct handle_ref r = handle_ref_make(o, from.gate, from.rights);
        to->object = r.object;
        to->gate = r.gate;
        to->rights = r.rights;
        process_note_lock(c->to, o);
    } else {
        handle_slot_release(table, to, index);
    }
    return pace(c, HANDLE_EFFORT);
}

static err_t copy_handles(const struct clone *c)
{
    const uint32_t count = c->from->handles.capacity;
    err_t err = E_OK;
    while (err == E_OK && c->to->handles.capacity < count) {
        err = handle_reserve(c->to, c->to->handles.capacity + 1);
        if (err == E_OK)
            err = pace(c, HANDLE_CHUNK * HANDLE_EFFORT);
    }
    c->to->handles.free = 0; /* the free list is rebuilt */
    for (uint32_t i = count; err == E_OK && i-- > 0;)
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
    (void)thread_affinity(c->thread, self->affinity);
    *signal_control_of(c->thread->ipc) = *signal_control_of(self->ipc);
    *host_control_of(c->thread->ipc) = *host_control_of(self->ipc);
    *page_policy_of(c->thread->ipc) = *page_policy_of(self->ipc);
    thread_registers_get(self, &registers);
    registers.rax = E_OK;
    registers.rdx = 0;
    return thread_registers_set(c->thread, &registers);
}

static void set_cloning(const struct clone *c, bool is_cloning)
{
    c->from->object.budget->cloning = is_cloning;
    c->from->cloning = is_cloning && c->from->thread_count > 1;
    process_update_frozen(c->from);
}

/* The objects of a Budget can remember only one copy, so its processes take turns. */
static err_t copy_contents(const struct clone *c)
{
    err_t err = vm_settle(c->from);
    while (err == E_OK) {
        err = pace(c, 0);
        if (err != E_OK || !c->from->object.budget->cloning)
            break;
        thread_pause(TURN_POLL_NS);
    }
    if (err != E_OK)
        return err;
    set_cloning(c, true);
    choose_cow_payer(c);
    err = copy_regions(c);
    if (err == E_OK)
        err = copy_handles(c);
    if (err == E_OK)
        err = vm_inherit(c->to, c->from);
    if (err == E_OK && c->loan)
        vm_lend(c->from, c->to);
    forget_copies(c);
    set_cloning(c, false);
    return err;
}

err_t process_clone(struct budget *b, const struct clone_loan *loan, struct process **process_out,
                    struct thread **thread_out)
{
    const struct thread *self = thread_current();
    struct clone c = {.from = self->process, .loan = loan};
    err_t err = process_create(b, c.from->name, c.from->priority_max, &c.to);
    if (err != E_OK)
        return err;
    c.to->unfinished = true;
    err = thread_create(b, c.to, self->ipc_address, self->priority, &c.thread);
    if (err == E_OK)
        err = copy_thread(&c);
    if (err == E_OK)
        err = copy_contents(&c);
    if (err == E_OK)
        err = handle_reserve(c.from, 2); /* again: a message may have taken the room */
    c.to->unfinished = false;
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
