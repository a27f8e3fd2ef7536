/* The table of /proc and /sys, and the files that describe the machine. */
#include <abi/members.h>
#include <abi/paging.h>
#include <abi/socket.h>
#include <idl/net.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/file_counts.h>
#include <shoal/mounts.h>
#include <shoal/network.h>
#include <shoal/process_state.h>
#include <stdlib.h>
#include <string.h>
#include <sys/msg.h>
#include <sys/shm.h>
#include <unistd.h>

#include "mounts.h"
#include "processor.h"
#include "topology.h"
#include "traffic.h"

static void write_own_pid(FILE *to, int unused)
{
    fprintf(to, "%d", getpid());
}

static void write_own_thread(FILE *to, int unused)
{
    fprintf(to, "%d/task/%d", getpid(), task.id);
}

/* ---- the machine ---- */

/* Nothing is swapped out, and the kernel has no cache of files, of which Shmem is a part on Linux. */
static void write_memory(FILE *to, int unused)
{
    static const char *const absent[] = {"Buffers:",  "Cached:", "SwapCached:", "Active:", "Inactive:",    "SwapTotal:",
                                         "SwapFree:", "Dirty:",  "Shmem:",      "Slab:",   "SReclaimable:"};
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
    for (uint32_t cpu = 0; cpu < count; cpu++) {
        fprintf(to, "cpu%u", cpu);
        write_ticks(to, &cpus[cpu]);
    }
    free(cpus);
    fprintf(to,
            "intr %lu\nctxt %lu\nbtime %llu\nprocesses %lu\nprocs_running %u\nprocs_blocked 0\n"
            "softirq 0 0 0 0 0 0 0 0 0 0 0\n",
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
    struct member_identity member;
    const struct machine m = machine_now();
    const uint64_t *id = shoal_is_member(&member) ? member.boot_id : m.boot_id;
    write_uuid(to, id[0], id[1]);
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

/* Runtimes size their thread pools by the quota of their control group. */
static void write_cpu_quota(FILE *to, int unused)
{
    const uint64_t millis = os_control(os_budget(), OP_BUDGET_CPU_LIMIT, 0, 0, 0, 0).value;
    if (millis)
        fprintf(to, "%lu 100000\n", millis * 100);
    else
        fputs("max 100000\n", to);
}

static void write_constant(FILE *to, const struct proc_subject *unused, int value)
{
    fprintf(to, "%d\n", value);
}

enum { FILE_MAX, FILE_NR, WATCH_MAX };

static void write_file_limit(FILE *to, const struct proc_subject *unused, int which)
{
    struct file_limits limits;
    if (shoal_file_limits(&limits))
        return;
    if (which == FILE_NR)
        fprintf(to, "%u\t0\t", limits.files);
    fprintf(to, "%u\n", which == WATCH_MAX ? limits.watches_max : limits.files_max);
}

static void write_aio_events(FILE *to, int unused)
{
    fprintf(to, "%u\n", aio_reserved_events());
}

#define CONTROLLERS                                                                                                    \
    "#subsys_name\thierarchy\tnum_"                                                                                    \
    "cgroups\tenabled\ncpuset\t0\t1\t1\ncpu\t0\t1\t1\ncpuacct\t0\t1\t1\nmemory\t0\t1\t1\n"
static_assert((NODES_MAX + 1) * PID_SERIALS == 650000000, "pid_max");
static_assert(CPU_MASK_BITS == 256, "kernel_max");
#define LIST(group)  .of_part = write_group_list, .part = (group)
#define MAP(group)   .of_part = write_group_map, .part = (group)
#define ID(group)    .of_part = write_group_id, .part = (group)
#define CACHE(field) .of_part = write_cache_field, .part = offsetof(struct cache, field)

/* clang-format off */
#define PROCESS_FILES(in) \
    {in "auxv", .of_process = write_auxiliary}, \
    {in "cgroup", .text = "0::/\n"}, \
    {in "cmdline", .of_process = write_arguments}, \
    {in "comm", .of_process = write_name, .set = set_thread_name}, \
    {in "coredump_filter", .of_process = write_dump_filter, .set = set_dump_filter}, \
    {in "cpuset", .text = "/\n"}, \
    {in "cwd", .of_process = write_directory, .follow = follow_directory, .is_link = true}, \
    {in "environ", .of_process = write_environment}, \
    {in "exe", .of_process = write_program, .follow = follow_program, .is_link = true}, \
    {in "fd/#", .of_process = write_descriptor, .follow = follow_descriptor, .is_link = true}, \
    {in "fdinfo/#", .of_process = write_descriptor_state}, \
    {in "limits", .of_process = write_limits}, \
    {in "maps", .of_process = write_mappings}, \
    {in "mem", .is_memory = true}, \
    {in "mountinfo", .write = write_mount_tree}, \
    {in "mounts", .write = write_mounts}, \
    {in "oom_score_adj", .of_process = write_oom_adjustment, .set = set_oom_adjustment}, \
    {in "root", .of_process = write_root, .follow = follow_root, .is_link = true}, \
    {in "smaps", .of_process = write_mapping_sizes}, \
    {in "smaps_rollup", .of_process = write_mapping_sums}, \
    {in "stat", .of_process = write_stat}, \
    {in "statm", .of_process = write_pages}, \
    {in "status", .of_process = write_status}
/* clang-format on */

const struct proc_file proc_files[] = {
    {"/proc/cgroups", .text = CONTROLLERS},
    {"/proc/cmdline", .text = "\n"},
    {"/proc/cpuinfo", .write = write_cpus},
    {"/proc/filesystems", .text = "nodev\tproc\nnodev\tsysfs\nnodev\ttmpfs\nnodev\tshoal\n"},
    {"/proc/loadavg", .write = write_load},
    {"/proc/meminfo", .write = write_memory},
    {"/proc/mounts", .write = write_mounts},
    {"/proc/net/dev", .write = write_traffic},
    {"/proc/net/route", .write = write_routes},
    {"/proc/net/tcp", .of_part = write_sockets, .part = SOCKET_TABLE(SOCKET_IPV4, SOCKET_STREAM)},
    {"/proc/net/tcp6", .of_part = write_sockets, .part = SOCKET_TABLE(SOCKET_IPV6, SOCKET_STREAM)},
    {"/proc/net/udp", .of_part = write_sockets, .part = SOCKET_TABLE(SOCKET_IPV4, SOCKET_DATAGRAM)},
    {"/proc/net/udp6", .of_part = write_sockets, .part = SOCKET_TABLE(SOCKET_IPV6, SOCKET_DATAGRAM)},
    {"/proc/net/unix", .of_part = write_sockets, .part = SOCKET_TABLE(SOCKET_UNIX, 0)},
    {"/proc/self", .write = write_own_pid, .is_link = true},
    {"/proc/stat", .write = write_cpu_times},
    {"/proc/swaps", .text = "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"},
    {"/proc/sys/fs/aio-max-nr", .of_part = write_constant, .part = AIO_EVENTS_MAX},
    {"/proc/sys/fs/aio-nr", .write = write_aio_events},
    {"/proc/sys/fs/file-max", .of_part = write_file_limit, .part = FILE_MAX},
    {"/proc/sys/fs/file-nr", .of_part = write_file_limit, .part = FILE_NR},
    {"/proc/sys/fs/inotify/max_queued_events", .text = "16384\n"},
    {"/proc/sys/fs/inotify/max_user_watches", .of_part = write_file_limit, .part = WATCH_MAX},
    {"/proc/sys/fs/mqueue/msg_default", .text = "10\n"},
    {"/proc/sys/fs/mqueue/msg_max", .text = "1024\n"},
    {"/proc/sys/fs/mqueue/msgsize_default", .text = "8192\n"},
    {"/proc/sys/fs/mqueue/msgsize_max", .text = "1048576\n"},
    {"/proc/sys/fs/nr_open", .text = "65536\n"},
    {"/proc/sys/fs/pipe-max-size", .text = "1048576\n"},
    {"/proc/sys/kernel/cap_last_cap", .text = "40\n"},
    {"/proc/sys/kernel/core_pattern", .text = "core.%p\n"},
    {"/proc/sys/kernel/hostname", .write = write_host_name},
    {"/proc/sys/kernel/msgmax", .of_part = write_queue_limit, .part = offsetof(struct msginfo, msgmax)},
    {"/proc/sys/kernel/msgmnb", .of_part = write_queue_limit, .part = offsetof(struct msginfo, msgmnb)},
    {"/proc/sys/kernel/msgmni", .of_part = write_queue_limit, .part = offsetof(struct msginfo, msgmni)},
    {"/proc/sys/kernel/ngroups_max", .of_part = write_constant, .part = SHOAL_GROUPS_MAX},
    {"/proc/sys/kernel/osrelease", .text = LINUX_RELEASE "\n"},
    {"/proc/sys/kernel/ostype", .text = "Linux\n"},
    {"/proc/sys/kernel/pid_max", .text = "650000000\n"},
    {"/proc/sys/kernel/random/boot_id", .write = write_boot_id},
    {"/proc/sys/kernel/random/uuid", .write = write_random_uuid},
    {"/proc/sys/kernel/sem", .of_process = write_set_limits},
    {"/proc/sys/kernel/shmall", .of_part = write_segment_limit, .part = offsetof(struct shminfo, shmall)},
    {"/proc/sys/kernel/shmmax", .of_part = write_segment_limit, .part = offsetof(struct shminfo, shmmax)},
    {"/proc/sys/kernel/shmmni", .of_part = write_segment_limit, .part = offsetof(struct shminfo, shmmni)},
    {"/proc/sys/kernel/threads-max", .text = "1073741823\n"}, /* Linux's highest value: only memory limits threads */
    {"/proc/sys/net/core/somaxconn", .text = "4096\n"},
    {"/proc/sys/net/ipv4/ip_local_port_range", .text = "32768\t60999\n"},
    {"/proc/sys/vm/max_map_count", .text = "2147483647\n"}, /* the same for mappings */
    {"/proc/sys/vm/overcommit_memory", .text = "0\n"},
    {"/proc/sysvipc/msg", .of_process = write_queues},
    {"/proc/sysvipc/sem", .of_process = write_sets},
    {"/proc/sysvipc/shm", .of_process = write_segments},
    {"/proc/thread-self", .write = write_own_thread, .is_link = true},
    {"/proc/tty/drivers", .text = "pty_slave            /dev/pts      136 0-1048575 pty:slave\n"},
    {"/proc/uptime", .write = write_uptime},
    {"/proc/version", .text = "Linux version " LINUX_RELEASE " (Shoal)\n"},
    {"/proc/vmstat", .write = write_paging},
    {"/proc/%/io", .of_process = write_io_counts},
    PROCESS_FILES("/proc/%/"),
    PROCESS_FILES("/proc/%/task/#/"),
    {"/sys/class/net/eth0", .text = "../../devices/virtual/net/eth0", .is_link = true},
    {"/sys/class/net/lo", .text = "../../devices/virtual/net/lo", .is_link = true},
    {SYS_CPU "cpu#/cache/index#/coherency_line_size", CACHE(line_bytes)},
    {SYS_CPU "cpu#/cache/index#/id", ID(OF_CACHE)},
    {SYS_CPU "cpu#/cache/index#/level", CACHE(level)},
    {SYS_CPU "cpu#/cache/index#/number_of_sets", CACHE(sets)},
    {SYS_CPU "cpu#/cache/index#/physical_line_partition", CACHE(partitions)},
    {SYS_CPU "cpu#/cache/index#/shared_cpu_list", LIST(OF_CACHE)},
    {SYS_CPU "cpu#/cache/index#/shared_cpu_map", MAP(OF_CACHE)},
    {SYS_CPU "cpu#/cache/index#/size", CACHE(kib)},
    {SYS_CPU "cpu#/cache/index#/type", CACHE(type)},
    {SYS_CPU "cpu#/cache/index#/ways_of_associativity", CACHE(ways)},
    {SYS_CPU "cpu#/node#", .write = write_node_link, .is_link = true},
    {SYS_CPU "cpu#/online", .text = "1\n"},
    {SYS_CPU "cpu#/topology/core_cpus", MAP(OF_CORE)},
    {SYS_CPU "cpu#/topology/core_cpus_list", LIST(OF_CORE)},
    {SYS_CPU "cpu#/topology/core_id", ID(OF_CORE)},
    {SYS_CPU "cpu#/topology/core_siblings", MAP(OF_SOCKET)},
    {SYS_CPU "cpu#/topology/core_siblings_list", LIST(OF_SOCKET)},
    {SYS_CPU "cpu#/topology/die_cpus", MAP(OF_DIE)},
    {SYS_CPU "cpu#/topology/die_cpus_list", LIST(OF_DIE)},
    {SYS_CPU "cpu#/topology/die_id", ID(OF_DIE)},
    {SYS_CPU "cpu#/topology/package_cpus", MAP(OF_SOCKET)},
    {SYS_CPU "cpu#/topology/package_cpus_list", LIST(OF_SOCKET)},
    {SYS_CPU "cpu#/topology/physical_package_id", ID(OF_SOCKET)},
    {SYS_CPU "cpu#/topology/thread_siblings", MAP(OF_CORE)},
    {SYS_CPU "cpu#/topology/thread_siblings_list", LIST(OF_CORE)},
    {SYS_CPU "kernel_max", .text = "255\n"},
    {SYS_CPU "offline", .text = "\n"},
    {SYS_CPU "online", LIST(ALL_CPUS)},
    {SYS_CPU "possible", LIST(ALL_CPUS)},
    {SYS_CPU "present", LIST(ALL_CPUS)},
    {SYS_CPU "smt/active", .write = write_smt_active},
    {SYS_NODE "has_cpu", LIST(NODES_WITH_CPUS)},
    {SYS_NODE "has_memory", LIST(NODES_WITH_MEMORY)},
    {SYS_NODE "node#/cpu#", .write = write_cpu_link, .is_link = true},
    {SYS_NODE "node#/cpulist", LIST(OF_NODE)},
    {SYS_NODE "node#/cpumap", MAP(OF_NODE)},
    {SYS_NODE "node#/distance", .write = write_node_distances},
    {SYS_NODE "node#/meminfo", .write = write_node_memory},
    {SYS_NODE "online", LIST(ALL_NODES)},
    {SYS_NODE "possible", LIST(ALL_NODES)},
    {"/sys/devices/virtual/net/eth0/ifindex", .text = "2\n"},
    {"/sys/devices/virtual/net/eth0/statistics/rx_bytes", .of_part = write_traffic_counter, .part = RECEIVED_BYTES},
    {"/sys/devices/virtual/net/eth0/statistics/rx_packets", .of_part = write_traffic_counter, .part = RECEIVED_FRAMES},
    {"/sys/devices/virtual/net/eth0/statistics/tx_bytes", .of_part = write_traffic_counter, .part = SENT_BYTES},
    {"/sys/devices/virtual/net/eth0/statistics/tx_packets", .of_part = write_traffic_counter, .part = SENT_FRAMES},
    {"/sys/devices/virtual/net/lo/ifindex", .text = "1\n"},
    {"/sys/fs/cgroup/cgroup.controllers", .text = "cpuset cpu memory\n"},
    {"/sys/fs/cgroup/cpu.max", .write = write_cpu_quota},
    {0}};
