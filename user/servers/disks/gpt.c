/* Reads and writes GUID partition tables. Every field from the disk is checked before it is used.
 *
 * If the primary table is damaged, the backup is read. The primary is not repaired. */
#include "gpt.h"

#include <base/try.h>
#include <string.h>
#include <zlib.h>

#define SIGNATURE              0x5452415020494645ull /* "EFI PART" */
#define ATTRIBUTE_DATA_PENDING (1ull << 48)          /* bits 48 to 63 belong to the partition type */

enum { REVISION = 0x10000, HEADER_BYTES = 92 };
enum { MBR_ENTRY = 446, MBR_TYPE = 450, MBR_SECTORS = 458, MBR_SIGNATURE = 510, TYPE_PROTECTIVE = 0xee };

struct header {
    uint64_t signature;
    uint32_t revision, bytes, crc, reserved;
    uint64_t own_lba, other_lba, first_usable, last_usable;
    uint8_t guid[GUID_BYTES];
    uint64_t entries_lba;
    uint32_t entry_count, entry_bytes, entries_crc;
} __attribute__((packed));

struct entry {
    uint8_t type[GUID_BYTES], guid[GUID_BYTES];
    uint64_t first, last, attributes;
    uint16_t name[36];
};
static_assert(sizeof(struct header) == HEADER_BYTES && sizeof(struct entry) == 128, "GPT layout");

/* 53484f41-4c4c-4f47-9c3e-6b1d5a7f2e01 and 53484f41-4c44-4154-9c3e-6b1d5a7f2e02 */
static const uint8_t clear_types[DISK_ROLES][GUID_BYTES] = {
    {0x41, 0x4f, 0x48, 0x53, 0x4c, 0x4c, 0x47, 0x4f, 0x9c, 0x3e, 0x6b, 0x1d, 0x5a, 0x7f, 0x2e, 0x01},
    {0x41, 0x4f, 0x48, 0x53, 0x44, 0x4c, 0x54, 0x41, 0x9c, 0x3e, 0x6b, 0x1d, 0x5a, 0x7f, 0x2e, 0x02}};
/* The same, but ending in 03 and 04. */
static const uint8_t encrypted_types[DISK_ROLES][GUID_BYTES] = {
    {0x41, 0x4f, 0x48, 0x53, 0x4c, 0x4c, 0x47, 0x4f, 0x9c, 0x3e, 0x6b, 0x1d, 0x5a, 0x7f, 0x2e, 0x03},
    {0x41, 0x4f, 0x48, 0x53, 0x44, 0x4c, 0x54, 0x41, 0x9c, 0x3e, 0x6b, 0x1d, 0x5a, 0x7f, 0x2e, 0x04}};
static const char *const names[DISK_ROLES] = {"shoal-log", "shoal-data"};

static uint8_t sector[SECTOR_MAX];
static struct entry entries[MEDIUM_IO_MAX / sizeof(struct entry)];

static uint32_t checksum(const void *data, size_t bytes)
{
    return (uint32_t)crc32_z(0, data, bytes);
}

static uint64_t last_lba(const struct medium *m)
{
    return m->bytes / m->sector_bytes - 1;
}

static err_t read_header(const struct medium *m, uint64_t lba, struct header *h)
{
    err_t err = medium_read(m, lba * m->sector_bytes, sector, m->sector_bytes);
    if (err != E_OK)
        return err;
    memcpy(h, sector, sizeof *h);
    memset(sector + offsetof(struct header, crc), 0, sizeof h->crc);
    bool intact = h->signature == SIGNATURE && h->bytes >= HEADER_BYTES && h->bytes <= m->sector_bytes &&
                  h->crc == checksum(sector, h->bytes);
    bool fits =
        h->own_lba == lba && h->first_usable > 1 && h->last_usable < last_lba(m) && h->entries_lba < last_lba(m);
    bool readable =
        h->entry_bytes == sizeof *entries && h->entry_count > 0 && h->entry_count <= sizeof entries / sizeof *entries;
    return intact && fits && readable ? E_OK : E_NOT_FOUND;
}

static bool is_used(const struct entry *e)
{
    static const uint8_t unused[GUID_BYTES];
    return memcmp(e->type, unused, GUID_BYTES) != 0;
}

/* A partition that overlaps another one is never used: writing to it would destroy the other. */
static bool is_sound(const struct header *h, const struct entry *e)
{
    for (const struct entry *other = entries; other < entries + h->entry_count; other++)
        if (other != e && is_used(other) && other->first <= e->last && e->first <= other->last)
            return false;
    return h->first_usable <= e->first && e->first <= e->last && e->last <= h->last_usable;
}

static void decode_entries(const struct medium *m, const struct header *h, struct gpt *gpt)
{
    uint32_t used = 0, own = 0;
    for (const struct entry *e = entries; e < entries + h->entry_count; e++) {
        if (is_used(e))
            used++;
        for (uint32_t role = 0; role < DISK_ROLES; role++) {
            const bool is_encrypted = memcmp(e->type, encrypted_types[role], GUID_BYTES) == 0;
            const bool has_role = is_encrypted || memcmp(e->type, clear_types[role], GUID_BYTES) == 0;
            if (gpt->partitions[role].bytes || !has_role || !is_sound(h, e))
                continue;
            own++;
            gpt->is_encrypted[role] = is_encrypted;
            gpt->partitions[role] =
                (struct extent){e->first * m->sector_bytes, (e->last - e->first + 1) * m->sector_bytes};
            gpt->data_pending = role == DISK_ROLE_LOG && (e->attributes & ATTRIBUTE_DATA_PENDING);
        }
    }
    gpt->data_pending = gpt->data_pending && used == 1;
    gpt->has_others = used > own;
}

static uint32_t entry_sectors(const struct medium *m, const struct header *h)
{
    return (h->entry_count * h->entry_bytes + m->sector_bytes - 1) / m->sector_bytes;
}

static err_t read_entries(const struct medium *m, uint64_t lba, struct header *h)
{
    TRY(read_header(m, lba, h));
    if (h->entries_lba + entry_sectors(m, h) > last_lba(m))
        return E_NOT_FOUND;
    TRY(medium_read(m, h->entries_lba * m->sector_bytes, entries, entry_sectors(m, h) * m->sector_bytes));
    return checksum(entries, (size_t)h->entry_count * h->entry_bytes) == h->entries_crc ? E_OK : E_NOT_FOUND;
}

static err_t read_table(const struct medium *m, uint64_t lba, struct gpt *gpt)
{
    struct header h;
    TRY(read_entries(m, lba, &h));
    decode_entries(m, &h, gpt);
    memcpy(gpt->guid, h.guid, GUID_BYTES);
    return E_OK;
}

err_t gpt_read(const struct medium *m, struct gpt *gpt_out)
{
    *gpt_out = (struct gpt){0};
    /* Without the protective MBR the disk has been reformatted, and any table on it is left over. */
    if (medium_read(m, 0, sector, m->sector_bytes) == E_OK && sector[MBR_TYPE] != TYPE_PROTECTIVE)
        return E_NOT_FOUND;
    err_t err = read_table(m, 1, gpt_out);
    return err == E_OK || read_table(m, last_lba(m), gpt_out) == E_OK ? E_OK : err;
}

static void random_guid(uint8_t guid[GUID_BYTES])
{
    medium_random(guid, GUID_BYTES);
    guid[7] = (guid[7] & 0x0f) | 0x40; /* version 4 */
    guid[8] = (guid[8] & 0x3f) | 0x80;
}

static void encode_entries(const struct medium *m, const struct gpt *gpt)
{
    struct entry *e = memset(entries, 0, GPT_ENTRIES_BYTES);
    for (uint32_t role = 0; role < DISK_ROLES; role++) {
        const struct extent *p = &gpt->partitions[role];
        if (p->bytes == 0)
            continue;
        memcpy(e->type, gpt->is_encrypted[role] ? encrypted_types[role] : clear_types[role], GUID_BYTES);
        random_guid(e->guid);
        e->first = p->offset / m->sector_bytes;
        e->last = (p->offset + p->bytes) / m->sector_bytes - 1;
        e->attributes = gpt->data_pending ? ATTRIBUTE_DATA_PENDING : 0;
        for (uint32_t i = 0; names[role][i]; i++)
            e->name[i] = (uint8_t)names[role][i];
        e++;
    }
}

static err_t commit_sector(const struct medium *m, uint64_t lba)
{
    TRY(medium_write(m, lba * m->sector_bytes, sector, m->sector_bytes));
    return medium_flush(m);
}

static err_t write_table(const struct medium *m, struct header h, bool primary)
{
    h.own_lba = primary ? 1 : last_lba(m);
    h.other_lba = primary ? last_lba(m) : 1;
    h.entries_lba = primary ? 2 : last_lba(m) - entry_sectors(m, &h);
    h.bytes = HEADER_BYTES;
    h.crc = 0;
    h.crc = checksum(&h, sizeof h);
    memset(sector, 0, sizeof sector);
    memcpy(sector, &h, sizeof h);
    TRY(medium_write(m, h.entries_lba * m->sector_bytes, entries, entry_sectors(m, &h) * m->sector_bytes));
    return commit_sector(m, h.own_lba);
}

static err_t write_protective_mbr(const struct medium *m)
{
    static const uint8_t from_lba_1[] = {0, 0, 2, 0, TYPE_PROTECTIVE, 0xff, 0xff, 0xff, 1, 0, 0, 0};
    uint32_t sectors = last_lba(m) < UINT32_MAX ? (uint32_t)last_lba(m) : UINT32_MAX;
    memset(sector, 0, sizeof sector);
    memcpy(sector + MBR_ENTRY, from_lba_1, sizeof from_lba_1);
    memcpy(sector + MBR_SECTORS, &sectors, sizeof sectors);
    sector[MBR_SIGNATURE] = 0x55;
    sector[MBR_SIGNATURE + 1] = 0xaa;
    return commit_sector(m, 0);
}

err_t gpt_write(const struct medium *m, const struct gpt *gpt)
{
    uint64_t table_sectors = gpt_table_bytes(m) / m->sector_bytes;
    struct gpt old = {0};
    bool primary_first = read_table(m, 1, &old) != E_OK; /* never overwrite the only valid table first */
    encode_entries(m, gpt);
    struct header h = {.signature = SIGNATURE,
                       .revision = REVISION,
                       .bytes = HEADER_BYTES,
                       .first_usable = 1 + table_sectors,
                       .last_usable = last_lba(m) - table_sectors,
                       .entry_count = GPT_ENTRIES_BYTES / sizeof *entries,
                       .entry_bytes = sizeof *entries,
                       .entries_crc = checksum(entries, GPT_ENTRIES_BYTES)};
    random_guid(h.guid);
    TRY(write_table(m, h, primary_first));
    TRY(write_table(m, h, !primary_first));
    return write_protective_mbr(m);
}

err_t gpt_retype(const struct medium *m, const struct gpt *gpt)
{
    struct header h;
    const bool primary_first = read_entries(m, 1, &h) != E_OK; /* never overwrite the only valid table first */
    if (primary_first)
        TRY(read_entries(m, last_lba(m), &h));
    if (2 + entry_sectors(m, &h) > h.first_usable || h.last_usable + entry_sectors(m, &h) >= last_lba(m))
        return E_RANGE;
    for (struct entry *e = entries; e < entries + h.entry_count; e++)
        for (uint32_t role = 0; role < DISK_ROLES; role++)
            if (gpt->is_encrypted[role] && e->first * m->sector_bytes == gpt->partitions[role].offset &&
                memcmp(e->type, clear_types[role], GUID_BYTES) == 0)
                memcpy(e->type, encrypted_types[role], GUID_BYTES);
    h.entries_crc = checksum(entries, (size_t)h.entry_count * h.entry_bytes);
    TRY(write_table(m, h, primary_first));
    return write_table(m, h, !primary_first);
}
