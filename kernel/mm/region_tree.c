/* The regions of a process, by address: a list to step through them, and an AVL tree to search them. Each node knows
 * the extent of its subtree and the widest gap in it, so finding free addresses takes logarithmic time too. */
#include "vm_local.h"

#define MAP_FIRST 0x0000100000000000ull /* where the kernel places what has no address of its own */
#define MAP_END   0x0000700000000000ull

static int height(const struct region *r)
{
    return r ? r->height : 0;
}

static struct region *summarize(struct region *r)
{
    const struct region *left = r->child[0], *right = r->child[1];
    r->height = (uint8_t)(1 + (height(left) > height(right) ? height(left) : height(right)));
    r->low = left ? left->low : r->start;
    r->high = right ? right->high : r->end;
    r->gap = larger(left ? larger(left->gap, r->start - left->high) : 0,
                    right ? larger(right->gap, right->low - r->end) : 0);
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

static struct region *insert(struct region *top, struct region *r)
{
    if (!top)
        return summarize(r);
    int side = r->start > top->start;
    top->child[side] = insert(top->child[side], r);
    return balance(top);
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

void region_insert(struct region *r)
{
    struct process *p = r->process;
    struct region *after = region_above(p, r->start);
    list_insert_before(after ? &after->node : &p->regions, &r->node);
    r->child[0] = r->child[1] = NULL;
    p->region_tree = insert(p->region_tree, r);
}

void region_remove(struct region *r)
{
    r->process->region_tree = without(r->process->region_tree, r);
    list_remove(&r->node);
}

/* Raises *at past the regions of the subtree that are in the way. True: it found room below one of them. */
static bool find_room(const struct region *r, uint64_t *at, uint64_t bytes)
{
    if (!r || r->high < *at)
        return false;
    if (r->low > *at + bytes)
        return true;
    if (r->gap < bytes + 2 * PAGE_BYTES) {
        *at = r->high + PAGE_BYTES;
        return false;
    }
    if (find_room(r->child[0], at, bytes) || r->start > *at + bytes)
        return true;
    *at = larger(*at, r->end + PAGE_BYTES);
    return find_room(r->child[1], at, bytes);
}

uint64_t region_room(const struct process *p, uint64_t bytes)
{
    uint64_t at = MAP_FIRST;
    find_room(p->region_tree, &at, bytes);
    return at + bytes < MAP_END ? at : 0;
}
