/* Intel's HWP and AMD's CPPC. Without them a processor may stay at the rate that the firmware left. Each CPU gets its
 * own full range, since cores differ. The other fields of a request stay 0: the processor chooses the rate, and prefers
 * speed to saving energy. A virtual machine's clock is its host's business. */
#include "frequency.h"

#include <kernel/bundle.h>

#include "../cpu.h"
#include "features.h"

#define MSR_HWP_ENABLE        0x770
#define MSR_HWP_CAPABILITIES  0x771
#define MSR_HWP_INTERRUPT     0x773
#define MSR_HWP_REQUEST       0x774
#define MSR_CPPC_CAPABILITIES 0xc00102b0
#define MSR_CPPC_ENABLE       0xc00102b1
#define MSR_CPPC_REQUEST      0xc00102b3

#define LEAF6_HWP           (1u << 7) /* eax */
#define LEAF6_HWP_INTERRUPT (1u << 8)
#define AMD_CPPC            (1u << 27) /* leaf 0x80000008, ebx */

/* The other registers exist only once it is enabled. */
static void enable_hwp(void)
{
    msr_write(MSR_HWP_ENABLE, 1);
    if (cpuid(6, 0).a & LEAF6_HWP_INTERRUPT)
        msr_write(MSR_HWP_INTERRUPT, 0);
    const uint64_t levels = msr_read(MSR_HWP_CAPABILITIES), highest = levels & 0xff, lowest = levels >> 24 & 0xff;
    msr_write(MSR_HWP_REQUEST, highest << 8 | lowest);
}

/* Below the efficient level, a lower rate saves no energy. Firmware that does not support CPPC leaves the levels 0. */
static bool enable_cppc(void)
{
    const uint64_t levels = msr_read(MSR_CPPC_CAPABILITIES), highest = levels >> 24 & 0xff,
                   efficient = levels >> 8 & 0xff;
    if (!highest)
        return false;
    msr_write(MSR_CPPC_ENABLE, 1);
    msr_write(MSR_CPPC_REQUEST, efficient << 8 | highest);
    return true;
}

const char *frequency_init_cpu(void)
{
    if (features.hypervisor || config_restricts("nohwp"))
        return NULL;
    if (cpuid(0, 0).a >= 6 && (cpuid(6, 0).a & LEAF6_HWP)) {
        enable_hwp();
        return "HWP";
    }
    const bool has_cppc = cpuid(0x80000000, 0).a >= 0x80000008 && (cpuid(0x80000008, 0).b & AMD_CPPC);
    return has_cppc && enable_cppc() ? "CPPC" : NULL;
}
