/* The checks of `hw test`. Each blocks while it runs, and reports one result or more. Results name no addresses or
 * serial numbers, so that they can be published. */
#pragma once

#include <abi/info.h>
#include <os/syscall.h>

enum verdict { PASSED, FAILED, SKIPPED };

void report(const char *check, enum verdict verdict, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Keeps a figure for the end of the report, under the name PART_WHAT. */
void measured(const char *part, const char *what, uint64_t value, const char *unit);

void check_drivers(void); /* reports only failures */
void check_cpus(const struct system_info *system);
void check_clocks(const struct system_info *system);
void check_memory(const struct system_info *system);
void check_disks(void);
/* `ipv4` is the machine to exchange packets with; 0 means another node, or else the gateway. */
void check_network(uint32_t ipv4);

void measure_clocks(const struct system_info *system);
void measure_memory(void *at, uint64_t bytes); /* overwrites it */
void measure_ipc(void);

/* These bind the calling thread to a CPU, and release it. */
bool move_to(uint32_t cpu);
void move_freely(void);

static inline uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}
