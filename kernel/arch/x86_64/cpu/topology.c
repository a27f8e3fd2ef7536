/* What the scheduler and the page allocator need of the topology. Programs find sockets and caches with CPUID. */
#include <base/numa.h>
#include <kernel/debug.h>
#include <kernel/mm_init.h>
#include <kernel/topology.h>

#include "../cpu.h"
#include "../devices/acpi.h"
#include "machine.h"

static_assert(CPUS_MAX == CPU_MASK_BITS, "a mask has a bit for each CPU");

struct topology topology;

static uint32_t thread_bits(void)
{
    if (cpuid(0, 0).a >= 0xb && cpuid(0xb, 0).b)
        return cpuid(0xb, 0).a & 31;
    const bool has_amd_topology = cpuid(0x80000001, 0).c >> 22 & 1;
    return has_amd_topology && cpuid(0x8000001e, 0).b >> 8 & 0xff;
}

static void join_core(uint32_t cpu)
{
    for (uint32_t other = 0; other < cpu; other++) {
        if ((topology.apic_ids[cpu] ^ topology.apic_ids[other]) >> topology.thread_bits)
            continue;
        cpu_get(cpu)->sibling = cpu_get(other)->sibling;
        cpu_get(other)->sibling = cpu;
        return;
    }
}

void topology_init(void)
{
    struct numa_ranges ranges;
    topology.cpus = cpu_count();
    topology.thread_bits = thread_bits();
    for (uint32_t cpu = 0; cpu < topology.cpus; cpu++) {
        topology.apic_ids[cpu] = machine_cpus[cpu].apic_id;
        join_core(cpu);
    }
    if (!numa_decode(acpi.srat, acpi.slit, &topology, &ranges))
        klog_error("acpi: the SRAT is damaged or too large; one NUMA node");
    pages_divide(&ranges);
}
