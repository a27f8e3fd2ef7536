/* The position-independent code of switch_paging.S. */
#pragma once

#include <stdint.h>

extern uint8_t switch_paging[] __attribute__((visibility("hidden")));
extern uint8_t switch_paging_end[] __attribute__((visibility("hidden")));

/* Does not return. */
typedef void switch_paging_call(uint64_t argument, uint64_t entry, uint64_t stack_top, uint64_t tables, uint64_t la57);
