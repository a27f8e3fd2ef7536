/* The table of /proc and /sys, and the files that describe the machine. */
#include <abi/paging.h>
#include <cpuid.h>
#include <idl/net.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proc.h"

int proc_next_number(const char *pattern, size_t length, pid_t pid, int least)
{
    if (pattern[length - 1] == '%')
        return proc_next_process(least);
    if (strncmp(pattern, "/proc/%/fd/#", length) == 0)
        return proc_next_descriptor(least);
    if (strncmp(pattern, "/proc/%/task/#", length) == 0)
        return proc_next_thread(pid, least);
    return least < cpu_count() ? least : -1;
}

static void write_own_pid(FILE *to, int unused)
{
    fprintf(to, "%d", getpid());
}

static void write_own_thread(FILE *to, int unused)
{
    fprintf(to, "%d/task/%d", getpid(), task.id);
}

static void write_cpu_list(FILE *to, int unused)
{
    fprintf(to, cpu_count() > 1 ? "0-%d\n" : "%d\n", cpu_count() - 1);
}

/* ---- the machine ---- */

static void write_cpu_flags(FILE *to)
{
    enum { BASIC_C, BASIC_D, STRUCTURED_B, EXTENDED_D, WORDS };
    static const struct {
        uint8_t word, bit;
        const char *name;
    } flags[] = {{BASIC_D, 0, "fpu"},           {BASIC_D, 4, "tsc"},
                 {BASIC_D, 8, "cx8"},           {BASIC_D, 15, "cmov"},
                 {BASIC_D, 23, "mmx"},          {BASIC_D, 24, "fxsr"},
                 {BASIC_D, 25, "sse"},          {BASIC_D, 26, "sse2"},
                 {EXTENDED_D, 29, "lm"},        {BASIC_C, 0, "pni"},
                 {BASIC_C, 1, "pclmulqdq"},     {BASIC_C, 9, "ssse3"},
                 {BASIC_C, 12, "fma"},          {BASIC_C, 13, "cx16"},
                 {BASIC_C, 19, "sse4_1"},       {BASIC_C, 20, "sse4_2"},
                 {BASIC_C, 23, "popcnt"},       {BASIC_C, 25, "aes"},
                 {BASIC_C, 26, "xsave"},        {BASIC_C, 28, "avx"},
                 {BASIC_C, 29, "f16c"},         {STRUCTURED_B, 3, "bmi1"},
                 {STRUCTURED_B, 5, "avx2"},     {STRUCTURED_B, 8, "bmi2"},
                 {STRUCTURED_B, 16, "avx512f"}, {STRUCTURED_B, 30, "avx512bw"},
                 {STRUCTURED_B, 31, "avx512vl"}};
    uint32_t words[WORDS] = {0}, unused;
    __get_cpuid(1, &unused, &unused, &words[BASIC_C], &words[BASIC_D]);
    __get_cpuid_count(7, 0, &unused, &words[STRUCTURED_B], &unused, &unused);
    __get_cpuid(0x80000001, &unused, &unused, &unused, &words[EXTENDED_D]);
    for (size_t i = 0; i < COUNT_OF(flags); i++)
        if (words[flags[i].word] >> flags[i].bit & 1)
            fprintf(to, " %s", flags[i].name);
}

static void write_cpus(FILE *to, int unused)
{
    uint32_t vendor[4] = {0}, model[13] = {0}, highest;
    __get_cpuid(0, &highest, &vendor[0], &vendor[2], &vendor[1]);
    for (uint32_t i = 0; i < 3; i++)
        __get_cpuid(0x80000002 + i, &model[4 * i], &model[4 * i + 1], &model[4 * i + 2], &model[4 * i + 3]);
    for (int cpu = 0; cpu < cpu_count(); cpu++) {
        fprintf(to, "processor\t: %d\nvendor_id\t: %s\nmodel name\t: %s\nphysical id\t: 0\nsiblings\t: %d\n", cpu,
                (char *)vendor, (char *)model, cpu_count());
        fprintf(to, "core id\t\t: %d\ncpu cores\t: %d\nflags\t\t:", cpu, cpu_count());
        write_cpu_flags(to);
        fputs("\n\n", to);
    }
}

/* Nothing is swapped out, and the kernel has no cache of files. */
static void write_memory(FILE *to, int unused)
{
    static const char *const absent[] = {"Buffers:",   "Cached:",   "SwapCached:", "Active:", "Inactive:",
                                         "SwapTotal:", "SwapFree:", "Dirty:",      "Slab:",   "SReclaimable:"};
    const struct machine m = machine_now();
    fprintf(to, "MemTotal:       %8lu kB\nMemFree:        %8lu kB\nMemAvailable:   %8lu kB\n", m.total_bytes / 1024,
            m.free_bytes / 1024, m.free_bytes / 1024);
    for (size_t i = 0; i < COUNT_OF(absent); i++)
        fprintf(to, "%-16s%8d kB\n", absent[i], 0);
}

static void write_paging(FILE *to, int unused)
{
    fprintf(to, "nr_free_pages %llu\npgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgmajfault 0\n",
            machine_now().free_bytes / PAGE_BYTES);
}

static void write_ticks(FILE *to, const struct cpu_times *t)
{
    fprintf(to, " %llu 0 %llu %llu 0 0 0 0 0 0\n", t->user_ns / NS_PER_TICK, t->system_ns / NS_PER_TICK,
            t->idle_ns / NS_PER_TICK);
}

static void write_cpu_times(FILE *to, int unused)
{
    struct node_activity a = activity_now();
    struct cpu_times sum = {0}, *cpus = malloc(a.cpus * sizeof *cpus + PROCESS_ACTIVITY_CPUS_MAX);
    uint32_t count = 0, bytes;
    while (cpus && count < a.cpus &&
           !process_activity(shoal_process_server(), DEADLINE_NEVER, count, &a, sizeof a, NULL, cpus + count,
                             PROCESS_ACTIVITY_CPUS_MAX, &bytes))
        count += bytes / (uint32_t)sizeof *cpus;
    for (uint32_t i = 0; i < count; i++) {
        sum.user_ns += cpus[i].user_ns;
        sum.system_ns += cpus[i].system_ns;
        sum.idle_ns += cpus[i].idle_ns;
    }
    fputs("cpu ", to);
    write_ticks(to, &sum);
    for (uint32_t cpu = 0; cpu < count && cpu < (uint32_t)cpu_count(); cpu++) {
        fprintf(to, "cpu%u", cpu);
        write_ticks(to, &cpus[cpu]);
    }
    free(cpus);
    fprintf(to, "intr %lu\nctxt %lu\nbtime %llu\nprocesses %lu\nprocs_running %u\nprocs_blocked 0\nsoftirq 0\n",
            a.interrupts, a.switches, (os_clock(CLOCK_ID_REALTIME_NS) - a.uptime_ns) / NS_PER_S, a.started, a.runnable);
}

static void write_uptime(FILE *to, int unused)
{
    const uint64_t up = activity_now().uptime_ns / NS_PER_TICK, idle = machine_now().idle_ns / NS_PER_TICK;
    fprintf(to, "%lu.%02lu %lu.%02lu\n", up / TICKS_PER_S, up % TICKS_PER_S, idle / TICKS_PER_S, idle % TICKS_PER_S);
}

static void write_load(FILE *to, int unused)
{
    const struct node_activity a = activity_now();
    for (size_t i = 0; i < COUNT_OF(a.loads); i++) {
        const uint64_t hundredths = (a.loads[i] * 100ull + LOAD_ONE / 2) / LOAD_ONE;
        fprintf(to, "%lu.%02lu ", hundredths / 100, hundredths % 100);
    }
    fprintf(to, "%u/%u %u\n", a.runnable, a.threads, a.last_pid);
}

static void write_host_name(FILE *to, int unused)
{
    char name[64] = "";
    gethostname(name, sizeof name);
    fprintf(to, "%s\n", name);
}

static void write_uuid(FILE *to, uint64_t high, uint64_t low)
{
    fprintf(to, "%08lx-%04lx-%04lx-%04lx-%012lx\n", high >> 32, high >> 16 & 0xffff, high & 0xffff, low >> 48,
            low << 16 >> 16);
}

static void write_boot_id(FILE *to, int unused)
{
    const struct machine m = machine_now();
    write_uuid(to, m.boot_id[0], m.boot_id[1]);
}

/* Version 4, variant 1. */
static void write_random_uuid(FILE *to, int unused)
{
    uint64_t bits[2];
    arc4random_buf(bits, sizeof bits);
    write_uuid(to, (bits[0] & ~0xf000ull) | 0x4000, bits[1] >> 2 | 1ull << 63);
}

/* Addresses are printed as they lie in memory, in network byte order. */
static void write_routes(FILE *to, int unused)
{
    enum { UP = 1, GATEWAY = 2 };
    char text[NET_STATUS_TEXT_MAX + 1];
    uint32_t address = 0, mask = 0, gateway = 0;
    handle_t net;
    if (shoal_network(&net) == E_OK) {
        (void)net_status(net, DEADLINE_NEVER, &address, &mask, &gateway, NULL, text);
        os_handle_close(net);
    }
    fputs("Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n", to);
    if (gateway)
        fprintf(to, "eth0\t00000000\t%08X\t%04X\t0\t0\t0\t00000000\t0\t0\t0\n", __builtin_bswap32(gateway),
                UP | GATEWAY);
    if (address)
        fprintf(to, "eth0\t%08X\t00000000\t%04X\t0\t0\t0\t%08X\t0\t0\t0\n", __builtin_bswap32(address & mask), UP,
                __builtin_bswap32(mask));
}

static void write_number(FILE *to, int number)
{
    fprintf(to, "%d\n", number);
}

/* Groups of 32 bits, separated by commas. */
static void write_mask(FILE *to, uint64_t mask)
{
    if (cpu_count() > 32)
        fprintf(to, "%lx,%08x\n", mask >> 32, (uint32_t)mask);
    else
        fprintf(to, "%lx\n", mask);
}

static void write_one_cpu_mask(FILE *to, int cpu)
{
    write_mask(to, 1ull << cpu);
}

static void write_all_cpus_mask(FILE *to, int unused)
{
    write_mask(to, UINT64_MAX >> (64 - cpu_count()));
}

#define MOUNTS                                                                                                         \
    "root / shoal rw 0 0\ndata /data shoal rw 0 0\ntmpfs /dev/shm tmpfs rw 0 0\nproc /proc proc ro 0 0\nsysfs /sys "   \
    "sysfs ro 0 0\n"
_Static_assert((NODES_MAX + 1) * PID_SERIALS == 650000000, "pid_max");
#define CPU "/sys/devices/system/cpu/"

/* Every CPU is shown as a core of its own in one package. */
const struct proc_file proc_files[] = {
    {"/proc/cpuinfo", .write = write_cpus},
    {"/proc/filesystems", .text = "nodev\tproc\nnodev\tsysfs\nnodev\ttmpfs\nnodev\tshoal\n"},
    {"/proc/loadavg", .write = write_load},
    {"/proc/meminfo", .write = write_memory},
    {"/proc/mounts", .text = MOUNTS},
    {"/proc/net/route", .write = write_routes},
    {"/proc/self", .write = write_own_pid, .is_link = true},
    {"/proc/stat", .write = write_cpu_times},
    {"/proc/swaps", .text = "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"},
    {"/proc/sys/kernel/cap_last_cap", .text = "40\n"},
    {"/proc/sys/kernel/hostname", .write = write_host_name},
    {"/proc/sys/kernel/osrelease", .text = LINUX_RELEASE "\n"},
    {"/proc/sys/kernel/ostype", .text = "Linux\n"},
    {"/proc/sys/kernel/pid_max", .text = "650000000\n"},
    {"/proc/sys/kernel/random/boot_id", .write = write_boot_id},
    {"/proc/sys/kernel/random/uuid", .write = write_random_uuid},
    {"/proc/sys/net/core/somaxconn", .text = "4096\n"},
    {"/proc/sys/vm/overcommit_memory", .text = "0\n"},
    {"/proc/thread-self", .write = write_own_thread, .is_link = true},
    {"/proc/tty/drivers", .text = "pty_slave            /dev/pts      136 0-1048575 pty:slave\n"},
    {"/proc/uptime", .write = write_uptime},
    {"/proc/version", .text = "Linux version " LINUX_RELEASE " (Shoal)\n"},
    {"/proc/vmstat", .write = write_paging},
    {"/proc/%/auxv", .of_process = write_auxiliary, .is_private = true},
    {"/proc/%/cmdline", .of_process = write_arguments},
    {"/proc/%/comm", .of_process = write_name},
    {"/proc/%/cwd", .of_process = write_directory, .is_link = true},
    {"/proc/%/environ", .of_process = write_environment},
    {"/proc/%/exe", .of_process = write_program, .is_link = true},
    {"/proc/%/fd/#", .of_process = write_descriptor, .is_link = true, .is_private = true},
    {"/proc/%/limits", .of_process = write_limits},
    {"/proc/%/maps", .of_process = write_mappings, .is_private = true},
    {"/proc/%/mounts", .text = MOUNTS},
    {"/proc/%/root", .text = "/", .is_link = true, .is_private = true},
    {"/proc/%/stat", .of_process = write_stat},
    {"/proc/%/statm", .of_process = write_pages},
    {"/proc/%/status", .of_process = write_status},
    {"/proc/%/task/#/cmdline", .of_process = write_arguments},
    {"/proc/%/task/#/comm", .of_process = write_name},
    {"/proc/%/task/#/stat", .of_process = write_stat},
    {"/proc/%/task/#/statm", .of_process = write_pages},
    {"/proc/%/task/#/status", .of_process = write_status},
    {"/sys/class/net/eth0", .text = "../../devices/virtual/net/eth0", .is_link = true},
    {"/sys/class/net/lo", .text = "../../devices/virtual/net/lo", .is_link = true},
    {CPU "cpu#/online", .text = "1\n"},
    {CPU "cpu#/topology/core_cpus", .write = write_one_cpu_mask},
    {CPU "cpu#/topology/core_id", .write = write_number},
    {CPU "cpu#/topology/core_siblings", .write = write_all_cpus_mask},
    {CPU "cpu#/topology/package_cpus", .write = write_all_cpus_mask},
    {CPU "cpu#/topology/physical_package_id", .text = "0\n"},
    {CPU "cpu#/topology/thread_siblings", .write = write_one_cpu_mask},
    {CPU "cpu#/topology/thread_siblings_list", .write = write_number},
    {CPU "online", .write = write_cpu_list},
    {CPU "possible", .write = write_cpu_list},
    {CPU "present", .write = write_cpu_list},
    {"/sys/devices/virtual/net/eth0/ifindex", .text = "2\n"},
    {"/sys/devices/virtual/net/lo/ifindex", .text = "1\n"},
    {0}};
