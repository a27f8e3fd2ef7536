/* A large log has more groups than the store's table has entries. It must survive truncation, compaction, wrapping
 * and reopening. */
#include <store.h>
#include <sys/mman.h>
#include <test/check.h>

enum { STEPS = 60000, KEPT = 10000 };

static struct store store;
static uint32_t checksums[STEPS + 1];
static uint64_t last;

static err_t read_at(void *image, uint64_t offset, void *to, uint32_t bytes)
{
    memcpy(to, (char *)image + offset, bytes);
    return E_OK;
}

static err_t write_at(void *image, uint64_t offset, const void *from, uint32_t bytes)
{
    memcpy((char *)image + offset, from, bytes);
    return E_OK;
}

static err_t flush(void *image)
{
    return E_OK;
}

static void append(uint32_t step)
{
    uint64_t encoded[8];
    uint32_t used;
    struct logformat_record record = {.index = last + 1,
                                      .term = 1,
                                      .bytes = sizeof step,
                                      .previous = checksums[last],
                                      .payload = (const void *)&step};
    CHECK_EQUAL(logformat_encode(&record, encoded, sizeof encoded, &used), E_OK);
    CHECK_EQUAL(store_add_records(&store, encoded, used), E_OK);
    checksums[++last] = record.checksum;
}

static err_t check_record(void *context, uint64_t index, uint64_t term, const void *record, uint32_t bytes)
{
    uint64_t *seen = context;
    CHECK(index == *seen + 1 && ((const struct logformat_header *)record)->checksum == checksums[index]);
    *seen = index;
    return E_OK;
}

static void reopen_and_check(const struct disk *disk)
{
    CHECK_EQUAL(store_probe(&store, disk), LOG_VALID);
    CHECK_EQUAL(store_open(&store), E_OK);
    uint64_t seen = store.super.compacted;
    CHECK_EQUAL(store_give_records(&store, check_record, &seen), E_OK);
    CHECK(seen == last && !store.damaged);
}

int main(void)
{
    void *image = mmap(NULL, DISK_LARGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    const struct disk disk = {image, DISK_LARGE, read_at, write_at, flush, write_at};
    CHECK(image != MAP_FAILED);
    CHECK_EQUAL(store_probe(&store, &disk), LOG_BLANK);
    CHECK_EQUAL(store_format(&store, 1, "x", 1), E_OK);
    CHECK(store.super.records_bytes / BLOCK_BYTES < STEPS && KEPT > STORE_GROUPS_MAX);
    for (uint32_t step = 1; step <= STEPS; step++) {
        bool cuts = step > 200 && (step % 101 == 0 || step % 103 == 0);
        last -= cuts ? 1 + step % 29 : 0;
        if (cuts && step % 3 == 0)
            CHECK_EQUAL(store_add_truncate(&store, last + 1), E_OK);
        else
            append(step);
        CHECK_EQUAL(store_commit(&store), E_OK);
        if (step % 1000 == 0 && last > KEPT)
            CHECK_EQUAL(store_compact(&store, last - KEPT), E_OK);
        if (step % 12000 == 0)
            reopen_and_check(&disk);
    }
    return 0;
}
