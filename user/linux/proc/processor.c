#include "processor.h"

#include <cpuid.h>

#define LEVELS_MAX 8u
#define CACHES_MAX 8u

uint32_t cpuid_word(uint32_t leaf, uint32_t subleaf, int word)
{
    uint32_t words[4] = {0};
    __get_cpuid_count(leaf, subleaf, &words[EAX], &words[EBX], &words[ECX], &words[EDX]);
    return words[word];
}

static uint32_t bits_for(uint32_t count)
{
    return count > 1 ? 32 - (uint32_t)__builtin_clz(count - 1) : 0;
}

static bool is_amd(void)
{
    return cpuid_word(0, 0, EBX) == signature_AMD_ebx;
}

static uint32_t legacy_socket_bits(void)
{
    const uint32_t sizes = cpuid_word(EXTENDED + 8, 0, ECX);
    if (is_amd())
        return (sizes >> 12 & 15) ?: bits_for((sizes & 0xff) + 1);
    return cpuid_word(1, 0, EDX) >> 28 & 1 ? bits_for(cpuid_word(1, 0, EBX) >> 16 & 0xff) : 0;
}

/* The bits of all levels whose type is below `type`. */
static uint32_t bits_below(uint32_t type)
{
    const uint32_t leaf = cpuid_word(0x1f, 0, EBX) ? 0x1f : 0xb;
    uint32_t bits = 0;
    if (!cpuid_word(leaf, 0, EBX))
        return legacy_socket_bits();
    for (uint32_t level = 0; level < LEVELS_MAX; level++) {
        const uint32_t found = cpuid_word(leaf, level, ECX) >> 8 & 0xff;
        if (!found || found >= type)
            break;
        bits = cpuid_word(leaf, level, EAX) & 31;
    }
    return bits;
}

uint32_t socket_bits(void)
{
    return bits_below(UINT32_MAX);
}

uint32_t die_bits(void)
{
    enum { DIE_LEVEL = 5 };
    return bits_below(DIE_LEVEL);
}

/* Without its topology extensions, an AMD processor has one word for each of four caches. */
static struct cache legacy_cache_at(uint32_t index)
{
    static const uint8_t ways[16] = {0, 1, 2, 3, 4, 6, 8, 0, 16, 0, 32, 48, 64, 96, 128, 0};
    uint32_t word = 0;
    if (index < 4)
        word = cpuid_word(EXTENDED + 5 + index / 2, 0, index % 2 ? EDX : ECX);
    struct cache c = {.type = UNIFIED_CACHE, .level = index, .kib = word >> 16, .ways = ways[word >> 12 & 15]};
    if (index < 2)
        c = (struct cache){.type = DATA_CACHE + index, .level = 1, .kib = word >> 24, .ways = word >> 16 & 0xff};
    if (index == 3) {
        c.kib = (word >> 18) * 512;
        c.bits = socket_bits();
    }
    c.line_bytes = word & 0xff;
    c.partitions = word >> 8 & 15;
    if (!c.kib || !c.ways || !c.line_bytes)
        return (struct cache){0};
    c.sets = c.kib * 1024 / c.line_bytes / c.ways;
    return c;
}

struct cache cache_at(uint32_t index)
{
    const bool has_amd_topology = cpuid_word(EXTENDED + 1, 0, ECX) >> 22 & 1;
    if (is_amd() && !has_amd_topology)
        return legacy_cache_at(index);
    const uint32_t leaf = has_amd_topology ? EXTENDED + 0x1d : 4;
    const uint32_t kind = index < CACHES_MAX ? cpuid_word(leaf, index, EAX) : 0, shape = cpuid_word(leaf, index, EBX);
    struct cache c = {.type = kind & 3,
                      .level = kind >> 5 & 7,
                      .line_bytes = (shape & 0xfff) + 1,
                      .partitions = (shape >> 12 & 0x3ff) + 1,
                      .ways = (shape >> 22) + 1,
                      .sets = cpuid_word(leaf, index, ECX) + 1,
                      .bits = bits_for((kind >> 14 & 0xfff) + 1)};
    c.kib = (uint32_t)((uint64_t)c.line_bytes * c.partitions * c.ways * c.sets / 1024);
    return c;
}
