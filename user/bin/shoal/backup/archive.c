/* Writes and reads the segments of an archive. */
#include "archive.h"

#include <errno.h>

#define XXH_INLINE_ALL
#define XXH_NO_XXH3
#include <xxhash.h>

#define SEGMENT_BYTES  (512u << 10) /* a larger member is not buffered, and ends its segment */
#define USTAR_TIME_MAX 077777777777 /* a later time needs a pax header */

static const uint8_t zeros[TAR_END_BYTES];
static FILE *stream;
static XXH64_state_t hash;
static struct bytes records;

uint64_t archive_checksum(const void *at, size_t bytes, uint64_t seed)
{
    return XXH64(at, bytes, seed);
}

static void count(const void *at, size_t bytes)
{
    XXH64_update(&hash, at, bytes);
    progress.bytes += bytes;
    progress_show();
}

/* ---- writing ---- */

static struct {
    struct tar_writer indexes, members; /* two, because an index is written after the members that follow it */
    struct bytes body;
    uint64_t created_s, member_bytes;
    uint64_t segment_end; /* in the output */
    uint32_t skip;
    bool is_in_member, is_streaming;
} writer;

static void put(const void *at, size_t bytes)
{
    if (bytes && fwrite(at, 1, bytes, stream) != bytes)
        DIE("cannot write the backup: %s", strerror(errno));
    count(at, bytes);
}

static void add_to_body(const void *at, size_t bytes)
{
    if (writer.is_streaming)
        put(at, bytes);
    else
        bytes_add(&writer.body, at, bytes);
}

static struct archive_entry *own_entry(struct tar_writer *to, const char *name, mode_t mode)
{
    struct archive_entry *entry = tar_writer_entry(to, name);
    archive_entry_set_mode(entry, mode);
    archive_entry_set_mtime(entry, (time_t)smaller(writer.created_s, USTAR_TIME_MAX), 0);
    return entry;
}

/* The caller writes `more_bytes` of the body afterwards. */
static void put_segment(uint64_t more_bytes)
{
    struct index_header header = {ARCHIVE_MAGIC,
                                  ARCHIVE_VERSION,
                                  records.count,
                                  writer.body.count + more_bytes,
                                  XXH64(records.at, records.count, 0),
                                  0};
    struct tar_writer *index = &writer.indexes;
    archive_entry_set_size(own_entry(index, ARCHIVE_INDEX, AE_IFREG | 0600),
                           (la_int64_t)(sizeof header + records.count));
    tar_writer_header(index);
    ASSERT(progress.bytes == writer.segment_end + TAR_BLOCK);
    tar_writer_data(index, 0, &header, offsetof(struct index_header, checksum));
    header.checksum = XXH64_digest(&hash);
    tar_writer_data(index, index->offset, &header.checksum, sizeof header.checksum);
    tar_writer_data(index, index->offset, records.at, records.count);
    tar_writer_end_member(index);
    writer.segment_end = progress.bytes + header.body_bytes;
    put(writer.body.at, writer.body.count);
    records.count = writer.body.count = writer.skip = 0;
}

static void put_segment_if_full(void)
{
    if (!writer.is_in_member && records.count + writer.body.count >= SEGMENT_BYTES)
        put_segment(0);
}

static void begin_member(uint64_t data_bytes)
{
    const size_t before = writer.body.count;
    ASSERT(!writer.is_in_member);
    tar_writer_header(&writer.members);
    writer.skip += (uint32_t)(writer.body.count - before);
    writer.member_bytes = data_bytes;
    writer.is_in_member = true;
}

/* GNU tar sets a directory's mode and time at the first member outside it, and an index can interrupt any directory.
 * After a directory in the style of its incremental archives, it waits until the end instead. */
static void add_hint_for_gnu_tar(void)
{
    struct archive_entry *entry = own_entry(&writer.members, "shoal/delay-directory-restore", AE_IFDIR | 0700);
    archive_entry_xattr_add_entry(entry, "GNU.dumpdir", "", 1);
    begin_member(0);
    archive_member_end();
}

void archive_create(FILE *out, const struct archive_label *label)
{
    stream = out;
    setvbuf(out, NULL, _IOFBF, BLOCK_BYTES);
    writer.created_s = label->snapshot.created_ns / 1000000000;
    const size_t capacity = 2 * SEGMENT_BYTES + BLOCK_BYTES; /* growing by steps would take twice the memory */
    writer.body = (struct bytes){.at = malloc(capacity), .capacity = capacity};
    tar_writer_open(&writer.indexes, put);
    tar_writer_open(&writer.members, add_to_body);
    XXH64_reset(&hash, 0);
    archive_record(RECORD_BEGIN, label, sizeof *label, NULL, 0);
    add_hint_for_gnu_tar();
}

void archive_record(enum record_kind kind, const void *head, size_t head_bytes, const void *tail, size_t tail_bytes)
{
    const struct record record = {(uint8_t)kind, writer.skip, (uint32_t)(head_bytes + tail_bytes)};
    ASSERT(!writer.is_streaming);
    writer.skip = 0;
    bytes_add(&records, &record, sizeof record);
    bytes_add(&records, head, head_bytes);
    bytes_add(&records, tail, tail_bytes);
    put_segment_if_full();
}

void archive_member(const struct member *member)
{
    member_describe(member, tar_writer_entry(&writer.members, member->path));
    begin_member(member->data_bytes);
}

void archive_data(uint64_t offset, const void *at, size_t bytes)
{
    if (!writer.is_streaming && writer.member_bytes > SEGMENT_BYTES) {
        put_segment(writer.member_bytes + tar_padding(writer.member_bytes));
        writer.is_streaming = true;
    }
    tar_writer_data(&writer.members, offset, at, bytes);
}

void archive_member_end(void)
{
    tar_writer_end_member(&writer.members);
    writer.skip += writer.is_streaming ? 0 : tar_padding(writer.member_bytes);
    writer.is_in_member = writer.is_streaming = false;
    put_segment_if_full();
}

void archive_finish(const struct backup_summary *summary)
{
    put_segment(0);
    archive_record(RECORD_END, summary, sizeof *summary, NULL, 0);
    put_segment(TAR_END_BYTES);
    tar_writer_close(&writer.indexes);
    ASSERT(progress.bytes == writer.segment_end);
    if (fflush(stream) != 0)
        DIE("cannot write the backup: %s", strerror(errno));
}

/* ---- reading ---- */

static struct {
    size_t at; /* in the records */
    uint64_t body_left, start, verified;
} reader;

static void get(void *to, size_t bytes)
{
    const size_t got = fread(to, 1, bytes, stream);
    count(to, got);
    if (got != bytes && ferror(stream))
        DIE("cannot read the backup: %s", strerror(errno));
    if (got != bytes)
        DIE("the backup is truncated after %llu bytes", (unsigned long long)progress.bytes);
}

void archive_require(bool is_valid)
{
    if (!is_valid)
        DIE("the backup is damaged between the bytes %llu and %llu", (unsigned long long)reader.verified,
            (unsigned long long)progress.bytes);
}

static void get_zeros(size_t bytes)
{
    uint8_t block[sizeof zeros];
    get(block, bytes);
    archive_require(memcmp(block, zeros, bytes) == 0);
}

void archive_read(void *to, size_t bytes)
{
    archive_require(bytes <= reader.body_left);
    reader.body_left -= bytes;
    get(to, bytes);
}

static void skip(uint64_t bytes)
{
    uint8_t block[4096];
    for (; bytes; bytes -= smaller(bytes, sizeof block))
        archive_read(block, smaller(bytes, sizeof block));
}

static void get_index(void)
{
    struct index_header header;
    char tar[TAR_BLOCK];
    const bool is_first = progress.bytes == reader.start;
    for (size_t i = 0; i < sizeof ARCHIVE_INDEX; i++) {
        get(tar, 1);
        if (is_first && tar[0] != ARCHIVE_INDEX[i])
            DIE("%snot a Shoal backup", reader.start ? "what follows the backup is " : "");
    }
    get(tar, sizeof tar - sizeof ARCHIVE_INDEX);
    get(&header, offsetof(struct index_header, checksum));
    const uint64_t checksum = XXH64_digest(&hash);
    get(&header.checksum, sizeof header.checksum);
    archive_require(header.checksum == checksum);
    if (header.version > ARCHIVE_VERSION)
        DIE("a newer version of Shoal wrote this backup");
    reader.verified = progress.bytes;
    reader.at = records.count = 0;
    reader.body_left = header.body_bytes;
    get(bytes_extend(&records, header.records_bytes), header.records_bytes);
    archive_require(header.records_checksum == XXH64(records.at, records.count, 0));
    get_zeros(tar_padding(sizeof header + records.count));
}

void archive_open(FILE *in)
{
    stream = in;
    XXH64_reset(&hash, 0);
    reader.start = reader.verified = progress.bytes;
    get_index();
}

const struct record *archive_next(void)
{
    while (reader.at == records.count) {
        skip(reader.body_left);
        get_index();
    }
    const struct record *record = (const void *)(records.at + reader.at);
    const size_t left = records.count - reader.at;
    archive_require(left >= sizeof *record && left - sizeof *record >= record->bytes);
    reader.at += sizeof *record + record->bytes;
    skip(record->skip);
    return record;
}

void archive_close(void)
{
    archive_require(reader.body_left == TAR_END_BYTES && reader.at == records.count);
    get_zeros(TAR_END_BYTES);
}
