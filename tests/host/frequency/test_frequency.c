#include <arch/x86_64/cpu/features.h>
#include <arch/x86_64/cpu/frequency.h>
#include <kernel/bundle.h>
#include <test/check.h>

#include "model_registers.h"

struct features features;

static struct processor {
    bool hwp, notifies, cppc, has_few_leaves, is_restricted;
    uint64_t enabled, levels, request, interrupts;
} cpu;

bool config_restricts(const char *what)
{
    return cpu.is_restricted && strcmp(what, "nohwp") == 0;
}

struct cpuid model_cpuid(uint32_t leaf)
{
    if (leaf == 0 || leaf == 0x80000000)
        return (struct cpuid){.a = leaf + (cpu.has_few_leaves ? 4 : 16)};
    CHECK(!cpu.has_few_leaves);
    if (leaf == 6)
        return (struct cpuid){.a = cpu.hwp << 7 | cpu.notifies << 8};
    CHECK_EQUAL(leaf, 0x80000008);
    return (struct cpuid){.b = cpu.cppc << 27};
}

uint64_t *model_register(uint32_t msr)
{
    CHECK(cpu.hwp || cpu.cppc);
    if (msr == (cpu.hwp ? 0x770 : 0xc00102b1))
        return &cpu.enabled;
    CHECK(cpu.enabled || msr == 0xc00102b0);
    if (msr == (cpu.hwp ? 0x771 : 0xc00102b0))
        return &cpu.levels;
    if (msr == (cpu.hwp ? 0x774 : 0xc00102b3))
        return &cpu.request;
    CHECK(msr == 0x773 && cpu.notifies);
    return &cpu.interrupts;
}

static void check_request(struct processor given, const char *mechanism, uint64_t request)
{
    cpu = given;
    const char *found = frequency_init_cpu();
    CHECK_STRING(found ? found : "none", mechanism);
    CHECK_EQUAL(cpu.enabled, found != NULL);
    CHECK_EQUAL(cpu.request, request);
    CHECK_EQUAL(cpu.interrupts, 0);
}

static void test_each_cpu_may_reach_its_highest_rate(void)
{
    check_request((struct processor){.hwp = true, .levels = 0x01091222, .request = 0x8000ff01}, "HWP", 0x2201);
    check_request((struct processor){.hwp = true, .notifies = true, .interrupts = 3, .levels = 0x0a0c1525}, "HWP",
                  0x250a);
    check_request((struct processor){.cppc = true, .levels = 0xa6782b10}, "CPPC", 0x2ba6);
}

static void test_other_processors_are_left_alone(void)
{
    check_request((struct processor){0}, "none", 0);
    check_request((struct processor){.has_few_leaves = true}, "none", 0);
    check_request((struct processor){.cppc = true}, "none", 0);
    check_request((struct processor){.hwp = true, .is_restricted = true}, "none", 0);
    features.hypervisor = true;
    check_request((struct processor){.hwp = true}, "none", 0);
}

int main(void)
{
    RUN(test_each_cpu_may_reach_its_highest_rate);
    RUN(test_other_processors_are_left_alone);
    return 0;
}
