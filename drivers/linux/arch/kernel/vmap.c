/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Shows scattered pages at consecutive addresses, as gve needs for its transmit buffer. Without an MMU, Linux's own
 * functions stop with a bug, so the link redirects them here. Such an address is fit for copying, but not for DMA. */
#include <linux/vmalloc.h>
#include <shoal/internal.h>

#define FIRST_WINDOW (2 * LINUX_HEAP_OFFSET)
#define WINDOW_BYTES SZ_1G

static unsigned long windows_in_use;

typeof(vmap) __wrap_vmap;
typeof(vunmap) __wrap_vunmap;

void __wrap_vunmap(const void *address)
{
    if (!address)
        return;
    BUG_ON(!__test_and_clear_bit(((u64)address - FIRST_WINDOW) / WINDOW_BYTES, &windows_in_use));
    host_heap_unmap((u64)address, WINDOW_BYTES);
}

void *__wrap_vmap(struct page **pages, unsigned int count, unsigned long flags, pgprot_t protection)
{
    if (windows_in_use == ~0ul || count > PFN_DOWN(WINDOW_BYTES))
        return NULL;
    const unsigned long window = ffz(windows_in_use), start = FIRST_WINDOW + window * WINDOW_BYTES;
    __set_bit(window, &windows_in_use);
    for (unsigned int i = 0; i < count; i++) {
        if (!host_heap_map_page(start + PFN_PHYS(i), PFN_PHYS(page_to_pfn(pages[i]) - shoal_first_pfn))) {
            __wrap_vunmap((void *)start);
            return NULL;
        }
    }
    return (void *)start;
}
