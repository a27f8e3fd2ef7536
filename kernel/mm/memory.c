/* Memory: taken from the machine page by page as it is touched. A BUDGET_BY_USE Budget pays then; any other pays in
 * full when the Memory is made. */
#include <kernel/debug.h>
#include <kernel/device.h>
#include <kernel/init.h>
#include <kernel/memory.h>
#include <kernel/mm.h>
#include <kernel/sched.h>

#define EAGER_COPY_PAGES 64u /* up to here, copying at once is cheaper than the faults of copying on access */
#define SLOT_DIRTY       2u

struct list memory_deferred = LIST_INIT(memory_deferred); /* large Memory that is being freed */

static uint64_t leaves_for(uint64_t pages)
{
    return pages ? (pages + MEMORY_LEAF_PAGES - 1) / MEMORY_LEAF_PAGES : 1;
}

static uint64_t leaf_count(const struct memory *m)
{
    return leaves_for(m->pages);
}

static uint64_t frame_of(uint64_t slot)
{
    return slot & ~(PAGE_BYTES - 1);
}

static size_t leaf_bytes(const struct memory *m, uint64_t leaf)
{
    uint64_t rest = m->pages - leaf * MEMORY_LEAF_PAGES;
    return (rest < MEMORY_LEAF_PAGES && !(m->flags & MEMORY_FILE) ? rest : MEMORY_LEAF_PAGES) * sizeof(uint64_t);
}

/* What a Memory of so many pages costs beside its shell. */
static uint64_t memory_cost(const struct memory *m)
{
    if (m->borrowed)
        return 0;
    if (m->by_use)
        return leaf_count(m) * sizeof(uint64_t *);
    return m->pages * PAGE_BYTES + m->pages * sizeof(uint64_t) + leaf_count(m) * sizeof(uint64_t *);
}

static bool charge_use(struct memory *m, uint64_t bytes)
{
    return !m->by_use || object_charge(&m->object, bytes) == E_OK;
}

/* For an index that a program chose. */
static uint64_t **leaf_link(const struct memory *m, uint64_t index)
{
    return &m->leaves[arch_index_masked(index, m->pages) / MEMORY_LEAF_PAGES];
}

static uint64_t *frame_slot(struct memory *m, uint64_t index)
{
    uint64_t **leaf = leaf_link(m, index);
    if (!*leaf) {
        size_t bytes = leaf_bytes(m, index / MEMORY_LEAF_PAGES);
        uint64_t *slots = kalloc(bytes);
        if (!slots || !charge_use(m, bytes)) {
            kfree(slots, bytes);
            return NULL;
        }
        *leaf = slots;
    }
    return &(*leaf)[index % MEMORY_LEAF_PAGES];
}

/* Takes over `phys`, which may be PAGE_NONE. */
static bool frame_install(struct memory *m, uint64_t *slot, uint64_t phys)
{
    if (phys == PAGE_NONE)
        return false;
    if (!charge_use(m, PAGE_BYTES)) {
        page_release(phys);
        return false;
    }
    *slot = phys + 1;
    m->resident++;
    return true;
}

static void frame_release(struct memory *m, uint64_t *slot)
{
    if (!*slot)
        return;
    page_release(frame_of(*slot));
    m->dirty -= (*slot & SLOT_DIRTY) != 0;
    *slot = 0;
    m->resident--;
    if (m->by_use)
        object_uncharge(&m->object, PAGE_BYTES);
}

err_t memory_frame(struct memory *m, uint64_t index, uint64_t *phys_out)
{
    if (m->object.dead)
        return E_GONE;
    if (index >= m->pages) /* a MEMORY_FILE can shrink at any time */
        return E_RANGE;
    if (m->borrowed || (m->flags & MEMORY_DMA)) {
        *phys_out = m->base + index * PAGE_BYTES;
        return E_OK;
    }
    uint64_t *slot = frame_slot(m, index);
    if (!slot)
        return E_NO_MEMORY;
    if (*slot) {
        uint64_t own = page_unshare(frame_of(*slot));
        if (own == PAGE_NONE)
            return E_NO_MEMORY;
        *slot += own - frame_of(*slot);
    } else if (!frame_install(m, slot, page_alloc())) {
        return E_NO_MEMORY;
    }
    *phys_out = frame_of(*slot);
    return E_OK;
}

uint64_t memory_resident_frame(const struct memory *m, uint64_t index)
{
    if (index >= m->pages || m->object.dead)
        return PAGE_NONE;
    if (!memory_is_paged(m))
        return m->base + index * PAGE_BYTES;
    const uint64_t *leaf = *leaf_link(m, index);
    return leaf && leaf[index % MEMORY_LEAF_PAGES] ? frame_of(leaf[index % MEMORY_LEAF_PAGES]) : PAGE_NONE;
}

void *memory_page_address(struct memory *m, uint64_t index)
{
    uint64_t phys;
    return memory_frame(m, index, &phys) == E_OK ? phys_to_virt(phys) : NULL;
}

static err_t memory_furnish(struct memory *m)
{
    err_t err = object_charge(&m->object, memory_cost(m));
    if (err != E_OK)
        return err;
    if (m->flags & MEMORY_DMA) {
        m->base = page_alloc_contiguous(m->pages, 0);
        m->resident = m->pages;
        if (m->base != PAGE_NONE)
            return E_OK;
    } else {
        m->leaves = kalloc(leaf_count(m) * sizeof(uint64_t *));
        if (m->leaves)
            return E_OK;
    }
    object_uncharge(&m->object, memory_cost(m));
    return E_NO_MEMORY;
}

static err_t memory_shell(struct budget *b, uint64_t bytes, struct memory **out)
{
    if (bytes == 0 || bytes > MEMORY_PAGES_MAX * PAGE_BYTES)
        return E_RANGE;
    err_t err = object_create(b, OBJECT_MEMORY, sizeof(**out), out);
    if (err != E_OK)
        return err;
    struct memory *m = *out;
    list_init(&m->regions);
    list_init(&m->free_node);
    m->pages = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    return E_OK;
}

err_t memory_create(struct budget *b, uint64_t bytes, uint32_t flags, struct memory **out)
{
    bool file = flags == (MEMORY_FILE | MEMORY_SHARED) && (b->flags & BUDGET_BY_USE);
    if (!file && (flags & ~(uint32_t)(MEMORY_DMA | MEMORY_SHARED)))
        return E_INVALID;
    struct memory *m;
    err_t err = memory_shell(b, bytes, &m);
    if (err != E_OK)
        return err;
    m->flags = flags;
    m->by_use = (b->flags & BUDGET_BY_USE) && !(flags & MEMORY_DMA);
    err = memory_furnish(m);
    if (err != E_OK) {
        m->borrowed = true; /* owns nothing */
        object_put(&m->object);
        return err;
    }
    *out = m;
    return E_OK;
}

err_t memory_borrow(struct budget *b, uint64_t base, uint64_t bytes, uint32_t page_flags, struct memory **out)
{
    struct memory *m;
    err_t err = memory_shell(b, bytes, &m);
    if (err != E_OK)
        return err;
    m->borrowed = true;
    m->base = base;
    m->resident = m->pages;
    m->page_flags = (uint8_t)page_flags;
    *out = m;
    return E_OK;
}

err_t memory_seal(struct memory *m)
{
    if (m->flags & MEMORY_FILE) /* one writer could stop all others */
        return E_NOT_SUPPORTED;
    if (m->writable_regions)
        return E_BUSY;
    m->sealed = true;
    return E_OK;
}

void memory_discard(struct memory *m, uint64_t first, uint64_t pages)
{
    assert(memory_is_paged(m) && first + pages <= m->pages);
    memory_hide(m, first, pages);
    for (uint64_t index = first; index < first + pages && m->resident; index++) {
        uint64_t *leaf = m->leaves[index / MEMORY_LEAF_PAGES];
        if (leaf)
            frame_release(m, &leaf[index % MEMORY_LEAF_PAGES]);
    }
}

/* ---- copying ---- */

static bool clone_leaf(struct memory *to, const struct memory *from, uint64_t leaf, bool lazily)
{
    const uint64_t *slots = from->leaves[leaf];
    for (size_t i = leaf_bytes(from, leaf) / sizeof(uint64_t); to->resident < from->resident && i-- > 0;) {
        if (!slots[i])
            continue;
        uint64_t phys = slots[i] - 1, *slot = frame_slot(to, leaf * MEMORY_LEAF_PAGES + i);
        if (!slot || !frame_install(to, slot, lazily && page_share(phys) ? phys : page_copy(phys)))
            return false;
    }
    return true;
}

/* Both sides pay for a shared page, so that the later copy needs no further charge. */
err_t memory_clone(struct budget *b, struct memory *from, struct memory **out)
{
    struct memory *to;
    bool lazily = from->resident > EAGER_COPY_PAGES;
    err_t err = memory_create(b, from->pages * PAGE_BYTES, from->flags, &to);
    if (err != E_OK)
        return err;
    to->sealed = from->sealed;
    if (lazily)
        memory_hide(from, 0, from->pages);
    for (uint64_t leaf = 0; leaf < leaf_count(from); leaf++) {
        if (from->leaves[leaf] && !clone_leaf(to, from, leaf, lazily)) {
            object_put(&to->object);
            return E_NO_MEMORY;
        }
    }
    *out = to;
    return E_OK;
}

static err_t copy_kernel(struct memory *m, uint64_t offset, uint8_t *buffer, uint64_t bytes, bool write)
{
    if (m->page_flags)
        return E_NOT_SUPPORTED;
    while (bytes > 0) {
        uint64_t in_page = offset % PAGE_BYTES;
        uint64_t n = PAGE_BYTES - in_page < bytes ? PAGE_BYTES - in_page : bytes;
        uint8_t *page = memory_page_address(m, offset / PAGE_BYTES);
        if (!page)
            return E_NO_MEMORY;
        if (write)
            __builtin_memcpy(page + in_page, buffer, n);
        else
            __builtin_memcpy(buffer, page + in_page, n);
        offset += n, buffer += n, bytes -= n;
    }
    return E_OK;
}

err_t memory_read(struct memory *m, uint64_t offset, void *to, uint64_t bytes)
{
    return copy_kernel(m, offset, to, bytes, false);
}

err_t memory_write(struct memory *m, uint64_t offset, const void *from, uint64_t bytes)
{
    return copy_kernel(m, offset, (uint8_t *)from, bytes, true);
}

static err_t copy_user_piece(struct memory *m, uint64_t offset, uint64_t user, uint64_t n, bool to_user)
{
    bool hole = to_user && (m->flags & MEMORY_FILE) && !m->object.dead &&
                memory_resident_frame(m, offset / PAGE_BYTES) == PAGE_NONE;
    uint8_t *page = hole ? phys_to_virt(page_of_zeros) : memory_page_address(m, offset / PAGE_BYTES);
    if (!page)
        return m->object.dead ? E_GONE : E_NO_MEMORY;
    page += offset % PAGE_BYTES;
    return to_user ? copy_to_user(user, page, n) : copy_from_user(page, user, n);
}

err_t memory_copy_user(struct memory *m, uint64_t offset, uint64_t user, uint64_t bytes, bool to_user,
                       uint64_t *done_out)
{
    *done_out = 0;
    if (m->page_flags)
        return E_NOT_SUPPORTED;
    for (uint32_t pages = 1; *done_out < bytes; pages++) {
        uint64_t at = offset + *done_out, room = PAGE_BYTES - at % PAGE_BYTES;
        uint64_t n = bytes - *done_out < room ? bytes - *done_out : room;
        err_t err = copy_user_piece(m, at, user + *done_out, n, to_user);
        if (err != E_OK)
            return err;
        *done_out += n;
        if (*done_out == bytes)
            break; /* what happens from now on is after it */
        if (pages % 64 == 0)
            sched_breathe();
        if (thread_current()->pending & THREAD_DYING)
            return E_INTERRUPTED;
        if (m->sealed && !to_user) /* since we began: its readers rely on what it holds now */
            return E_NO_RIGHT;
    }
    return E_OK;
}

/* ---- files ---- */

void memory_mark_dirty(struct memory *m, uint64_t index)
{
    uint64_t *slot = frame_slot(m, index);
    m->dirty += !(*slot & SLOT_DIRTY);
    *slot |= SLOT_DIRTY;
}

uint64_t memory_take_dirty(struct memory *m, uint64_t first, uint64_t most_pages)
{
    uint64_t count = 0, index = first;
    for (; m->dirty && index < m->pages && count < most_pages; index++) {
        uint64_t *leaf = *leaf_link(m, index);
        if (leaf && (leaf[index % MEMORY_LEAF_PAGES] & SLOT_DIRTY)) {
            leaf[index % MEMORY_LEAF_PAGES] -= SLOT_DIRTY;
            m->dirty--;
            count++;
        } else if (count) {
            break;
        } else if (!leaf) {
            index |= MEMORY_LEAF_PAGES - 1;
        }
    }
    memory_hide(m, index - count, count); /* the next store faults */
    return count ? (index - count) << 32 | count : 0;
}

static void free_leaf(struct memory *m, uint64_t leaf)
{
    uint64_t *slots = m->leaves[leaf];
    if (!slots)
        return;
    size_t bytes = leaf_bytes(m, leaf);
    for (size_t i = bytes / sizeof(uint64_t); m->resident && i-- > 0;) /* from the top, where a stack has its pages */
        frame_release(m, &slots[i]);
    kfree(slots, bytes);
    m->leaves[leaf] = NULL;
    if (m->by_use)
        object_uncharge(&m->object, bytes);
}

err_t memory_resize(struct memory *m, uint64_t bytes)
{
    if (!(m->flags & MEMORY_FILE) || bytes > MEMORY_BYTES_MAX)
        return m->flags & MEMORY_FILE ? E_RANGE : E_NOT_SUPPORTED;
    uint64_t pages = (bytes + PAGE_BYTES - 1) / PAGE_BYTES, **leaves = m->leaves;
    size_t before = leaf_count(m) * sizeof(*leaves), after = leaves_for(pages) * sizeof(*leaves);
    if (after != before && !(leaves = kalloc(after)))
        return E_NO_MEMORY;
    if (after > before && !charge_use(m, after - before)) {
        kfree(leaves, after);
        return E_NO_MEMORY;
    }
    if (pages < m->pages)
        memory_discard(m, pages, m->pages - pages);
    for (uint64_t leaf = leaves_for(pages); leaf < leaf_count(m); leaf++)
        free_leaf(m, leaf);
    if (after != before) {
        __builtin_memcpy(leaves, m->leaves, after < before ? after : before);
        kfree(m->leaves, before);
        object_uncharge(&m->object, after < before ? before - after : 0);
    }
    m->leaves = leaves;
    m->pages = pages;
    return E_OK;
}

/* ---- the end ---- */

static void free_finish(struct memory *m)
{
    if (m->leaves)
        kfree(m->leaves, leaf_count(m) * sizeof(uint64_t *));
    m->leaves = NULL;
    m->resident = 0;
    object_uncharge(&m->object, m->object.charged - sizeof(*m));
    m->borrowed = true;
}

/* A device that was told where these pages are must not write there any more. */
static void quiet_dma(struct memory *m)
{
    if (m->dma_device && m->dma_device->epoch == m->dma_epoch)
        device_object_quiet(m->dma_device);
    m->dma_device = NULL;
}

static void memory_object_kill(struct object *o)
{
    struct memory *m = container_of(o, struct memory, object);
    while (!list_empty(&m->regions))
        region_drop(container_of(m->regions.next, struct region, memory_node));
    if (m->borrowed)
        return;
    if (m->flags & MEMORY_DMA) {
        quiet_dma(m);
        page_free_contiguous(m->base, m->pages);
        free_finish(m);
    } else if (m->resident <= MEMORY_LEAF_PAGES) {
        for (uint64_t leaf = 0; leaf < leaf_count(m); leaf++)
            free_leaf(m, leaf);
        free_finish(m);
    } else {
        object_get(o);
        list_append(&memory_deferred, &m->free_node);
    }
}

void memory_deferred_work(void)
{
    while (!list_empty(&memory_deferred)) {
        struct memory *m = container_of(memory_deferred.next, struct memory, free_node);
        uint64_t leaf = m->free_next;
        if (leaf < leaf_count(m)) {
            m->free_next++;
            free_leaf(m, leaf);
        } else {
            list_remove(&m->free_node);
            free_finish(m);
            object_put(&m->object);
        }
        sched_breathe();
    }
}

static void memory_object_free(struct object *o)
{
    object_shell_free(o, sizeof(struct memory));
}

static const struct object_type_ops memory_ops = {.kill = memory_object_kill, .free = memory_object_free};

static void memory_init(void)
{
    object_type_register(OBJECT_MEMORY, &memory_ops);
}
INIT_HOOK(INIT_OBJECTS, memory_init);
