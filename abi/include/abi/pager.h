/* A cache is a Memory whose pages come from a server, its pager. The operations are in abi/pager_ops.def.
 *
 *   - A page is missing, cached or pinned. memory_rw fails with E_NOT_FOUND at a missing one.
 *   - Nobody pays for a cached page. It counts as free memory, and the kernel may evict it at any time.
 *   - A pinned page stays, and the Memory's Budget pays for it. Mappings store only to pinned pages.
 *   - An access that the page does not permit waits for the pager's answer, and is then repeated. It is a FAULT_BUS if
 *     the pager reports a failure or takes PAGER_PATIENCE_S, or once the Memory's Budget is destroyed. */
#pragma once

#include <abi/paging.h>

enum {
#define OP(name, type, number, right, text) OP_##name = number,
#include "../../pager_ops.def"
#undef OP
};

#define PAGER_PATIENCE_S 300u
#define SUPPLY_BYTES_MAX (128u << 10)
#define ALL_FAULTS       UINT64_MAX /* as the id in an answer: also those that another pager has taken */

struct page_fault {
    uint64_t id;
    uint64_t memory; /* its serial */
    uint64_t offset; /* of the page */
    uint64_t stores; /* 1: the page must be pinned */
};
