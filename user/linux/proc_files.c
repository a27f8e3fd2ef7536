/* The files of /proc and /sys: those that C libraries and language runtimes read. */
#include <abi/paging.h>
#include <cpuid.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/net.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/network.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "files.h"

#define NS_PER_TICK (NS_PER_S / TICKS_PER_S)

static int next_thread(int least)
{
    int found = -1;
    runtime_lock();
    for (const struct task *t = tasks; t; t = t->next)
        found = t->id >= least && (found < 0 || t->id < found) ? t->id : found;
    runtime_unlock();
    return found;
}

static int next_descriptor(int least)
{
    for (int fd = least; fd < shoal_fd_end(); fd++)
        if (!trace_owns(fd) && fcntl(fd, F_GETFD) >= 0)
            return fd;
    return -1;
}

int proc_next_number(const char *pattern, size_t length, int least)
{
    if (strncmp(pattern, "/proc/self/fd/#", length) == 0)
        return next_descriptor(least);
    if (strncmp(pattern, "/proc/self/task/#", length) == 0)
        return next_thread(least);
    return least < cpu_count() ? least : -1;
}

/* ---- the process ---- */

static struct process_info own_info(void)
{
    struct process_info info = {0};
    os_control(os_process(), OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    return info;
}

struct thread_facts {
    char name[TASK_NAME_BYTES];
    struct thread_info info;
    int thread_count;
};

static struct thread_facts facts_of(pid_t id)
{
    struct thread_facts facts = {0};
    runtime_lock();
    for (const struct task *t = tasks; t; t = t->next, facts.thread_count++) {
        if (t->id != id)
            continue;
        memcpy(facts.name, t->name, sizeof facts.name);
        os_control(t->thread, OP_THREAD_INFO, (uint64_t)&facts.info, 0, 0, 0);
    }
    runtime_unlock();
    return facts;
}

static void write_program(FILE *to, int unused)
{
    fputs(layout.path, to);
}

static void write_directory(FILE *to, int unused)
{
    char path[PATH_BYTES];
    fputs(getcwd(path, sizeof path) ? path : "", to);
}

/* A server knows the path of an open directory only. */
static void write_descriptor(FILE *to, int fd)
{
    char path[PATH_BYTES];
    struct stat s = {0};
    const struct note *note = note_of(fd);
    if (note && note->kind == NOTE_PROC_DIRECTORY)
        fputs(note->proc, to);
    else if (!ttyname_r(fd, path, sizeof path) || !file_path(shoal_fd_handle(fd), DEADLINE_NEVER, path))
        fputs(path, to);
    else if (fstat(fd, &s) == 0)
        fprintf(to, "%s:[%lu]", S_ISFIFO(s.st_mode) ? "pipe" : S_ISSOCK(s.st_mode) ? "socket" : "file", s.st_ino);
}

static void write_guest_bytes(FILE *to, const void *from, size_t bytes)
{
    if (can_read(from, bytes))
        fwrite(from, 1, bytes, to);
}

static void write_arguments(FILE *to, int unused)
{
    write_guest_bytes(to, layout.arguments, (size_t)(layout.environment - layout.arguments));
}

static void write_environment(FILE *to, int unused)
{
    write_guest_bytes(to, layout.environment, (size_t)(layout.strings_end - layout.environment));
}

static void write_auxiliary(FILE *to, int unused)
{
    write_guest_bytes(to, layout.auxiliary, layout.auxiliary_bytes);
}

static void write_thread_name(FILE *to, int id)
{
    fprintf(to, "%s\n", facts_of(id).name);
}

static void write_name(FILE *to, int unused)
{
    write_thread_name(to, getpid());
}

/* The 52 fields of proc(5). What is not measured is 0. */
static void write_stat(FILE *to, pid_t id, uint64_t cpu_ns)
{
    enum { STATE_WAITING = 2 };
    const struct thread_facts f = facts_of(id);
    const uint64_t bytes = own_info().memory_bytes;
    const int nice = getpriority(PRIO_PROCESS, 0);
    fprintf(to, "%d (%s) %c %d %d %d 0 -1 0 0 0 0 0 %llu 0 0 0 %d %d %d 0 0 %lu %llu %lu %lu %lu %lu", id, f.name,
            f.info.state == STATE_WAITING ? 'S' : 'R', getppid(), getpgrp(), getsid(0), cpu_ns / NS_PER_TICK, 20 + nice,
            nice, f.thread_count, bytes, bytes / PAGE_BYTES, RLIM_INFINITY, layout.start, layout.end,
            layout.first_stack_pointer);
    fprintf(to, " 0 0 0 0 0 0 0 0 0 17 %u 0 0 0 0 0 0 0 0 %lu %lu %lu %lu 0\n", f.info.cpu, (uint64_t)layout.arguments,
            (uint64_t)layout.environment, (uint64_t)layout.environment, (uint64_t)layout.strings_end);
}

static void write_process_stat(FILE *to, int unused)
{
    write_stat(to, getpid(), own_info().cpu_ns);
}

static void write_thread_stat(FILE *to, int id)
{
    write_stat(to, id, facts_of(id).info.cpu_ns);
}

static void write_pages(FILE *to, int unused)
{
    const uint64_t pages = own_info().memory_bytes / PAGE_BYTES;
    fprintf(to, "%lu %lu 0 0 0 %lu 0\n", pages, pages, pages);
}

static void write_cpu_list(FILE *to, int unused)
{
    fprintf(to, cpu_count() > 1 ? "0-%d\n" : "%d\n", cpu_count() - 1);
}

static void write_status(FILE *to, int unused)
{
    const struct thread_facts f = facts_of(getpid());
    const struct inherited_ids *u = &shoal_inherited_user()->user, *g = &shoal_inherited_user()->group;
    const uint64_t kib = own_info().memory_bytes / 1024;
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    fprintf(to, "Name:\t%s\nState:\tR (running)\nTgid:\t%d\nPid:\t%d\nPPid:\t%d\nTracerPid:\t0\n", f.name, getpid(),
            getpid(), getppid());
    fprintf(to, "Uid:\t%u\t%u\t%u\t%u\nGid:\t%u\t%u\t%u\t%u\n", u->real, u->effective, u->saved, u->effective, g->real,
            g->effective, g->saved, g->effective);
    fprintf(to, "VmSize:\t%8lu kB\nVmHWM:\t%8ld kB\nVmRSS:\t%8lu kB\nThreads:\t%d\n", kib, usage.ru_maxrss, kib,
            f.thread_count);
    fprintf(to, "SigBlk:\t%016lx\nSigIgn:\t%016lx\nSigCgt:\t%016lx\nCpus_allowed_list:\t",
            signal_set_to_linux(task.mask), signal_set_to_linux(signals_with_action(true)),
            signal_set_to_linux(signals_with_action(false)));
    write_cpu_list(to, 0);
}

/* The kernel does not know which file a mapping shows, so only the program and the stack have names. */
static void write_mappings(FILE *to, int unused)
{
    struct region_info r = {0};
    while (os_control(os_process(), OP_PROCESS_REGION, r.end, (uint64_t)&r, 0, 0).err == E_OK) {
        const bool is_program = r.memory && r.start >= layout.start && r.end <= layout.end;
        const bool is_stack = r.start <= layout.first_stack_pointer && layout.first_stack_pointer < r.end;
        const bool shared = (r.memory_flags & MEMORY_SHARED) && !(r.flags & VM_PRIVATE);
        fprintf(to, "%08lx-%08lx %c%c%c%c %08lx 00:00 %lu %s\n", r.start, r.end, r.flags & VM_READ ? 'r' : '-',
                r.flags & VM_WRITE ? 'w' : '-', r.flags & VM_EXEC ? 'x' : '-', shared ? 's' : 'p',
                r.memory ? r.offset : 0, r.memory,
                is_program ? layout.path
                : is_stack ? "[stack]"
                           : "");
    }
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

static void write_memory(FILE *to, int unused)
{
    const struct machine m = machine_now();
    fprintf(to, "MemTotal:       %8lu kB\nMemFree:        %8lu kB\nMemAvailable:   %8lu kB\n", m.total_bytes / 1024,
            m.free_bytes / 1024, m.free_bytes / 1024);
    fputs("Buffers:               0 kB\nCached:                0 kB\nSwapTotal:             0 kB\nSwapFree:            "
          "  0 kB\n",
          to);
}

/* Idle time is known for all CPUs together, so each gets an equal part. */
static void write_cpu_times(FILE *to, int unused)
{
    const uint64_t count = (uint64_t)cpu_count(), idle = machine_now().idle_ns / NS_PER_TICK;
    const uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), all = now / NS_PER_TICK * count,
                   busy = all > idle ? all - idle : 0;
    fprintf(to, "cpu  %lu 0 0 %lu 0 0 0 0 0 0\n", busy, idle);
    for (uint64_t cpu = 0; cpu < count; cpu++)
        fprintf(to, "cpu%lu %lu 0 0 %lu 0 0 0 0 0 0\n", cpu, busy / count, idle / count);
    fprintf(to, "btime %llu\n", (os_clock(CLOCK_ID_REALTIME_NS) - now) / NS_PER_S);
}

static void write_uptime(FILE *to, int unused)
{
    const uint64_t up = os_clock(CLOCK_ID_MONOTONIC_NS) / NS_PER_TICK, idle = machine_now().idle_ns / NS_PER_TICK;
    fprintf(to, "%lu.%02lu %lu.%02lu\n", up / TICKS_PER_S, up % TICKS_PER_S, idle / TICKS_PER_S, idle % TICKS_PER_S);
}

/* The kernel keeps no load averages, and only the own process appears. */
static void write_load(FILE *to, int unused)
{
    fprintf(to, "0.00 0.00 0.00 1/%d %d\n", facts_of(getpid()).thread_count, getpid());
}

static void write_host_name(FILE *to, int unused)
{
    char name[64] = "";
    gethostname(name, sizeof name);
    fprintf(to, "%s\n", name);
}

static void write_boot_id(FILE *to, int unused)
{
    const struct machine m = machine_now();
    const uint64_t high = m.boot_id[0], low = m.boot_id[1];
    fprintf(to, "%08lx-%04lx-%04lx-%04lx-%012lx\n", high >> 32, high >> 16 & 0xffff, high & 0xffff, low >> 48,
            low << 16 >> 16);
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
#define CPU "/sys/devices/system/cpu/"

/* Every CPU is shown as a core of its own in one package. */
const struct proc_file proc_files[] = {
    {"/proc/cpuinfo", .write = write_cpus},
    {"/proc/filesystems", .text = "nodev\tproc\nnodev\tsysfs\nnodev\ttmpfs\nnodev\tshoal\n"},
    {"/proc/loadavg", .write = write_load},
    {"/proc/meminfo", .write = write_memory},
    {"/proc/mounts", .text = MOUNTS},
    {"/proc/net/route", .write = write_routes},
    {"/proc/self/auxv", .write = write_auxiliary},
    {"/proc/self/cmdline", .write = write_arguments},
    {"/proc/self/comm", .write = write_name},
    {"/proc/self/cwd", .write = write_directory, .is_link = true},
    {"/proc/self/environ", .write = write_environment},
    {"/proc/self/exe", .write = write_program, .is_link = true},
    {"/proc/self/fd/#", .write = write_descriptor, .is_link = true},
    {"/proc/self/maps", .write = write_mappings},
    {"/proc/self/mounts", .text = MOUNTS},
    {"/proc/self/root", .text = "/", .is_link = true},
    {"/proc/self/stat", .write = write_process_stat},
    {"/proc/self/statm", .write = write_pages},
    {"/proc/self/status", .write = write_status},
    {"/proc/self/task/#/comm", .write = write_thread_name},
    {"/proc/self/task/#/stat", .write = write_thread_stat},
    {"/proc/stat", .write = write_cpu_times},
    {"/proc/sys/kernel/hostname", .write = write_host_name},
    {"/proc/sys/kernel/osrelease", .text = LINUX_RELEASE "\n"},
    {"/proc/sys/kernel/ostype", .text = "Linux\n"},
    {"/proc/sys/kernel/random/boot_id", .write = write_boot_id},
    {"/proc/sys/net/core/somaxconn", .text = "4096\n"},
    {"/proc/sys/vm/overcommit_memory", .text = "0\n"},
    {"/proc/uptime", .write = write_uptime},
    {"/proc/version", .text = "Linux version " LINUX_RELEASE " (Shoal)\n"},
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
