/* For the runtime of Linux programs: how many of the caller's pages are in memory. */
#pragma once

#include <abi/residence.h>

struct shoal_page_counts {
    uint64_t pages[RESIDENCES];
    uint64_t locked_pages; /* of those from RESIDENCE_VIEWED on */
};

/* Counts up to `end`, or to the first unmapped page. */
void shoal_count_pages(uint64_t start, uint64_t end, struct shoal_page_counts *counts_out);
