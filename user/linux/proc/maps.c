/* /proc/PID/maps and smaps. */
#include <abi/core.h>
#include <abi/paging.h>
#include <base/compare.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/page_counts.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "../ptrace/peek.h"
#include "proc.h"

struct region {
    struct region_info info;
    uint64_t offset;
    struct shown_name name; /* its inode is 0 unless it maps a file */
};

/* Moves on from the region, which is zero at first. E_NO_ENTRY after the last. */
static err_t next_whole_region(pid_t pid, struct region *r)
{
    const uint64_t address = r->info.end;
    memset(r, 0, sizeof *r);
    if (pid != getpid())
        return proc_error(process_region(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, address, &r->offset,
                                         &r->info, sizeof r->info, NULL, &r->name, sizeof r->name, NULL));
    r->info.end = address;
    do {
        if (os_control(os_process(), OP_PROCESS_REGION, r->info.end, (uint64_t)&r->info, 0, 0).err)
            return E_NO_ENTRY;
    } while (meets_runtime_area(r->info.start, PAGE_BYTES));
    mapped_file_at(r->info.start, &r->offset, &r->name);
    return E_OK;
}

/* A debugger looks for a mapping that begins with the vDSO, which lies among the runtime's constants. The kernel may
 * have joined the runtime's data with a mapping of the guest. */
static err_t next_region(pid_t pid, struct region *r)
{
    const uint64_t address = r->info.end, cuts[] = {(uint64_t)vdso_image(), page_up((uint64_t)program_end)};
    const err_t err = next_whole_region(pid, r);
    for (size_t i = 0; !err && i < COUNT_OF(cuts); i++)
        if (r->info.start < cuts[i] && cuts[i] < r->info.end)
            *(address < cuts[i] ? &r->info.end : &r->info.start) = cuts[i];
    return err;
}

static void write_region(FILE *to, const struct proc_view *view, struct region *r)
{
    const struct region_info *i = &r->info;
    const bool shared = (i->memory_flags & MEMORY_SHARED) && !(i->flags & VM_PRIVATE);
    fprintf(to, "%08lx-%08lx %c%c%c%c %08lx 00:%02x %lu ", i->start, i->end, i->flags & VM_READ ? 'r' : '-',
            i->flags & VM_WRITE ? 'w' : '-', i->flags & VM_EXEC ? 'x' : '-', shared ? 's' : 'p', r->offset,
            r->name.device, r->name.inode);
    for (const char *at = r->name.inode ? proc_file_name_in(view, &r->name) : ""; *at; at++) {
        if (*at == '\n')
            fputs("\\012", to);
        else
            fputc(*at, to);
    }
    if (view->pid == getpid() && i->start <= layout.first_stack_pointer && layout.first_stack_pointer < i->end)
        fputs("[stack]", to);
    fputc('\n', to);
}

static int after_last(err_t err)
{
    return err == E_NO_ENTRY ? 0 : shoal_errno(err);
}

int write_mappings(FILE *to, const struct proc_subject *s)
{
    struct region r = {0};
    struct proc_view view;
    err_t err;
    (void)proc_view_open(s->pid, &view);
    for (err = next_region(s->pid, &r); !err; err = next_region(s->pid, &r))
        write_region(to, &view, &r);
    proc_view_close(&view);
    return after_last(err);
}

/* In pages. */
struct sizes {
    uint64_t shared_clean, shared_dirty, private_dirty, anonymous, locked;
};

static struct sizes all_private(uint64_t pages)
{
    return (struct sizes){.private_dirty = pages, .anonymous = pages};
}

/* gdb's gcore omits a mapped file without anonymous pages, so private data always has one. */
static struct sizes estimate(const struct region_info *i, uint64_t pages)
{
    struct sizes sizes = all_private(pages);
    if (!pages && (i->flags & (VM_PRIVATE | VM_READ | VM_EXEC)) == (VM_PRIVATE | VM_READ))
        sizes.anonymous++;
    return sizes;
}

/* False: only the sum for the whole process is known. */
static bool add_sizes(pid_t pid, const struct region_info *i, struct sizes *sum)
{
    struct shoal_page_counts c;
    if (pid != getpid())
        return false;
    shoal_count_pages(i->start, i->end, &c);
    const bool stores_to_memory = (i->flags & (VM_WRITE | VM_PRIVATE)) == VM_WRITE;
    *(stores_to_memory ? &sum->shared_dirty : &sum->shared_clean) += c.pages[RESIDENCE_VIEWED];
    sum->shared_dirty += c.pages[RESIDENCE_INHERITED];
    sum->private_dirty += c.pages[RESIDENCE_OWN];
    sum->anonymous += c.pages[RESIDENCE_INHERITED] + c.pages[RESIDENCE_OWN];
    sum->locked += c.locked_pages;
    return true;
}

static void write_resident(FILE *to, struct sizes s)
{
    const uint64_t resident = s.shared_clean + s.shared_dirty + s.private_dirty;
    const struct {
        const char *name;
        uint64_t pages;
    } rows[] = {{"Rss:", resident},
                {"Pss:", resident},
                {"Shared_Clean:", s.shared_clean},
                {"Shared_Dirty:", s.shared_dirty},
                {"Private_Clean:", 0},
                {"Private_Dirty:", s.private_dirty},
                {"Referenced:", resident},
                {"Anonymous:", s.anonymous},
                {"Swap:", 0},
                {"SwapPss:", 0},
                {"Locked:", s.locked}};
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        fprintf(to, "%-16s%8llu kB\n", rows[i].name, rows[i].pages * PAGE_BYTES / 1024);
}

static uint64_t usable_pages(const struct region_info *i)
{
    return i->flags & VM_READ ? (i->end - i->start) / PAGE_BYTES : 0;
}

/* The ranges with MADV_DONTDUMP, in rising order. */
struct exclusions {
    struct core_range *ranges;
    uint32_t count, passed;
};

static bool peek_whole(pid_t pid, uint64_t address, void *to, size_t bytes)
{
    return peek_copy(&(struct peek){pid, 0, PEEK_READ}, address, to, bytes) == (long)bytes;
}

/* It finds none if the process has no core request, or if the caller may not read its memory. False: out of memory.
 * The caller frees the ranges. */
static bool read_exclusions(pid_t pid, struct exclusions *out)
{
    struct core_request request;
    uint32_t count;
    *out = (struct exclusions){0};
    if (!peek_whole(pid, CORE_REQUEST_VA, &request, sizeof request) ||
        !peek_whole(pid, request.settings + offsetof(struct core_settings, exclusion_count), &count, sizeof count) ||
        !count || count > CORE_EXCLUSIONS_MAX)
        return true;
    const size_t bytes = count * sizeof *out->ranges;
    out->ranges = malloc(bytes);
    if (!out->ranges)
        return false;
    if (peek_whole(pid, request.settings + offsetof(struct core_settings, exclusions), out->ranges, bytes))
        out->count = count;
    return true;
}

/* Shortens the part so that it is excluded as a whole or not at all, and returns which. Parts come in rising order. */
static bool cut_at_exclusion(struct exclusions *x, struct region_info *part)
{
    while (x->passed < x->count && page_down(x->ranges[x->passed].end) <= part->start)
        x->passed++;
    if (x->passed == x->count)
        return false;
    const struct core_range next = {page_down(x->ranges[x->passed].start), page_down(x->ranges[x->passed].end)};
    const bool is_excluded = next.start <= part->start;
    part->end = smaller(part->end, is_excluded ? next.end : next.start);
    return is_excluded;
}

/* Where only the sum of the resident pages is known, it is divided by size. These pages remain to be divided. */
struct undivided {
    uint64_t resident, usable;
};

static uint64_t take_share(struct undivided *left, uint64_t pages)
{
    const uint64_t share =
        pages < left->usable ? (uint64_t)((__uint128_t)left->resident * pages / left->usable) : left->resident;
    left->usable -= smaller(pages, left->usable);
    left->resident -= share;
    return share;
}

/* gdb's gcore leaves out a mapping with the flag dd. */
static void write_part_sizes(FILE *to, const struct proc_view *view, struct region *part, uint64_t share,
                             bool is_excluded)
{
    const struct region_info *i = &part->info;
    struct sizes sizes = {0};
    write_region(to, view, part);
    fprintf(to, "Size:           %8lu kB\nKernelPageSize:        4 kB\nMMUPageSize:           4 kB\n",
            (i->end - i->start) / 1024);
    write_resident(to, add_sizes(view->pid, i, &sizes) ? sizes : estimate(i, share));
    fprintf(to, "VmFlags: %s%s%s%s\n", i->flags & VM_READ ? "rd " : "", i->flags & VM_WRITE ? "wr " : "",
            i->flags & VM_EXEC ? "ex " : "", is_excluded || !(i->flags & VM_READ) ? "dd " : "");
}

int write_mapping_sizes(FILE *to, const struct proc_subject *s)
{
    struct process_details d;
    struct exclusions exclusions;
    struct proc_view view;
    struct region r = {0};
    err_t err;
    if (shoal_process_details(s->pid, &d))
        return errno;
    if (!read_exclusions(s->pid, &exclusions))
        return ENOMEM;
    struct undivided left = {.resident = d.usage.resident_bytes / PAGE_BYTES};
    while (!next_region(s->pid, &r))
        left.usable += usable_pages(&r.info);
    (void)proc_view_open(s->pid, &view);
    for (r.info.end = 0;;) {
        err = next_region(s->pid, &r);
        if (err)
            break;
        for (struct region part = r; part.info.start < r.info.end; part.info.start = part.info.end) {
            part.info.end = r.info.end;
            part.offset = r.name.inode ? r.offset + (part.info.start - r.info.start) : r.offset;
            const bool is_excluded = cut_at_exclusion(&exclusions, &part.info);
            write_part_sizes(to, &view, &part, take_share(&left, usable_pages(&part.info)), is_excluded);
        }
    }
    proc_view_close(&view);
    free(exclusions.ranges);
    return after_last(err);
}

int write_mapping_sums(FILE *to, const struct proc_subject *s)
{
    struct process_details d;
    if (shoal_process_details(s->pid, &d))
        return errno;
    struct sizes sum = {0};
    bool is_counted = s->pid == getpid();
    for (struct region r = {0}; is_counted && !next_region(s->pid, &r);)
        is_counted = add_sizes(s->pid, &r.info, &sum);
    fputs("00000000-7ffffffff000 ---p 00000000 00:00 0 [rollup]\n", to);
    write_resident(to, is_counted ? sum : all_private(d.usage.resident_bytes / PAGE_BYTES));
    return 0;
}
