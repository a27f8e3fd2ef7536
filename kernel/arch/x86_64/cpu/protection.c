/* The kernel is built with every measure off, so that a processor pays nothing for one that it does not need. A
 * measure is turned on once, before a second CPU or any process runs, by writing a jump over each of its DIVERT sites
 * in trap_entry.S. */
#include "protection.h"

#include <base/config.h>
#include <base/mem.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <kernel/init.h>

#include "../cpu.h"
#include "../layout.h"
#include "../memory/isolation.h"
#include "../memory/pcid.h"
#include "features.h"
#include "flaws.h"

#define MSR_SPEC_CTRL           0x48
#define MSR_PRED_CMD            0x49
#define MSR_MICROCODE           0x8b
#define MSR_ARCH_CAPABILITIES   0x10a
#define MSR_AMD_DECODE_CONFIG   0xc0011029
#define DECODE_CONFIG_FENCES    (1ull << 1)
#define DECODE_CONFIG_FP_BACKUP (1ull << 9) /* against Zenbleed */
#define SPEC_CTRL_IBRS          (1ull << 0)
#define SPEC_CTRL_BHI_DIS_S     (1ull << 10)
#define PRED_CMD_IBPB           1
#define EFER_AUTO_IBRS          (1ull << 21)
#define OPCODE_JUMP             0xe9
#define JUMP_BYTES              5

struct diversion {
    uint8_t *site, *target;
    uint64_t measure;
};
extern const struct diversion diversions_start[], diversions_end[];
void return_stack_refill(void); /* trap_entry.S */

struct protection_info protection;
static struct cpu_facts facts;

static bool is_signed(uint32_t a, uint32_t b, uint32_t c, const char *signature)
{
    const uint32_t words[] = {a, b, c};
    return memcmp(words, signature, sizeof words) == 0;
}

/* An Intel processor fills the register at a CPUID. */
static uint32_t read_microcode(void)
{
    if (facts.amd)
        return facts.family >= 0x10 ? (uint32_t)msr_read(MSR_MICROCODE) : 0;
    msr_write(MSR_MICROCODE, 0);
    (void)cpuid(1, 0);
    return (uint32_t)(msr_read(MSR_MICROCODE) >> 32);
}

static void read_facts(void)
{
    const struct cpuid vendor = cpuid(0, 0), host = cpuid(0x40000000, 0);
    const uint32_t version = cpuid(1, 0).a, extended_max = cpuid(0x80000000, 0).a;
    const uint32_t base_family = version >> 8 & 0xf, extended_family = version >> 20 & 0xff;
    facts.amd = is_signed(vendor.b, vendor.d, vendor.c, "AuthenticAMD") ||
                is_signed(vendor.b, vendor.d, vendor.c, "HygonGenuine");
    facts.virtual = features.hypervisor;
    facts.emulated = features.hypervisor && is_signed(host.b, host.c, host.d, "TCGTCGTCGTCG");
    facts.family = base_family == 0xf ? base_family + extended_family : base_family;
    facts.model = (version >> 4 & 0xf) | (version >> 12 & 0xf0);
    facts.stepping = version & 0xf;
    if (!facts.virtual && (facts.amd || is_signed(vendor.b, vendor.d, vendor.c, "GenuineIntel")))
        facts.microcode = read_microcode();
    if (flaws_deadline_timer_is_broken(&facts))
        features.tsc_deadline = false;
    features.invlpg_misses_globals = flaws_invlpg_misses_globals(&facts);
    if (vendor.a >= 7) {
        facts.leaf7_ebx = cpuid(7, 0).b;
        facts.leaf7_edx = cpuid(7, 0).d;
        facts.leaf7_2_edx = cpuid(7, 0).a >= 2 ? cpuid(7, 2).d : 0;
    }
    if (extended_max >= 0x80000008)
        facts.leaf80000008_ebx = cpuid(0x80000008, 0).b;
    if (extended_max >= 0x80000021)
        facts.leaf80000021_eax = cpuid(0x80000021, 0).a;
    if (facts.leaf7_edx & LEAF7_CAPABILITIES)
        facts.capabilities = msr_read(MSR_ARCH_CAPABILITIES);
}

static struct protection_info plan(void)
{
    const char *list = config_get("mitigations");
    if (!list)
        list = "auto";
    const uint32_t forced =
        (config_word(list, "all") ? MITIGATE_ALL : 0) | (config_word(list, "isolation") ? MITIGATE_ISOLATION : 0) |
        (config_word(list, "branches") ? MITIGATE_BRANCHES : 0) | (config_word(list, "buffers") ? MITIGATE_BUFFERS : 0);
    return flaws_plan(&facts, config_word(list, "auto") ? MITIGATE_ALL : 0, forced);
}

/* Of two diversions of one site, the later counts. */
static void divert(void)
{
    const uint64_t cr0 = cr0_read();
    cr0_write(cr0 & ~CR0_WP);
    for (const struct diversion *d = diversions_start; d < diversions_end; d++) {
        const int32_t distance = (int32_t)(d->target - (d->site + JUMP_BYTES));
        if (!(d->measure & protection.measures))
            continue;
        d->site[0] = OPCODE_JUMP;
        memcpy(d->site + 1, &distance, sizeof distance);
    }
    cr0_write(cr0);
    (void)cpuid(0, 0); /* discards instructions that were fetched before the change */
}

void protection_init_cpu(struct machine_cpu *m)
{
    const bool enhanced = protection.measures & PROTECT_ENHANCED_IBRS;
    const uint64_t control = (enhanced && !facts.amd ? SPEC_CTRL_IBRS : 0) |
                             (protection.measures & PROTECT_HISTORY ? SPEC_CTRL_BHI_DIS_S : 0);
    if (flaws_fence_is_optional(&facts))
        msr_write(MSR_AMD_DECODE_CONFIG, msr_read(MSR_AMD_DECODE_CONFIG) | DECODE_CONFIG_FENCES);
    if (flaws_has_zenbleed(&facts))
        msr_write(MSR_AMD_DECODE_CONFIG, msr_read(MSR_AMD_DECODE_CONFIG) | DECODE_CONFIG_FP_BACKUP);
    if (enhanced && facts.amd)
        msr_write(MSR_EFER, msr_read(MSR_EFER) | EFER_AUTO_IBRS);
    if (control)
        msr_write(MSR_SPEC_CTRL, control);
    m->guards_branches = protection.measures & PROTECT_RETURN_STACK;
    if (protection.measures & PROTECT_ISOLATION)
        isolation_init_cpu(m);
    tlb_init_cpu();
}

/* A barrier takes microseconds, so there is none on the way to or from a server. */
void protection_switch(struct machine_cpu *m)
{
    const struct arch_aspace *as = m->cpu.aspace;
    return_stack_refill();
    if (!as->domain || as->domain == m->last_domain)
        return;
    m->last_domain = as->domain;
    if (protection.measures & PROTECT_BARRIER)
        msr_write(MSR_PRED_CMD, PRED_CMD_IBPB);
}

static void protection_init(void)
{
    read_facts();
    protection = plan();
    if (kernel_slide)
        protection.measures |= PROTECT_KASLR;
    if ((protection.measures & PROTECT_ISOLATION) && !(isolation_init() && isolation_prepare(machine_this())))
        panic("no memory for page-table isolation");
    if (config_restricts("nopcid"))
        features.pcid = false;
    divert();
    protection_init_cpu(machine_this());
    if (features.pcid)
        klog("cpu: PCIDs are in use, %s INVPCID", features.invpcid ? "with" : "without");
}
INIT_HOOK(INIT_MEMORY, protection_init);

const struct protection_info *arch_protection(void)
{
    return &protection;
}
