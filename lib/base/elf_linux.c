/* Telling Linux programs from Shoal's own, and checking their headers. */
#include <base/elf.h>

#define USER_ADDRESS_END 0x00007f0000000000ull

/* The SDK's linker script makes only loaded segments and thread-local storage, and does not load the file's header. */
static bool is_native(const struct elf_linux *e)
{
    for (const struct elf_program *p = e->headers; p < e->headers + e->count; p++) {
        const bool is_foreign =
            p->type == ELF_LOAD ? p->offset == 0 && p->file_bytes : p->type != ELF_TLS && p->type != ELF_UNUSED;
        if (is_foreign)
            return false;
    }
    return !e->movable;
}

static bool lies_in_file(uint64_t offset, uint64_t bytes, uint64_t file_bytes)
{
    return offset <= file_bytes && bytes <= file_bytes - offset;
}

static err_t add_segment(struct elf_linux *e, const struct elf_program *p, uint64_t file_bytes)
{
    if (p->file_bytes > p->memory_bytes || (p->file_bytes && !lies_in_file(p->offset, p->file_bytes, file_bytes)) ||
        p->address >= USER_ADDRESS_END || p->memory_bytes > USER_ADDRESS_END - p->address ||
        (p->address - p->offset) % PAGE_BYTES)
        return E_BAD_IMAGE;
    const uint64_t low = p->address & ~(PAGE_BYTES - 1);
    const uint64_t high = (p->address + p->memory_bytes + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1);
    if (low < e->low)
        e->low = low;
    if (high > e->high)
        e->high = high;
    return E_OK;
}

static err_t read_interpreter(struct elf_linux *e, const struct elf_program *p, const struct elf_source *file)
{
    if (p->file_bytes < 2 || p->file_bytes > sizeof e->interpreter ||
        !lies_in_file(p->offset, p->file_bytes, file->bytes))
        return E_BAD_IMAGE;
    const err_t err = file->read(file->context, e->interpreter, (uint32_t)p->file_bytes, p->offset);
    return !err && (!e->interpreter[0] || e->interpreter[p->file_bytes - 1]) ? E_BAD_IMAGE : err;
}

static err_t read_headers(const struct elf_source *file, struct elf_linux *e)
{
    static const uint8_t ident[7] = {0x7f, 'E', 'L', 'F', 2, 1, 1};
    struct elf_header h;
    err_t err = file->bytes < sizeof h ? E_WRONG_TYPE : file->read(file->context, &h, sizeof h, 0);
    if (err)
        return err;
    if (__builtin_memcmp(h.ident, ident, sizeof ident) != 0 || h.machine != ELF_X86_64)
        return E_WRONG_TYPE;
    const uint32_t bytes = h.program_count * sizeof e->headers[0];
    if ((h.type != ELF_EXECUTABLE && h.type != ELF_SHARED) || h.program_entry_bytes != sizeof e->headers[0] ||
        bytes > sizeof e->headers || !lies_in_file(h.program_offset, bytes, file->bytes))
        return E_BAD_IMAGE;
    e->movable = h.type == ELF_SHARED;
    e->entry = h.entry;
    e->headers_offset = h.program_offset;
    e->count = h.program_count;
    return file->read(file->context, e->headers, bytes, h.program_offset);
}

err_t elf_linux_read(const struct elf_source *file, struct elf_linux *out)
{
    err_t err = read_headers(file, out);
    if (err)
        return err;
    if (is_native(out))
        return E_WRONG_TYPE;
    out->low = UINT64_MAX;
    out->high = 0;
    out->interpreter[0] = 0;
    for (const struct elf_program *p = out->headers; !err && p < out->headers + out->count; p++) {
        if (p->type == ELF_LOAD && p->memory_bytes)
            err = add_segment(out, p, file->bytes);
        else if (p->type == ELF_INTERPRETER)
            err = read_interpreter(out, p, file);
    }
    return !err && (out->entry < out->low || out->entry >= out->high) ? E_BAD_IMAGE : err;
}

static err_t read_memory(const void *image, void *to, uint32_t bytes, uint64_t offset)
{
    __builtin_memcpy(to, (const uint8_t *)image + offset, bytes);
    return E_OK;
}

struct elf_source elf_in_memory(const void *image, uint64_t bytes)
{
    return (struct elf_source){read_memory, image, bytes};
}
