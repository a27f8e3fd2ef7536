/* The contents of /proc/PID. They come from the process server, except for what only the process itself knows. */
#include <abi/devices.h>
#include <abi/mounts.h>
#include <abi/paging.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/affinity.h>
#include <shoal/core.h>
#include <shoal/process_state.h>
#include <shoal/runtime_files.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "../ptrace/tracee.h"
#include "io_counts.h"
#include "topology.h"

static_assert(sizeof(struct shown_ids) == sizeof(struct inherited_ids), "PART_IDS");

/* A task sees its copy of the program under the original's path. For others, only the copy's own path leads to it. */
static struct process_span program_span(void)
{
    static struct shown_name mapped;
    mapped_file_at(layout.start, &(uint64_t){0}, &mapped);
    if (strncmp(mapped.path, MOUNT_JOBS "/", sizeof MOUNT_JOBS) == 0)
        return (struct process_span){(uint64_t)mapped.path, sizeof mapped.path};
    return (struct process_span){(uint64_t)layout.path, sizeof layout.path};
}

void proc_publish(void)
{
    struct process_parts *parts = mmap((void *)PROCESS_PARTS_VA, PAGE_BYTES, PROT_READ | PROT_WRITE,
                                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);
    if (parts == MAP_FAILED)
        return;
    struct process_span *spans = parts->spans;
    spans[PART_ARGUMENTS] = (struct process_span){(uint64_t)layout.arguments, layout.environment - layout.arguments};
    spans[PART_ENVIRONMENT] =
        (struct process_span){(uint64_t)layout.environment, layout.strings_end - layout.environment};
    spans[PART_PROGRAM] = program_span();
    spans[PART_DIRECTORY] = shoal_directory_span();
    spans[PART_LIMITS] = shoal_limits_span();
    spans[PART_IDS] = (struct process_span){(uint64_t)shoal_inherited_user(), 2 * sizeof(struct shown_ids)};
    struct shown_files *files = (void *)((char *)parts + (SHOWN_FILES_VA - PROCESS_PARTS_VA));
    shoal_show_descriptors(files);
    *(struct shown_positions *)SHOWN_POSITIONS_VA = shoal_shown_positions();
    const struct process_span auxiliary = {(uint64_t)layout.auxiliary, layout.auxiliary_bytes};
    shoal_core_set_auxiliary(auxiliary);
    files->mappings = (uint64_t)&mapped_files;
    *SHOWN_PROGRAM = (struct shown_program){.id = __builtin_ia32_rdtsc(), .auxiliary = auxiliary};
    io_counts_publish();
    __atomic_store_n(&parts->magic, PROCESS_PARTS_MAGIC, __ATOMIC_RELEASE);
}

/* ---- which processes and threads there are ---- */

/* The latest list, sorted. Under the runtime's lock. */
static uint32_t *pids;
static size_t pid_count;

static int compare_pids(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

size_t proc_count_processes(void)
{
    uint32_t *list = NULL, position = 0, bytes;
    size_t count = 0;
    do {
        uint32_t *longer = realloc(list, count * sizeof *list + PROCESS_PIDS_PIDS_MAX);
        if (longer)
            list = longer;
        if (!longer || process_pids(shoal_process_server(), DEADLINE_NEVER, position, &position, list + count,
                                    PROCESS_PIDS_PIDS_MAX, &bytes)) {
            free(list);
            call_fail(longer ? EIO : ENOMEM);
        }
        count += bytes / sizeof *list;
    } while (position);
    qsort(list, count, sizeof *list, compare_pids);
    runtime_lock();
    uint32_t *old = pids;
    pids = list;
    pid_count = count;
    runtime_unlock();
    free(old);
    return count;
}

int proc_next_process(int least)
{
    if (least == 0 || !pids)
        proc_count_processes();
    runtime_lock();
    size_t low = 0;
    for (size_t high = pid_count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (pids[middle] < (uint32_t)least)
            low = middle + 1;
        else
            high = middle;
    }
    const int pid = low < pid_count ? (int)pids[low] : -1;
    runtime_unlock();
    return pid;
}

static bool read_thread(pid_t pid, int least, struct thread_usage *out)
{
    return process_thread(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, (uint32_t)least, out, sizeof *out,
                          NULL) == E_OK;
}

/* The first thread's id is the pid, and the others' are higher. */
int proc_next_thread(pid_t pid, int least)
{
    struct thread_usage thread;
    struct process_details process;
    int found = -1;
    if (pid >= (pid_t)LATER_THREAD_IDS && !shoal_process_details(pid, &process))
        pid = (pid_t)process.pid;
    if (pid != getpid() && least <= pid)
        return pid;
    if (pid != getpid())
        return read_thread(pid, MAX(least, (int)LATER_THREAD_IDS), &thread) && thread.owner <= INT32_MAX
                   ? (int)thread.owner
                   : -1;
    runtime_lock();
    for (const struct task *t = tasks; t; t = t->next)
        if (t->id >= least && (found < 0 || t->id < found))
            found = t->id;
    runtime_unlock();
    return found;
}

/* ---- figures ---- */

/* The runtime's own threads do not count. */
static void add_own_threads(pid_t id, struct process_details *d)
{
    d->usage.threads = 0;
    runtime_lock();
    for (const struct task *t = tasks; t; t = t->next) {
        d->usage.threads++;
        if (t->id == id)
            strlcpy(d->name, t->name, sizeof d->name);
    }
    runtime_unlock();
}

/* Of the process, or with the id and the figures of one thread. */
static int describe(const struct proc_subject *s, struct process_details *d, pid_t *id_out, struct thread_view *view)
{
    struct thread_usage thread;
    if (shoal_process_details(s->pid, d))
        return errno;
    const pid_t named = s->pid < (pid_t)LATER_THREAD_IDS ? (pid_t)d->pid : s->pid;
    *id_out = s->number ? s->number : named;
    if (thread_view((pid_t)d->pid, *id_out, view) && *id_out != (pid_t)d->pid)
        strcpy(d->name, view->name);
    if ((pid_t)d->pid == getpid()) {
        add_own_threads(*id_out, d);
        d->usage.runnable++; /* the caller was waiting for the answer */
    }
    if (s->number && read_thread(s->pid, s->number, &thread) && (pid_t)thread.owner == s->number) {
        d->usage.cpu_ns = thread.cpu_ns;
        d->usage.host_ns = thread.host_ns;
        d->usage.runnable = thread.runnable || s->number == task.id;
        d->usage.cpu = thread.cpu;
    }
    d->name[TASK_NAME_BYTES - 1] = 0;
    return 0;
}

static const char *state_of(const struct process_details *d, const struct thread_view *view)
{
    if (d->ended || view->has_ended)
        return "Z (zombie)";
    if (view->is_stopped || (d->stopped && view->tracer))
        return "t (tracing stop)";
    if (d->stopped)
        return "T (stopped)";
    return d->usage.runnable ? "R (running)" : "S (sleeping)";
}

int write_name(FILE *to, const struct proc_subject *s)
{
    struct process_details d;
    struct thread_view view;
    pid_t id;
    const int error = describe(s, &d, &id, &view);
    if (!error)
        fprintf(to, "%s\n", d.name);
    return error;
}

static void write_times(FILE *to, uint64_t cpu_ns, uint64_t host_ns)
{
    host_ns = MIN(host_ns, cpu_ns);
    fprintf(to, " %llu %llu", (cpu_ns - host_ns) / NS_PER_TICK, host_ns / NS_PER_TICK);
}

/* The 52 fields of proc(5). What is not measured is 0, as are the addresses of other processes. */
int write_stat(FILE *to, const struct proc_subject *s)
{
    enum { KERNEL_THREAD = 0x200000 };
    static const struct layout hidden;
    const struct layout *l = s->pid == getpid() ? &layout : &hidden;
    struct process_details d;
    struct thread_view view;
    pid_t id;
    const int error = describe(s, &d, &id, &view);
    if (error)
        return error;
    const uint32_t device = d.terminal ? device_of_terminal(d.terminal - 1) : 0, minor = DEVICE_MINOR(device);
    fprintf(to, "%d (%s) %c %u %u %u %u %d %u %lu %lu 0 0", id, d.name, *state_of(&d, &view), d.parent, d.group,
            d.session, DEVICE_MAJOR(device) << 8 | (minor & 0xff) | (minor & ~0xffu) << 12,
            d.terminal ? (int)d.foreground : -1, d.is_server ? (unsigned)KERNEL_THREAD : 0u, d.usage.faults,
            d.children.faults);
    write_times(to, d.usage.cpu_ns, d.usage.host_ns);
    write_times(to, d.children.cpu_ns, d.children.host_ns);
    fprintf(to, " %u %u %u 0 %llu %lu %llu %lu %lu %lu %lu 0 0", PRIO_MAX + d.usage.nice, d.usage.nice, d.usage.threads,
            d.started_ns / NS_PER_TICK, d.usage.mapped_bytes, d.usage.resident_bytes / PAGE_BYTES, RLIM_INFINITY,
            l->start, l->end, l->first_stack_pointer);
    fprintf(to, " %lu 0 %lu %lu 0 0 0 17 %u 0 %d 0 0 0 0 0 0 %lu %lu %lu %lu 0\n",
            signal_set_to_linux(d.pending) & INT32_MAX, signal_set_to_linux(d.ignored) & INT32_MAX,
            signal_set_to_linux(d.caught) & INT32_MAX, d.usage.cpu,
            s->pid == getpid() ? task.policy & ~POLICY_RESET_ON_FORK : 0, (uint64_t)l->arguments,
            (uint64_t)l->environment, (uint64_t)l->environment, (uint64_t)l->strings_end);
    return 0;
}

int write_pages(FILE *to, const struct proc_subject *s)
{
    struct process_details d;
    if (shoal_process_details(s->pid, &d))
        return errno;
    const uint64_t resident = d.usage.resident_bytes / PAGE_BYTES;
    fprintf(to, "%llu %lu 0 0 0 %lu 0\n", d.usage.mapped_bytes / PAGE_BYTES, resident, resident);
    return 0;
}

static void write_ids(FILE *to, const char *name, const struct shown_ids *ids)
{
    fprintf(to, "%s:\t%u\t%u\t%u\t%u\n", name, ids->real, ids->effective, ids->saved, ids->effective);
}

static void write_affinity(FILE *to, const struct proc_subject *s)
{
    struct cpu_mask mask = cpu_mask_widen(UINT64_MAX);
    const uint32_t thread = s->number == s->pid ? 0 : (uint32_t)s->number;
    (void)process_affinity(shoal_process_server(), DEADLINE_NEVER, (uint32_t)s->pid, thread, "", 0, &mask, sizeof mask,
                           NULL);
    fputs("Cpus_allowed:\t", to);
    write_bitmap(to, &mask, shoal_cpu_count());
    fputs("Cpus_allowed_list:\t", to);
    write_ranges(to, &mask, shoal_cpu_count());
    mask = (struct cpu_mask){{nodes_with_memory()}};
    fputs("Mems_allowed:\t", to);
    write_bitmap(to, &mask, NUMA_NODES_MAX);
    fputs("Mems_allowed_list:\t", to);
    write_ranges(to, &mask, NUMA_NODES_MAX);
}

/* Monitors require these lines of every process. As in `stat`, what is not measured is 0. */
static void write_switches(FILE *to, pid_t pid, pid_t thread)
{
    uint32_t wakeups = 0, preemptions = 0;
    const uint32_t least = thread < (pid_t)LATER_THREAD_IDS ? 0 : (uint32_t)thread;
    (void)process_switches(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, least, &wakeups, &preemptions);
    fprintf(to, "voluntary_ctxt_switches:\t%u\nnonvoluntary_ctxt_switches:\t%u\n", wakeups, preemptions);
}

static void write_groups(FILE *to)
{
    const int capacity = getgroups(0, NULL);
    gid_t *groups = capacity ? malloc((size_t)capacity * sizeof *groups) : NULL;
    for (int i = 0, count = groups ? getgroups(capacity, groups) : 0; i < count; i++)
        fprintf(to, "%u ", groups[i]);
    free(groups);
}

int write_status(FILE *to, const struct proc_subject *s)
{
    const bool own = s->pid == getpid();
    struct process_details d;
    struct thread_view view;
    pid_t id;
    const int error = describe(s, &d, &id, &view);
    if (error)
        return error;
    fprintf(to, "Name:\t%s\nState:\t%s\nTgid:\t%u\nPid:\t%d\nPPid:\t%u\nTracerPid:\t%u\n", d.name, state_of(&d, &view),
            d.pid, id, d.parent, view.tracer);
    write_ids(to, "Uid", &d.user);
    write_ids(to, "Gid", &d.user_group);
    fputs("Groups:\t", to);
    if (own)
        write_groups(to);
    fprintf(
        to,
        "\nVmSize:\t%8lu kB\nVmLck:\t%8lu kB\nVmHWM:\t%8lu kB\nVmRSS:\t%8lu kB\nVmSwap:\t       0 kB\nThreads:\t%u\n",
        d.usage.mapped_bytes / 1024, own ? shoal_locked_bytes() / 1024 : 0, d.usage.peak_bytes / 1024,
        d.usage.resident_bytes / 1024, d.usage.threads);
    fprintf(to, "SigPnd:\t%016x\nShdPnd:\t%016lx\nSigBlk:\t%016lx\nSigIgn:\t%016lx\nSigCgt:\t%016lx\n", 0,
            signal_set_to_linux(d.pending), signal_set_to_linux(own ? task.mask : 0),
            signal_set_to_linux(own ? signals_with_action(true) : d.ignored),
            signal_set_to_linux(own ? signals_with_action(false) : d.caught));
    const struct capabilities c = own ? shoal_capabilities() : shoal_usual_capabilities(&d.user);
    fprintf(to, "CapInh:\t%016lx\nCapPrm:\t%016lx\nCapEff:\t%016lx\nCapBnd:\t%016lx\nCapAmb:\t%016lx\n", c.inheritable,
            c.permitted, c.effective, c.bounding, c.ambient);
    fprintf(to, "NoNewPrivs:\t%u\nSeccomp:\t0\n", own ? shoal_inherited_rights()->no_new_privileges : 0);
    write_affinity(to, s);
    write_switches(to, s->pid, id);
    return 0;
}

/* ---- parts ---- */

/* `is_text`: it ends at a zero byte. *last_out is the last byte. */
static err_t copy_part(FILE *to, pid_t pid, enum process_part part, bool is_text, char *last_out)
{
    char data[PROCESS_PART_DATA_MAX];
    uint32_t bytes = 0;
    for (uint64_t offset = 0;; offset += bytes) {
        const err_t err = process_part(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, part, offset, data,
                                       sizeof data, &bytes);
        if (err || !bytes)
            return err;
        const size_t wanted = is_text ? strnlen(data, bytes) : bytes;
        fwrite(data, 1, wanted, to);
        *last_out = data[bytes - 1];
        if (wanted < bytes)
            return E_OK;
    }
}

int write_part(FILE *to, pid_t pid, enum process_part part, bool is_text)
{
    const err_t err = copy_part(to, pid, part, is_text, &(char){0});
    if (err == E_NOT_FOUND)
        return ESRCH;
    if (err == E_NOT_SUPPORTED)
        return EACCES;
    return shoal_errno(err);
}

/* A program that gives itself a longer title continues into its environment. Of others' programs, only the name shows.
 */
int write_arguments(FILE *to, const struct proc_subject *s)
{
    struct process_details d;
    char last = 0;
    const err_t err = copy_part(to, s->pid, PART_ARGUMENTS, false, &last);
    if (!err && last && !copy_part(to, s->pid, PART_ENVIRONMENT, true, &last))
        fputc(0, to);
    if (err == E_ACCESS && !shoal_process_details(s->pid, &d) && !d.ended)
        fwrite(d.name, 1, strlen(d.name) + 1, to);
    return err == E_NOT_FOUND ? ESRCH : 0;
}

int write_environment(FILE *to, const struct proc_subject *s)
{
    return write_part(to, s->pid, PART_ENVIRONMENT, false);
}

static void write_limit(FILE *to, rlim_t value)
{
    if (value == RLIM_INFINITY)
        fprintf(to, "%-20s ", "unlimited");
    else
        fprintf(to, "%-20lu ", value);
}

int write_limits(FILE *to, const struct proc_subject *s)
{
    struct rlimit limits[RLIM_NLIMITS];
    const int error = shoal_process_limits(s->pid, limits);
    if (error)
        return error;
    fprintf(to, "%-25s %-20s %-20s %-10s\n", "Limit", "Soft Limit", "Hard Limit", "Units");
    for (const struct linux_limit *l = linux_limits; l < linux_limits + RLIM_NLIMITS; l++) {
        fprintf(to, "Max %-21s ", l->name);
        write_limit(to, limits[l->native].rlim_cur);
        write_limit(to, limits[l->native].rlim_max);
        fprintf(to, "%-10s\n", l->unit);
    }
    return 0;
}
