/* Which parts of an ELF file go where: a program of Shoal is a static x86-64 ELF with page-aligned segments, none of
 * them writable and executable. Pure; the file may be anything at all. The kernel loads the first process with it,
 * programs all others. */
#pragma once

#include <abi/types.h>

#define ELF_SEGMENTS_MAX 8
#define ELF_VA_LOW       0x0000000000010000ull
#define ELF_VA_HIGH      0x0000000080000000ull /* code is linked with 32-bit addresses */

struct elf_header {
    uint8_t ident[16];
    uint16_t type, machine;
    uint32_t version;
    uint64_t entry, program_offset, section_offset;
    uint32_t flags;
    uint16_t header_bytes, program_entry_bytes, program_count, section_entry_bytes, section_count, names_index;
};
_Static_assert(sizeof(struct elf_header) == 64, "ELF header");

struct elf_program {
    uint32_t type, flags;
    uint64_t offset, address, physical, file_bytes, memory_bytes, align;
};
_Static_assert(sizeof(struct elf_program) == 56, "ELF program header");

enum { ELF_EXECUTABLE = 2, ELF_SHARED = 3, ELF_X86_64 = 62, ELF_X = 1, ELF_W = 2, ELF_R = 4 };
enum { ELF_UNUSED = 0, ELF_LOAD = 1, ELF_DYNAMIC = 2, ELF_INTERPRETER = 3, ELF_TLS = 7, ELF_GNU_STACK = 0x6474e551 };

struct elf_segment {
    uint64_t address, bytes;          /* whole pages */
    uint64_t file_offset, file_bytes; /* offset is page-aligned; the rest up to `bytes` is zero */
    uint32_t vm_flags;
};

struct elf_plan {
    uint64_t entry;
    uint32_t count;
    struct elf_segment segments[ELF_SEGMENTS_MAX];
};

/* E_BAD_IMAGE when it is not such a file. Everything in the plan lies within the file, within ELF_VA_LOW..HIGH, in
 * rising order and without overlap. *why_out (may be NULL): what is wrong, in words. */
err_t elf_plan(const void *image, uint64_t image_bytes, struct elf_plan *plan_out, const char **why_out);

/* ---- Linux programs ---- */

struct elf_linux {
    bool movable;       /* position-independent */
    uint64_t low, high; /* the pages that its segments span */
    uint64_t entry, headers_offset;
    uint32_t count;
    struct elf_program headers[64];
    char interpreter[1024]; /* empty: it is static */
};

struct elf_source {
    err_t (*read)(const void *context, void *to, uint32_t bytes, uint64_t offset); /* within the file */
    const void *context;
    uint64_t bytes;
};
struct elf_source elf_in_memory(const void *image, uint64_t bytes);

/* E_WRONG_TYPE: it is a program of Shoal, or no x86-64 ELF file. E_BAD_IMAGE: it is damaged or truncated. */
err_t elf_linux_read(const struct elf_source *file, struct elf_linux *out);
