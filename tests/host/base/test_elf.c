/* Program files: what is taken, and what is refused with a reason. */
#include <abi/version.h>
#include <base/elf.h>
#include <os/stamp.h>
#include <test/check.h>
#include <test/random.h>

#define PHEADERS      64
#define PHEADER_BYTES 56

static uint8_t file[3 * 4096];

static void put(size_t at, uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        file[at + i] = (uint8_t)(value >> (8 * i));
}

static void put_segment(uint32_t n, uint32_t flags, uint64_t offset, uint64_t address, uint64_t in_file,
                        uint64_t in_memory)
{
    size_t at = PHEADERS + n * PHEADER_BYTES;
    put(at, 1, 4), put(at + 4, flags, 4), put(at + 8, offset, 8), put(at + 16, address, 8);
    put(at + 32, in_file, 8), put(at + 40, in_memory, 8), put(at + 48, 4096, 8);
}

/* Text (read, execute) and data (read, write) with a tail of zeroes. */
static void make(void)
{
    static const uint8_t ident[] = {0x7f, 'E', 'L', 'F', 2, 1, 1};
    memset(file, 0, sizeof file);
    memcpy(file, ident, sizeof ident);
    put(16, 2, 2), put(18, 62, 2), put(20, 1, 4);
    put(24, 0x400010, 8), put(32, PHEADERS, 8);
    put(54, PHEADER_BYTES, 2), put(56, 2, 2);
    put_segment(0, 5, 0, 0x400000, 4096, 4096);
    put_segment(1, 6, 4096, 0x401000, 100, 10000);
}

static err_t plan(struct elf_plan *p, const char **why)
{
    return elf_plan(file, sizeof file, p, why);
}

static void test_good(void)
{
    struct elf_plan p;
    make();
    CHECK_EQUAL(plan(&p, NULL), E_OK);
    CHECK_EQUAL(p.count, 2);
    CHECK_EQUAL(p.entry, 0x400010);
    CHECK_EQUAL(p.segments[0].vm_flags, VM_READ | VM_EXEC);
    CHECK_EQUAL(p.segments[1].vm_flags, VM_READ | VM_WRITE);
    CHECK_EQUAL(p.segments[1].bytes, 3 * 4096);
    CHECK_EQUAL(p.segments[1].file_bytes, 100);
}

static void refused(void)
{
    struct elf_plan p;
    const char *why = NULL;
    CHECK_EQUAL(plan(&p, &why), E_BAD_IMAGE);
    CHECK(why != NULL && strlen(why) > 10);
}

static void test_refusals(void)
{
    make(), put(0, 0, 1), refused();                                          /* no ELF */
    make(), put(4, 1, 1), refused();                                          /* 32 bits */
    make(), put(16, 3, 2), refused();                                         /* shared object */
    make(), put(18, 183, 2), refused();                                       /* another processor */
    make(), put(56, 65, 2), refused();                                        /* too many headers */
    make(), put(32, UINT64_MAX - 10, 8), refused();                           /* headers outside */
    make(), put_segment(0, 7, 0, 0x400000, 4096, 4096), refused();            /* writable code */
    make(), put_segment(1, 6, 4096, 0x400000, 100, 100), refused();           /* overlap */
    make(), put_segment(1, 6, 4096, 0x402000, 100, 50), refused();            /* more in the file than in memory */
    make(), put_segment(1, 6, 4096, 0x402000, 9000, 9000), refused();         /* beyond the file's end */
    make(), put_segment(1, 6, 4096, 0x402000, 100, UINT64_MAX), refused();    /* wraps around */
    make(), put_segment(1, 6, 4096, 0xffffffff80200000, 100, 100), refused(); /* the kernel's addresses */
    make(), put_segment(1, 6, 4096, 0, 100, 100), refused();                  /* page 0 */
    make(), put_segment(1, 6, 4096, 0x401010, 100, 100), refused();           /* not on a page */
    make(), put(24, 0x401000, 8), refused();                                  /* entry in data */
    make(), put(56, 0, 2), refused();                                         /* nothing to run */
}

/* Whatever the bytes, a plan lies inside of the file and of a program's addresses. */
static void test_noise(void)
{
    struct random r = {11};
    struct elf_plan p;
    for (int round = 0; round < 50000; round++) {
        make();
        for (uint32_t n = 1 + random_below(&r, 4); n > 0; n--)
            file[16 + random_below(&r, PHEADERS + 2 * PHEADER_BYTES - 16)] = (uint8_t)random_below(&r, 256);
        size_t bytes = random_below(&r, 4) ? sizeof file : random_below(&r, sizeof file);
        if (elf_plan(file, bytes, &p, NULL) != E_OK)
            continue;
        for (uint32_t i = 0; i < p.count; i++) {
            const struct elf_segment *s = &p.segments[i];
            CHECK(s->file_offset <= bytes && s->file_bytes <= bytes - s->file_offset && s->file_bytes <= s->bytes);
            CHECK(s->address >= ELF_VA_LOW && s->bytes <= ELF_VA_HIGH - s->address);
            CHECK(i == 0 || s->address >= s[-1].address + s[-1].bytes);
        }
    }
}

/* ---- Linux programs ---- */

static err_t read_linux(size_t bytes, struct elf_linux *out)
{
    const struct elf_source source = elf_in_memory(file + sizeof file - bytes, bytes); /* ASan sees a read beyond it */
    memmove(file + sizeof file - bytes, file, bytes);
    return elf_linux_read(&source, out);
}

static void make_dynamic(void)
{
    const size_t third = PHEADERS + 2 * PHEADER_BYTES;
    make();
    put(56, 3, 2);
    put(third, ELF_INTERPRETER, 4), put(third + 8, 1000, 8), put(third + 32, sizeof "/ld", 8);
    memcpy(file + 1000, "/ld", sizeof "/ld");
}

static void test_linux(void)
{
    struct elf_linux e;
    make_dynamic();
    CHECK_EQUAL(read_linux(sizeof file, &e), E_OK);
    CHECK(e.low == 0x400000 && e.high == 0x404000 && !e.movable && strcmp(e.interpreter, "/ld") == 0);
    CHECK_EQUAL(read_linux(4100, &e), E_BAD_IMAGE); /* truncated */
    make_dynamic(), put(1003, 'x', 1);
    CHECK_EQUAL(read_linux(sizeof file, &e), E_BAD_IMAGE); /* the interpreter's name has no end */
    make_dynamic(), put(18, 183, 2);
    CHECK_EQUAL(read_linux(sizeof file, &e), E_WRONG_TYPE); /* another processor */
    make(), put_segment(0, 5, 8192, 0x400000, 4096, 4096);
    CHECK_EQUAL(read_linux(sizeof file, &e), E_WRONG_TYPE); /* as the SDK links */
}

static void test_linux_noise(void)
{
    struct random r = {12};
    struct elf_linux e;
    for (int round = 0; round < 20000; round++) {
        make_dynamic();
        for (uint32_t n = 1 + random_below(&r, 4); n > 0; n--)
            file[16 + random_below(&r, PHEADERS + 3 * PHEADER_BYTES - 16)] = (uint8_t)random_below(&r, 256);
        if (read_linux(random_below(&r, 4) ? sizeof file : random_below(&r, sizeof file), &e) != E_OK)
            continue;
        CHECK(e.low <= e.entry && e.entry < e.high && memchr(e.interpreter, 0, sizeof e.interpreter));
        for (const struct elf_program *p = e.headers; p < e.headers + e.count; p++)
            CHECK(p->type != ELF_LOAD || !p->memory_bytes ||
                  (p->address >= e.low && p->address + p->memory_bytes <= e.high));
    }
}

static const char *refusal(void)
{
    const char *text = os_stamp_refusal(file, sizeof file);
    return text ? text : "";
}

static void test_stamps(void)
{
    enum { ENTRY = 1024 };
    struct program_stamp stamp = {STAMP_MAGIC, SHOAL_ABI_VERSION, "built for Shoal 7.1; rebuild it"};
    uint8_t *const place = file + ENTRY - sizeof stamp;
    make(); /* its entry point leaves no space for a stamp */
    CHECK_STRING(refusal(), "");
    put(24, 0x400000 + ENTRY, 8);
    memcpy(file + ENTRY, "\x48\x83\xe4\xf0\x31\xed", 6); /* as in releases 0.7 and 0.8 */
    CHECK_STRING(refusal(), "");
    memcpy(place, &stamp, sizeof stamp);
    CHECK_STRING(refusal(), "");
    stamp.abi--;
    memcpy(place, &stamp, sizeof stamp);
    CHECK_STRING(refusal(), "built for Shoal 7.1; rebuild it");
    memset(place + offsetof(struct program_stamp, refusal), 'x', sizeof stamp.refusal);
    CHECK_STRING(refusal(), "its stamp is damaged; rebuild it");
    memset(place, 0, sizeof stamp);
    memcpy(file + ENTRY, "\x31\xed\x48\x83\xe4\xf0", 6);
    CHECK_STRING(refusal(), "built for Shoal 0.6 or earlier; rebuild it");
}

int main(void)
{
    RUN(test_good);
    RUN(test_refusals);
    RUN(test_noise);
    RUN(test_stamps);
    RUN(test_linux);
    RUN(test_linux_noise);
    return 0;
}
