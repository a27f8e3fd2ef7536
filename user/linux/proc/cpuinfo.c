/* /proc/cpuinfo. Its flags are the features that programs can use here, under Linux's names. */
#include <stdlib.h>
#include <string.h>

#include "processor.h"
#include "topology.h"

#define FLAGS_BYTES 1024

/* Each name follows the number of its bit. */
static const struct {
    uint32_t leaf, subleaf;
    int word;
    const char *names;
} flag_words[] = {
    {1, 0, EDX, "0 fpu 4 tsc 8 cx8 15 cmov 19 clflush 23 mmx 24 fxsr 25 sse 26 sse2 28 ht"},
    {EXTENDED + 1, 0, EDX, "11 syscall 20 nx 22 mmxext 27 rdtscp 29 lm"},
    {1, 0, ECX,
     "0 pni 1 pclmulqdq 9 ssse3 12 fma 13 cx16 19 sse4_1 20 sse4_2 22 movbe 23 popcnt 25 aes 26 xsave 28 avx 29 f16c "
     "30 rdrand 31 hypervisor"},
    {EXTENDED + 1, 0, ECX, "0 lahf_lm 5 abm 6 sse4a 8 3dnowprefetch 11 xop 16 fma4 21 tbm"},
    {7, 0, EBX,
     "3 bmi1 5 avx2 8 bmi2 9 erms 11 rtm 16 avx512f 17 avx512dq 18 rdseed 19 adx 21 avx512ifma 23 clflushopt 24 clwb "
     "28 avx512cd 29 sha_ni 30 avx512bw 31 avx512vl"},
    {0xd, 1, EAX, "0 xsaveopt 1 xsavec 2 xgetbv1"},
    {7, 1, EAX, "4 avx_vnni 5 avx512_bf16"},
    {EXTENDED + 8, 0, EBX, "0 clzero"},
    {7, 0, ECX,
     "1 avx512vbmi 5 waitpkg 6 avx512_vbmi2 8 gfni 9 vaes 10 vpclmulqdq 11 avx512_vnni 12 avx512_bitalg "
     "14 avx512_vpopcntdq 25 cldemote 27 movdiri 28 movdir64b"},
    {7, 0, EDX, "4 fsrm 8 avx512_vp2intersect 14 serialize 23 avx512_fp16"}};

static void list_flags(char flags[FLAGS_BYTES])
{
    *flags = 0;
    for (size_t i = 0; i < COUNT_OF(flag_words); i++) {
        const uint32_t word = cpuid_word(flag_words[i].leaf, flag_words[i].subleaf, flag_words[i].word);
        for (char *at = (char *)flag_words[i].names; *at;) {
            const long bit = strtol(at, &at, 10);
            const size_t length = 1 + strcspn(at + 1, " "), used = strlen(flags);
            if (word >> bit & 1)
                snprintf(flags + used, FLAGS_BYTES - used, "%.*s", (int)length, at);
            at += length;
        }
    }
}

static void describe_model(char *text, size_t bytes)
{
    const uint32_t vendor[4] = {cpuid_word(0, 0, EBX), cpuid_word(0, 0, EDX), cpuid_word(0, 0, ECX)};
    const uint32_t version = cpuid_word(1, 0, EAX), family = version >> 8 & 15;
    uint32_t brand[13] = {0}, last_cache = 0;
    for (uint32_t i = 0; i < 12; i++)
        brand[i] = cpuid_word(EXTENDED + 2 + i / 4, 0, (int)i % 4);
    while (cache_at(last_cache + 1).type)
        last_cache++;
    snprintf(
        text, bytes,
        "vendor_id\t: %s\ncpu family\t: %u\nmodel\t\t: %u\nmodel name\t: %s\nstepping\t: %u\ncache size\t: %u KB\n",
        (const char *)vendor, family + (family == 15 ? version >> 20 & 0xff : 0),
        (version >> 12 & 0xf0) | (version >> 4 & 15), (char *)brand + strspn((char *)brand, " "), version & 15,
        cache_at(last_cache).kib);
}

static void write_place(FILE *to, const struct topology *t, uint32_t id, uint32_t bits)
{
    uint32_t siblings = 0, cores = 0;
    for (const uint32_t *other = t->apic_ids; other < t->apic_ids + t->cpus; other++) {
        const bool shares_socket = (*other ^ id) >> bits == 0;
        if (shares_socket)
            siblings++;
        if (shares_socket && *other % (1u << t->thread_bits) == 0)
            cores++;
    }
    fprintf(to, "physical id\t: %u\nsiblings\t: %u\ncore id\t\t: %u\ncpu cores\t: %u\napicid\t\t: %u\n", id >> bits,
            siblings, id % (1u << bits) >> t->thread_bits, cores, id);
}

void write_cpus(FILE *to, int unused)
{
    const struct topology t = topology_now();
    const uint32_t bits = socket_bits(), line_bytes = (cpuid_word(1, 0, EBX) >> 8 & 0xff) * 8;
    const uint32_t address_bits = cpuid_word(EXTENDED + 8, 0, EAX);
    char model[256], flags[FLAGS_BYTES];
    describe_model(model, sizeof model);
    list_flags(flags);
    for (uint32_t cpu = 0; cpu < t.cpus; cpu++) {
        fprintf(to, "processor\t: %u\n%s", cpu, model);
        write_place(to, &t, t.apic_ids[cpu], bits);
        fprintf(to, "flags\t\t:%s\nclflush size\t: %u\ncache_alignment\t: %u\n", flags, line_bytes, line_bytes);
        fprintf(to, "address sizes\t: %u bits physical, %u bits virtual\n\n", address_bits & 0xff,
                address_bits >> 8 & 0xff);
    }
}
