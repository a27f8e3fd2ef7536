/* Budgets: who pays. A child's limit is moved out of its parent when it is made, so every charge is one comparison.
 * A BUDGET_BY_USE child takes nothing in advance: its charges count in its parent too. */
#include <kernel/debug.h>
#include <kernel/init.h>
#include <kernel/mm.h>
#include <kernel/process.h>
#include <kernel/sched.h>

#define RESERVE_MIN_BYTES (8ull << 20)
#define SMALL_BYTES       (1ull << 20) /* a program below this, such as ps or kill */
#define DEPTH_MAX         64u          /* of BUDGET_BY_USE Budgets: it bounds the cost of a charge */

struct budget root_budget;
struct budget *budget_exhausted, *budget_refused;
static uint64_t reserve_bytes; /* of the root Budget, kept for servers and the kernel */

static void budget_lists_init(struct budget *b)
{
    list_init(&b->children);
    list_init(&b->sibling);
    list_init(&b->objects);
    list_init(&b->destroy_node);
    wait_queue_init(&b->destroy_waiters);
}

/* The next Budget in which a charge to `b` counts. */
static struct budget *next_payer(const struct budget *b)
{
    return b->flags & BUDGET_BY_USE ? b->parent : NULL;
}

static uint32_t payer_count(const struct budget *b)
{
    uint32_t count = 0;
    for (; b; b = next_payer(b))
        count++;
    return count;
}

/* The kernel takes some pages without a Budget, so the machine's count matters too. */
static bool node_has(uint64_t bytes)
{
    return bytes <= root_budget.limit - root_budget.used && bytes <= pages_free() * PAGE_BYTES;
}

bool budget_reserve_intact(uint64_t bytes)
{
    return node_has(bytes + reserve_bytes);
}

/* How much of the reserve a program must leave. A login, or a task within its reservation, gets far enough to cause a
 * page fault, which frees memory. */
static uint64_t reserve_kept_from(const struct budget *b, uint64_t bytes)
{
    const struct budget *sharer = b->sharer;
    if (sharer->share.batch)
        return share_covers(b, bytes) ? reserve_bytes / 2 : reserve_bytes;
    if (sharer->used + bytes < SHARE_SMALL_BYTES && b->used + bytes < SMALL_BYTES)
        return reserve_bytes / 4;
    return b->used + bytes < SMALL_BYTES ? reserve_bytes / 2 : reserve_bytes;
}

static struct budget *first_exhausted(struct budget *b, uint64_t bytes)
{
    for (struct budget *at = b; at; at = next_payer(at))
        if (bytes > at->limit - at->used)
            return at;
    if (!(b->flags & BUDGET_PROGRAMS) || !(b->flags & BUDGET_BY_USE))
        return NULL;
    return node_has(bytes + reserve_kept_from(b, bytes)) ? NULL : &root_budget;
}

bool budget_has_room(struct budget *b, uint64_t bytes)
{
    return !b->dying && !first_exhausted(b, bytes) && budget_reserve_intact(bytes);
}

static void add_use(struct budget *b, uint64_t bytes)
{
    for (; b; b = next_payer(b)) {
        b->used += bytes;
        if (b->used > b->peak)
            b->peak = b->used;
    }
}

err_t budget_charge(struct budget *b, uint64_t bytes)
{
    if (!b)
        return E_OK;
    if (b->dying)
        return E_GONE;
    struct budget *exhausted = first_exhausted(b, bytes);
    if (exhausted) {
        budget_exhausted = exhausted;
        budget_refused = exhausted == &root_budget && bytes < SMALL_BYTES ? b->sharer : NULL;
        return E_NO_MEMORY;
    }
    add_use(b, bytes);
    return E_OK;
}

void budget_uncharge(struct budget *b, uint64_t bytes)
{
    for (; b; b = next_payer(b)) {
        assert(b->used >= bytes);
        b->used -= bytes;
    }
}

err_t budget_transfer(struct budget *from, struct budget *to, uint64_t bytes)
{
    err_t err = to->dying ? E_GONE : E_OK;
    budget_uncharge(from, bytes);
    for (const struct budget *b = to; b && err == E_OK; b = next_payer(b))
        if (bytes > b->limit - b->used)
            err = E_NO_MEMORY;
    add_use(err == E_OK ? to : from, bytes);
    return err;
}

/* The child with the smallest label that is at least `label`; NULL: none. */
static struct budget *child_from(struct budget *parent, uint64_t label)
{
    if (parent->child_count && container_of(parent->children.prev, struct budget, sibling)->label < label)
        return NULL;
    list_for_each(node, &parent->children)
    {
        struct budget *b = container_of(node, struct budget, sibling);
        if (b->label >= label)
            return b;
    }
    return NULL;
}

err_t budget_create(struct budget *parent, uint64_t bytes, uint64_t label, uint64_t flags, struct budget **out)
{
    uint64_t prepaid = flags & BUDGET_BY_USE ? 0 : bytes;
    if (label == 0 || (flags & ~(uint64_t)(BUDGET_BY_USE | BUDGET_PROGRAMS | BUDGET_CONTAINED | BUDGET_LEASED)))
        return E_INVALID;
    if (payer_count(parent) >= DEPTH_MAX)
        return E_FULL;
    struct budget *next = child_from(parent, label);
    if (next && next->label == label)
        return E_EXISTS;
    struct budget *b;
    err_t err = budget_charge(parent, prepaid);
    if (err != E_OK)
        return err;
    err = object_create(parent, OBJECT_BUDGET, sizeof(*b), &b);
    if (err != E_OK) {
        budget_uncharge(parent, prepaid);
        return err;
    }
    budget_lists_init(b);
    b->parent = parent;
    b->label = label;
    b->mark = parent->mark;
    b->limit = bytes < parent->limit ? bytes : parent->limit;
    b->flags = (uint8_t)(flags | (parent->flags & BUDGET_PROGRAMS));
    tree_begin(b);
    share_begin(b);
    list_insert_before(next ? &next->sibling : &parent->children, &b->sibling);
    parent->child_count++;
    object_get(&b->object); /* it stays until it is destroyed, also when no handle is left */
    *out = b;
    return E_OK;
}

struct budget *budget_next(struct budget *parent, uint64_t label)
{
    return label == UINT64_MAX ? NULL : child_from(parent, label + 1);
}

struct process *budget_process(struct budget *b, uint64_t n)
{
    list_for_each(node, &b->objects)
    {
        struct object *o = container_of(node, struct object, budget_node);
        if (o->type == OBJECT_PROCESS && !o->dead && !object_process(o)->unfinished && n-- == 0)
            return object_process(o);
    }
    return NULL;
}

/* ---- walking ---- */

struct budget *budget_subtree_next(struct budget *top, struct budget *b)
{
    if (!list_empty(&b->children))
        return container_of(b->children.next, struct budget, sibling);
    while (b != top) {
        if (b->sibling.next != &b->parent->children)
            return container_of(b->sibling.next, struct budget, sibling);
        b = b->parent;
    }
    return NULL;
}

struct process *budget_process_next(struct budget *b, struct process *p)
{
    for (struct list *node = p ? p->object.budget_node.next : b->objects.next; node != &b->objects; node = node->next) {
        struct object *at = container_of(node, struct object, budget_node);
        if (at->type == OBJECT_PROCESS && !at->dead)
            return object_process(at);
    }
    return NULL;
}

void budget_each_process(process_found found)
{
    budget_for_each_process(p, &root_budget) found(p);
}

/* ---- destroying ---- */

static void kill_runner(struct object *o)
{
    if (o->type == OBJECT_PROCESS)
        process_kill(object_process(o), EXIT_KILLED, 9);
    else if (o->type == OBJECT_THREAD)
        thread_kill(container_of(o, struct thread, object));
}

static struct object *object_after(struct budget *b, struct list *node)
{
    if (node->next == &b->objects)
        return NULL;
    struct object *o = container_of(node->next, struct object, budget_node);
    object_get(o);
    return o;
}

/* Ending one object can free others: hold the one at hand until the next is held. */
static void kill_runners(struct budget *b)
{
    struct object *o = object_after(b, &b->objects);
    while (o) {
        kill_runner(o);
        struct object *next = object_after(b, &o->budget_node);
        object_put(o);
        o = next;
    }
}

void budget_destroy_begin(struct budget *top)
{
    if (top->dying)
        return;
    for (struct budget *b = top; b; b = budget_subtree_next(top, b)) {
        b->dying = true;
        kill_runners(b);
    }
    object_get(&top->object);
    reaper_budget(top);
}

bool budget_destroy_ready(struct budget *top)
{
    for (struct budget *b = top; b; b = budget_subtree_next(top, b))
        if (b->busy)
            return false;
    return true;
}

/* The shell of a killed object that somebody still refers to: the parent holds it until they let go. */
static void move_to_parent(struct object *o)
{
    struct budget *parent = o->budget->parent;
    budget_uncharge(o->budget, o->charged);
    o->budget = parent;
    add_use(parent, o->charged);
    list_remove(&o->budget_node);
    list_append(&parent->objects, &o->budget_node);
}

static bool outlives_budget(struct object *o)
{
    const struct memory *m = container_of(o, struct memory, object);
    return o->type == OBJECT_MEMORY && m->by_use && (m->flags & MEMORY_SHARED);
}

static void budget_empty(struct budget *b)
{
    budget_exhausted = budget_refused = NULL;
    pager_answer(b->object.serial, UINT64_MAX /* all */, true);
    tree_end(b);
    if (!(b->flags & BUDGET_BY_USE))
        budget_uncharge(b->parent, b->limit);
    while (!list_empty(&b->objects)) {
        struct object *o = container_of(b->objects.next, struct object, budget_node);
        object_get(o);
        if (!outlives_budget(o))
            object_kill(o);
        if (o->refs > 1)
            move_to_parent(o);
        object_put(o);
    }
    assert(b->used == 0);
    list_remove(&b->sibling);
    b->parent->child_count--;
    b->object.dead = true;
    b->limit = 0;
    wait_queue_wake_all(&b->destroy_waiters);
    object_put(&b->object);
}

/* Ends the deepest Budget of the subtree; true when that was `top` itself. Called by the reaper until it says so. */
bool budget_destroy_step(struct budget *top)
{
    struct budget *b = top;
    while (!list_empty(&b->children))
        b = container_of(b->children.next, struct budget, sibling);
    budget_empty(b);
    return b == top;
}

static const struct object_type_ops budget_ops = {.shell_bytes = sizeof(struct budget)};

static void budget_init(void)
{
    object_type_register(OBJECT_BUDGET, &budget_ops);
    object_init(&root_budget.object, OBJECT_BUDGET);
    budget_lists_init(&root_budget);
    share_begin(&root_budget);
    root_budget.limit = mm_root_budget_bytes();
    reserve_bytes = root_budget.limit / 32 > RESERVE_MIN_BYTES ? root_budget.limit / 32 : RESERVE_MIN_BYTES;
    reserve_bytes = reserve_bytes < root_budget.limit / 8 ? reserve_bytes : root_budget.limit / 8;
}
INIT_HOOK(INIT_OBJECTS, budget_init);
