/* A slab allocator. Each slab holds blocks of one size; slabs that stay empty go back to the kernel. */
#include <base/assert.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <port/heap.h>

#include <string.h>

enum { SLAB_BYTES = 68 * 1024, SPARE_SLABS = 12, TRIMMED_AT_ONCE = 1024, CLASSES = 11 };
enum { OUTSIDE_HEAP_BYTES = 2560 * 1024 }; /* of the Budget: code, rings and page tables */
enum { TIMER_SLABS = 2 };                  /* beyond the limit, for the smallest blocks: lwIP cannot lose a timer */

struct block {
    union {
        struct slab *slab;  /* in use */
        struct block *next; /* free */
    };
};

struct slab {
    struct slab *next, **link; /* among the slabs of its size that have a free block */
    struct block *free;
    uint32_t size_class, used;
    size_t fresh; /* offset of the first block that was never used */
};

static const uint32_t block_bytes[CLASSES] = {48, 128, 320, 432, 576, 832, 1664, 4336, 17392, 34784, 69568};
static struct slab *open[CLASSES], *spare;
static uint64_t slabs_used, slabs_spare, slabs_limit;
static uint64_t slabs_unneeded; /* the fewest spare slabs since heap_trim */

void heap_start(void)
{
    struct budget_info budget = {0};
    os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    ASSERT(budget.limit_bytes > OUTSIDE_HEAP_BYTES);
    /* A quarter is left for the kernel's records of handles and badges. */
    slabs_limit = (budget.limit_bytes - OUTSIDE_HEAP_BYTES) / 4 * 3 / SLAB_BYTES;
}

size_t heap_room_bytes(void)
{
    const uint64_t low = slabs_limit / 4 * 3;
    return slabs_used < low ? (low - slabs_used) * SLAB_BYTES : 0;
}

bool heap_is_low(void)
{
    return heap_room_bytes() == 0;
}

bool heap_is_tight(void)
{
    return slabs_used >= slabs_limit / 2;
}

size_t heap_bytes(void)
{
    return slabs_limit * SLAB_BYTES;
}

void heap_trim(void)
{
    for (uint32_t n = 0; n < TRIMMED_AT_ONCE && slabs_unneeded > SPARE_SLABS; n++, slabs_unneeded--) {
        struct slab *slab = spare;
        spare = slab->next;
        slabs_spare--;
        os_vm_unmap(os_process(), (uint64_t)slab, SLAB_BYTES);
    }
    slabs_unneeded = slabs_spare;
}

static void list_slab(struct slab *slab)
{
    slab->link = &open[slab->size_class];
    slab->next = *slab->link;
    if (slab->next)
        slab->next->link = &slab->next;
    *slab->link = slab;
}

static void unlist_slab(struct slab *slab)
{
    *slab->link = slab->next;
    if (slab->next)
        slab->next->link = slab->link;
    slab->link = NULL;
}

static struct slab *add_slab(uint32_t size_class)
{
    struct slab *slab = spare;
    if (slabs_used >= slabs_limit + (size_class == 0 ? TIMER_SLABS : 0))
        return NULL;
    if (slab) {
        spare = slab->next;
        if (--slabs_spare < slabs_unneeded)
            slabs_unneeded = slabs_spare;
    } else if (os_pages(SLAB_BYTES, (void **)&slab) != E_OK) {
        return NULL;
    }
    *slab = (struct slab){.size_class = size_class, .fresh = sizeof *slab};
    slabs_used++;
    list_slab(slab);
    return slab;
}

static void remove_slab(struct slab *slab)
{
    unlist_slab(slab);
    slabs_used--;
    slab->next = spare;
    spare = slab;
    slabs_spare++;
}

/* CLASSES if no block is large enough. */
static uint32_t class_for(size_t bytes)
{
    uint32_t size_class = 0;
    while (size_class < CLASSES && bytes > block_bytes[size_class] - sizeof(struct block))
        size_class++;
    return size_class;
}

size_t heap_block_bytes(size_t bytes)
{
    const uint32_t size_class = class_for(bytes);
    ASSERT(size_class < CLASSES);
    return block_bytes[size_class];
}

void *heap_allocate(size_t bytes)
{
    const uint32_t size_class = class_for(bytes);
    if (size_class == CLASSES)
        return NULL;
    struct slab *slab = open[size_class] ? open[size_class] : add_slab(size_class);
    if (!slab)
        return NULL;
    struct block *block = slab->free;
    if (block) {
        slab->free = block->next;
    } else {
        block = (void *)((char *)slab + slab->fresh);
        slab->fresh += block_bytes[size_class];
    }
    slab->used++;
    if (!slab->free && slab->fresh + block_bytes[size_class] > SLAB_BYTES)
        unlist_slab(slab);
    block->slab = slab;
    return block + 1;
}

void *heap_allocate_zeroed(size_t count, size_t bytes)
{
    void *block = __builtin_mul_overflow(count, bytes, &bytes) ? NULL : heap_allocate(bytes);
    return block ? memset(block, 0, bytes) : NULL;
}

void heap_free(void *data)
{
    if (!data)
        return;
    struct block *block = (struct block *)data - 1;
    struct slab *slab = block->slab;
    block->next = slab->free;
    slab->free = block;
    if (!slab->link)
        list_slab(slab);
    if (--slab->used == 0)
        remove_slab(slab);
}
