/* Recognises, checks and partitions a disk. tools/shoalcluster/gpt.py has the same layout.
 *
 * Partitioning writes a mark to sector 0, then both tables, then the protective MBR, with a flush after each. After a
 * power cut, the mark shows that the partial tables are Shoal's. Attribute bit 48 of the log partition means that the
 * rest of the disk is still being checked.
 *
 * A conversion writes the headers of encrypted partitions first, and their types afterwards. In between, the first copy
 * of a header shows that its partition is encrypted. */
#include "volume.h"

#include "signature.h"
#include "zeros.h"

#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <string.h>

#define LOG_BYTES_WANTED (162 * MIB)
#define LOG_BYTES_MAX    (2048 * MIB)
#define CHECK_AT_ONCE    (256 * MIB) /* or the log partition, if that is more; the rest is checked in the background */
#define CHECK_STEP       (4 * MIB)

#define LOG_BYTES_MIN  (3 * MIB)
#define DATA_BYTES_MIN MIB

enum { SECOND_SUPERBLOCK = 65536, SAMPLES = 512 };

[[gnu::nonstring]] static const char log_magic[8] = "SHOALLOG";
/* Sector 0 starts with this until both tables are written. */
static const char partitioning_mark[] = "Shoal is partitioning this disk";

static uint8_t buffer[SIGNATURE_BYTES];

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
        } else if (at == 0 && memcmp(buffer + 510, "\x55\xaa", 2) == 0) {
            return DISK_FOREIGN; /* repartitioned: a second superblock would be left over */
        } else {
            zero = zero && buffer[0] == 0 && memcmp(buffer, buffer + 1, SECTOR_MAX - 1) == 0;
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

static void probe_partition(struct volume *v, enum disk_role role)
{
    const struct extent extent = v->gpt.partitions[role];
    struct partition *p = &v->partitions[role];
    if (!extent.bytes)
        return;
    p->state = PARTITION_CLEAR;
    if (!v->gpt.is_encrypted[role] && v->content != DISK_WHOLE_LOG)
        v->gpt.is_encrypted[role] = key_header_is_at(&v->medium, extent);
    if (v->gpt.is_encrypted[role])
        (void)partition_update(p, &v->medium, extent, NULL);
    v->is_unfinished |= p->state == PARTITION_WIPING;
}

static void probe_table(struct volume *v)
{
    *v = (struct volume){.medium = v->medium, .content = v->medium.bytes ? DISK_FOREIGN : DISK_UNREADABLE};
    if (v->medium.bytes < 2 * MIB)
        return;
    if (medium_read(&v->medium, 0, buffer, SIGNATURE_BYTES) == E_OK && signature_is_foreign(buffer))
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

void volume_probe(struct volume *v)
{
    probe_table(v);
    for (uint32_t role = 0; role < DISK_ROLES; role++)
        probe_partition(v, role);
}

struct extent volume_contents(const struct volume *v, enum disk_role role)
{
    const struct extent whole = v->gpt.partitions[role];
    const uint64_t header = v->gpt.is_encrypted[role] ? KEY_AREA_BYTES : 0;
    ASSERT(whole.bytes > header);
    return (struct extent){whole.offset + header, whole.bytes - header};
}

uint64_t volume_bytes_min(bool with_log, bool encrypts)
{
    if (with_log)
        return VOLUME_BYTES_MIN + (encrypts ? DISK_ROLES * KEY_AREA_BYTES : 0);
    return DATA_DISK_BYTES_MIN + (encrypts ? KEY_AREA_BYTES : 0);
}

/* A quarter of the disk, but up to three quarters of a small one. */
static uint64_t log_bytes(const struct medium *m)
{
    uint64_t usable_mib = usable_end(m) / MIB - 1, quarter = usable_mib / 4 * MIB;
    if (quarter > LOG_BYTES_WANTED)
        return smaller(quarter, LOG_BYTES_MAX);
    return smaller(usable_mib * 3 / 4 * MIB, LOG_BYTES_WANTED);
}

static void lay_out(struct volume *v, bool with_log, bool with_data, bool encrypts)
{
    v->gpt = (struct gpt){.is_encrypted = {encrypts, encrypts}, .data_pending = !with_data};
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
    err_t err = zeros_check(m, end, m->bytes - table);
    if (err == E_OK)
        err = zeros_check(m, table ? m->sector_bytes + table : 0, whole);
    for (uint64_t at = whole; at < end && err == E_OK; at += (end / MIB / SAMPLES + 1) * MIB)
        err = zeros_check(m, at, at + SECTOR_MAX);
    return err;
}

err_t volume_claim(struct volume *v, bool encrypts)
{
    err_t err = E_RANGE;
    if (v->medium.bytes >= volume_bytes_min(true, encrypts))
        err = check_blank(v);
    if (err == E_EXISTS)
        v->content = DISK_FOREIGN;
    if (err != E_OK)
        return err;
    lay_out(v, true, usable_end(&v->medium) <= CHECK_AT_ONCE, encrypts);
    return commit_table(v, write_mark(&v->medium));
}

/* Zeroes the places where a partition's users look for their signatures: both ends, and what would follow a header. */
static err_t clear_ends(const struct medium *m, struct extent e)
{
    const uint64_t end = e.offset + e.bytes;
    TRY(zeros_write(m, e.offset, e.offset + smaller(e.bytes, KEY_AREA_BYTES + MIB)));
    TRY(zeros_write(m, end - smaller(e.bytes, MIB), end));
    return medium_flush(m);
}

err_t volume_add_data(struct volume *v)
{
    v->gpt.data_pending = false;
    v->gpt.partitions[DISK_ROLE_DATA] = data_area(v);
    v->gpt.is_encrypted[DISK_ROLE_DATA] = v->gpt.is_encrypted[DISK_ROLE_LOG];
    return commit_table(v, clear_ends(&v->medium, data_area(v)));
}

err_t volume_check_more(struct volume *v)
{
    ASSERT(v->content == DISK_CHECKING);
    uint64_t end = usable_end(&v->medium), next = smaller(v->checked + CHECK_STEP, end);
    err_t err = zeros_check(&v->medium, v->checked, next);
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

err_t volume_erase(struct volume *v, bool with_log, bool encrypts)
{
    const struct medium *m = &v->medium;
    if (m->bytes < volume_bytes_min(with_log, encrypts))
        return E_RANGE;
    lay_out(v, with_log, true, encrypts);
    err_t err = write_mark(m);
    if (err == E_OK)
        err = clear_ends(m, (struct extent){m->sector_bytes, m->bytes - m->sector_bytes});
    for (uint32_t role = 0; role < DISK_ROLES && err == E_OK; role++)
        err = clear_ends(m, v->gpt.partitions[role]);
    return commit_table(v, err);
}

/* ---- encryption ---- */

err_t volume_can_encrypt(const struct volume *v)
{
    const uint64_t log = v->gpt.partitions[DISK_ROLE_LOG].bytes, data = v->gpt.partitions[DISK_ROLE_DATA].bytes;
    if (v->content == DISK_WHOLE_LOG)
        return v->medium.bytes < volume_bytes_min(true, true) ? E_RANGE : E_OK;
    if (!log && !data)
        return E_NOT_FOUND;
    if ((log && log < LOG_BYTES_MIN + KEY_AREA_BYTES) || (data && data < DATA_BYTES_MIN + KEY_AREA_BYTES))
        return E_RANGE;
    return E_OK;
}

static err_t destroy_headers(const struct volume *v, enum key_header_state state)
{
    err_t err = E_OK;
    for (uint32_t role = 0; role < DISK_ROLES; role++) {
        if (!v->gpt.partitions[role].bytes)
            continue;
        const err_t own = key_header_destroy(&v->medium, v->gpt.partitions[role], state);
        if (own != E_OK)
            err = own;
    }
    return err;
}

err_t volume_encrypt(struct volume *v)
{
    TRY(volume_can_encrypt(v));
    if (v->content == DISK_WHOLE_LOG) {
        lay_out(v, true, true, true);
        return commit_table(v, destroy_headers(v, KEY_HEADER_WIPING));
    }
    const err_t err = destroy_headers(v, KEY_HEADER_WIPING);
    volume_probe(v);
    return err;
}

/* A log that took the whole disk has left records between the tables and the partitions. */
static err_t wipe_margins(const struct volume *v)
{
    const struct medium *m = &v->medium;
    const struct extent log = v->gpt.partitions[DISK_ROLE_LOG], data = v->gpt.partitions[DISK_ROLE_DATA];
    if (v->gpt.has_others || log.offset != MIB || data.offset + data.bytes != usable_end(m))
        return E_OK;
    TRY(zeros_wipe(m, m->sector_bytes + gpt_table_bytes(m), MIB));
    return zeros_wipe(m, usable_end(m), m->bytes - gpt_table_bytes(m));
}

err_t volume_wipe_more(struct volume *v)
{
    const enum disk_role role = v->partitions[DISK_ROLE_LOG].state == PARTITION_WIPING ? DISK_ROLE_LOG : DISK_ROLE_DATA;
    if (v->is_unfinished) {
        TRY(gpt_retype(&v->medium, &v->gpt));
        TRY(wipe_margins(v));
        v->is_unfinished = false;
    }
    return partition_wipe_more(&v->partitions[role], &v->medium, v->gpt.partitions[role]);
}

err_t volume_destroy_keys(struct volume *v)
{
    ASSERT(v->partitions[DISK_ROLE_LOG].state != PARTITION_CLEAR);
    ASSERT(v->partitions[DISK_ROLE_DATA].state != PARTITION_CLEAR);
    const err_t err = destroy_headers(v, KEY_HEADER_ERASED);
    volume_probe(v);
    return err;
}
