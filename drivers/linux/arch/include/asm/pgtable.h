/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* There are no page tables, and vmalloc is kmalloc. */
#pragma once

#include <asm/page.h>
#include <asm/processor.h>

#include <asm-generic/pgtable-nopmd.h>

extern struct page *shoal_zero_page;

#define ZERO_PAGE(address) shoal_zero_page
#define PGDIR_SHIFT        21
#define PAGE_KERNEL        __pgprot(0)
#define PAGE_SHARED        __pgprot(0)
#define swapper_pg_dir     ((pgd_t *)0)
#define VMALLOC_START      0ul
#define VMALLOC_END        (~0ul)
