/* The vDSO: an ELF image, linked at its own address, whose symbols point at functions of the runtime. These run as
 * guest code, with the guest's thread pointer and stack, so they use no thread-local storage and call nothing. */
#include <base/elf.h>
#include <os/clock_copy.h>
#include <sys/time.h>

#include "../linux.h"

enum { CALL_CLOCK_GETTIME = 228 };
enum { REALTIME = 0, MONOTONIC = 1, MONOTONIC_RAW = 4, REALTIME_COARSE = 5, MONOTONIC_COARSE = 6, BOOTTIME = 7 };
#define REALTIME_CLOCKS  (1u << REALTIME | 1u << REALTIME_COARSE)
#define MONOTONIC_CLOCKS (1u << MONOTONIC | 1u << MONOTONIC_RAW | 1u << MONOTONIC_COARSE | 1u << BOOTTIME)

static struct clock_copy copy;

void vdso_refresh(void)
{
    clock_copy_refresh(&copy);
}

static inline bool read_clock(unsigned clock, uint64_t *ns_out)
{
    if (clock > BOOTTIME || !((REALTIME_CLOCKS | MONOTONIC_CLOCKS) >> clock & 1))
        return false;
    return clock_copy_read(&copy, REALTIME_CLOCKS >> clock & 1, ns_out);
}

/* The system call also refreshes the course. */
static long vdso_clock_gettime(int clock, struct timespec *now)
{
    uint64_t ns;
    long value = CALL_CLOCK_GETTIME;
    if (read_clock((unsigned)clock, &ns)) {
        *now = (struct timespec){(time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)};
        return 0;
    }
    __asm__ volatile("syscall" : "+a"(value) : "D"((long)clock), "S"(now) : "rcx", "r11", "memory");
    return value;
}

static long vdso_gettimeofday(struct timeval *now, struct timezone *zone)
{
    struct timespec precise = {0};
    vdso_clock_gettime(REALTIME, &precise);
    if (now)
        *now = (struct timeval){precise.tv_sec, precise.tv_nsec / 1000};
    if (zone)
        *zone = (struct timezone){0};
    return 0;
}

static time_t vdso_time(time_t *copy)
{
    struct timespec now = {0};
    vdso_clock_gettime(REALTIME, &now);
    if (copy)
        *copy = now.tv_sec;
    return now.tv_sec;
}

enum { DT_HASH = 4, DT_STRTAB = 5, DT_SYMTAB = 6, DT_STRSZ = 10, DT_SYMENT = 11, DT_SONAME = 14 };
enum { DT_VERSYM = 0x6ffffff0, DT_VERDEF = 0x6ffffffc, DT_VERDEFNUM = 0x6ffffffd };
enum { SYMBOLS = 4, GLOBAL_FUNCTION = 0x12 };

struct names {
    char none[1], library[16], version[10], clock_gettime[21], gettimeofday[20], time[12], text[6];
};

struct symbol {
    uint32_t name;
    uint8_t info, other;
    uint16_t section;
    uint64_t value, bytes;
};

/* With these sections a debugger finds where the functions begin, and so can unwind their frames. */
enum { SECTION_TEXT = 1, SECTION_SYMBOLS, SECTION_NAMES, SECTIONS };
enum { SHT_STRTAB = 3, SHT_NOBITS = 8, SHT_DYNSYM = 11, SHF_CODE = 6, TEXT_BYTES_MAX = 4 << 20 };

struct section {
    uint32_t name, type;
    uint64_t flags, address, offset, bytes;
    uint32_t link, info;
    uint64_t alignment, entry_bytes;
};

/* A version definition with its one name. Go does not start without them. */
struct version {
    uint16_t revision, is_base, index, name_count;
    uint32_t name_hash, names_offset, next_offset, name, next_name;
};

#define VERSION(index, field, hash, next)                                                                              \
    {1, (index) == 1, index, 1, hash, offsetof(struct version, name), next, offsetof(struct names, field), 0}
#define SYMBOL(name) {offsetof(struct names, name), GLOBAL_FUNCTION, 0, SECTION_TEXT, (uint64_t)vdso_##name, 0}

static const struct image {
    struct elf_header header;
    struct elf_program segments[2];
    uint64_t dynamic[10][2];
    struct symbol symbols[SYMBOLS];
    struct {
        uint32_t bucket_count, chain_count, bucket, chain[SYMBOLS];
    } hash;
    struct version versions[2];
    uint16_t symbol_versions[SYMBOLS];
    struct names names;
    struct section sections[SECTIONS];
} image __attribute__((aligned(4096))) = {
    .header = {.ident = {0x7f, 'E', 'L', 'F', 2, 1, 1},
               .type = ELF_SHARED,
               .machine = ELF_X86_64,
               .version = 1,
               .program_offset = offsetof(struct image, segments),
               .header_bytes = sizeof image.header,
               .program_entry_bytes = sizeof image.segments[0],
               .program_count = 2,
               .section_offset = offsetof(struct image, sections),
               .section_entry_bytes = sizeof image.sections[0],
               .section_count = SECTIONS,
               .names_index = SECTION_NAMES},
    .segments = {{ELF_LOAD, ELF_R | ELF_X, 0, (uint64_t)&image, 0, sizeof image, sizeof image, PAGE_BYTES},
                 {ELF_DYNAMIC, ELF_R, offsetof(struct image, dynamic), (uint64_t)image.dynamic, 0, sizeof image.dynamic,
                  sizeof image.dynamic, 8}},
    .dynamic = {{DT_SONAME, offsetof(struct names, library)},
                {DT_HASH, (uint64_t)&image.hash},
                {DT_STRTAB, (uint64_t)&image.names},
                {DT_SYMTAB, (uint64_t)image.symbols},
                {DT_STRSZ, sizeof image.names},
                {DT_SYMENT, sizeof image.symbols[0]},
                {DT_VERSYM, (uint64_t)image.symbol_versions},
                {DT_VERDEF, (uint64_t)image.versions},
                {DT_VERDEFNUM, COUNT_OF(image.versions)}},
    .symbols = {{0}, SYMBOL(clock_gettime), SYMBOL(gettimeofday), SYMBOL(time)},
    .hash = {1, SYMBOLS, 1, {0, 2, 3, 0}}, /* one chain of all symbols */
    .versions = {VERSION(1, library, 0x0deebfa1, sizeof(struct version)), VERSION(2, version, 0x03ae75f6, 0)},
    .symbol_versions = {0, 2, 2, 2},
    .names = {"", "linux-vdso.so.1", "LINUX_2.6", "__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time",
              ".text"},
    .sections = {
        [SECTION_TEXT] = {offsetof(struct names, text), SHT_NOBITS, SHF_CODE, (uint64_t)program_start,
                          .bytes = TEXT_BYTES_MAX},
        [SECTION_SYMBOLS] = {.type = SHT_DYNSYM,
                             .offset = offsetof(struct image, symbols),
                             .bytes = sizeof image.symbols,
                             .link = SECTION_NAMES,
                             .info = 1,
                             .entry_bytes = sizeof image.symbols[0]},
        [SECTION_NAMES] = {.type = SHT_STRTAB, .offset = offsetof(struct image, names), .bytes = sizeof image.names}}};

const void *vdso_image(void)
{
    return &image;
}
