/* Which speculative-execution flaws a processor has, and which measures answer them. Pure. */
#pragma once

#include <abi/protection.h>

/* Registers of CPUID leaves and an MSR; 0 where the processor lacks one. */
struct cpu_facts {
    bool amd;      /* or Hygon */
    bool emulated; /* QEMU's TCG, which does not speculate */
    bool virtual;  /* under any hypervisor */
    uint32_t family, model, stepping;
    uint32_t microcode; /* of the boot CPU; 0 under a hypervisor */
    uint32_t leaf7_ebx, leaf7_edx, leaf7_2_edx, leaf80000008_ebx, leaf80000021_eax;
    uint64_t capabilities; /* IA32_ARCH_CAPABILITIES */
};

#define LEAF7_CAPABILITIES (1u << 29)

/* The groups of measures that `mitigations =` names. */
enum { MITIGATE_ISOLATION = 1, MITIGATE_BRANCHES = 2, MITIGATE_BUFFERS = 4, MITIGATE_ALL = 7 };

/* Whether LFENCE stops speculation only after the kernel has asked for that. A hypervisor asks for its guests. */
bool flaws_fence_is_optional(const struct cpu_facts *facts);

/* Errata that newer microcode fixes. Under a hypervisor they are the host's business. */
bool flaws_deadline_timer_is_broken(const struct cpu_facts *facts);
bool flaws_invlpg_misses_globals(const struct cpu_facts *facts); /* those that were cached under another PCID */
bool flaws_has_zenbleed(const struct cpu_facts *facts);

/* Uses the groups in `forced`, and those in `allowed` that the processor needs. */
struct protection_info flaws_plan(const struct cpu_facts *facts, uint32_t allowed, uint32_t forced);
