/* The regions of a process, by address: a list to step through them, and an AVL tree to search them. Each node knows
 * the room below it and the widest such room in its subtree, so finding free addresses takes logarithmic time too. */
#include <abi/address_space.h>
#include <kernel/debug.h>

#include "vm_local.h"

#define HEIGHT_MAX 52 /* of an AVL tree with a region for every page */

static int height(const struct region *r)
{
    return r ? r->height : 0;
}

/* The first address that the kernel would choose above a node of the list. */
static uint64_t free_above(const struct process *p, const struct list *node)
{
    return node == &p->regions ? LOW_MAPS_VA
                               : larger(LOW_MAPS_VA, container_of(node, struct region, node)->end + PAGE_BYTES);
}

static void measure_room(struct region *r, const struct list *below)
{
    r->room = r->start - smaller(r->start, free_above(r->process, below));
}

static uint64_t widest(const struct region *r)
{
    return r ? r->widest : 0;
}

static void find_widest(struct region *r)
{
    r->widest = larger(r->room, larger(widest(r->child[0]), widest(r->child[1])));
}

static struct region *summarize(struct region *r)
{
    const int left = height(r->child[0]), right = height(r->child[1]);
    r->height = (uint8_t)(1 + (left > right ? left : right));
    find_widest(r);
    return r;
}

/* Lifts the child on `side` above `r`. */
static struct region *rotate(struct region *r, int side)
{
    struct region *top = r->child[side];
    r->child[side] = top->child[!side];
    top->child[!side] = summarize(r);
    return summarize(top);
}

static struct region *balance(struct region *r)
{
    int lean = height(r->child[1]) - height(r->child[0]), side = lean > 0;
    if (lean >= -1 && lean <= 1)
        return summarize(r);
    if (height(r->child[side]->child[!side]) > height(r->child[side]->child[side]))
        r->child[side] = rotate(r->child[side], !side);
    return rotate(r, side);
}

static struct region *without(struct region *top, const struct region *r)
{
    if (top != r) {
        int side = r->start > top->start;
        top->child[side] = without(top->child[side], r);
        return balance(top);
    }
    if (!r->child[1])
        return r->child[0];
    struct region *next = region_next(r);
    next->child[1] = without(r->child[1], next);
    next->child[0] = r->child[0];
    return balance(next);
}

struct region *region_above(const struct process *p, uint64_t address)
{
    struct region *found = NULL;
    for (struct region *r = p->region_tree; r; r = r->child[r->end <= address])
        if (r->end > address)
            found = r;
    return found;
}

/* The next region, whose room shrinks, is on the path to the new leaf. */
void region_insert(struct region *r)
{
    struct process *p = r->process;
    struct region **path[HEIGHT_MAX], **link = &p->region_tree, *next = NULL;
    size_t depth = 0;
    for (struct region *top = *link; top; top = *link) {
        ASSERT(depth < HEIGHT_MAX);
        path[depth++] = link;
        if (r->start < top->start)
            next = top;
        link = &top->child[r->start > top->start];
    }
    list_insert_before(next ? &next->node : &p->regions, &r->node);
    measure_room(r, r->node.prev);
    if (next)
        measure_room(next, &r->node);
    r->child[0] = r->child[1] = NULL;
    *link = summarize(r);
    for (bool taller = true; depth && taller;) {
        link = path[--depth];
        const int before = height(*link);
        *link = balance(*link);
        taller = height(*link) > before;
    }
    while (depth)
        find_widest(*path[--depth]);
}

/* The next region, whose room grows, either takes the place of `r` or is on the path to it. */
void region_remove(struct region *r)
{
    struct region *next = region_next(r);
    if (next)
        measure_room(next, r->node.prev);
    r->process->region_tree = without(r->process->region_tree, r);
    list_remove(&r->node);
}

/* Sums up the path from `top` down to `r`. Returns whether the widest room under `top` has changed. */
static bool update_widest(struct region *top, const struct region *r)
{
    const uint64_t before = top->widest;
    if (top == r || update_widest(top->child[r->start > top->start], r))
        find_widest(top);
    return top->widest != before;
}

static void update_room(struct region *r)
{
    const uint64_t before = r->room;
    measure_room(r, r->node.prev);
    if (r->room != before)
        update_widest(r->process->region_tree, r);
}

/* The order stays, and so does the shape of the tree. */
void region_resize(struct region *r, uint64_t start, uint64_t end)
{
    struct region *next = region_next(r);
    ASSERT(start < end && (!next || end <= next->start));
    r->start = start;
    r->end = end;
    update_room(r);
    if (next)
        update_room(next);
}

/* Only addresses from `first` on count. */
static const struct region *lowest_with_room(const struct region *r, uint64_t first, uint64_t bytes)
{
    for (; widest(r) > bytes; r = r->child[1]) {
        if (r->start <= first + bytes)
            continue;
        const struct region *lower = lowest_with_room(r->child[0], first, bytes);
        if (lower)
            return lower;
        if (r->room > bytes)
            return r;
    }
    return NULL;
}

static uint64_t room_between(const struct process *p, uint64_t first, uint64_t end, uint64_t bytes)
{
    const struct region *r = lowest_with_room(p->region_tree, first, bytes);
    const uint64_t at = larger(first, free_above(p, r ? r->node.prev : p->regions.prev));
    return at + bytes < end ? at : 0;
}

uint64_t region_room(const struct process *p, uint64_t hint, uint64_t bytes)
{
    const bool maps_high = p->region_tree && container_of(p->regions.prev, struct region, node)->start >= HIGH_MAPS_VA;
    uint64_t at = hint == OWN_MAPS_VA ? room_between(p, OWN_MAPS_VA, HEAP_VA, bytes) : 0;
    if (!at && maps_high)
        at = room_between(p, HIGH_MAPS_VA, USER_END, bytes);
    return at ? at : room_between(p, LOW_MAPS_VA, STARTUP_VA, bytes);
}
