/* hw test: fills half of the available memory with a pattern and with its complement, and reads both back. */
#include "checks.h"

#include <abi/topology.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>

enum { MIB = 1 << 20 };

/* Differs from word to word, so a faulty address line shows too. */
static uint64_t pattern(uint64_t index, uint64_t inversion)
{
    return (index + 1) * 0x9e3779b97f4a7c15ull ^ inversion;
}

static bool holds_pattern(volatile uint64_t *words, uint64_t count, uint64_t inversion)
{
    for (uint64_t i = 0; i < count; i++)
        words[i] = pattern(i, inversion);
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t found = words[i];
        if (found != pattern(i, inversion)) {
            report("memory", FAILED, "wrote %016lx and read %016lx", (unsigned long)pattern(i, inversion),
                   (unsigned long)found);
            return false;
        }
    }
    return true;
}

static uint64_t available_bytes(const struct system_info *system)
{
    struct budget_info budget;
    if (os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err != E_OK)
        return system->free_bytes;
    const uint64_t allowed = budget.limit_bytes > budget.used_bytes ? budget.limit_bytes - budget.used_bytes : 0;
    return allowed < system->free_bytes ? allowed : system->free_bytes;
}

static void report_unused_memory(void)
{
    static struct topology topology;
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_TOPOLOGY, (uint64_t)&topology, 0, 0, 0).err == E_OK &&
        topology.unused_mib)
        report("capacity", FAILED, "%u MiB of memory are not used: the firmware has set them aside",
               (unsigned)topology.unused_mib);
}

void check_memory(const struct system_info *system)
{
    report_unused_memory();
    const uint64_t wanted = available_bytes(system) / 2 / MIB * MIB;
    uint64_t bytes = 0;
    void *at;
    if (wanted == 0 || os_pages(wanted, &at) != E_OK) {
        report("memory", SKIPPED, "too little is free");
        return;
    }
    while (bytes < wanted && os_pages_commit((char *)at + bytes, MIB) == E_OK)
        bytes += MIB;
    if (bytes == 0)
        report("memory", SKIPPED, "too little is free");
    else if (holds_pattern(at, bytes / sizeof(uint64_t), 0) && holds_pattern(at, bytes / sizeof(uint64_t), UINT64_MAX))
        report("memory", PASSED, "%lu of %lu MiB written and read back twice", (unsigned long)(bytes / MIB),
               (unsigned long)(system->usable_bytes / MIB));
    if (bytes)
        measure_memory(at, bytes);
    os_vm_unmap(os_startup_handle(STARTUP_PROCESS), (uint64_t)at, wanted);
}
