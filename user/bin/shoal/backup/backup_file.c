/* Reading a backup file as a stream, without loading its tables. */
#include "backup_file.h"

#include <abi/system_keys.h>
#include <base/levels.h>
#include <base/sha256.h>
#include <base/vector.h>
#include <errno.h>
#include <shoal/keys.h>
#include <stdlib.h>
#include <wire/wire.h>

enum { PART_HEAD = 1, PART_KEY = 4, PART_END = 10, PART_SEGMENT = 11, PART_SETTINGS = 12 };
enum { RECORD_MAX = 8192, SEGMENTS_PER_KEY = 16, FENCE_EPOCH_SHIFT = 56, FENCE_INDEX_SHIFT = 12 };

static const char damaged[] = "the backup is damaged";
static const char too_new[] = "a newer version of Shoal wrote this backup";

/* A key whose value fills its record, and may continue in the segments that come later. */
struct long_key {
    uint64_t revision;
    long value_at; /* in the file */
    char *name;
};

struct reader {
    FILE *file;
    backup_visitor *visit;
    void *context;
    const char *error; /* the first; nothing is read or visited after it */
    struct backup_summary summary;
    struct sha256 digest;
    uint64_t consumed;
    struct long_key *long_keys;
    size_t long_count, long_done, tail_bytes; /* tail_bytes: gathered for long_keys[long_done] */
    bool sorted;
    uint8_t record[RECORD_MAX], value[SHOAL_LARGE_VALUE_MAX];
};

static bool require(struct reader *r, bool condition, const char *error)
{
    if (!condition && !r->error)
        r->error = error;
    return !r->error;
}

static bool read_exactly(struct reader *r, void *to, size_t bytes)
{
    if (!r->error && fread(to, 1, bytes, r->file) != bytes) {
        if (ferror(r->file))
            r->error = strerror(errno);
        else
            r->error = "the backup is truncated";
    }
    return !r->error;
}

static bool consume(struct reader *r, void *to, size_t bytes)
{
    if (!read_exactly(r, to, bytes))
        return false;
    sha256_add(&r->digest, to, bytes);
    r->consumed += bytes;
    return true;
}

static struct wire_reader next_record(struct reader *r)
{
    uint32_t bytes = 0;
    bool whole = consume(r, &bytes, sizeof bytes) && require(r, bytes && bytes <= RECORD_MAX, damaged) &&
                 consume(r, r->record, bytes);
    return wire_reader(r->record, whole ? bytes : 0);
}

/* The Raft configuration names every member, so it can be longer than any record of the tables. */
static void skip_configuration(struct reader *r)
{
    uint32_t bytes = 0;
    if (consume(r, &bytes, sizeof bytes) && require(r, bytes && bytes <= sizeof r->value, damaged))
        consume(r, r->value, bytes);
}

/* ---- large values ---- */

static void defer_key(struct reader *r, uint64_t revision, const char *name, long value_at)
{
    if (!GROW_ARRAY(&r->long_keys, r->long_count, 1, realloc)) {
        r->error = "out of memory";
        return;
    }
    r->long_keys[r->long_count] = (struct long_key){revision, value_at, strdup(name)};
    require(r, r->long_keys[r->long_count++].name, "out of memory");
}

static int by_revision(const void *a, const void *b)
{
    const struct long_key *x = a, *y = b;
    return (x->revision > y->revision) - (x->revision < y->revision);
}

static bool seek(struct reader *r, long offset)
{
    return require(r, fseek(r->file, offset, SEEK_SET) == 0, "cannot seek in the backup");
}

/* Segments come in the order of revisions, so the keys below this one are complete. */
static void visit_long_keys(struct reader *r, uint64_t below)
{
    if (!r->sorted && r->long_count)
        qsort(r->long_keys, r->long_count, sizeof *r->long_keys, by_revision);
    r->sorted = true;
    while (r->long_done < r->long_count && r->long_keys[r->long_done].revision < below) {
        const struct long_key *key = &r->long_keys[r->long_done++];
        long resume_at = ftell(r->file);
        if (seek(r, key->value_at) && read_exactly(r, r->value, SHOAL_VALUE_MAX) && seek(r, resume_at) && r->visit)
            r->error = r->visit(r->context, key->name, r->value, SHOAL_VALUE_MAX + r->tail_bytes);
        r->tail_bytes = 0;
    }
}

static void read_segment(struct reader *r, struct wire_reader *fields)
{
    uint64_t revision = wire_get_u64(fields) / SEGMENTS_PER_KEY;
    size_t bytes = wire_get_u16(fields);
    visit_long_keys(r, revision);
    if (r->long_done == r->long_count || r->long_keys[r->long_done].revision != revision)
        return; /* of an ephemeral key */
    if (require(r, SHOAL_VALUE_MAX + r->tail_bytes + bytes <= sizeof r->value, damaged))
        wire_get_bytes(fields, r->value + SHOAL_VALUE_MAX + r->tail_bytes, bytes);
    r->tail_bytes += bytes;
}

/* ---- records ---- */

static void read_head(struct reader *r, struct wire_reader *fields)
{
    wire_take(fields, 24); /* magic, version, cluster id */
    uint64_t epoch = wire_get_u32(fields);
    r->summary.revision = wire_get_u64(fields);
    r->summary.fence = epoch << FENCE_EPOCH_SHIFT | (r->summary.revision + 1) << FENCE_INDEX_SHIFT;
    wire_take(fields, 16); /* term, cluster time */
    r->summary.job = wire_get_u64(fields);
    r->summary.sequence = wire_get_u64(fields);
    require(r, wire_get_u32(fields) <= TABLES_LEVEL_NOW, too_new);
}

static void read_key(struct reader *r, struct wire_reader *fields)
{
    char name[SHOAL_KEY_MAX + 1] = "";
    uint64_t revision = wire_get_u64(fields), session = wire_get_u64(fields);
    size_t name_bytes = wire_get_u16(fields);
    if (!require(r, name_bytes && name_bytes <= SHOAL_KEY_MAX, damaged) || session)
        return;
    wire_get_bytes(fields, name, name_bytes);
    size_t bytes = wire_get_u16(fields);
    const uint8_t *value = wire_take(fields, bytes);
    const size_t bytes_after = wire_left(fields);
    if (bytes_after)
        wire_get_u16(fields); /* the account for whose share it counts */
    if (!require(r, wire_done(fields) && bytes <= SHOAL_VALUE_MAX, damaged))
        return;
    if (!is_system_key(name, name_bytes))
        r->summary.keys++;
    if (bytes == SHOAL_VALUE_MAX)
        defer_key(r, revision, name, ftell(r->file) - (long)(bytes + bytes_after));
    else if (r->visit)
        r->error = r->visit(r->context, name, value, bytes);
}

/* Nodes, sessions, locks and names belong to the processes and machines of the old cluster. */
static void read_snapshot(struct reader *r)
{
    skip_configuration(r);
    for (uint8_t part = 0; !r->error && part != PART_END;) {
        struct wire_reader fields = next_record(r);
        part = wire_get_u8(&fields);
        if (part == PART_HEAD)
            read_head(r, &fields);
        else if (part == PART_KEY)
            read_key(r, &fields);
        else if (part == PART_SEGMENT)
            read_segment(r, &fields);
        else if (part == PART_SETTINGS)
            r->summary.fence += wire_get_u64(&fields);
        require(r, !fields.failed, damaged);
    }
    visit_long_keys(r, UINT64_MAX);
}

static void read_file(struct reader *r)
{
    struct backup_header header = {0};
    uint8_t computed[SHA256_BYTES], stored[SHA256_BYTES];
    sha256_begin(&r->digest);
    consume(r, &header, sizeof header);
    if (!ferror(r->file) && memcmp(header.magic, BACKUP_MAGIC, sizeof header.magic) != 0)
        r->error = "not a Shoal backup";
    require(r, header.version <= BACKUP_VERSION, too_new);
    read_snapshot(r);
    sha256_end(&r->digest, computed);
    if (read_exactly(r, stored, sizeof stored))
        require(r, memcmp(computed, stored, sizeof stored) == 0, "the backup is damaged: its checksum does not match");
    require(r, r->consumed == sizeof header + header.snapshot_bytes && r->summary.revision, damaged);
}

const char *backup_read(FILE *file, backup_visitor *visit, void *context, struct backup_summary *summary_out)
{
    struct reader *r = calloc(1, sizeof *r);
    if (!r)
        return "out of memory";
    r->file = file;
    r->visit = visit;
    r->context = context;
    read_file(r);
    const char *error = r->error;
    *summary_out = r->summary;
    for (size_t i = 0; i < r->long_count; i++)
        free(r->long_keys[i].name);
    free(r->long_keys);
    free(r);
    return error;
}
