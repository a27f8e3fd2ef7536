/* Copies between a Memory and the current process. A run of resident pages is copied without the kernel lock:
 *
 * - The process's side is reached through its page tables. Interrupts stay off, so a flush waits for the copy. A fault
 *   ends the run, and its rest is copied under the lock.
 * - The Memory counts the copies under way. Whoever frees or shares a frame, seals the Memory or ends a call that has
 *   lent it calls memory_await_copies() first. A copy ends without the lock, so that wait is short.
 *
 * New pages of a file or a cache are filled without the lock too, and enter their slots afterwards. Nobody can wait for
 * that. So a write drops its pages if memory_await_copies() was called meanwhile. */
#include <kernel/lock.h>
#include <kernel/mm.h>

#include "vm_local.h"

#define RUN_LEAST_PAGES 3u /* fewer do not pay for taking the lock again */

/* Reading a hole of a file allocates nothing. */
static bool find_frame(struct memory *m, uint64_t index, bool reads, uint64_t *frame_out)
{
    *frame_out = page_of_zeros;
    const bool has_holes = (m->flags & MEMORY_FILE) && !m->pager && !m->object.dead;
    return (reads && has_holes && memory_resident_frame(m, index) == PAGE_NONE) ||
           memory_frame(m, index, frame_out) == E_OK;
}

static uint64_t find_run(struct memory *m, uint64_t first, uint64_t *frames, uint64_t pages, bool reads)
{
    uint64_t run = memory_own_frames(m, first, frames, pages);
    while (run < pages && (m->flags & MEMORY_FILE) && find_frame(m, first + run, reads, &frames[run]))
        run++;
    return run;
}

static err_t copy_user_piece(struct memory *m, uint64_t offset, uint64_t user, uint64_t n, bool to_user)
{
    uint64_t frame;
    if (cache_misses(m, offset / PAGE_BYTES, false))
        return E_NOT_FOUND;
    if (!find_frame(m, offset / PAGE_BYTES, to_user, &frame))
        return m->object.dead ? E_GONE : E_NO_MEMORY;
    void *page = phys_to_virt(frame + offset % PAGE_BYTES);
    frame_in_copy = frame; /* a fault on the other side allocates */
    err_t err;
    if (to_user)
        err = copy_to_user(user, page, n);
    else
        err = copy_from_user(page, user, n);
    frame_in_copy = PAGE_NONE;
    return err;
}

static uint64_t piece_bytes(const struct memory_copy *copy)
{
    return smaller(copy->bytes - copy->done, PAGE_BYTES - (copy->offset + copy->done) % PAGE_BYTES);
}

static void copy_frames(struct memory_copy *copy, const uint64_t *frames, uint64_t count)
{
    for (uint64_t i = 0; i < count && !copy->has_faulted; i++) {
        void *at = phys_to_virt(frames[i] + (copy->offset + copy->done) % PAGE_BYTES);
        const uint64_t user = copy->user + copy->done, n = piece_bytes(copy);
        copy->has_faulted = (copy->to_user ? copy_to_user(user, at, n) : copy_from_user(at, user, n)) != E_OK;
        copy->done += copy->has_faulted ? 0 : n;
    }
}

/* Returns without the kernel lock. */
static void copy_run(struct memory *m, struct memory_copy *copy, const uint64_t *frames, uint64_t count)
{
    ASSERT(count <= STEP_PAGES);
    __atomic_fetch_add(&m->copies, 1, __ATOMIC_RELAXED);
    kernel_unlock();
    copy_frames(copy, frames, count);
    __atomic_fetch_sub(&m->copies, 1, __ATOMIC_RELEASE);
}

void frames_keep(struct new_frames *frames, uint64_t count)
{
    while (frames->count > count)
        page_free(frames->at[--frames->count]);
}

static void frames_allocate(struct new_frames *frames, uint64_t most)
{
    struct free_batch batch;
    frames->count = 0;
    if (most >= RUN_LEAST_PAGES && page_alloc_batch(&batch)) {
        for (; frames->count < most && batch.bits; batch.bits &= batch.bits - 1)
            frames->at[frames->count++] = (batch.word * 64 + (uint64_t)__builtin_ctzll(batch.bits)) * PAGE_BYTES;
        page_free_batch(&batch);
    }
    for (; frames->count < most; frames->count++) {
        frames->at[frames->count] = page_alloc_dirty();
        if (frames->at[frames->count] == PAGE_NONE)
            break;
    }
}

/* Fills frames from number `filled` on, until a fault. Returns how many are full. */
static uint64_t fill(const struct new_frames *frames, uint64_t filled, uint64_t end, uint64_t from, uint64_t bytes)
{
    for (; filled < end; filled++) {
        uint8_t *page = phys_to_virt(frames->at[filled]);
        const uint64_t n = smaller(bytes - filled * PAGE_BYTES, PAGE_BYTES);
        if (copy_from_user(page, from + filled * PAGE_BYTES, n) != E_OK)
            break;
        if (n < PAGE_BYTES)
            __builtin_memset(page + n, 0, PAGE_BYTES - n);
    }
    return filled;
}

/* Only a holder of the lock can bring in a page of the source, so it copies the few after a fault. */
err_t frames_fill(struct new_frames *frames, uint64_t from, uint64_t bytes)
{
    uint64_t filled = 0;
    frames_allocate(frames, smaller((bytes + PAGE_BYTES - 1) / PAGE_BYTES, STEP_PAGES));
    if (!frames->count)
        return E_NO_MEMORY;
    if (frames->count >= RUN_LEAST_PAGES) {
        kernel_unlock();
        filled = fill(frames, 0, frames->count, from, bytes);
        kernel_lock();
    }
    frames_keep(frames, fill(frames, filled, smaller(frames->count, filled + RUN_LEAST_PAGES), from, bytes));
    return frames->count ? E_OK : E_BAD_POINTER;
}

/* How many of the pages from `first` on are holes. It ends with the leaf. */
static uint64_t count_holes(const struct memory *m, uint64_t first, uint64_t limit)
{
    uint64_t end, count = 0;
    if (m->object.dead || first >= smaller(limit, m->pages))
        return 0;
    const uint64_t *slots = find_slot(m, first, &end);
    limit = smaller(smaller(limit, end), (first | (MEMORY_LEAF_PAGES - 1)) + 1);
    while (first + count < limit && !(slots && slots[count]))
        count++;
    return count;
}

/* Writes whole pages into holes of a file, below page `limit`. The copy takes the place of clearing them, and they are
 * charged together. False: it has done nothing, and has kept the lock. */
__attribute__((noinline)) static bool write_holes(struct memory *m, struct memory_copy *copy, uint64_t limit)
{
    const uint64_t at = copy->offset + copy->done, first = at / PAGE_BYTES, awaits = m->awaits;
    const bool applies = (m->flags & MEMORY_FILE) && !m->pager && at % PAGE_BYTES == 0;
    const uint64_t holes = applies ? count_holes(m, first, limit) : 0;
    struct new_frames frames;
    if (!holes)
        return false;
    (void)frames_fill(&frames, copy->user + copy->done, holes * PAGE_BYTES);
    frames_keep(&frames, m->awaits == awaits ? count_holes(m, first, first + frames.count) : 0);
    uint64_t *slots = frames.count ? frame_slot(m, first) : NULL;
    if (!slots || object_charge(&m->object, frames.count * PAGE_BYTES) != E_OK) {
        frames_keep(&frames, 0);
        copy->has_faulted = true; /* the next step finds the cause, page by page */
        return true;
    }
    for (uint64_t i = 0; i < frames.count; i++)
        slots[i] = frames.at[i] + SLOT_RESIDENT;
    ASSERT(m->awaits == awaits && first + frames.count <= limit);
    m->resident += frames.count;
    copy->done += frames.count * PAGE_BYTES;
    return true;
}

/* A sharer's copy has faulted. This takes the faults of its stores as user code would, and mostly as a sharer.
 * Replacing a view of zeros takes a flush, which only a holder can do. So the first drops all views that lie ahead. */
static void fault_ahead(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    const uint64_t end = smaller(USER_END, (address + bytes + PAGE_BYTES - 1) & -PAGE_BYTES);
    for (uint64_t page = address & -PAGE_BYTES; page < end; page += PAGE_BYTES) {
        if (arch_aspace_lookup(as, page).phys == page_of_zeros) {
            kernel_upgrade();
            arch_aspace_unmap(as, page, end - page);
            arch_aspace_flush(as, page, end - page);
        }
        if (!(arch_aspace_lookup(as, page).flags & PAGE_WRITE) && vm_user_fault(page, true, false) != E_OK)
            return;
        kernel_unlock();
        kernel_share();
    }
}

err_t memory_copy_step(struct memory *m, struct memory_copy *copy)
{
    if (m->page_flags)
        return E_NOT_SUPPORTED;
    const uint64_t first = (copy->offset + copy->done) / PAGE_BYTES;
    const uint64_t pages = smaller(STEP_PAGES, (copy->offset + copy->bytes + PAGE_BYTES - 1) / PAGE_BYTES - first);
    uint64_t frames[STEP_PAGES];
    if (kernel_is_shared()) {
        const uint64_t found = memory_own_frames(m, first, frames, pages);
        if (copy->bytes <= PAGE_BYTES) { /* its readers then write to no common cache line */
            copy_frames(copy, frames, found);
        } else {
            copy_run(m, copy, frames, found);
            kernel_share();
        }
        if (copy->has_faulted)
            fault_ahead(&process_current()->aspace, copy->user, smaller(copy->bytes, pages * PAGE_BYTES));
        return E_OK;
    }
    const uint64_t limit = smaller(first + pages, (copy->offset + copy->bytes) / PAGE_BYTES);
    if (!copy->to_user && !copy->has_faulted && write_holes(m, copy, limit))
        return E_OK;
    const uint64_t run =
        pages < RUN_LEAST_PAGES || copy->has_faulted ? 0 : find_run(m, first, frames, pages, copy->to_user);
    copy->has_faulted = false;
    if (run >= RUN_LEAST_PAGES) {
        copy_run(m, copy, frames, run);
        kernel_lock();
        return E_OK;
    }
    for (uint64_t i = 0; i < pages && copy->done < copy->bytes; i++) {
        const uint64_t n = piece_bytes(copy);
        const err_t err = copy_user_piece(m, copy->offset + copy->done, copy->user + copy->done, n, copy->to_user);
        if (err != E_OK)
            return err;
        copy->done += n;
    }
    return E_OK;
}
