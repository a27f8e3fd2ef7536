/* The ELF file. A short run of zero pages is a hole in it, and a long one is the part of a segment beyond its contents.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core.h"

#define HOLE_BYTES_MAX (256u << 10)

enum { ELF_CORE = 4, ELF_NOTE = 4, MANY_SEGMENTS = 0xffff };

/* With MANY_SEGMENTS or more, the only section header has their number. */
struct head {
    struct elf_header elf;
    struct {
        uint32_t unused[11], segment_count, more_unused[4];
    } section;
};

static int file;
static struct elf_program *segments;
static size_t segment_count;
static bool range_is_sparse, is_cut;
static uint64_t file_end;
static uint8_t buffer[1u << 20]; /* the bytes before file_end */
static size_t buffered;

static void write_at(uint64_t offset, const void *data, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t count = pwrite(file, (const char *)data + done, bytes - done, (off_t)(offset + done));
        if (count <= 0)
            fail(strerror(count ? errno : ENOSPC));
        done += (size_t)count;
    }
}

static void flush(void)
{
    write_at(file_end - buffered, buffer, buffered);
    buffered = 0;
}

/* With one more segment. */
static bool fits(uint64_t bytes)
{
    is_cut |= file_end + bytes + (segment_count + 1) * sizeof *segments > crashed.limit_bytes;
    return !is_cut;
}

static struct elf_program *add_segment(struct elf_program segment)
{
    segments = grow(segments, segment_count, sizeof segment);
    segments[segment_count] = segment;
    return &segments[segment_count++];
}

static struct elf_program *add_load(uint64_t start, uint64_t end, uint32_t flags)
{
    return add_segment((struct elf_program){.type = ELF_LOAD,
                                            .flags = flags,
                                            .offset = file_end,
                                            .address = start,
                                            .memory_bytes = end - start,
                                            .align = PAGE_BYTES});
}

void output_begin(int fd, const void *notes, size_t bytes)
{
    file = fd;
    file_end = (sizeof(struct head) + bytes + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1);
    if (!fits(0))
        fail("the size limit is too low (ulimit -c)");
    add_segment((struct elf_program){.type = ELF_NOTE, .offset = sizeof(struct head), .file_bytes = bytes, .align = 4});
    write_at(sizeof(struct head), notes, bytes);
}

void output_range(struct core_range range, uint32_t vm_flags, bool is_sparse)
{
    range_is_sparse = is_sparse;
    if (fits(0))
        add_load(range.start, range.end, ELF_R | (vm_flags & VM_WRITE ? ELF_W : 0) | (vm_flags & VM_EXEC ? ELF_X : 0));
}

bool output_page(uint64_t address, const void *page)
{
    static const uint8_t zeros[PAGE_BYTES];
    if (is_cut || (range_is_sparse && memcmp(page, zeros, PAGE_BYTES) == 0))
        return !is_cut;
    struct elf_program *s = &segments[segment_count - 1];
    const uint64_t gap = address - s->address - s->file_bytes, end = s->address + s->memory_bytes;
    const uint64_t hole = range_is_sparse && s->file_bytes && gap <= HOLE_BYTES_MAX ? gap : 0;
    if (!fits(hole + PAGE_BYTES)) {
        s->memory_bytes = address - s->address; /* what is missing must not read as zeros */
        return false;
    }
    if (gap != hole) {
        s->memory_bytes = address - s->address;
        s = add_load(address, end, s->flags);
    }
    if (hole || buffered == sizeof buffer)
        flush();
    memcpy(buffer + buffered, page, PAGE_BYTES);
    buffered += PAGE_BYTES;
    file_end += hole + PAGE_BYTES;
    s->file_bytes += hole + PAGE_BYTES;
    return true;
}

static int by_address(const void *a, const void *b)
{
    const struct elf_program *first = a, *second = b;
    return (first->address > second->address) - (first->address < second->address);
}

bool output_end(void)
{
    struct head head = {.elf = {.ident = "\177ELF\2\1\1",
                                .type = ELF_CORE,
                                .machine = ELF_X86_64,
                                .version = 1,
                                .program_offset = file_end,
                                .header_bytes = sizeof head.elf,
                                .program_entry_bytes = sizeof *segments,
                                .program_count = (uint16_t)segment_count}};
    if (segment_count >= MANY_SEGMENTS) {
        head.elf.program_count = MANY_SEGMENTS;
        head.elf.section_offset = offsetof(struct head, section);
        head.elf.section_entry_bytes = sizeof head.section;
        head.elf.section_count = 1;
        head.section.segment_count = (uint32_t)segment_count;
    }
    flush();
    qsort(segments + 1, segment_count - 1, sizeof *segments, by_address);
    write_at(file_end, segments, segment_count * sizeof *segments);
    write_at(0, &head, sizeof head);
    if (close(file))
        fail(strerror(errno));
    return !is_cut;
}
