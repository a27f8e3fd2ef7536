/* /proc/PID/io. Each process counts for itself, and others read the counters from its memory. */
#include "io_counts.h"

#include <shoal/file_counts.h>
#include <shoal/process_state.h>
#include <string.h>
#include <unistd.h>

#include "../ptrace/peek.h"
#include "proc.h"

#define SHOWN_COUNTS_VA (PROCESS_PARTS_VA + 3840) /* holds their address */

struct io_counts io_counts;

/* An SDK program passes this on to its children too, so it names its process. */
struct carried_counts {
    uint64_t pid;
    struct io_counts counts;
};

/* No release since 0.4 puts a path into that field, and every release ignores what follows an empty one. */
static char *carried_at(void)
{
    static_assert(sizeof(struct carried_counts) + 2 <= sizeof shoal_inherited_more()->proc_directory, "they fit");
    return shoal_inherited_more()->proc_directory + 1;
}

void io_counts_before_exec(void)
{
    const struct carried_counts carried = {(uint64_t)getpid(), io_counts};
    memcpy(carried_at(), &carried, sizeof carried);
}

void io_counts_publish(void)
{
    struct carried_counts carried;
    memcpy(&carried, carried_at(), sizeof carried);
    if (carried.pid == (uint64_t)getpid())
        io_counts = carried.counts;
    shoal_data_bytes = io_counts.data_bytes;
    *(uint64_t *)SHOWN_COUNTS_VA = (uint64_t)&io_counts;
}

static int read_counts(pid_t pid, struct io_counts *out)
{
    const struct peek peek = {.pid = pid, .way = PEEK_READ};
    uint64_t address = 0;
    long copied = peek_copy(&peek, SHOWN_COUNTS_VA, &address, sizeof address);
    if (address)
        copied = peek_copy(&peek, address, out, sizeof *out);
    if (copied == (long)sizeof *out)
        return 0;
    return shoal_process_details(pid, &(struct process_details){0}) ? errno : EACCES;
}

int write_io_counts(FILE *to, const struct proc_subject *s)
{
    struct io_counts c = io_counts;
    int error = 0;
    if (s->pid != getpid())
        error = read_counts(s->pid, &c);
    if (!error)
        fprintf(to, "rchar: %lu\nwchar: %lu\nsyscr: %lu\nsyscw: %lu\nread_bytes: %lu\nwrite_bytes: %lu\n", c.bytes[0],
                c.bytes[1], c.calls[0], c.calls[1], c.data_bytes[0], c.data_bytes[1]);
    return error;
}
