/* Reading ahead in an image. A mocked block is packed as its number, which fills it when it is unpacked. */
#include <unistd.h>
#define pread read_from_data
static ssize_t read_from_data(int fd, void *to, size_t bytes, off_t offset);

#include "blocks.c"

#include <test/check.h>

enum { BLOCKS = 1000, NONE = BLOCKS };

uint64_t content_node_bytes;
static struct content image;
static uint32_t file[BLOCKS], cache[BLOCKS]; /* 0: it is not cached */
static uint32_t requests, fetched, damaged, unreadable, complaints;

// clang-format off
uint32_t image_block_count(const struct image_header *header) { return BLOCKS; }
int image_open(uint32_t store, const char *hash) { return -1; }
err_t content_error(int error) { return E_IO; }
void os_log_at(enum log_severity severity, const char *format, ...) { complaints++; }
// clang-format on

struct image_block image_block_at(const struct image_header *index, uint32_t number)
{
    CHECK(number < BLOCKS);
    return (struct image_block){number * sizeof *file, sizeof *file, IMAGE_BLOCK_BYTES};
}

err_t image_block_unpack(const struct image_block *block, const void *packed, void *to)
{
    memcpy(to, packed, sizeof *file);
    return block->offset == damaged * sizeof *file ? E_CORRUPT : E_OK;
}

static ssize_t read_from_data(int fd, void *to, size_t bytes, off_t offset)
{
    const size_t first = (size_t)offset / sizeof *file, count = bytes / sizeof *file;
    if (first <= unreadable && unreadable < first + count)
        return -1;
    requests++;
    fetched += count;
    memcpy(to, file + first, bytes);
    return (ssize_t)bytes;
}

struct sys_result os_control(handle_t h, enum control_op op, uint64_t offset, uint64_t from, uint64_t bytes,
                             uint64_t pins)
{
    CHECK(op == (enum control_op)OP_MEMORY_SUPPLY && bytes == IMAGE_BLOCK_BYTES);
    cache[offset / IMAGE_BLOCK_BYTES] = *(uint32_t *)from;
    return (struct sys_result){0};
}

err_t os_memory_rw(handle_t h, uint64_t offset, void *to, uint64_t bytes, enum ipc_lend direction, uint64_t *done_out)
{
    const uint32_t *block = &cache[offset / IMAGE_BLOCK_BYTES];
    memcpy(to, block, bytes);
    return *block ? E_OK : E_NOT_FOUND;
}

void os_mutex_lock(struct os_mutex *m) {}
void os_mutex_unlock(struct os_mutex *m) {}

static void begin(uint64_t node_bytes)
{
    content_node_bytes = node_bytes;
    memset(cache, 0, sizeof cache);
    requests = fetched = complaints = 0;
    damaged = unreadable = NONE;
}

static err_t read_block(uint32_t number)
{
    uint32_t seen;
    TRY(blocks_read(&image, (uint64_t)number * IMAGE_BLOCK_BYTES, &seen, sizeof seen));
    CHECK_EQUAL(seen, file[number]);
    return E_OK;
}

/* The readers take turns, each in its own part of the image. */
static void read_all(uint32_t readers)
{
    for (uint32_t i = 0; i < BLOCKS; i++)
        CHECK_EQUAL(read_block(i % readers * (BLOCKS / readers) + i / readers), E_OK);
    CHECK_EQUAL(fetched, BLOCKS);
    printf("%u readers: %u requests for %u blocks\n", readers, requests, fetched);
}

static void test_sequential_reads_need_few_requests(void)
{
    begin(512ull << 30);
    read_all(1);
    CHECK(requests <= BLOCKS / 32 + 6);
    begin(512ull << 30);
    read_all(4);
    CHECK(requests <= BLOCKS / 32 + 4 * 6);
    begin(128u << 20);
    read_all(1);
    CHECK(requests >= BLOCKS / 4 && requests <= BLOCKS / 4 + 3);
}

static void test_scattered_reads_fetch_nothing_else(void)
{
    begin(512ull << 30);
    for (uint32_t number = 0; number < BLOCKS; number += 2)
        CHECK_EQUAL(read_block(number), E_OK);
    CHECK_EQUAL(fetched, BLOCKS / 2);
}

static void test_a_bad_block_fails_only_its_own_reads(void)
{
    begin(512ull << 30);
    damaged = 100;
    unreadable = 200;
    for (uint32_t number = 0; number < BLOCKS; number++)
        if (number != damaged && number != unreadable)
            CHECK_EQUAL(read_block(number), E_OK);
    CHECK_EQUAL(complaints, 0);
    CHECK_EQUAL(read_block(damaged), E_CORRUPT);
    CHECK_EQUAL(read_block(unreadable), E_IO);
}

int main(void)
{
    static uint32_t packed, unpacked[IMAGE_BLOCK_BYTES / sizeof(uint32_t)];
    image = (struct content){.fd = -1, .packed = (uint8_t *)&packed, .unpacked = (uint8_t *)unpacked};
    for (uint32_t number = 0; number < BLOCKS; number++)
        file[number] = number + 1;
    test_sequential_reads_need_few_requests();
    test_scattered_reads_fetch_nothing_else();
    test_a_bad_block_fails_only_its_own_reads();
    return 0;
}
