/* Follows the records of whole backups. The keys stay in memory, and the files go to staging.c. */
#include "whole.h"

#include <base/levels.h>
#include <errno.h>
#include <shoal/keys.h>
#include <time.h>

static struct archive_label label;
static struct hash_table keys; /* their records, by checksum */
static struct os_memory block;
static bool stages;

const char *snapshot_text(const struct fs_snapshot *s)
{
    static char texts[2][FS_SNAPSHOT_NAME_MAX + 48];
    static unsigned turn;
    char *text = texts[turn++ % 2];
    const time_t seconds = (time_t)(s->created_ns / 1000000000);
    const size_t used = strftime(text, sizeof *texts, "%Y-%m-%d %H:%M:%S UTC", gmtime(&seconds));
    if (s->kind == FS_SNAPSHOT_MANUAL)
        snprintf(text + used, sizeof *texts - used, " (%.*s)", (int)FS_SNAPSHOT_NAME_MAX, s->name);
    return text;
}

static void copy_record(const struct record *r, void *to, size_t bytes)
{
    archive_require(r->bytes >= bytes);
    memcpy(to, r + 1, bytes);
}

static void read_label(const struct record *r)
{
    const struct archive_label before = label;
    archive_require(r->kind == RECORD_BEGIN);
    copy_record(r, &label, sizeof label);
    if (label.level > TABLES_LEVEL_NOW)
        DIE("a newer version of Shoal wrote this backup");
    if (before.volume && !label.base.epoch)
        DIE("the backup of %s is a full one, and must come first", snapshot_text(&label.snapshot));
    if (label.base.epoch && (stages || before.volume) &&
        (label.volume != before.volume || label.base.epoch != before.snapshot.epoch))
        DIE("the backup of %s is incremental, and must follow that of %s", snapshot_text(&label.snapshot),
            snapshot_text(&label.base));
    if (stages)
        staging_reserve(&label);
}

static void read_entry(const struct record *r)
{
    struct transfer_entry *e = block.at;
    copy_record(r, e, sizeof *e);
    const uint32_t in_body = e->kind == FILE_REGULAR ? e->data_bytes : 0;
    archive_require(transfer_entry_bytes(e) <= BLOCK_BYTES && transfer_entry_bytes(e) - in_body == r->bytes);
    copy_record(r, e, r->bytes);
    archive_read((char *)e + r->bytes, in_body);
    if (r->kind == RECORD_CREATE)
        progress.files++;
    if (stages)
        staging_apply(r->kind, e);
}

static void read_range(const struct record *r)
{
    struct file_range range;
    copy_record(r, &range, sizeof range);
    archive_require(r->bytes - sizeof range == (r->kind == RECORD_EXTENT ? 0 : range.bytes));
    if (stages && r->kind == RECORD_CUT)
        staging_cut(range.inode, range.offset);
    for (uint64_t done = 0; done < range.bytes; done += BLOCK_BYTES) {
        const size_t bytes = smaller(range.bytes - done, BLOCK_BYTES);
        if (r->kind == RECORD_EXTENT)
            archive_read(block.at, bytes);
        else
            memcpy(block.at, (const char *)(r + 1) + sizeof range + done, bytes);
        if (stages)
            staging_write(range.inode, range.offset + done, &block, bytes);
    }
}

static void read_gap(const struct record *r)
{
    const uint8_t *bytes = (const void *)(r + 1);
    archive_require(r->bytes > 1 && bytes[0] < GAP_KINDS && !bytes[r->bytes - 1]);
    gap_report(bytes[0], (const char *)bytes + 1);
}

static void read_record(const struct record *r)
{
    uint64_t checksum;
    switch (r->kind) {
    case RECORD_KEY:
        archive_require(memchr(r + 1, 0, smaller(r->bytes, SHOAL_KEY_MAX + 1)));
        if (stages)
            item_set(&keys, archive_checksum(r + 1, r->bytes, label.volume), r + 1, r->bytes);
        break;
    case RECORD_KEY_GONE:
        copy_record(r, &checksum, sizeof checksum);
        archive_require(!stages || item_remove(&keys, checksum));
        break;
    case RECORD_CREATE:
    case RECORD_LINK:
    case RECORD_UNLINK:
    case RECORD_SET:
        read_entry(r);
        break;
    case RECORD_EXTENT:
    case RECORD_WRITE:
    case RECORD_CUT:
        read_range(r);
        break;
    case RECORD_GAP:
        read_gap(r);
        break;
    default:
        archive_require(false);
    }
}

const struct archive_label *unpack(FILE *in, bool checks, struct backup_summary *summary_out)
{
    stages = !checks;
    data_block(&block);
    do {
        const struct record *r;
        archive_open(in);
        read_label(archive_next());
        for (r = archive_next(); r->kind != RECORD_END; r = archive_next())
            read_record(r);
        copy_record(r, summary_out, sizeof *summary_out);
        archive_close();
        if (stages)
            staging_settle();
        else
            printf("%s: the backup of %s%s%s\n", progress.gaps ? "incomplete" : "intact",
                   snapshot_text(&label.snapshot), label.base.epoch ? ", which follows that of " : "",
                   label.base.epoch ? snapshot_text(&label.base) : "");
    } while (ungetc(getc(in), in) != EOF);
    if (ferror(in))
        DIE("cannot read the backup: %s", strerror(errno));
    return &label;
}

const char *unpack_visit_keys(backup_visitor *visit, void *context)
{
    EACH_ITEM (key, &keys) {
        const size_t name_bytes = strlen(key->at) + 1;
        const char *error = visit(context, key->at, key->at + name_bytes, key->bytes - name_bytes);
        if (error)
            return error;
    }
    return NULL;
}
