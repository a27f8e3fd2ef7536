/* Recognises, checks and partitions a disk. tools/shoalcluster/gpt.py has the same layout.
 *
 * Partitioning writes a mark to sector 0, then both tables, then the protective MBR, with a flush after each. After a
 * power cut, the mark shows that the partial tables are Shoal's. Attribute bit 48 of the log partition means that the
 * rest of the disk is still being checked. */
#include "volume.h"

#include "signature.h"

#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <string.h>

#define LOG_BYTES_WANTED (162 * MIB)
#define LOG_BYTES_MAX    (2048 * MIB)
#define CHECK_AT_ONCE    (256 * MIB) /* or the log partition, if that is more; the rest is checked in the background */
#define CHECK_STEP       (4 * MIB)

enum { SECOND_SUPERBLOCK = 65536, SAMPLES = 512 };

static const char log_magic[8] = "SHOALLOG";
/* Sector 0 starts with this until both tables are written. */
static const char partitioning_mark[] = "Shoal is partitioning this disk";

static uint64_t buffer[MEDIUM_IO_MAX / sizeof(uint64_t)];

static bool buffer_is_zero(uint32_t bytes)
{
    uint64_t any = 0;
    for (uint32_t i = 0; i < bytes / sizeof *buffer; i++)
        any |= buffer[i];
    return any == 0;
}

/* E_EXISTS: the range holds data. */
static err_t check_zero(const struct medium *m, uint64_t from, uint64_t to)
{
    for (uint64_t at = from; at < to; at += sizeof buffer) {
        uint32_t bytes = (uint32_t)smaller(sizeof buffer, to - at);
        err_t err = medium_read(m, at, buffer, bytes);
        if (err != E_OK)
            return err;
        if (!buffer_is_zero(bytes))
            return E_EXISTS;
    }
    return E_OK;
}

/* Either superblock identifies a whole-disk log, since the other one may be damaged. */
static enum disk_content probe_without_table(struct volume *v)
{
    bool unreadable = false, zero = true;
    for (uint64_t at = 0; at <= SECOND_SUPERBLOCK; at += SECOND_SUPERBLOCK) {
        if (medium_read(&v->medium, at, buffer, SECTOR_MAX) != E_OK) {
            unreadable = true;
        } else if (at == 0 && memcmp(buffer, partitioning_mark, sizeof partitioning_mark) == 0) {
            v->interrupted = true;
            return DISK_UNPARTITIONED;
        } else if (memcmp(buffer, log_magic, sizeof log_magic) == 0) {
            v->gpt.partitions[DISK_ROLE_LOG].bytes = v->medium.bytes;
            return DISK_WHOLE_LOG;
        } else if (at == 0 && memcmp((uint8_t *)buffer + 510, "\x55\xaa", 2) == 0) {
            return DISK_FOREIGN; /* repartitioned: a second superblock would be left over */
        } else {
            zero = zero && buffer_is_zero(SECTOR_MAX);
        }
    }
    if (unreadable)
        return DISK_UNREADABLE;
    return zero ? DISK_UNPARTITIONED : DISK_FOREIGN;
}

static uint64_t usable_end(const struct medium *m)
{
    return m->bytes / MIB * MIB - MIB;
}

/* From the end of the log partition, or from 1 MiB, to the usable end. */
static struct extent data_area(const struct volume *v)
{
    const struct extent *log = &v->gpt.partitions[DISK_ROLE_LOG];
    uint64_t end = usable_end(&v->medium), start = smaller(log->bytes ? log->offset + log->bytes : MIB, end);
    return (struct extent){start, end - start};
}

void volume_probe(struct volume *v)
{
    *v = (struct volume){.medium = v->medium, .content = v->medium.bytes ? DISK_FOREIGN : DISK_UNREADABLE};
    if (v->medium.bytes < 2 * MIB)
        return;
    if (medium_read(&v->medium, 0, buffer, SIGNATURE_BYTES) == E_OK && signature_is_foreign((const uint8_t *)buffer))
        return;
    err_t err = gpt_read(&v->medium, &v->gpt);
    if (err != E_OK) {
        v->content = probe_without_table(v);
        if (err != E_NOT_FOUND && v->content != DISK_WHOLE_LOG)
            v->content = DISK_UNREADABLE;
    } else if (v->gpt.data_pending) {
        v->content = DISK_CHECKING;
        v->checked = data_area(v).offset;
    } else if (v->gpt.partitions[DISK_ROLE_LOG].bytes || v->gpt.partitions[DISK_ROLE_DATA].bytes) {
        v->content = DISK_PARTITIONED;
    }
}

/* A quarter of the disk, but up to three quarters of a small one. */
static uint64_t log_bytes(const struct medium *m)
{
    uint64_t usable_mib = usable_end(m) / MIB - 1, quarter = usable_mib / 4 * MIB;
    if (quarter > LOG_BYTES_WANTED)
        return smaller(quarter, LOG_BYTES_MAX);
    return smaller(usable_mib * 3 / 4 * MIB, LOG_BYTES_WANTED);
}

static void lay_out(struct volume *v, bool with_log, bool with_data)
{
    v->gpt = (struct gpt){.data_pending = !with_data};
    if (with_log)
        v->gpt.partitions[DISK_ROLE_LOG] = (struct extent){MIB, log_bytes(&v->medium)};
    if (with_data)
        v->gpt.partitions[DISK_ROLE_DATA] = data_area(v);
    const struct extent log = v->gpt.partitions[DISK_ROLE_LOG], data = v->gpt.partitions[DISK_ROLE_DATA];
    ASSERT(log.offset + log.bytes <= (with_data ? data.offset : usable_end(&v->medium)));
    ASSERT(data.offset + data.bytes <= usable_end(&v->medium));
}

static err_t write_mark(const struct medium *m)
{
    memset(buffer, 0, m->sector_bytes);
    memcpy(buffer, partitioning_mark, sizeof partitioning_mark);
    TRY(medium_write(m, 0, buffer, m->sector_bytes));
    return medium_flush(m);
}

/* Writes v->gpt unless the steps before failed, and reads back what the disk now holds. */
static err_t commit_table(struct volume *v, err_t err)
{
    if (err == E_OK)
        err = gpt_write(&v->medium, &v->gpt);
    volume_probe(v);
    return err;
}

/* Reads everything that volume_claim uses, and samples of the rest. */
static err_t check_blank(const struct volume *v)
{
    const struct medium *m = &v->medium;
    uint64_t table = v->interrupted ? gpt_table_bytes(m) : 0, end = usable_end(m);
    uint64_t log_end = MIB + log_bytes(m), whole = log_end > CHECK_AT_ONCE ? log_end : smaller(end, CHECK_AT_ONCE);
    err_t err = check_zero(m, end, m->bytes - table);
    if (err == E_OK)
        err = check_zero(m, table ? m->sector_bytes + table : 0, whole);
    for (uint64_t at = whole; at < end && err == E_OK; at += (end / MIB / SAMPLES + 1) * MIB)
        err = check_zero(m, at, at + SECTOR_MAX);
    return err;
}

err_t volume_claim(struct volume *v)
{
    err_t err = E_RANGE;
    if (v->medium.bytes >= VOLUME_BYTES_MIN)
        err = check_blank(v);
    if (err == E_EXISTS)
        v->content = DISK_FOREIGN;
    if (err != E_OK)
        return err;
    lay_out(v, true, usable_end(&v->medium) <= CHECK_AT_ONCE);
    return commit_table(v, write_mark(&v->medium));
}

/* Zeroes the first and last MiB, where the users of a partition look for their signatures. */
static err_t clear_ends(const struct medium *m, struct extent e)
{
    err_t err = E_OK;
    memset(buffer, 0, sizeof buffer);
    for (uint64_t done = 0; done < smaller(e.bytes, MIB) && err == E_OK; done += sizeof buffer) {
        uint32_t bytes = (uint32_t)smaller(sizeof buffer, e.bytes - done);
        err = medium_write(m, e.offset + done, buffer, bytes);
        if (err == E_OK)
            err = medium_write(m, e.offset + e.bytes - done - bytes, buffer, bytes);
    }
    if (err != E_OK)
        return err;
    return medium_flush(m);
}

err_t volume_add_data(struct volume *v)
{
    v->gpt.data_pending = false;
    v->gpt.partitions[DISK_ROLE_DATA] = data_area(v);
    return commit_table(v, clear_ends(&v->medium, data_area(v)));
}

err_t volume_check_more(struct volume *v)
{
    ASSERT(v->content == DISK_CHECKING);
    uint64_t end = usable_end(&v->medium), next = smaller(v->checked + CHECK_STEP, end);
    err_t err = check_zero(&v->medium, v->checked, next);
    if (err == E_EXISTS) {
        v->gpt.data_pending = false;
        commit_table(v, E_OK);
    }
    if (err != E_OK)
        return err;
    v->checked = next;
    if (next == end)
        return volume_add_data(v);
    return E_OK;
}

err_t volume_erase(struct volume *v, bool with_log)
{
    const struct medium *m = &v->medium;
    if (m->bytes < (with_log ? VOLUME_BYTES_MIN : DATA_DISK_BYTES_MIN))
        return E_RANGE;
    lay_out(v, with_log, true);
    err_t err = write_mark(m);
    if (err == E_OK)
        err = clear_ends(m, (struct extent){m->sector_bytes, m->bytes - m->sector_bytes});
    for (uint32_t role = 0; role < DISK_ROLES && err == E_OK; role++)
        err = clear_ends(m, v->gpt.partitions[role]);
    return commit_table(v, err);
}
