/* Regions of an address space: which addresses show which part of which Memory. Pages appear at the first touch. */
#include <kernel/debug.h>
#include <kernel/mm.h>
#include <kernel/sched.h>

#include "vm_local.h"

#define PIECE_PAGES 512u /* freed or committed in one hold of the lock */
#define PIECE_BYTES (PIECE_PAGES * PAGE_BYTES)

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
    err_t err = object_charge(&like->process->object, sizeof(struct region));
    if (err != E_OK)
        return err;
    *out = kalloc(sizeof(struct region));
    if (!*out) {
        object_uncharge(&like->process->object, sizeof(struct region));
        return E_NO_MEMORY;
    }
    **out = *like;
    return E_OK;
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
    object_uncharge(&r->process->object, sizeof(*r));
    kfree(r, sizeof(*r));
    if (m)
        object_put(&m->object);
}

void region_drop(struct region *r)
{
    entries_release(r->process, r->start, r->end, UINT64_MAX);
    region_free(r);
}

static void region_place(struct region *r, uint64_t start, uint64_t end)
{
    region_remove(r);
    r->start = start;
    r->end = end;
    region_insert(r);
}

/* ---- splitting and joining ---- */

/* Makes `at` a boundary if it lies inside the region. */
static err_t split(struct process *p, uint64_t at)
{
    struct region *r = vm_region(p, at), *upper;
    if (!r || r->start == at)
        return E_OK;
    err_t err = region_new(r, &upper);
    if (err != E_OK)
        return err;
    upper->start = at;
    upper->offset = r->offset + (at - r->start);
    region_place(r, r->start, at);
    link_region(upper);
    return E_OK;
}

/* Removes the boundary at `at` if the region above continues the one below. */
static void join(struct process *p, uint64_t at)
{
    struct region *r = vm_region(p, at - 1), *upper = r && r->end == at ? region_next(r) : NULL;
    if (!upper || upper->start != at || upper->memory != r->memory || upper->flags != r->flags ||
        upper->allowed != r->allowed || upper->private != r->private ||
        (r->memory && upper->offset != r->offset + (at - r->start)))
        return;
    uint64_t end = upper->end;
    region_free(upper);
    region_place(r, r->start, end);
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

void memory_hide(struct memory *m, uint64_t first, uint64_t pages)
{
    list_for_each(node, &m->regions)
    {
        struct region *r = container_of(node, struct region, memory_node);
        uint64_t low = larger(first * PAGE_BYTES, r->offset);
        uint64_t high = smaller((first + pages) * PAGE_BYTES, r->offset + (r->end - r->start));
        if (low >= high)
            continue;
        arch_aspace_unmap(&r->process->aspace, r->start + (low - r->offset), high - low);
        arch_aspace_flush(&r->process->aspace, r->start + (low - r->offset), high - low);
    }
}

/* Unmaps the range in one hold of the lock. */
static err_t unmap_piece(struct process *p, uint64_t start, uint64_t end)
{
    err_t err = split_both(p, start, end);
    for (struct region *r; err == E_OK && overlaps(r = region_above(p, start), end);) {
        if ((r->allowed & VM_WRITE) && owns_memory(r) && !r->memory->object.handles)
            memory_discard(r->memory, r->offset / PAGE_BYTES, (r->end - r->start) / PAGE_BYTES);
        region_drop(r);
    }
    return err;
}

/* The end of the next piece of work on [start, end) of `r`. Private pages up to there are freed. */
static uint64_t release_piece(struct region *r, uint64_t start, uint64_t end)
{
    if (r->private && r->process->own_pages + r->process->cow_pages > PIECE_PAGES)
        return entries_release(r->process, start, end, PIECE_PAGES);
    return owns_memory(r) ? smaller(end, start + PIECE_BYTES) : end;
}

err_t vm_unmap(struct process *p, uint64_t address, uint64_t bytes)
{
    if (!range_ok(address, bytes))
        return E_INVALID;
    uint64_t end = address + bytes;
    if (range_free(p, address, end))
        return E_NOT_FOUND;
    err_t err = split_both(p, address, end);
    for (struct region *r; err == E_OK && overlaps(r = region_above(p, address), end);) {
        uint64_t start = larger(r->start, address);
        address = release_piece(r, start, smaller(r->end, end));
        err = unmap_piece(p, start, address);
        if (address == end)
            break;
        sched_breathe();
        if (p->ending)
            return E_GONE;
    }
    return err;
}

void vm_unmap_pinned(struct process *p, uint64_t address)
{
    struct region *r = address ? region_above(p, address) : NULL;
    if (r && r->start == address && r->pinned)
        region_drop(r);
}

bool vm_drain(struct process *p, uint32_t limit)
{
    while (limit-- > 0 && !list_empty(&p->regions)) {
        struct region *r = region_of(p->regions.next);
        uint64_t reached = r->private ? entries_release(p, r->start, r->end, PIECE_PAGES) : r->end;
        if (reached < r->end) {
            region_place(r, reached, r->end);
            break;
        }
        region_free(r);
    }
    return !list_empty(&p->regions);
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

static err_t map_place(struct process *p, uint64_t *address, uint64_t bytes, uint32_t flags)
{
    if (*address && range_free(p, *address, *address + bytes))
        return E_OK;
    if (flags & VM_REPLACE)
        return split_both(p, *address, *address + bytes);
    if (flags & VM_FIXED)
        return E_EXISTS;
    *address = region_room(p, bytes);
    return *address ? E_OK : E_FULL;
}

err_t vm_map_allowing(struct process *p, struct memory *m, uint64_t offset, uint64_t bytes, uint64_t address,
                      uint32_t flags, uint8_t allowed, uint64_t *address_out)
{
    struct region *r, like = {.process = p,
                              .memory = m,
                              .start = address,
                              .offset = offset,
                              .flags = flags & VM_ACCESS,
                              .allowed = allowed,
                              .private = flags & VM_PRIVATE};
    err_t err = map_decode(&like, bytes, flags);
    if (err == E_OK)
        err = map_place(p, &like.start, bytes, flags);
    like.end = like.start + bytes;
    if (err == E_OK)
        err = region_new(&like, &r);
    if (err != E_OK)
        return err;
    if (flags & VM_REPLACE)
        unmap_piece(p, like.start, like.end); /* it is split already, so this cannot fail */
    link_region(r);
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

err_t vm_remap(struct process *p, uint64_t address, uint64_t bytes, uint64_t new_bytes, uint64_t *to)
{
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
        region_place(r, r->start, address + new_bytes);
        *to = address;
        return E_OK;
    }
    if (*to == REMAP_IN_PLACE || (!fixed && !(*to = region_room(p, new_bytes))))
        return E_FULL;
    err_t err = split_both(p, address, address + bytes);
    if (err == E_OK)
        err = unmap_piece(p, *to, *to + new_bytes);
    if (err == E_OK)
        err = entries_move(r = vm_region(p, address), *to);
    if (err == E_OK)
        region_place(r, *to, *to + new_bytes);
    return err;
}

/* ---- fork and exec ---- */

err_t vm_copy_region(struct process *p, struct region *from, struct memory *m)
{
    struct region *r, like = *from;
    like.process = p;
    like.memory = m;
    err_t err = region_new(&like, &r);
    if (err != E_OK)
        return err;
    link_region(r);
    return r->private ? entries_inherit(from, p) : E_OK;
}

static void move_region(struct region *r, struct process *to)
{
    region_remove(r);
    r->process->object.charged -= sizeof(*r);
    to->object.charged += sizeof(*r);
    r->process = to;
    region_insert(r);
}

err_t vm_replace(struct process *p, struct process *image)
{
    list_for_each(node, &p->regions)
    {
        if (region_of(node)->pinned && !range_free(image, region_of(node)->start, region_of(node)->end))
            return E_EXISTS;
    }
    list_for_each_safe(old, &p->regions)
    {
        if (!region_of(old)->pinned)
            region_drop(region_of(old));
    }
    while (!list_empty(&image->regions))
        move_region(region_of(image->regions.next), p);
    p->maps_shared = image->maps_shared;
    return E_OK;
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

static void protect_region(struct region *r, uint32_t flags)
{
    bool wrote = writes_memory(r);
    r->flags = flags;
    if (r->memory)
        r->memory->writable_regions += (uint32_t)(writes_memory(r) - wrote);
    entries_protect(r);
}

err_t vm_protect(struct process *p, uint64_t address, uint64_t bytes, uint32_t flags)
{
    if (!range_ok(address, bytes) || (flags & ~(uint32_t)(VM_ACCESS | VM_WRITE_EXEC)))
        return E_INVALID;
    uint64_t end = address + bytes;
    err_t err = protect_decode(p, address, end, flags);
    if (err == E_OK)
        err = split_both(p, address, end);
    if (err != E_OK)
        return err;
    for (struct region *r; address < end && overlaps(r = region_above(p, address), end);) {
        address = r->end;
        protect_region(r, flags & VM_ACCESS);
        join(p, r->start);
    }
    join(p, end);
    return E_OK;
}

/* ---- pages ---- */

static err_t commit(struct region *r, uint64_t start, uint64_t end)
{
    bool write = r->private && (r->flags & VM_WRITE);
    if (!write && !(r->memory && memory_is_paged(r->memory)))
        return E_OK;
    for (uint64_t page = start; page < end; page += PAGE_BYTES) {
        if (arch_aspace_lookup(&r->process->aspace, page).flags & (write ? PAGE_OWN : PAGE_READ))
            continue;
        if (((r->private || r->memory->by_use) && !budget_reserve_intact(PAGE_BYTES)) ||
            entry_fill(r, page, write) != E_OK)
            return E_NO_MEMORY;
    }
    return E_OK;
}

/* Returns how far it got. */
static uint64_t discard(struct region *r, uint64_t start, uint64_t end)
{
    if (r->private)
        return entries_release(r->process, start, end, PIECE_PAGES);
    if (!((r->flags | r->allowed) & VM_WRITE) || !owns_memory(r))
        return end;
    end = smaller(end, start + PIECE_BYTES);
    memory_discard(r->memory, (r->offset + (start - r->start)) / PAGE_BYTES, (end - start) / PAGE_BYTES);
    return end;
}

err_t vm_pages(struct process *p, uint64_t address, uint64_t bytes, uint64_t action)
{
    if (!range_ok(address, bytes) || action < PAGES_COMMIT || action > PAGES_WRITABLE)
        return E_INVALID;
    for (uint64_t end = address + bytes; !p->ending; sched_breathe()) {
        struct region *r = vm_region(p, address);
        if (!r || (action >= PAGES_READABLE && !(r->flags & (action == PAGES_WRITABLE ? VM_WRITE : VM_READ))))
            return r ? E_NO_RIGHT : E_NOT_FOUND;
        uint64_t stop = smaller(r->end, end);
        err_t err = E_OK;
        if (action == PAGES_DISCARD && !r->pinned)
            stop = discard(r, address, stop);
        else if (action == PAGES_COMMIT && !r->pinned && r->flags)
            err = commit(r, address, stop = smaller(stop, address + PIECE_BYTES));
        if (err != E_OK || stop == end)
            return err;
        address = stop;
    }
    return E_GONE;
}

uint64_t vm_resident_bytes(const struct process *p)
{
    uint64_t bytes = (p->has_aspace ? p->table_bytes + PAGE_BYTES : 0) + (p->own_pages + p->cow_pages) * PAGE_BYTES;
    list_for_each(node, &p->regions)
    {
        const struct region *r = region_of(node);
        bytes += r->memory && r->flags ? smaller(r->memory->resident * PAGE_BYTES, r->end - r->start) : 0;
    }
    return bytes;
}
