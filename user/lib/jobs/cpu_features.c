/* The digests of CPU features that decide where a task may move. Task records and checkpoints store them, so neither
 * may change. */
#include <base/crc32c.h>
#include <cpuid.h>
#include <jobs/checkpoint.h>

#define BASIC_FEATURES                                                                                                 \
    (bit_SSE3 | bit_PCLMUL | bit_SSSE3 | bit_FMA | bit_CMPXCHG16B | bit_SSE4_1 | bit_SSE4_2 | bit_MOVBE | bit_POPCNT | \
     bit_AES | bit_XSAVE | bit_AVX | bit_F16C | bit_RDRND)
#define EXTENDED_FEATURES (bit_LAHF_LM | bit_LZCNT | bit_SSE4a | bit_PRFCHW | bit_XOP | bit_FMA4 | bit_TBM)

struct leaf {
    uint32_t a, b, c, d;
};

static struct leaf read_leaf(uint32_t number, uint32_t subleaf)
{
    struct leaf l = {0};
    __get_cpuid_count(number, subleaf, &l.a, &l.b, &l.c, &l.d);
    return l;
}

/* XCR0, or 0 without XSAVE. */
static uint32_t enabled_state(void)
{
    uint32_t state = 0, high;
    if (read_leaf(1, 0).c & bit_OSXSAVE)
        __asm__ volatile("xgetbv" : "=a"(state), "=d"(high) : "c"(0));
    return state;
}

static uint32_t released_digest(uint32_t state)
{
    const uint32_t words[] = {read_leaf(1, 0).c & BASIC_FEATURES,
                              state,
                              state ? read_leaf(0xd, 1).a : 0,
                              read_leaf(7, 0).b,
                              read_leaf(7, 0).c,
                              read_leaf(0x80000001, 0).c & EXTENDED_FEATURES};
    return crc32c(0, words, sizeof words) | 1;
}

/* It leaves out privileged features, hints, and what the kernel does not enable: AMX, APX, MPX, PKU, SGX, FSGSBASE. */
static uint32_t usable_digest(uint32_t state)
{
    const uint32_t words[] = {
        read_leaf(1, 0).c & BASIC_FEATURES,
        state,
        state ? read_leaf(0xd, 0).b : 0, /* the size of the XSAVE area, whose layout differs between vendors */
        read_leaf(0xd, 1).a & 7,         /* XSAVEOPT, XSAVEC, XGETBV 1 */
        read_leaf(7, 0).b & 0xfdaf0928,  /* BMI, AVX2, RTM, AVX-512, RDSEED, ADX, CLFLUSHOPT, CLWB, SHA */
        read_leaf(7, 0).c & 0x18405f62,  /* AVX-512, WAITPKG, GFNI, VAES, VPCLMULQDQ, RDPID, MOVDIR */
        read_leaf(7, 0).d & 0x0081410c,  /* AVX-512, SERIALIZE, TSXLDTRK */
        read_leaf(7, 1).a & 0x808000bf,  /* SHA512, SM3, SM4, RAO, AVX-VNNI, BF16, CMPccXADD, AVX-IFMA, MOVRS */
        read_leaf(7, 1).d & 0x00080430,  /* AVX-VNNI-INT8 and -INT16, AVX-NE-CONVERT, AVX10 */
        read_leaf(0x24, 0).b & 0xff,     /* the version of AVX10 */
        read_leaf(0x80000001, 0).c & (EXTENDED_FEATURES | bit_MWAITX),
        read_leaf(0x80000001, 0).d & 0xc8000000, /* RDTSCP, 3DNow! */
        read_leaf(0x80000008, 0).b & 0x11,       /* CLZERO, RDPRU */
    };
    return crc32c(0, words, sizeof words) | 1;
}

uint64_t checkpoint_cpu_features(void)
{
    const uint32_t state = enabled_state();
    return (uint64_t)usable_digest(state) << 32 | released_digest(state);
}
