/* Partition tables. The input changes bytes of a valid table, and may ask for right checksums afterwards, so that the
 * checks behind them are reached. A partition that is accepted lies inside the disk, apart from the other one. */
#include <zlib.h>

#include "fuzz.h"
#include "gpt.h"

enum { DISK_BYTES = 128 * 1024, CHANGED_BYTES = 512, HEADER_BYTES = 92, ENTRY_BYTES = 128 };
enum { HEADER_CRC = 16, ENTRIES_LBA = 72, ENTRY_COUNT = 80, ENTRIES_CRC = 88 };

static uint8_t disk[DISK_BYTES];

static void check_range(const struct medium *m, uint64_t offset, uint32_t bytes)
{
    MUST(offset <= DISK_BYTES && bytes <= DISK_BYTES - offset && bytes <= MEDIUM_IO_MAX);
    MUST(offset % m->sector_bytes == 0 && bytes % m->sector_bytes == 0);
}

err_t medium_read(const struct medium *m, uint64_t offset, void *to, uint32_t bytes)
{
    check_range(m, offset, bytes);
    memcpy(to, disk + offset, bytes);
    return E_OK;
}

err_t medium_write(const struct medium *m, uint64_t offset, const void *from, uint32_t bytes)
{
    check_range(m, offset, bytes);
    memcpy(disk + offset, from, bytes);
    return E_OK;
}

err_t medium_flush(const struct medium *m)
{
    return E_OK;
}

void medium_random(void *to, uint32_t bytes)
{
    memset(to, 0x5a, bytes);
}

static void put_crc(uint8_t *to, const uint8_t *from, uint32_t bytes)
{
    const uint32_t crc = (uint32_t)crc32(0, from, bytes);
    memcpy(to, &crc, sizeof crc);
}

static void mend_checksums(const struct medium *m)
{
    uint8_t *header = disk + m->sector_bytes;
    uint64_t lba;
    uint32_t count;
    memcpy(&lba, header + ENTRIES_LBA, sizeof lba);
    memcpy(&count, header + ENTRY_COUNT, sizeof count);
    if (lba < DISK_BYTES / m->sector_bytes && count <= (DISK_BYTES - lba * m->sector_bytes) / ENTRY_BYTES)
        put_crc(header + ENTRIES_CRC, disk + lba * m->sector_bytes, count * ENTRY_BYTES);
    memset(header + HEADER_CRC, 0, sizeof(uint32_t));
    put_crc(header + HEADER_CRC, header, HEADER_BYTES);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct input in = {data, bytes};
    const uint8_t choices = input_byte(&in);
    const struct medium m = {.bytes = DISK_BYTES, .sector_bytes = choices & 1 ? 4096 : 512};
    struct gpt gpt = {.partitions = {{32768, 16384}, {49152, 32768}}};
    memset(disk, 0, sizeof disk);
    MUST(gpt_write(&m, &gpt) == E_OK);
    while (in.left) {
        const uint32_t place = input_u16(&in);
        const size_t sector = place / CHANGED_BYTES % 3; /* the MBR, the header or the first entries */
        disk[sector * m.sector_bytes + place % CHANGED_BYTES] = input_byte(&in);
    }
    if (!(choices & 2))
        mend_checksums(&m);
    if (gpt_read(&m, &gpt) != E_OK)
        return 0;
    const struct extent *a = &gpt.partitions[0], *b = &gpt.partitions[1];
    for (const struct extent *p = a; p <= b; p++)
        MUST(!p->bytes || (p->offset > m.sector_bytes && p->offset < DISK_BYTES && p->bytes < DISK_BYTES - p->offset));
    MUST(!a->bytes || !b->bytes || a->offset + a->bytes <= b->offset || b->offset + b->bytes <= a->offset);
    return 0;
}
