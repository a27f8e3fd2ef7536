/* What CPUID says about sockets, dies and caches. All CPUs are taken to be like the one that asks. CPUs share a part
 * if their APIC ids differ only in its low `bits`. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { EAX, EBX, ECX, EDX };
#define EXTENDED 0x80000000u

/* 0 if the processor lacks the leaf. */
uint32_t cpuid_word(uint32_t leaf, uint32_t subleaf, int word);

uint32_t socket_bits(void);
uint32_t die_bits(void);

enum cache_type { DATA_CACHE = 1, INSTRUCTION_CACHE, UNIFIED_CACHE };

struct cache {
    uint32_t type; /* 0: past the last */
    uint32_t level, kib, line_bytes, partitions, ways, sets, bits;
};

struct cache cache_at(uint32_t index);
