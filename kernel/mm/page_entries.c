/* What the page tables of a process hold. An entry is one of three things:
 *   - A view of a Memory's page, or of the zero page. It can be dropped at any time, and returns at the next fault.
 *   - PAGE_OWN: a private page. The entry is its only record, and the process pays for it.
 *   - PAGE_COW: a private page that PROCESS_CLONE gave to several processes. It is never writable. Their common Budget
 *     `cow_payer` pays for it once, so every limit above them counts each physical page exactly once.
 * Pages may be freed before the flush, because nobody can allocate them until the kernel lock is released.
 *
 * In a writable region of zeros, a block becomes a huge page when all its pages have been stored to, or when a run of
 * stores enters it from a huge page. So sparse use takes no more memory than with small pages. A huge page is charged
 * as its small pages and their table are. It is never executable, because some processors fail when the size of a page
 * of code changes, and it is never PAGE_SAVED.
 *
 * Whenever the kernel lock is dropped, own_pages and cow_pages count the entries of their kinds, and no CPU has a
 * translation to a freed page. Only vm_user_fault() drops it here. Functions for ranges return, and their callers do.
 *
 * A huge page keeps its page table in reserve, so splitting it cannot fail. Memory is not compacted: without a free
 * block, pages stay small. If a limit lies between parent and child, as when a server forks, they share no page. */
#include <abi/page_policy.h>
#include <base/mem.h>
#include <kernel/debug.h>
#include <kernel/lock.h>
#include <kernel/mm.h>
#include <kernel/sched.h>
#include <kernel/topology.h>

#include "vm_local.h"

#define AROUND_PAGES     16u              /* resident pages of a file that one fault maps */
#define AROUND_CODE      256u             /* those of a program in the boot bundle, whose start touches most windows */
#define AHEAD_ROOM_BYTES (32ull << 20)    /* that all limits must leave for a huge page that may stay partly unused */
#define GATHER_FAULTS    (HUGE_PAGES / 2) /* that pay for one copy, so that freeing and touching one page stays cheap */
#define COPY_EFFORT      300u
#define FREE_EFFORT      60u

/* The flags of an entry of `r` that is of `kind` (PAGE_OWN, PAGE_COW or 0). */
static uint32_t entry_flags(const struct region *r, uint32_t kind, bool writable)
{
    if (!r->flags)
        return kind;
    return kind | PAGE_READ | (r->memory ? r->memory->page_flags : 0) | (r->flags & VM_EXEC ? PAGE_EXEC : 0) |
           (writable && (r->flags & VM_WRITE) ? PAGE_WRITE : 0);
}

static err_t make_tables(struct process *p, uint64_t page)
{
    uint64_t bytes = arch_aspace_tables_needed(&p->aspace, page) * PAGE_BYTES;
    if (bytes && object_charge(&p->object, bytes) != E_OK)
        return E_NO_MEMORY;
    if (bytes && arch_aspace_map(&p->aspace, page, 0, 0) != E_OK) {
        object_uncharge(&p->object, bytes);
        return E_NO_MEMORY;
    }
    p->table_bytes += bytes;
    return E_OK;
}

/* After a visit that may have freed tables. */
static void uncharge_tables(struct process *p)
{
    const uint64_t bytes = (uint64_t)(p->aspace.table_pages - arch_aspace_root_pages()) * PAGE_BYTES;
    if (bytes != p->table_bytes)
        object_uncharge(&p->object, p->table_bytes - bytes);
    p->table_bytes = bytes;
}

static uint32_t pages_of(const struct page_entry *e)
{
    return e->flags & PAGE_HUGE ? HUGE_PAGES : 1;
}

/* ---- who pays for private pages ---- */

static void count_own(struct process *p, int64_t pages)
{
    p->own_pages += (uint64_t)pages;
    p->object.charged += (uint64_t)pages * PAGE_BYTES;
}

/* Passes the charge for `pages` from the process to its cow_payer, or back if negative. No limit lies between them. */
static void pass_charge(struct process *p, int64_t pages)
{
    count_own(p, -pages);
    p->cow_pages += (uint64_t)pages;
    p->cow_payer->cow_bytes += (uint64_t)pages * PAGE_BYTES;
    for (struct budget *b = p->object.budget; b != p->cow_payer; b = b->parent)
        b->used -= (uint64_t)pages * PAGE_BYTES;
}

/* A new private page with the contents of `phys`, charged to `p`; PAGE_NONE when out. */
static uint64_t own_copy(struct process *p, uint64_t phys)
{
    if (budget_charge(p->object.budget, PAGE_BYTES) != E_OK)
        return PAGE_NONE;
    uint64_t copy = phys == page_of_zeros ? page_alloc() : page_copy(phys);
    if (copy == PAGE_NONE)
        budget_uncharge(p->object.budget, PAGE_BYTES);
    else
        count_own(p, 1);
    return copy;
}

static bool visit_release(struct page_entry *e, void *process)
{
    struct process *p = process;
    const struct page_entry was = *e;
    e->flags = 0;
    if (!(was.flags & PAGE_PRIVATE))
        return true;
    uint32_t freed = !page_is_shared(was.phys);
    if (was.flags & PAGE_HUGE)
        sched_spend((freed = huge_release(was.phys)) % HUGE_PAGES * FREE_EFFORT);
    else
        page_release(was.phys);
    p->cow_pages -= pages_of(&was) - freed;
    if (freed && (was.flags & PAGE_COW))
        pass_charge(p, -(int64_t)freed);
    count_own(p, -(int64_t)freed);
    if (freed)
        budget_uncharge(p->object.budget, freed * PAGE_BYTES);
    return true;
}

static uint64_t release_range(struct process *p, uint64_t start, uint64_t end, uint32_t way)
{
    const bool in_use = !p->ending || p->live_threads; /* otherwise nothing uses its page tables again */
    if (!in_use && !p->own_pages && !p->cow_pages)
        return end;
    end =
        arch_aspace_visit(&p->aspace, start, end, in_use ? way : (way & VISIT_PACED) | VISIT_PRIVATE, visit_release, p);
    if (in_use)
        arch_aspace_flush(&p->aspace, start, end - start);
    uncharge_tables(p);
    return end;
}

/* ---- faults ---- */

static uint64_t index_of(const struct region *r, uint64_t page)
{
    return (r->offset + (page - r->start)) / PAGE_BYTES;
}

static err_t find_view(const struct region *r, uint64_t page, bool stores, uint64_t *phys_out)
{
    struct memory *m = r->memory;
    *phys_out = page_of_zeros;
    if (!m)
        return E_OK;
    if (index_of(r, page) - m->hole_first < m->hole_pages)
        return E_BAD_POINTER;
    if (cache_misses(m, index_of(r, page), stores)) {
        thread_current()->missed_page = r->process == process_current() ? page : 0;
        thread_current()->missed_store = stores;
        return E_RANGE;
    }
    err_t err = memory_frame(m, index_of(r, page), phys_out);
    if (!(m->flags & MEMORY_FILE))
        return err;
    if (err == E_OK && stores)
        memory_mark_dirty(m, index_of(r, page));
    return err == E_OK ? E_OK : E_RANGE; /* a full file system is no reason to end another program */
}

static void map_around(const struct region *r, uint64_t page)
{
    const struct memory *m = r->memory;
    if (!m || !(m->borrowed ? !m->page_flags : m->flags & MEMORY_SHARED))
        return;
    const uint64_t window = (m->borrowed && (r->flags & VM_EXEC) ? AROUND_CODE : AROUND_PAGES) * PAGE_BYTES;
    const uint64_t end = smaller((page & -window) + window, r->end);
    ASSERT(!m->borrowed || index_of(r, end) <= m->pages);
    for (uint64_t at = larger(page & -window, r->start); at < end; at += AROUND_PAGES * PAGE_BYTES) {
        uint64_t frames[AROUND_PAGES];
        const uint64_t first = index_of(r, at), count = smaller(AROUND_PAGES, (end - at) / PAGE_BYTES);
        for (uint64_t i = 0; i < count; i++)
            frames[i] = m->borrowed ? m->base + (first + i) * PAGE_BYTES : memory_resident_frame(m, first + i);
        arch_aspace_fill(&r->process->aspace, at, frames, count, entry_flags(r, 0, false));
    }
}

static err_t make_own(struct process *p, struct page_entry *e)
{
    if ((e->flags & PAGE_COW) && !page_is_shared(e->phys)) {
        pass_charge(p, -1);
        return E_OK;
    }
    uint64_t copy = own_copy(p, e->phys);
    if (copy == PAGE_NONE)
        return E_NO_MEMORY;
    if (e->flags) /* no thread may go on reading the old page once another can write the new one */
        release_range(p, e->address, e->address + PAGE_BYTES, 0);
    e->phys = copy;
    return E_OK;
}

static bool may_be_huge(const struct region *r, uint64_t block)
{
    return r->start <= block && block + HUGE_BYTES <= r->end && !r->memory && !(r->flags & VM_EXEC) &&
           !(r->borrowed && r->process->lender);
}

/* False: the page must be handled by itself, which splits the huge one. */
static bool fill_huge(struct region *r, const struct page_entry *e, bool write)
{
    const uint64_t block = e->address & -HUGE_BYTES, phys = e->phys & -HUGE_BYTES;
    const bool takes = write && (e->flags & PAGE_COW), is_own = write || (e->flags & PAGE_OWN);
    if (!may_be_huge(r, block) || (takes && huge_is_shared(phys)))
        return false;
    if (takes)
        pass_charge(r->process, -(int64_t)HUGE_PAGES);
    arch_aspace_map(&r->process->aspace, block, phys, entry_flags(r, is_own ? PAGE_OWN : PAGE_COW, is_own) | PAGE_HUGE);
    return true;
}

static bool find_lent(const struct region *r, uint64_t page, uint64_t *phys_out)
{
    if (!r->borrowed || !r->process->lender)
        return false;
    const struct page_entry lent = arch_aspace_lookup(&r->process->lender->aspace, page);
    *phys_out = lent.phys;
    return lent.flags & PAGE_PRIVATE;
}

static uint32_t flags_after_fault(const struct region *r, uint32_t kind, bool write)
{
    return entry_flags(r, kind, r->private ? kind == PAGE_OWN : write || !(r->memory->flags & MEMORY_FILE));
}

err_t entry_fill(struct region *r, uint64_t page, bool write)
{
    struct process *p = r->process;
    struct page_entry e = arch_aspace_lookup(&p->aspace, page);
    if ((e.flags & PAGE_HUGE) && fill_huge(r, &e, write))
        return E_OK;
    uint32_t kind = e.flags & PAGE_PRIVATE;
    const bool is_lent = !kind && find_lent(r, page, &e.phys);
    err_t err = E_OK;
    if (!e.flags)
        err = make_tables(p, page);
    if (err == E_OK && !kind && !is_lent)
        err = find_view(r, page, write && !r->private, &e.phys);
    if (err == E_OK && (write || is_lent) && r->private && kind != PAGE_OWN) {
        err = make_own(p, &e);
        kind = PAGE_OWN;
    }
    if (err != E_OK)
        return err;
    arch_aspace_map(&p->aspace, page, e.phys, flags_after_fault(r, kind, write));
    if (!write && !kind)
        map_around(r, page);
    return E_OK;
}

/* The NUMA nodes that the page policy prefers for a new page there. */
static uint32_t nodes_for(const struct region *r, uint64_t page)
{
    const uint64_t policy = r->policy || !thread_current()->ipc ? r->policy : *page_policy_of(thread_current()->ipc);
    uint32_t nodes = (uint32_t)policy;
    if (!nodes || !(policy & POLICY_INTERLEAVES))
        return nodes;
    for (uint64_t turn = page / HUGE_BYTES % (uint64_t)__builtin_popcount(nodes); turn; turn--)
        nodes &= nodes - 1;
    return nodes & -nodes;
}

/* ---- making huge pages ---- */

static bool may_become_huge(const struct region *r, uint64_t block)
{
    return !r->small && may_be_huge(r, block);
}

static bool is_ripe(const struct region *r, uint64_t page)
{
    return may_become_huge(r, page & -HUGE_BYTES) &&
           arch_aspace_block_is(&r->process->aspace, page, entry_flags(r, PAGE_OWN, true));
}

err_t entry_touch(struct region *r, uint64_t page, bool write)
{
    struct process *p = r->process;
    pages_preferred_nodes = nodes_for(r, page);
    const err_t err = entry_fill(r, page, write);
    if (err == E_OK && write)
        p->gather_credit++;
    const bool gathers = err == E_OK && write && p->gather_credit >= GATHER_FAULTS && is_ripe(r, page);
    const uint64_t phys = gathers ? page_alloc_huge() : PAGE_NONE;
    pages_preferred_nodes = 0;
    if (phys != PAGE_NONE) {
        arch_aspace_gather(&p->aspace, page & -HUGE_BYTES, phys, entry_flags(r, PAGE_OWN, true));
        p->gather_credit -= GATHER_FAULTS;
        sched_spend(EFFORT_MAX);
    }
    return err;
}

/* Whether `page` is the first of a block that follows a huge page. */
static bool continues_run(const struct region *r, uint64_t page)
{
    return page % HUGE_BYTES == 0 && page > r->start && may_become_huge(r, page) &&
           (arch_aspace_lookup(&r->process->aspace, page - PAGE_BYTES).flags & PAGE_HUGE);
}

/* The region of the block at `page`, if a store there should get a huge page at once. */
static struct region *region_ahead(struct process *p, uint64_t page)
{
    struct region *r = vm_region(p, page);
    const bool is_fit =
        r && (r->flags & VM_WRITE) && continues_run(r, page) && budget_has_room(p->object.budget, AHEAD_ROOM_BYTES);
    return is_fit && make_tables(p, page) == E_OK && arch_aspace_block_is(&p->aspace, page, 0) ? r : NULL;
}

/* The page is cleared without the kernel lock, so the second look decides. */
static bool fill_ahead(struct process *p, uint64_t block)
{
    const struct region *r = region_ahead(p, block);
    pages_preferred_nodes = r ? nodes_for(r, block) : 0;
    const uint64_t phys = r ? page_alloc_huge() : PAGE_NONE;
    pages_preferred_nodes = 0;
    if (phys == PAGE_NONE)
        return false;
    sched_step_out();
    for (uint64_t at = 0; at < HUGE_BYTES; at += PAGE_BYTES)
        memset(phys_to_virt(phys + at), 0, PAGE_BYTES);
    sched_step_in();
    ASSERT(p->has_aspace); /* this thread keeps it, even if the process has been killed meanwhile */
    r = region_ahead(p, block);
    if (!r || budget_charge(p->object.budget, HUGE_BYTES) != E_OK) {
        page_free_contiguous(phys, HUGE_PAGES);
        return false;
    }
    ASSERT(r->start <= block && block + HUGE_BYTES <= r->end);
    count_own(p, HUGE_PAGES);
    place_note_pages(thread_current(), HUGE_PAGES);
    arch_aspace_map(&p->aspace, block, phys, entry_flags(r, PAGE_OWN, true) | PAGE_HUGE);
    arch_aspace_flush(&p->aspace, block, PAGE_BYTES); /* for the table that it replaces */
    return true;
}

static uint32_t access_for(bool write, bool exec)
{
    if (exec)
        return VM_EXEC;
    return write ? VM_WRITE : VM_READ;
}

err_t vm_fault(uint64_t address, bool write, bool exec)
{
    struct process *p = thread_current() ? thread_current()->process : NULL;
    struct region *r = p ? vm_region(p, address) : NULL;
    if (!r || !(r->flags & access_for(write, exec)))
        return E_BAD_POINTER;
    budget_exhausted = &root_budget; /* if it is the machine that has no page */
    const uint64_t free_before = pages_free();
    const err_t err = entry_touch(r, address & ~(PAGE_BYTES - 1), write);
    if (pages_free() < free_before)
        place_note_pages(thread_current(), 1);
    return err;
}

uint64_t vm_readable_frame(struct process *p, uint64_t page)
{
    struct region *r = p->ending || !p->started ? NULL : vm_region(p, page);
    if (!r || !(r->flags & VM_READ) || (r->memory && r->memory->page_flags)) /* a device */
        return PAGE_NONE;
    if (!arch_aspace_lookup(&p->aspace, page).flags && entry_fill(r, page, false) != E_OK)
        return PAGE_NONE;
    return arch_aspace_lookup(&p->aspace, page).phys;
}

/* ---- faults of user code, which a sharer of the kernel lock tries first ---- */

/* What find_view() would give, or PAGE_NONE if it would have to change the Memory. */
static uint64_t ready_view(const struct region *r, uint64_t page, bool stores)
{
    const struct memory *m = r->memory;
    if (!m)
        return page_of_zeros;
    if (m->hole_pages || (stores && (m->flags & MEMORY_FILE)))
        return PAGE_NONE;
    const uint64_t phys = memory_resident_frame(m, index_of(r, page));
    return phys != PAGE_NONE && memory_is_paged(m) && page_is_shared(phys) ? PAGE_NONE : phys;
}

static uint64_t copy_to_percpu_page(const struct process *p, uint64_t phys)
{
    const uint64_t copy = percpu_pages_next(p);
    if (copy == PAGE_NONE)
        return PAGE_NONE;
    if (phys == page_of_zeros)
        memset(phys_to_virt(copy), 0, PAGE_BYTES);
    else
        memcpy(phys_to_virt(copy), phys_to_virt(phys), PAGE_BYTES);
    return copy;
}

/* Fills an empty entry of an existing table. False: the holder of the lock has work to do. */
static bool fill_as_sharer(struct process *p, uint64_t page, bool write, bool exec)
{
    const struct region *r = vm_region(p, page);
    if (!r || !(r->flags & access_for(write, exec)) || (r->borrowed && p->lender) || !percpu_pages_serves(p) ||
        !arch_aspace_is_vacant(&p->aspace, page) || continues_run(r, page))
        return false;
    const bool is_own = write && r->private;
    const uint32_t nodes = is_own ? nodes_for(r, page) : 0;
    if (nodes && !(nodes >> topology.numa_node_of[cpu_this()->index] & 1)) /* this CPU's list has near pages */
        return false;
    uint64_t phys = ready_view(r, page, write && !r->private);
    if (phys != PAGE_NONE && is_own)
        phys = copy_to_percpu_page(p, phys);
    if (phys == PAGE_NONE)
        return false;
    if (!arch_aspace_fill(&p->aspace, page, &phys, 1, flags_after_fault(r, is_own ? PAGE_OWN : 0, write)))
        return true; /* another CPU was faster */
    percpu_pages_note_fault(p, is_own);
    if (is_own)
        place_note_pages(thread_current(), 1);
    if (!write)
        map_around(r, page);
    return !(is_own && is_ripe(r, page));
}

void faults_count(struct process *p, uint32_t faults, uint32_t unpaid_pages)
{
    if (unpaid_pages) {
        const err_t err = budget_charge(p->object.budget, unpaid_pages * PAGE_BYTES);
        ASSERT(err == E_OK);
        count_own(p, unpaid_pages);
        p->gather_credit += unpaid_pages;
    }
    p->page_faults += faults;
    p->peak_pages = larger(p->peak_pages, p->own_pages + p->cow_pages);
}

err_t vm_user_fault(uint64_t address, bool write, bool exec)
{
    struct process *p = thread_current()->process;
    const uint64_t page = address & -PAGE_BYTES;
    if (kernel_is_shared() && fill_as_sharer(p, page, write, exec))
        return E_OK;
    kernel_upgrade();
    err_t err = E_OK;
    if (!write || page % HUGE_BYTES != 0 || !fill_ahead(p, page))
        err = vm_fault(address, write, exec);
    if (err != E_OK)
        return err == E_RANGE && pager_await() ? E_OK : err;
    faults_count(p, 1, 0);
    percpu_pages_refill();
    return E_OK;
}

/* ---- ranges ---- */

struct walk {
    struct region *to;
    struct process *from; /* when inheriting */
    uint64_t distance;    /* when moving */
    err_t err;
};

/* How to visit pages that will belong to `r`. */
static uint32_t way_for(const struct region *r)
{
    return VISIT_PACED | (r->flags & VM_EXEC ? VISIT_SMALL : 0);
}

/* The flags that such a page gets there. */
static uint32_t flags_in(const struct region *r, uint32_t flags)
{
    return entry_flags(r, flags & PAGE_PRIVATE, flags & (PAGE_OWN | PAGE_WRITE)) | (flags & PAGE_HUGE);
}

uint64_t entries_release(struct process *p, uint64_t start, uint64_t end)
{
    return release_range(p, start, end, VISIT_PACED | VISIT_PRUNE);
}

void entries_release_all(struct process *p, uint64_t start, uint64_t end)
{
    release_range(p, start, end, 0);
}

static bool visit_protect(struct page_entry *e, void *region)
{
    e->flags = flags_in(region, e->flags);
    return true;
}

uint64_t entries_protect(struct region *r, uint64_t start, uint64_t end)
{
    ASSERT(r->start <= start && end <= r->end);
    end = arch_aspace_visit(&r->process->aspace, start, end, way_for(r), visit_protect, r);
    arch_aspace_flush(&r->process->aspace, start, end - start);
    return end;
}

static bool visit_prepare_move(struct page_entry *e, void *context)
{
    struct walk *w = context;
    return (w->err = make_tables(w->to->process, e->address + w->distance)) == E_OK;
}

/* The place is occupied only if another thread has touched it during the move. */
static bool visit_move(struct page_entry *e, void *context)
{
    struct walk *w = context;
    struct process *p = w->to->process;
    const uint64_t to = e->address + w->distance;
    const bool is_occupied =
        e->flags & PAGE_HUGE ? !arch_aspace_block_is(&p->aspace, to, 0) : arch_aspace_lookup(&p->aspace, to).flags;
    if (is_occupied)
        entries_release_all(p, to, to + pages_of(e) * PAGE_BYTES);
    if (!visit_prepare_move(e, w))
        return false;
    arch_aspace_map(&p->aspace, to, e->phys, flags_in(w->to, e->flags));
    e->flags = 0;
    return true;
}

err_t entries_move(struct region *to, uint64_t *at, uint64_t end, uint64_t distance, bool prepare)
{
    struct process *p = to->process;
    struct walk w = {.to = to, .distance = distance};
    const uint32_t way = way_for(to) | VISIT_PRIVATE | (distance % HUGE_BYTES ? VISIT_SMALL : 0);
    const uint64_t start = *at;
    ASSERT(to->private && to->start <= start + distance && end + distance <= to->end);
    *at = arch_aspace_visit(&p->aspace, start, end, way, prepare ? visit_prepare_move : visit_move, &w);
    if (!prepare)
        arch_aspace_flush(&p->aspace, start, *at - start);
    uncharge_tables(p);
    return w.err;
}

static bool visit_inherit(struct page_entry *e, void *context)
{
    struct walk *w = context;
    struct process *child = w->to->process;
    struct page_entry given = {e->address, e->phys, PAGE_COW | (e->flags & PAGE_HUGE)};
    if (w->to->borrowed && (arch_aspace_lookup(&child->aspace, e->address).flags & PAGE_PRIVATE))
        return true;
    w->err = make_tables(child, e->address);
    if (w->err != E_OK)
        return false;
    if (child->cow_payer && (e->flags & PAGE_HUGE ? huge_share(e->phys) : page_share(e->phys))) {
        if (e->flags & PAGE_OWN)
            pass_charge(w->from, pages_of(e));
        e->flags = (e->flags & ~(uint32_t)(PAGE_OWN | PAGE_WRITE)) | PAGE_COW;
        child->cow_pages += pages_of(e);
    } else {
        given.phys = e->flags & PAGE_HUGE ? PAGE_NONE : own_copy(child, e->phys);
        given.flags = PAGE_OWN;
        sched_spend(COPY_EFFORT);
    }
    if (given.phys == PAGE_NONE)
        w->err = E_NO_MEMORY;
    else
        arch_aspace_map(&child->aspace, e->address, given.phys, flags_in(w->to, given.flags));
    return w->err == E_OK;
}

err_t entries_inherit(struct region *r, struct process *from, uint64_t *at)
{
    struct walk w = {.to = r, .from = from};
    ASSERT(r->private && r->start <= *at);
    const bool singly = r->borrowed || !r->process->cow_payer;
    *at = arch_aspace_visit(&from->aspace, *at, r->end, way_for(r) | VISIT_PRIVATE | (singly ? VISIT_SMALL : 0),
                            visit_inherit, &w);
    return w.err;
}
