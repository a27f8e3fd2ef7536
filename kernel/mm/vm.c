/* Regions of an address space: which addresses show which part of which Memory. Pages appear at the first touch.
 *
 * Long work is done in pieces, from low addresses to high ones, and breathes between them. Faults and other calls go on
 * meanwhile. So the next piece looks its regions up again, and whenever the kernel lock is dropped:
 *   - Regions are not empty, and do not overlap.
 *   - Every private page lies in a private region, so none is left when the last region has gone.
 *   - A Memory's writable_regions counts each region whose entries may still allow stores to it.
 *   - The call has a reference to each Memory that it will use again, and keeps no pointer to a region. */
#include <kernel/debug.h>
#include <kernel/mm.h>

#include "vm_local.h"

#define DISCARD_BYTES (2ull << 20) /* of a Memory, in one piece */
#define FAULT_EFFORT  800u

static struct region *region_of(struct list *node)
{
    return container_of(node, struct region, node);
}

struct region *vm_region(struct process *p, uint64_t address)
{
    struct region *r = region_above(p, address);
    return r && r->start <= address ? r : NULL;
}

static bool overlaps(const struct region *r, uint64_t end)
{
    return r && r->start < end;
}

static bool range_free(struct process *p, uint64_t start, uint64_t end)
{
    return !overlaps(region_above(p, start), end);
}

static bool range_ok(uint64_t address, uint64_t bytes)
{
    return address % PAGE_BYTES == 0 && bytes % PAGE_BYTES == 0 && bytes != 0 && bytes <= USER_END &&
           address >= PAGE_BYTES && address <= USER_END - bytes;
}

static bool writes_memory(const struct region *r)
{
    return !r->private && (r->flags & VM_WRITE);
}

/* Is its Memory this process's alone, as the heap of a program from an earlier SDK? */
static bool owns_memory(const struct region *r)
{
    return !r->private && memory_is_paged(r->memory) && !r->memory->sealed && !(r->memory->flags & MEMORY_SHARED);
}

/* An unlinked copy of `like`, paid for by its process. */
static err_t region_new(const struct region *like, struct region **out)
{
    const err_t err = object_alloc(&like->process->object, sizeof(struct region), out);
    if (err == E_OK)
        **out = *like;
    return err;
}

static void link_region(struct region *r)
{
    struct memory *m = r->memory;
    region_insert(r);
    if (!m)
        return;
    object_get(&m->object);
    list_append(&m->regions, &r->memory_node);
    m->writable_regions += writes_memory(r);
    r->process->maps_shared |= (m->flags & MEMORY_SHARED) && !m->sealed && !r->private;
}

/* Leaves the page tables as they are. */
static void region_free(struct region *r)
{
    struct memory *m = r->memory;
    region_remove(r);
    if (m) {
        m->writable_regions -= writes_memory(r);
        list_remove(&r->memory_node);
    }
    object_dealloc(&r->process->object, r, sizeof(*r));
    if (m)
        object_put(&m->object);
}

void region_drop(struct region *r)
{
    entries_release_all(r->process, r->start, r->end);
    region_free(r);
}

/* Removes the part below `at`, which has no entries. */
static void region_trim(struct region *r, uint64_t at)
{
    assert(at <= r->end);
    r->offset += at - r->start;
    if (at < r->end)
        region_resize(r, at, r->end);
    else
        region_free(r);
}

/* ---- splitting and joining ---- */

/* Makes `at` a boundary if it lies inside the region. */
static err_t split(struct process *p, uint64_t at)
{
    struct region *r = vm_region(p, at), *upper;
    if (!r || r->start == at)
        return E_OK;
    err_t err = r->pinned ? E_BUSY : region_new(r, &upper);
    if (err != E_OK)
        return err;
    upper->start = at;
    upper->offset = r->offset + (at - r->start);
    region_resize(r, r->start, at);
    link_region(upper);
    return E_OK;
}

/* Removes the boundary at `at` if the region above continues the one below. */
static void join(struct process *p, uint64_t at)
{
    struct region *r = vm_region(p, at - 1), *upper = r && r->end == at ? region_next(r) : NULL;
    if (!upper || upper->start != at || upper->memory != r->memory || upper->flags != r->flags ||
        upper->allowed != r->allowed || upper->private != r->private || upper->borrowed != r->borrowed ||
        upper->small != r->small || upper->policy != r->policy ||
        (r->memory && upper->offset != r->offset + (at - r->start)))
        return;
    uint64_t end = upper->end;
    region_free(upper);
    region_resize(r, r->start, end);
}

static err_t check_not_pinned(struct process *p, uint64_t start, uint64_t end)
{
    for (struct region *r = region_above(p, start); overlaps(r, end); r = region_next(r))
        if (r->pinned)
            return E_BUSY;
    return E_OK;
}

static err_t split_both(struct process *p, uint64_t start, uint64_t end)
{
    err_t err = check_not_pinned(p, start, end);
    if (err == E_OK)
        err = split(p, start);
    if (err == E_OK)
        err = split(p, end);
    return err;
}

/* ---- unmapping ---- */

void memory_clear_views(struct memory *m, uint64_t first, uint64_t pages, bool *accessed)
{
    list_for_each(node, &m->regions)
    {
        struct region *r = container_of(node, struct region, memory_node);
        uint64_t low = larger(first * PAGE_BYTES, r->offset);
        uint64_t high = smaller((first + pages) * PAGE_BYTES, r->offset + (r->end - r->start));
        if (low >= high)
            continue;
        struct arch_aspace *as = &r->process->aspace;
        const uint64_t address = r->start + (low - r->offset);
        if (!accessed)
            arch_aspace_unmap(as, address, high - low);
        if (!accessed || arch_aspace_take_accessed(as, address, high - low, accessed + (low / PAGE_BYTES - first)))
            arch_aspace_flush(as, address, high - low);
    }
}

void memory_hide(struct memory *m, uint64_t first, uint64_t pages)
{
    memory_clear_views(m, first, pages, NULL);
}

/* Frees the pages of a Memory that the region shows from `start` on. Returns how far it got. */
static uint64_t discard_piece(const struct region *r, uint64_t start, uint64_t end)
{
    const uint64_t resident = r->memory->resident;
    end = smaller(end, start + DISCARD_BYTES);
    memory_discard(r->memory, (r->offset + (start - r->start)) / PAGE_BYTES, (end - start) / PAGE_BYTES);
    sched_spend(REGION_EFFORT + (uint32_t)(resident - r->memory->resident) * FAULT_EFFORT / 4);
    return end;
}

/* Unmaps from *at on, and advances it. With `discards`, a Memory that nothing else refers to loses those pages. */
static err_t unmap_piece(struct process *p, uint64_t *at, uint64_t end, bool discards)
{
    err_t err = split(p, *at);
    if (err != E_OK || (err = split(p, end)) != E_OK)
        return err;
    for (struct region *r; overlaps(r = region_above(p, *at), end);) {
        if (r->pinned)
            return E_BUSY;
        if (discards && (r->allowed & VM_WRITE) && owns_memory(r) && !r->memory->object.handles)
            *at = discard_piece(r, r->start, r->end);
        else
            *at = entries_release(p, r->start, r->end);
        region_trim(r, *at);
        if (sched_spend(REGION_EFFORT))
            return E_OK;
    }
    *at = end;
    return E_OK;
}

static err_t unmap(struct process *p, uint64_t at, uint64_t end, bool discards)
{
    for (;;) {
        const err_t err = unmap_piece(p, &at, end, discards);
        if (err != E_OK || at == end)
            return err;
        if (!vm_pace(p, 0))
            return E_GONE;
    }
}

err_t vm_unmap(struct process *p, uint64_t address, uint64_t bytes)
{
    if (!range_ok(address, bytes))
        return E_INVALID;
    if (range_free(p, address, address + bytes))
        return E_NOT_FOUND;
    const err_t err = check_not_pinned(p, address, address + bytes);
    return err == E_OK ? unmap(p, address, address + bytes, true) : err;
}

void vm_unmap_pinned(struct process *p, uint64_t address)
{
    struct region *r = address ? region_above(p, address) : NULL;
    if (r && r->start == address && r->pinned)
        region_drop(r);
}

void vm_shed(struct process *p)
{
    assert(p->ending && p == thread_current()->process && p->live_threads == 1);
    p->sheds = list_empty(&p->borrowers);
    for (uint64_t at = 0; p->sheds && at < USER_END && p->own_pages + p->cow_pages > HUGE_PAGES; sched_pace(0))
        at = entries_release(p, at, USER_END);
    p->sheds = false;
}

bool vm_drain(struct process *p)
{
    loan_end(p);
    if (loans_settle_piece(p))
        return true;
    while (!list_empty(&p->regions)) {
        struct region *r = region_of(p->regions.next);
        region_trim(r, r->private ? entries_release(p, r->start, r->end) : r->end);
        if (sched_spend(REGION_EFFORT))
            return true;
    }
    assert(p->ending && !p->own_pages && !p->cow_pages && list_empty(&p->borrowers));
    return p->has_aspace && arch_aspace_trim(&p->aspace);
}

/* ---- mapping ---- */

/* Writable and executable at once: only on request, and only for programs. */
static err_t check_write_exec(const struct process *p, uint32_t flags)
{
    if (!(flags & VM_WRITE) || !(flags & VM_EXEC))
        return E_OK;
    return !(flags & VM_WRITE_EXEC) ? E_INVALID : p->object.budget->flags & BUDGET_PROGRAMS ? E_OK : E_NO_RIGHT;
}

static err_t map_decode(const struct region *r, uint64_t bytes, uint32_t flags)
{
    const uint32_t known = VM_ACCESS | VM_FIXED | VM_CHANGEABLE | VM_PRIVATE | VM_REPLACE | VM_WRITE_EXEC;
    const struct memory *m = r->memory;
    if ((flags & ~known) || !(flags & (VM_ACCESS | VM_CHANGEABLE)) || (r->private && m && m->page_flags))
        return E_INVALID;
    if (bytes == 0 || bytes % PAGE_BYTES || r->offset % PAGE_BYTES || r->start % PAGE_BYTES)
        return E_INVALID;
    uint64_t size = m && !(m->flags & MEMORY_FILE) ? m->pages * PAGE_BYTES : USER_END;
    if (r->offset >= size || bytes > size - r->offset)
        return E_RANGE;
    if ((r->start != 0 || (flags & (VM_FIXED | VM_REPLACE))) && !range_ok(r->start, bytes))
        return E_BAD_POINTER;
    if (writes_memory(r) && m->sealed)
        return E_NO_RIGHT;
    return r->process->ending || (m && m->object.dead) ? E_GONE : check_write_exec(r->process, flags);
}

/* Free addresses. A large range of zeros lies within its blocks as `like` does, so that huge pages fit, or stay whole.
 */
static uint64_t room_for(const struct region *r, uint64_t bytes, uint64_t like)
{
    const uint64_t at =
        !r->memory && bytes >= 2 * HUGE_BYTES ? region_room(r->process, r->start, bytes + HUGE_BYTES) : 0;
    return at ? at + (like - at) % HUGE_BYTES : region_room(r->process, r->start, bytes);
}

static err_t map_place(struct region *r, uint64_t bytes, uint32_t flags)
{
    if (r->start && range_free(r->process, r->start, r->start + bytes))
        return E_OK;
    if (flags & VM_REPLACE)
        return check_not_pinned(r->process, r->start, r->start + bytes);
    if (flags & VM_FIXED)
        return E_EXISTS;
    r->start = room_for(r, bytes, 0);
    return r->start ? E_OK : E_FULL;
}

err_t vm_add_region(struct process *p, const struct region *like)
{
    struct region *r, own = *like;
    own.process = p;
    const err_t err = region_new(&own, &r);
    if (err == E_OK)
        link_region(r);
    sched_spend(REGION_EFFORT);
    return err;
}

/* Replaces a piece at the start of `rest`, and takes that from it. */
static err_t replace_piece(struct region *rest)
{
    struct region *r;
    err_t err = region_new(rest, &r);
    if (err != E_OK)
        return err;
    if ((err = unmap_piece(r->process, &rest->start, rest->end, true)) != E_OK) {
        object_dealloc(&r->process->object, r, sizeof(*r));
        return err;
    }
    r->end = rest->start;
    rest->offset += r->end - r->start;
    link_region(r);
    assert(r->start < r->end && !overlaps(region_next(r), r->end));
    return E_OK;
}

/* Puts such a region in the place of what is there. No address is unmapped in between. */
static err_t replace(struct region rest)
{
    struct memory *m = rest.memory;
    if (m)
        object_get(&m->object);
    err_t err = replace_piece(&rest);
    while (err == E_OK && rest.start < rest.end) {
        const uint64_t seam = rest.start;
        if (!vm_pace(rest.process, 0) || (m && m->object.dead))
            err = E_GONE;
        else if (writes_memory(&rest) && m->sealed)
            err = E_NO_RIGHT;
        else if ((err = replace_piece(&rest)) == E_OK)
            join(rest.process, seam);
    }
    if (m)
        object_put(&m->object);
    return err;
}

err_t vm_map_allowing(struct process *p, struct memory *m, uint64_t offset, uint64_t bytes, uint64_t address,
                      uint32_t flags, uint8_t allowed, uint64_t *address_out)
{
    struct region like = {.process = p,
                          .memory = m,
                          .start = address,
                          .offset = offset,
                          .flags = flags & VM_ACCESS,
                          .allowed = allowed,
                          .private = flags & VM_PRIVATE};
    err_t err = map_decode(&like, bytes, flags);
    if (err == E_OK)
        err = map_place(&like, bytes, flags);
    like.end = like.start + bytes;
    if (err == E_OK)
        err = flags & VM_REPLACE ? replace(like) : vm_add_region(p, &like);
    if (err != E_OK)
        return err;
    if (address && allowed) {
        join(p, like.start);
        join(p, like.end);
    }
    *address_out = like.start;
    return E_OK;
}

err_t vm_map_pinned(struct process *p, struct memory *m, uint64_t address, uint64_t *address_out)
{
    uint32_t flags = VM_READ | VM_WRITE | (address ? VM_FIXED : 0);
    err_t err = vm_map(p, m, 0, m->pages * PAGE_BYTES, address, flags, address_out);
    if (err == E_OK)
        region_above(p, *address_out)->pinned = true;
    return err;
}

static err_t move_pages(struct process *p, uint64_t at, uint64_t end, uint64_t distance, bool prepare)
{
    err_t err = E_OK;
    while (err == E_OK && at < end) {
        if (!vm_pace(p, 0))
            return E_GONE;
        struct region *to = vm_region(p, at + distance);
        if (!to || !to->private)
            return E_NOT_FOUND;
        err = entries_move(to, &at, at + smaller(end - at, to->end - (at + distance)), distance, prepare);
    }
    return err;
}

/* Moves all of `r`. Without memory for page tables, its pages all stay where they are. */
static err_t move(const struct region *r, uint64_t to, uint64_t new_bytes)
{
    struct process *p = r->process;
    const uint64_t start = r->start, end = r->end;
    struct region like = *r;
    assert(!r->pinned && !p->lender && new_bytes >= end - start);
    like.start = to;
    like.end = to + new_bytes;
    err_t err = replace(like);
    if (err == E_OK && like.private && (err = move_pages(p, start, end, to - start, true)) == E_NO_MEMORY)
        (void)unmap(p, like.start, like.end, false);
    if (err == E_OK && like.private)
        err = move_pages(p, start, end, to - start, false);
    return err == E_OK ? unmap(p, start, end, false) : err;
}

err_t vm_remap(struct process *p, uint64_t address, uint64_t bytes, uint64_t new_bytes, uint64_t *to)
{
    (void)vm_settle(p);
    struct region *r = vm_region(p, address);
    bool fixed = *to > REMAP_ANYWHERE;
    if (!range_ok(address, bytes) || new_bytes < bytes || !range_ok(fixed ? *to : PAGE_BYTES, new_bytes) ||
        (fixed && *to < address + bytes && address < *to + new_bytes))
        return E_INVALID;
    if (!r || r->end < address + bytes || r->pinned || p->ending)
        return E_NOT_FOUND;
    if (new_bytes > bytes && r->memory && !(r->memory->flags & MEMORY_FILE))
        return E_RANGE; /* it may have been given only this part of the Memory */
    if (!fixed && range_ok(address, new_bytes) && range_free(p, address + bytes, address + new_bytes)) {
        region_resize(r, r->start, address + new_bytes);
        *to = address;
        return E_OK;
    }
    if (*to == REMAP_IN_PLACE || (!fixed && !(*to = room_for(r, new_bytes, address))))
        return E_FULL;
    err_t err = check_not_pinned(p, *to, *to + new_bytes);
    if (err == E_OK)
        err = split_both(p, address, address + bytes);
    return err == E_OK ? move(vm_region(p, address), *to, new_bytes) : err;
}

/* ---- exec ---- */

static void move_region(struct region *r, struct process *to)
{
    region_remove(r);
    r->process->object.charged -= sizeof(*r);
    to->object.charged += sizeof(*r);
    r->process = to;
    region_insert(r);
}

bool vm_fits(struct process *p, struct process *image)
{
    list_for_each(node, &p->regions)
    {
        if (region_of(node)->pinned && !range_free(image, region_of(node)->start, region_of(node)->end))
            return false;
    }
    return true;
}

static struct region *first_unpinned(struct process *p)
{
    struct region *r = region_above(p, 0);
    while (r && r->pinned)
        r = region_next(r);
    return r;
}

err_t vm_clear(struct process *p)
{
    loan_end(p);
    for (struct region *r; vm_pace(p, REGION_EFFORT);) {
        if (loans_settle_piece(p))
            continue;
        if (!(r = first_unpinned(p)))
            return E_OK;
        if (r->memory && r->memory->borrowed && r->end - r->start <= HUGE_BYTES)
            arch_aspace_unmap(&p->aspace, r->start, r->end - r->start); /* faster than the visit, which flushes */
        region_trim(r, entries_release(p, r->start, r->end));
    }
    return E_GONE;
}

void vm_take_regions(struct process *p, struct process *image)
{
    while (!list_empty(&image->regions))
        move_region(region_of(image->regions.next), p);
    p->maps_shared = image->maps_shared;
}

/* ---- permissions ---- */

static err_t protect_decode(struct process *p, uint64_t address, uint64_t end, uint32_t flags)
{
    struct region *r = region_above(p, address);
    if (!overlaps(r, end))
        return E_NOT_FOUND;
    for (; overlaps(r, end); r = region_next(r))
        if ((flags & VM_ACCESS & ~(r->flags | r->allowed)) || ((flags & VM_WRITE) && !r->private && r->memory->sealed))
            return E_NO_RIGHT;
    return check_write_exec(p, flags) == E_OK ? E_OK : E_NO_RIGHT;
}

/* Changes the region, and then its entries. Its Memory cannot be sealed until they follow. */
static err_t protect_region(struct region *r, uint32_t flags)
{
    struct process *p = r->process;
    struct memory *m = r->memory;
    const bool wrote = writes_memory(r);
    r->flags = flags;
    if (m) {
        object_get(&m->object);
        m->writable_regions += writes_memory(r);
    }
    for (uint64_t at = r->start, end = r->end; at < end && vm_pace(p, 0) && overlaps(r = region_above(p, at), end);)
        at = entries_protect(r, larger(at, r->start), smaller(end, r->end));
    if (m) {
        assert(m->writable_regions >= wrote);
        m->writable_regions -= wrote;
        object_put(&m->object);
    }
    return vm_pace(p, REGION_EFFORT) ? E_OK : E_GONE;
}

err_t vm_protect(struct process *p, uint64_t address, uint64_t bytes, uint32_t flags)
{
    if (!range_ok(address, bytes) || (flags & ~(uint32_t)(VM_ACCESS | VM_WRITE_EXEC)))
        return E_INVALID;
    uint64_t end = address + bytes;
    err_t err = protect_decode(p, address, end, flags);
    if (err == E_OK)
        err = split_both(p, address, end);
    for (struct region *r; err == E_OK && address < end && overlaps(r = region_above(p, address), end);) {
        const uint64_t start = larger(address, r->start);
        address = smaller(end, r->end);
        if ((err = protect_decode(p, start, address, flags)) == E_OK && (err = split_both(p, start, address)) == E_OK &&
            (err = protect_region(vm_region(p, start), flags & VM_ACCESS)) == E_OK)
            join(p, start);
    }
    if (err == E_OK)
        join(p, end);
    return err;
}

/* ---- pages ---- */

/* Advances *at until the hold is spent. */
static err_t commit(struct region *r, uint64_t *at, uint64_t end)
{
    bool write = r->private && (r->flags & VM_WRITE);
    if (!r->flags || (r->memory && r->memory->pager) || (!write && !(r->memory && memory_is_paged(r->memory))))
        *at = end;
    for (; *at < end && !sched_spend(FAULT_EFFORT / 8); *at += PAGE_BYTES) {
        if (arch_aspace_lookup(&r->process->aspace, *at).flags & (write ? PAGE_OWN : PAGE_READ))
            continue;
        if (((r->private || r->memory->by_use) && !budget_reserve_intact(PAGE_BYTES)) ||
            entry_touch(r, *at, write) != E_OK)
            return E_NO_MEMORY;
        sched_spend(FAULT_EFFORT);
    }
    return E_OK;
}

/* Returns how far it got. */
static uint64_t discard(struct region *r, uint64_t start, uint64_t end)
{
    if (r->private)
        return entries_release(r->process, start, end);
    return ((r->flags | r->allowed) & VM_WRITE) && owns_memory(r) ? discard_piece(r, start, end) : end;
}

/* For the part of the region at *at that lies below `end`. Advances *at. */
static err_t set_placement(struct region *r, uint64_t *at, uint64_t end, bool small, uint64_t policy)
{
    struct process *p = r->process;
    const uint64_t start = *at;
    *at = end;
    if (r->small == small && r->policy == policy)
        return E_OK;
    const err_t err = split_both(p, start, end);
    if (err == E_OK) {
        vm_region(p, start)->small = small;
        vm_region(p, start)->policy = policy;
    }
    join(p, start);
    join(p, end);
    sched_spend(REGION_EFFORT);
    return err;
}

err_t vm_pages(struct process *p, uint64_t address, uint64_t bytes, uint64_t action, uint64_t policy)
{
    if (!range_ok(address, bytes) || action < PAGES_COMMIT || action > PAGES_POLICY)
        return E_INVALID;
    if (action == PAGES_DISCARD)
        (void)vm_settle(p);
    for (const uint64_t end = address + bytes; vm_pace(p, REGION_EFFORT / 8);) {
        struct region *r = vm_region(p, address);
        if (!r)
            return E_NOT_FOUND;
        if ((action == PAGES_READABLE && !(r->flags & VM_READ)) || (action == PAGES_WRITABLE && !(r->flags & VM_WRITE)))
            return E_NO_RIGHT;
        const uint64_t stop = smaller(r->end, end);
        err_t err = E_OK;
        if (action == PAGES_DISCARD && !r->pinned)
            address = discard(r, address, stop);
        else if (action == PAGES_COMMIT && !r->pinned)
            err = commit(r, &address, stop);
        else if ((action == PAGES_SMALL || action == PAGES_HUGE) && !r->memory)
            err = set_placement(r, &address, stop, action == PAGES_SMALL, r->policy);
        else if (action == PAGES_POLICY && !r->pinned)
            err = set_placement(r, &address, stop, r->small, policy);
        else
            address = stop;
        if (err != E_OK || address == end)
            return err;
    }
    return E_GONE;
}

uint64_t vm_resident_bytes(const struct process *p)
{
    uint64_t bytes = (p->has_aspace ? p->table_bytes + PAGE_BYTES : 0) + (p->own_pages + p->cow_pages) * PAGE_BYTES;
    for (const struct region *r = region_above(p, 0); r;) {
        const uint64_t end = r->end;
        bytes += r->memory && r->flags ? smaller(r->memory->resident * PAGE_BYTES, end - r->start) : 0;
        r = region_next(r);
        if (sched_spend(REGION_EFFORT / 32)) {
            sched_breathe();
            r = region_above(p, end);
        }
    }
    return bytes;
}
