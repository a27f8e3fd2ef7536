/* A processor counts as having a flaw of its vendor unless it says otherwise. Linux also keeps lists of models that
 * are safe without saying so, mostly Atoms; here those get measures that they do not need. */
#include "flaws.h"

#define LEAF7_RTM        (1u << 11) /* ebx */
#define LEAF7_MD_CLEAR   (1u << 10) /* edx */
#define LEAF7_IBPB       (1u << 26)
#define LEAF7_2_BHI_CTRL (1u << 4)

#define CAPABILITY_RDCL_NO  (1ull << 0)
#define CAPABILITY_IBRS_ALL (1ull << 1)
#define CAPABILITY_SSB_NO   (1ull << 4)
#define CAPABILITY_MDS_NO   (1ull << 5)
#define CAPABILITY_TSX_CTRL (1ull << 7)
#define CAPABILITY_TAA_NO   (1ull << 8)
#define CAPABILITY_BHI_NO   (1ull << 20)

#define AMD_IBPB      (1u << 12) /* leaf 0x80000008 */
#define AMD_SSB_NO    (1u << 26)
#define AMD_BTC_NO    (1u << 29)
#define AMD_FENCES    (1u << 2) /* leaf 0x80000021 */
#define AMD_AUTO_IBRS (1u << 8)
#define AMD_SRSO_NO   (1u << 29)

enum { FAMILY_CORE = 6 };
enum { FAMILY_K10 = 0x10, FAMILY_TURION = 0x11, FAMILY_BULLDOZER = 0x15, FAMILY_ZEN = 0x17, FAMILY_HYGON = 0x18 };

static uint32_t amd_flaws(const struct cpu_facts *f)
{
    uint32_t flaws = f->leaf80000008_ebx & AMD_SSB_NO ? 0 : FLAW_STORE_BYPASS;
    if (f->family >= FAMILY_BULLDOZER && f->family <= FAMILY_HYGON && !(f->leaf80000008_ebx & AMD_BTC_NO))
        flaws |= FLAW_RETBLEED;
    if (f->family >= FAMILY_ZEN && !(f->leaf80000021_eax & AMD_SRSO_NO))
        flaws |= FLAW_SRSO;
    return flaws;
}

static uint32_t intel_flaws(const struct cpu_facts *f)
{
    const uint64_t c = f->capabilities;
    const bool tsx_aborts_leak = ((c & CAPABILITY_TSX_CTRL) || (f->leaf7_ebx & LEAF7_RTM)) && !(c & CAPABILITY_TAA_NO);
    uint32_t flaws = c & CAPABILITY_RDCL_NO ? 0 : FLAW_MELTDOWN | FLAW_L1TF;
    if (!(c & CAPABILITY_MDS_NO) || tsx_aborts_leak)
        flaws |= FLAW_MDS;
    if (!(c & CAPABILITY_SSB_NO))
        flaws |= FLAW_STORE_BYPASS;
    if (!(c & CAPABILITY_IBRS_ALL))
        flaws |= FLAW_RETBLEED;
    else if (!(c & CAPABILITY_BHI_NO))
        flaws |= FLAW_BHI;
    return flaws;
}

static uint32_t branch_measures(const struct cpu_facts *f)
{
    const bool enhanced = f->amd ? f->leaf80000021_eax & AMD_AUTO_IBRS : f->capabilities & CAPABILITY_IBRS_ALL;
    uint32_t measures = PROTECT_RETURN_STACK | (enhanced ? PROTECT_ENHANCED_IBRS : PROTECT_RETPOLINE);
    if ((f->leaf7_edx & LEAF7_IBPB) || (f->leaf80000008_ebx & AMD_IBPB))
        measures |= PROTECT_BARRIER;
    if (f->leaf7_2_edx & LEAF7_2_BHI_CTRL)
        measures |= PROTECT_HISTORY;
    return measures;
}

/* Two are covered in every kernel. Spectre v1: indexes and pointers from user mode are masked or fenced. L1TF: an
 * absent page-table entry names page 0, which is never used, or a page of its own process. */
static uint32_t covered(const struct cpu_facts *f, uint32_t measures)
{
    uint32_t flaws = FLAW_SPECTRE_V1 | FLAW_L1TF;
    if (measures & PROTECT_ISOLATION)
        flaws |= FLAW_MELTDOWN;
    if (measures & (PROTECT_RETPOLINE | PROTECT_ENHANCED_IBRS))
        flaws |= FLAW_SPECTRE_V2;
    if ((measures & PROTECT_BUFFERS) && (f->leaf7_edx & LEAF7_MD_CLEAR)) /* VERW clears only with that microcode */
        flaws |= FLAW_MDS;
    if (measures & PROTECT_HISTORY)
        flaws |= FLAW_BHI;
    return flaws;
}

bool flaws_fence_is_optional(const struct cpu_facts *f)
{
    return f->amd && !f->virtual && f->family >= FAMILY_K10 && f->family != FAMILY_TURION &&
           !(f->leaf80000021_eax & AMD_FENCES);
}

struct fix {
    uint8_t first_model, last_model, first_stepping, last_stepping;
    uint32_t microcode; /* the first revision without the erratum */
};
#define NEVER_FIXED UINT32_MAX

/* The first row that names the processor counts. A row of zeros ends them. */
static bool lacks_fix(const struct cpu_facts *f, const struct fix *fix)
{
    for (; !f->virtual && fix->microcode; fix++)
        if (f->model >= fix->first_model && f->model <= fix->last_model && f->stepping >= fix->first_stepping &&
            f->stepping <= fix->last_stepping)
            return f->microcode < fix->microcode;
    return false;
}

bool flaws_deadline_timer_is_broken(const struct cpu_facts *f)
{
    static const struct fix fixes[] = {
        {0x3c, 0x3c, 0, 15, 0x22},       /* Haswell */
        {0x45, 0x45, 0, 15, 0x20},       /* Haswell L */
        {0x46, 0x47, 0, 15, 0x17},       /* Haswell G, Broadwell G */
        {0x3f, 0x3f, 2, 2, 0x3a},        /* Haswell EP */
        {0x3f, 0x3f, 4, 4, 0x0f},        /* Haswell EX */
        {0x3d, 0x3d, 0, 15, 0x25},       /* Broadwell */
        {0x4f, 0x4f, 0, 15, 0x0b000020}, /* Broadwell X */
        {0x56, 0x56, 2, 2, 0x11},        /* Broadwell D */
        {0x56, 0x56, 3, 3, 0x0700000e},  /* Broadwell D */
        {0x56, 0x56, 4, 4, 0x0f00000c},  /* Broadwell D */
        {0x56, 0x56, 5, 5, 0x0e000003},  /* Broadwell D */
        {0x55, 0x55, 3, 3, 0x01000136},  /* Skylake X */
        {0x55, 0x55, 4, 4, 0x02000014},  /* Skylake X */
        {0x4e, 0x4e, 0, 15, 0xb2},       /* Skylake L */
        {0x5e, 0x5e, 0, 15, 0xb2},       /* Skylake */
        {0x8e, 0x8e, 0, 15, 0x52},       /* Kaby Lake L */
        {0x9e, 0x9e, 0, 15, 0x52},       /* Kaby Lake */
        {0},
    };
    return !f->amd && f->family == FAMILY_CORE && lacks_fix(f, fixes);
}

/* Intel's errata ADL063 and RPL042. */
bool flaws_invlpg_misses_globals(const struct cpu_facts *f)
{
    static const struct fix fixes[] = {
        {0x97, 0x97, 0, 15, 0x2e},   /* Alder Lake */
        {0x9a, 0x9a, 0, 15, 0x42c},  /* Alder Lake L */
        {0xbe, 0xbe, 0, 15, 0x11},   /* Alder Lake N */
        {0xb7, 0xb7, 0, 15, 0x118},  /* Raptor Lake */
        {0xba, 0xba, 0, 15, 0x4117}, /* Raptor Lake P */
        {0xbf, 0xbf, 0, 15, 0x2e},   /* Raptor Lake S */
        {0},
    };
    return !f->amd && f->family == FAMILY_CORE && lacks_fix(f, fixes);
}

bool flaws_has_zenbleed(const struct cpu_facts *f)
{
    static const struct fix fixes[] = {
        {0x30, 0x3f, 0, 15, 0x0830107b}, {0x40, 0x4f, 0, 15, NEVER_FIXED},
        {0x60, 0x67, 0, 15, 0x0860010c}, {0x68, 0x6f, 0, 15, 0x08608107},
        {0x70, 0x7f, 0, 15, 0x08701033}, {0x90, 0x91, 0, 15, NEVER_FIXED},
        {0xa0, 0xaf, 0, 15, 0x08a00009}, {0},
    };
    return f->amd && f->family == FAMILY_ZEN && lacks_fix(f, fixes);
}

struct protection_info flaws_plan(const struct cpu_facts *f, uint32_t allowed, uint32_t forced)
{
    struct protection_info p = {0};
    if (!f->emulated)
        p.flaws = FLAW_SPECTRE_V1 | FLAW_SPECTRE_V2 | (f->amd ? amd_flaws(f) : intel_flaws(f));
    const uint32_t needed = (p.flaws & FLAW_MELTDOWN ? MITIGATE_ISOLATION : 0) |
                            (p.flaws & FLAW_SPECTRE_V2 ? MITIGATE_BRANCHES : 0) |
                            (p.flaws & FLAW_MDS ? MITIGATE_BUFFERS : 0);
    const uint32_t groups = forced | (allowed & needed);
    if (groups & MITIGATE_ISOLATION)
        p.measures |= PROTECT_ISOLATION;
    if (groups & MITIGATE_BRANCHES)
        p.measures |= branch_measures(f);
    if (groups & MITIGATE_BUFFERS)
        p.measures |= PROTECT_BUFFERS;
    p.open = p.flaws & ~covered(f, p.measures);
    return p;
}
