/* Memory: taken from the machine page by page as it is touched. A BUDGET_BY_USE Budget pays then; any other pays in
 * full when the Memory is made.
 *
 * Its frames hang in a radix tree. A slot of a leaf (level 0) holds a frame and its SLOT_ marks; a slot of a higher
 * level holds the address of a node. The root exists from the start, and is no leaf. A node has only the slots that the
 * Memory needs, except below the root of a MEMORY_FILE, which can grow. */
#include <abi/setup.h>
#include <kernel/debug.h>
#include <kernel/device.h>
#include <kernel/init.h>
#include <kernel/lock.h>
#include <kernel/memory.h>
#include <kernel/mm.h>
#include <kernel/sched.h>

#include "vm_local.h"

#define EAGER_COPY_PAGES 64u /* up to here, copying at once is cheaper than the faults of copying on access */
#define LEVEL_BITS       9u
#define NODE_EFFORT      3000u /* of looking through a node */
#define AT_ONCE_NODES    8u    /* a Memory with more is freed in pieces */

struct list memory_deferred = LIST_INIT(memory_deferred); /* large Memory that is being freed */

/* The pages under one slot of that level. */
static uint64_t span(uint32_t level)
{
    return 1ull << LEVEL_BITS * level;
}

static uint64_t slots_for(uint64_t pages, uint32_t level)
{
    return (pages + span(level) - 1) >> LEVEL_BITS * level;
}

/* Of the node of that level which leads to page `index`. */
static size_t node_slots(const struct memory *m, uint32_t level, uint64_t index)
{
    if (level == m->height)
        return m->root_slots;
    if (m->flags & MEMORY_FILE)
        return MEMORY_LEAF_PAGES;
    return smaller(MEMORY_LEAF_PAGES, slots_for(m->pages - (index & -span(level + 1)), level));
}

/* What a new Memory costs beside its shell. */
static uint64_t memory_cost(const struct memory *m)
{
    if (m->by_use)
        return m->root_slots * sizeof(uint64_t);
    uint64_t bytes = m->pages * PAGE_BYTES;
    for (uint32_t level = 0; level <= m->height; level++)
        bytes += slots_for(m->pages, level) * sizeof(uint64_t);
    return bytes;
}

static bool charge_use(struct memory *m, uint64_t bytes)
{
    return !m->by_use || object_charge(&m->object, bytes) == E_OK;
}

static uint64_t *node_new(struct memory *m, size_t slots)
{
    uint64_t *node = kalloc(slots * sizeof *node);
    if (node && charge_use(m, slots * sizeof *node))
        return node;
    kfree(node, slots * sizeof *node);
    return NULL;
}

static void node_free(struct memory *m, uint64_t *node, size_t slots)
{
    kfree(node, slots * sizeof *node);
    if (m->by_use)
        object_uncharge(&m->object, slots * sizeof *node);
}

/* NULL if the page has no leaf. *end_out is the first page beyond that leaf, or beyond what is missing. */
uint64_t *find_slot(const struct memory *m, uint64_t index, uint64_t *end_out)
{
    uint64_t *node = m->root;
    uint32_t level = m->height;
    index = arch_index_masked(index, m->pages); /* a program chose it */
    while ((node = (uint64_t *)node[(index >> LEVEL_BITS * level) % MEMORY_LEAF_PAGES]) && level > 1)
        level--;
    *end_out = smaller(m->pages, (index | (span(level) - 1)) + 1);
    return node ? &node[index % MEMORY_LEAF_PAGES] : NULL;
}

/* The same, but it makes the nodes on the way. NULL without memory. */
uint64_t *frame_slot(struct memory *m, uint64_t index)
{
    uint64_t *node = m->root;
    index = arch_index_masked(index, m->pages);
    for (uint32_t level = m->height; node && level > 0; level--) {
        uint64_t *link = &node[(index >> LEVEL_BITS * level) % MEMORY_LEAF_PAGES];
        if (!*link)
            *link = (uint64_t)node_new(m, node_slots(m, level - 1, index));
        node = (uint64_t *)*link;
    }
    return node ? &node[index % MEMORY_LEAF_PAGES] : NULL;
}

/* The first page from `index` on whose slot has the mark, or m->pages. Breathes. */
static uint64_t next_marked(const struct memory *m, uint64_t index, uint64_t mark)
{
    for (uint64_t end; index < m->pages && !m->object.dead; index = end, sched_pace(NODE_EFFORT))
        for (const uint64_t *slot = find_slot(m, index, &end); slot && index < end; slot++, index++)
            if (*slot & mark)
                return index;
    return m->pages;
}

/* Takes over `phys`, which may be PAGE_NONE. */
bool frame_install(struct memory *m, uint64_t *slot, uint64_t phys)
{
    if (phys == PAGE_NONE)
        return false;
    if (!charge_use(m, PAGE_BYTES)) {
        page_release(phys);
        return false;
    }
    *slot = phys + SLOT_RESIDENT;
    m->resident++;
    return true;
}

void frame_release(struct memory *m, uint64_t *slot)
{
    if (!*slot)
        return;
    memory_await_copies(m);
    page_release(frame_of(*slot));
    m->dirty -= (*slot & SLOT_DIRTY) != 0;
    m->resident--;
    if (*slot & SLOT_CACHED)
        m->cached--, cached_pages--, pages_of_age[age_of(*slot)]--;
    else if (m->by_use)
        object_uncharge(&m->object, PAGE_BYTES);
    *slot = 0;
}

void leaf_free_if_empty(struct memory *m, uint64_t index)
{
    uint64_t *node = m->root, *link = NULL;
    for (uint32_t level = m->height; level > 0; level--, node = (uint64_t *)*link)
        link = &node[(index >> LEVEL_BITS * level) % MEMORY_LEAF_PAGES];
    for (size_t i = node_slots(m, 0, index); i > 0; i--)
        if (node[i - 1])
            return;
    assert(link);
    node_free(m, node, node_slots(m, 0, index));
    *link = 0;
}

/* The slot's frame, or PAGE_NONE. Sharers of the kernel lock may come here together, and all store the same value. */
static uint64_t frame_use(uint64_t *slot)
{
    const uint64_t was = peek(*slot);
    if ((was & (SLOT_CACHED | SLOT_USED)) == SLOT_CACHED)
        publish(*slot, was | SLOT_USED);
    return was ? frame_of(was) : PAGE_NONE;
}

err_t memory_frame(struct memory *m, uint64_t index, uint64_t *phys_out)
{
    if (m->object.dead)
        return E_GONE;
    if (index >= m->pages) /* a MEMORY_FILE can shrink at any time */
        return E_RANGE;
    if (cache_misses(m, index, false))
        return E_NOT_FOUND;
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
    *phys_out = frame_use(slot);
    return E_OK;
}

uint64_t memory_resident_frame(const struct memory *m, uint64_t index)
{
    if (index >= m->pages || m->object.dead)
        return PAGE_NONE;
    if (!memory_is_paged(m))
        return m->base + index * PAGE_BYTES;
    uint64_t end, *slot = find_slot(m, index, &end);
    return slot ? frame_use(slot) : PAGE_NONE;
}

uint64_t memory_own_frames(const struct memory *m, uint64_t index, uint64_t *frames, uint64_t most)
{
    uint64_t count = 0, end = 0;
    uint64_t *slots = memory_is_paged(m) && index < m->pages ? find_slot(m, index, &end) : NULL;
    most = slots ? smaller(most, end - index) : 0;
    for (; count < most && slots[count] && !page_is_shared(frame_of(slots[count])); count++)
        frames[count] = frame_use(&slots[count]);
    return count;
}

uint64_t memory_next_resident(const struct memory *m, uint64_t index)
{
    if (!memory_is_paged(m))
        return smaller(index, m->pages);
    return m->resident ? next_marked(m, index, SLOT_RESIDENT) : m->pages;
}

void *memory_page_address(struct memory *m, uint64_t index)
{
    uint64_t phys;
    return memory_frame(m, index, &phys) == E_OK ? phys_to_virt(phys) : NULL;
}

static err_t memory_furnish(struct memory *m)
{
    m->height = 1;
    while (slots_for(m->pages, m->height) > MEMORY_LEAF_PAGES)
        m->height++;
    m->root_slots = (uint16_t)slots_for(m->pages, m->height);
    err_t err = object_charge(&m->object, memory_cost(m));
    if (err != E_OK)
        return err;
    if (m->flags & MEMORY_DMA) {
        m->base = page_alloc_contiguous(m->pages, m->flags & MEMORY_BELOW_4G ? 1ull << 32 : 0);
        m->resident = m->pages;
        if (m->base != PAGE_NONE)
            return E_OK;
    } else {
        m->root = kalloc(m->root_slots * sizeof *m->root);
        if (m->root)
            return E_OK;
    }
    object_uncharge(&m->object, memory_cost(m));
    return E_NO_MEMORY;
}

static err_t memory_shell(struct budget *b, uint64_t bytes, struct memory **out)
{
    if (bytes == 0 || bytes > MEMORY_BYTES_BOUND)
        return E_RANGE;
    err_t err = object_create(b, OBJECT_MEMORY, sizeof(**out), out);
    if (err != E_OK)
        return err;
    struct memory *m = *out;
    list_init(&m->regions);
    list_init(&m->grantees);
    list_init(&m->free_node);
    m->pages = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    return E_OK;
}

err_t memory_create(struct budget *b, uint64_t bytes, uint32_t flags, struct memory **out)
{
    bool file = flags == (MEMORY_FILE | MEMORY_SHARED) && (b->flags & BUDGET_BY_USE);
    if (!file && flags != (MEMORY_DMA | MEMORY_BELOW_4G) && (flags & ~(uint32_t)(MEMORY_DMA | MEMORY_SHARED)))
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
    memory_await_copies(m);
    m->sealed = true;
    return E_OK;
}

void memory_discard(struct memory *m, uint64_t first, uint64_t pages)
{
    assert(memory_is_paged(m) && first + pages <= m->pages);
    memory_hide(m, first, pages);
    for (uint64_t index = first, end; index < first + pages && m->resident; index = end)
        for (uint64_t *slot = find_slot(m, index, &end); slot && index < smaller(end, first + pages); index++)
            frame_release(m, slot++);
}

/* One step of freeing all from page `keep` on: takes the highest leaf, or a node that has become empty. Nothing is left
 * from the result on. */
static uint64_t trim(struct memory *m, uint64_t keep, bool *done_out)
{
    uint64_t *node = m->root, *link = NULL, base = 0;
    uint32_t level = m->height;
    size_t used = m->root_slots;
    for (;; used = node_slots(m, --level, base)) {
        while (used > 0 && !node[used - 1])
            used--;
        if (!used || !level)
            break;
        link = &node[used - 1];
        base += (used - 1) * span(level);
        node = (uint64_t *)*link;
    }
    const uint64_t first = larger(base, keep), resident = m->resident;
    if (first < base + used)
        memory_hide(m, first, base + used - first);
    for (uint64_t index = first; index < base + used; index++)
        frame_release(m, &node[index - base]);
    sched_spend(NODE_EFFORT + (uint32_t)(resident - m->resident) * FRAME_EFFORT);
    *done_out = !link || base < keep;
    if (!*done_out) {
        node_free(m, node, node_slots(m, level, base));
        *link = 0;
    }
    return first;
}

/* ---- copying ---- */

/* The pages of one leaf, from `index` on. */
static bool clone_leaf(struct memory *to, struct memory *from, uint64_t index, uint64_t *end_out, bool lazily)
{
    const uint64_t *slots = find_slot(from, index, end_out);
    sched_spend(slots ? NODE_EFFORT : FRAME_EFFORT);
    memory_await_copies(from);
    if (slots && lazily)
        memory_hide(from, index, *end_out - index);
    for (; slots && index < *end_out; index++, slots++) {
        if (!*slots)
            continue;
        uint64_t phys = frame_of(*slots), *slot = frame_slot(to, index);
        if (!slot || !frame_install(to, slot, lazily && page_share(phys) ? phys : page_copy(phys)))
            return false;
        sched_spend(FRAME_EFFORT);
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
    for (uint64_t index = 0; index < from->pages && err == E_OK;) {
        sched_pace(0);
        if (from->object.dead || to->object.dead)
            err = E_GONE;
        else if (!clone_leaf(to, from, index, &index, lazily))
            err = E_NO_MEMORY;
    }
    if (err == E_OK)
        *out = to;
    else
        object_put(&to->object);
    return err;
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

/* ---- files ---- */

void memory_mark_dirty(struct memory *m, uint64_t index)
{
    uint64_t *slot = frame_slot(m, index);
    m->dirty += !(*slot & SLOT_DIRTY);
    *slot |= SLOT_DIRTY;
}

uint64_t memory_take_dirty(struct memory *m, uint64_t first, uint64_t most_pages)
{
    if (!m->dirty || (first = next_marked(m, first, SLOT_DIRTY)) == m->pages)
        return 0;
    uint64_t count = 0, end, *slot = find_slot(m, first, &end);
    for (; count < smaller(most_pages, end - first) && (slot[count] & SLOT_DIRTY); count++)
        slot[count] -= SLOT_DIRTY;
    m->dirty -= count;
    memory_hide(m, first, count); /* the next store faults */
    return count ? first << 32 | count : 0;
}

/* The tree never gets lower or narrower again. */
static err_t grow(struct memory *m, uint64_t pages)
{
    while (slots_for(pages, m->height) > m->root_slots) {
        const bool is_full = m->root_slots == MEMORY_LEAF_PAGES;
        const size_t slots = is_full ? 1 : smaller(slots_for(pages, m->height), MEMORY_LEAF_PAGES);
        uint64_t *root = node_new(m, slots);
        if (!root)
            return E_NO_MEMORY;
        if (is_full) {
            root[0] = (uint64_t)m->root;
            m->height++;
        } else {
            __builtin_memcpy(root, m->root, m->root_slots * sizeof *root);
            node_free(m, m->root, m->root_slots);
        }
        m->root = root;
        m->root_slots = (uint16_t)slots;
    }
    m->pages = pages;
    return E_OK;
}

/* It shrinks from its end, so a page that is gone is never taken for a hole. */
err_t memory_resize(struct memory *m, uint64_t bytes)
{
    if (!(m->flags & MEMORY_FILE) || bytes > MEMORY_BYTES_BOUND)
        return m->flags & MEMORY_FILE ? E_RANGE : E_NOT_SUPPORTED;
    const uint64_t pages = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    if (pages >= m->pages)
        return grow(m, pages);
    for (bool done = false; !m->object.dead; sched_pace(0)) {
        m->pages = smaller(m->pages, trim(m, pages, &done));
        if (done)
            return E_OK;
    }
    return E_GONE;
}

/* ---- the end ---- */

static void free_finish(struct memory *m)
{
    if (m->pager)
        cache_unlist(m);
    kfree(m->root, m->root_slots * sizeof *m->root);
    m->root = NULL;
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
    grants_recall(m);
    while (!list_empty(&m->regions))
        region_drop(container_of(m->regions.next, struct region, memory_node));
    if (m->borrowed)
        return;
    bool done = m->flags & MEMORY_DMA;
    if (done) {
        quiet_dma(m);
        page_free_contiguous(m->base, m->pages);
    }
    for (uint32_t nodes = 0; !done && nodes < AT_ONCE_NODES && m->resident <= MEMORY_LEAF_PAGES; nodes++)
        trim(m, 0, &done);
    if (done) {
        free_finish(m);
    } else {
        object_get(o);
        list_append(&memory_deferred, &m->free_node);
    }
}

void memory_deferred_work(void)
{
    for (bool done; !list_empty(&memory_deferred); sched_pace(0)) {
        struct memory *m = container_of(memory_deferred.next, struct memory, free_node);
        trim(m, 0, &done);
        if (done) {
            list_remove(&m->free_node);
            free_finish(m);
            object_put(&m->object);
        }
    }
}

static const struct object_type_ops memory_ops = {.kill = memory_object_kill, .shell_bytes = sizeof(struct memory)};

static void memory_init(void)
{
    object_type_register(OBJECT_MEMORY, &memory_ops);
}
INIT_HOOK(INIT_OBJECTS, memory_init);
