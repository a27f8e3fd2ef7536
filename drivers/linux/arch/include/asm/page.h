/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux's only memory is one block of DMA memory. A physical address is the bus address. */
#pragma once

#include <linux/const.h>

#define PAGE_SHIFT 12
#define PAGE_SIZE  (_AC(1, UL) << PAGE_SHIFT)
#define PAGE_MASK  (~(PAGE_SIZE - 1))

#ifndef __ASSEMBLY__
#include <shoal/layout.h>

extern unsigned long shoal_first_pfn;

#define PAGE_OFFSET     LINUX_HEAP_OFFSET
#define ARCH_PFN_OFFSET shoal_first_pfn

#define __pa(address)            ((unsigned long)(address) - PAGE_OFFSET)
#define __va(address)            ((void *)((unsigned long)(address) + PAGE_OFFSET))
#define virt_to_pfn(address)     (__pa(address) >> PAGE_SHIFT)
#define virt_to_page(address)    pfn_to_page(virt_to_pfn(address))
#define virt_addr_valid(address) pfn_valid(virt_to_pfn(address))
#define page_to_phys(page)       ((phys_addr_t)page_to_pfn(page) << PAGE_SHIFT)

#define clear_page(to)                          memset(to, 0, PAGE_SIZE)
#define copy_page(to, from)                     memcpy(to, from, PAGE_SIZE)
#define clear_user_page(to, address, page)      clear_page(to)
#define copy_user_page(to, from, address, page) copy_page(to, from)

/* There are no page tables, but Linux's headers need their types. */
typedef struct {
    unsigned long value;
} pte_t, pgd_t, pgprot_t;
typedef struct page *pgtable_t;

#define pte_val(x)    ((x).value)
#define pgd_val(x)    ((x).value)
#define pgprot_val(x) ((x).value)
#define __pte(x)      ((pte_t){x})
#define __pgd(x)      ((pgd_t){x})
#define __pgprot(x)   ((pgprot_t){x})

#include <asm-generic/getorder.h>
#include <asm-generic/memory_model.h>
#endif
