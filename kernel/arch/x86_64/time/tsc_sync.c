/* If the counters agree, a reading by the boot CPU lies between the starting CPU's readings before and after it. */
#include "tsc_sync.h"

#include <kernel/arch.h>
#include <kernel/debug.h>

#include "../cpu.h"
#include "../cpu/features.h"

enum { MSR_TSC = 0x10, MSR_TSC_ADJUST = 0x3b, CPUID_TSC_ADJUST = 2, ROUNDS = 16, CORRECTIONS_MAX = 4, ASKED = 1 };

static volatile uint64_t mailbox; /* ASKED, or the boot CPU's answer */

static uint64_t ordered_tsc(void)
{
    __asm__ volatile("mfence; lfence" ::: "memory");
    uint64_t tsc = rdtsc();
    __asm__ volatile("lfence" ::: "memory");
    return tsc;
}

void tsc_sync_answer(void)
{
    if (mailbox == ASKED)
        mailbox = ordered_tsc();
}

/* How far this CPU is behind, by the quickest exchange; 0 if that is within the error of the measurement. Under a
 * hypervisor an exchange can take a whole time slice. */
static int64_t measure_lag(void)
{
    uint64_t quickest = UINT64_MAX;
    int64_t lag = 0;
    for (uint32_t round = 0; round < (features.hypervisor ? 1 : ROUNDS); round++) {
        uint64_t before = ordered_tsc();
        for (mailbox = ASKED; mailbox == ASKED;)
            arch_relax();
        uint64_t span = ordered_tsc() - before, answer = mailbox - before;
        if (span < quickest) {
            quickest = span;
            lag = answer <= span ? 0 : (int64_t)(answer - span / 2);
        }
    }
    return lag;
}

void tsc_sync(void)
{
    uint32_t msr = cpuid(0, 0).a >= 7 && (cpuid(7, 0).b & CPUID_TSC_ADJUST) ? MSR_TSC_ADJUST : MSR_TSC;
    int64_t first = measure_lag(), lag = first;
    for (uint32_t n = 0; lag != 0 && n < CORRECTIONS_MAX; n++) {
        msr_write(msr, msr_read(msr) + (uint64_t)lag);
        lag = measure_lag();
    }
    if (first != 0)
        klog("clock: the TSC of CPU %u was off by %ld ticks; now by %ld", cpu_this()->index, -first, -lag);
}
