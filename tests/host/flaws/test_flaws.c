/* The measures that the kernel chooses for kinds of processor that no emulator here presents. */
#include "flaws.h"

#include <test/check.h>

enum { MD_CLEAR = 1 << 10, IBPB = 1 << 26, RTM = 1 << 11, BHI_CTRL = 1 << 4 };
enum { RDCL_NO = 1, IBRS_ALL = 2, MDS_NO = 0x20, TAA_NO = 0x100 };
enum { AMD_IBPB = 1 << 12, AUTO_IBRS = 1 << 8 };
enum { ON_SWITCH = PROTECT_RETURN_STACK | PROTECT_BARRIER };

static const struct cpu_facts skylake = {.family = 6, .leaf7_edx = MD_CLEAR | IBPB};

static void check_plan(struct cpu_facts facts, uint32_t measures, uint32_t open)
{
    const struct protection_info p = flaws_plan(&facts, MITIGATE_ALL, 0);
    CHECK_EQUAL(p.measures, measures);
    CHECK_EQUAL(p.open, open);
    CHECK_EQUAL(p.open & ~p.flaws, 0);
}

static void test_intel(void)
{
    const uint32_t old = PROTECT_ISOLATION | PROTECT_RETPOLINE | PROTECT_BUFFERS;
    check_plan(skylake, old | ON_SWITCH, FLAW_STORE_BYPASS | FLAW_RETBLEED);
    /* Without new microcode, VERW clears nothing. */
    check_plan((struct cpu_facts){.family = 6}, old | PROTECT_RETURN_STACK,
               FLAW_STORE_BYPASS | FLAW_RETBLEED | FLAW_MDS);
    struct cpu_facts newer = {
        .family = 6, .leaf7_ebx = RTM, .leaf7_edx = MD_CLEAR | IBPB, .capabilities = RDCL_NO | IBRS_ALL | MDS_NO};
    check_plan(newer, PROTECT_ENHANCED_IBRS | ON_SWITCH | PROTECT_BUFFERS, FLAW_STORE_BYPASS | FLAW_BHI);
    newer.capabilities |= TAA_NO;
    newer.leaf7_2_edx = BHI_CTRL;
    check_plan(newer, PROTECT_ENHANCED_IBRS | ON_SWITCH | PROTECT_HISTORY, FLAW_STORE_BYPASS);
}

static void test_amd(void)
{
    struct cpu_facts zen = {.amd = true, .family = 0x17, .leaf80000008_ebx = AMD_IBPB};
    check_plan(zen, PROTECT_RETPOLINE | ON_SWITCH, FLAW_STORE_BYPASS | FLAW_RETBLEED | FLAW_SRSO);
    zen.family = 0x19;
    zen.leaf80000021_eax = AUTO_IBRS;
    check_plan(zen, PROTECT_ENHANCED_IBRS | ON_SWITCH, FLAW_STORE_BYPASS | FLAW_SRSO);
}

static void test_who_must_ask_for_fences(void)
{
    CHECK(flaws_fence_is_optional(&(struct cpu_facts){.amd = true, .family = 0x17}));
    CHECK(!flaws_fence_is_optional(&(struct cpu_facts){.amd = true, .family = 0x17, .virtual = true}));
    CHECK(!flaws_fence_is_optional(&(struct cpu_facts){.amd = true, .family = 0x19, .leaf80000021_eax = 1 << 2}));
    CHECK(!flaws_fence_is_optional(&(struct cpu_facts){.amd = true, .family = 0xf})); /* it lacks the register */
    CHECK(!flaws_fence_is_optional(&skylake));
}

static void test_errata_of_old_microcode(void)
{
    struct cpu_facts xeon = {.family = 6, .model = 0x55, .stepping = 4, .microcode = 0x02000013};
    struct cpu_facts rome = {.amd = true, .family = 0x17, .model = 0x31, .microcode = 0x0830107a};
    CHECK(flaws_deadline_timer_is_broken(&xeon) && !flaws_has_zenbleed(&xeon));
    CHECK(flaws_has_zenbleed(&rome) && !flaws_deadline_timer_is_broken(&rome));
    xeon.microcode++, rome.microcode++;
    CHECK(!flaws_deadline_timer_is_broken(&xeon) && !flaws_has_zenbleed(&rome));
    CHECK(!flaws_deadline_timer_is_broken(&(struct cpu_facts){.family = 6, .model = 0x55, .stepping = 7}));
    CHECK(!flaws_has_zenbleed(&(struct cpu_facts){.amd = true, .family = 0x17, .model = 0x01}));
    CHECK(!flaws_has_zenbleed(&(struct cpu_facts){.amd = true, .family = 0x17, .model = 0x31, .virtual = true}));
}

static void test_erratum_of_invlpg(void)
{
    struct cpu_facts n100 = {.family = 6, .model = 0xbe, .microcode = 0x10};
    CHECK(flaws_invlpg_misses_globals(&n100) && !flaws_invlpg_misses_globals(&skylake));
    n100.microcode++;
    CHECK(!flaws_invlpg_misses_globals(&n100));
}

static void test_settings(void)
{
    const struct cpu_facts emulated = {.amd = true, .emulated = true};
    const struct protection_info off = flaws_plan(&skylake, 0, 0);
    CHECK_EQUAL(off.measures, 0);
    CHECK_EQUAL(off.open, off.flaws & ~(FLAW_SPECTRE_V1 | FLAW_L1TF));
    check_plan(emulated, 0, 0);
    CHECK_EQUAL(flaws_plan(&emulated, MITIGATE_ALL, MITIGATE_ISOLATION).measures, PROTECT_ISOLATION);
}

int main(void)
{
    RUN(test_intel);
    RUN(test_amd);
    RUN(test_who_must_ask_for_fences);
    RUN(test_errata_of_old_microcode);
    RUN(test_erratum_of_invlpg);
    RUN(test_settings);
    return 0;
}
