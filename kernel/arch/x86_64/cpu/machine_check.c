/* Reads the machine-check banks. */
#include "machine_check.h"

#include <kernel/debug.h>
#include <kernel/init.h>
#include <kernel/timer.h>

#include "../cpu.h"

#define CR4_MCE            (1ull << 6)
#define STATUS_VALID       (1ull << 63)
#define STATUS_UNCORRECTED (1ull << 61)
#define STATUS_HAS_ADDRESS (1ull << 58)
#define STATUS_DEFERRED    (1ull << 44) /* on Intel, a bit of the count of corrected errors */
#define POLL_NS            300000000000ull

enum { CPUID_MCE = 1 << 7, CPUID_MCA = 1 << 14, CPUID_INTEL = 0x756e6547 };
enum { MSR_MCG_CAP = 0x179, MSR_MCG_CTL = 0x17b, MCG_HAS_CTL = 1 << 8 };
enum { MSR_BANK_CTL = 0x400, MSR_BANK_STATUS = 0x401, MSR_BANK_ADDRESS = 0x402, BANKS_MAX = 32 };
enum { TEXT_BYTES = 112, BROADCAST_WAIT_TICKS = 100000000 };

static uint32_t bank_count(void)
{
    uint32_t count = cpuid(1, 0).d & CPUID_MCA ? msr_read(MSR_MCG_CAP) & 0xff : 0;
    return count < BANKS_MAX ? count : BANKS_MAX;
}

/* False unless the bank's status has all the `wanted` bits. */
static bool describe(uint32_t bank, uint64_t wanted, char text[TEXT_BYTES])
{
    uint64_t status = msr_read(MSR_BANK_STATUS + 4 * bank);
    if ((status & wanted) != wanted)
        return false;
    const char *kind = status & STATUS_UNCORRECTED ? "uncorrected" : "corrected";
    if (status & STATUS_DEFERRED && cpuid(0, 0).b != CPUID_INTEL)
        kind = "deferred uncorrected";
    size_t used =
        kformat(text, TEXT_BYTES, "%s error on CPU %u, bank %u, status %016lx", kind, cpu_this()->index, bank, status);
    if (status & STATUS_HAS_ADDRESS)
        kformat(text + used, TEXT_BYTES - used, ", address %lx", msr_read(MSR_BANK_ADDRESS + 4 * bank));
    return true;
}

static void poll_banks(struct timer *timer)
{
    char text[TEXT_BYTES];
    for (uint32_t bank = 0, count = bank_count(); bank < count; bank++) {
        if (!describe(bank, STATUS_VALID, text))
            continue;
        klog_error("machine check: %s", text);
        msr_write(MSR_BANK_STATUS + 4 * bank, 0);
    }
    timer_arm(timer, time_now_ns() + POLL_NS, poll_banks);
}

void machine_check_init_cpu(void)
{
    static struct timer timers[CPUS_MAX];
    if (!(cpuid(1, 0).d & CPUID_MCE))
        return;
    uint32_t count = bank_count();
    poll_banks(&timers[cpu_this()->index]);
    if (count && (msr_read(MSR_MCG_CAP) & MCG_HAS_CTL))
        msr_write(MSR_MCG_CTL, UINT64_MAX);
    for (uint32_t bank = 0; bank < count; bank++)
        msr_write(MSR_BANK_CTL + 4 * bank, UINT64_MAX);
    cr4_write(cr4_read() | CR4_MCE);
}
INIT_HOOK(INIT_CPUS, machine_check_init_cpu);

void machine_check_panic(const struct trap_frame *frame)
{
    char text[TEXT_BYTES];
    for (uint32_t bank = 0, count = bank_count(); bank < count; bank++)
        if (describe(bank, STATUS_VALID | STATUS_UNCORRECTED, text))
            panic_trap(frame, "machine check: %s", text);
    /* The exception may be broadcast. Let the CPU that has the record report it. */
    for (uint64_t start = rdtsc(); rdtsc() - start < BROADCAST_WAIT_TICKS;)
        arch_relax();
    panic_trap(frame, "machine check: no bank of this CPU names the cause");
}
