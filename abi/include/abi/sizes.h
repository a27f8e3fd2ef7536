/* The bounds that the formats of the ABI set. Below them, only memory limits a program. They replace the smaller
 * MEMORY_BYTES_MAX and HANDLES_BY_USE_MAX of abi/paging.h, which releases up to 0.3 enforced. */
#pragma once

#include <abi/types.h>

#define MEMORY_BYTES_BOUND (8ull << 40)              /* MEMORY_TAKE_DIRTY reports page numbers in 32 bits */
#define HANDLES_BOUND      (1u << HANDLE_INDEX_BITS) /* of a process on a BUDGET_BY_USE Budget */
