/* Writes and reads the segments of an archive. */
#include "archive.h"

#include <errno.h>

#define XXH_INLINE_ALL
#define XXH_NO_XXH3
#include <xxhash.h>

#define SEGMENT_BYTES (512u << 10) /* a larger member is not buffered, and ends its segment */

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
    struct bytes body;
    uint64_t created_ns, member_bytes;
    uint32_t skip;
    bool is_in_member, is_streaming;
} writer;

static void put(const void *at, size_t bytes)
{
    if (bytes && fwrite(at, 1, bytes, stream) != bytes)
        DIE("cannot write the backup: %s", strerror(errno));
    count(at, bytes);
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
    const struct transfer_entry index = {
        .bytes = sizeof header + records.count, .modified_ns = writer.created_ns, .mode = 0600, .kind = FILE_REGULAR};
    struct bytes tar = {0};
    tar_header_add(&tar, &(struct member){ARCHIVE_INDEX, &index, .data_bytes = index.bytes});
    put(tar.at, tar.count);
    free(tar.at);
    put(&header, offsetof(struct index_header, checksum));
    header.checksum = XXH64_digest(&hash);
    put(&header.checksum, sizeof header.checksum);
    put(records.at, records.count);
    put(zeros, tar_padding(index.bytes));
    put(writer.body.at, writer.body.count);
    records.count = writer.body.count = writer.skip = 0;
}

static void put_segment_if_full(void)
{
    if (!writer.is_in_member && records.count + writer.body.count >= SEGMENT_BYTES)
        put_segment(0);
}

void archive_create(FILE *out, const struct archive_label *label)
{
    stream = out;
    setvbuf(out, NULL, _IOFBF, BLOCK_BYTES);
    writer.created_ns = label->snapshot.created_ns;
    XXH64_reset(&hash, 0);
    archive_record(RECORD_BEGIN, label, sizeof *label, NULL, 0);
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
    const size_t before = writer.body.count;
    ASSERT(!writer.is_in_member);
    tar_header_add(&writer.body, member);
    writer.skip += (uint32_t)(writer.body.count - before);
    writer.member_bytes = member->data_bytes;
    writer.is_in_member = true;
}

void archive_data(const void *at, size_t bytes)
{
    if (!writer.is_streaming && writer.member_bytes > SEGMENT_BYTES) {
        put_segment(writer.member_bytes + tar_padding(writer.member_bytes));
        writer.is_streaming = true;
    }
    if (writer.is_streaming)
        put(at, bytes);
    else
        bytes_add(&writer.body, at, bytes);
}

void archive_member_end(void)
{
    archive_data(zeros, tar_padding(writer.member_bytes));
    writer.skip += writer.is_streaming ? 0 : tar_padding(writer.member_bytes);
    writer.is_in_member = writer.is_streaming = false;
    put_segment_if_full();
}

void archive_finish(const struct backup_summary *summary)
{
    put_segment(0);
    archive_record(RECORD_END, summary, sizeof *summary, NULL, 0);
    put_segment(TAR_END_BYTES);
    put(zeros, TAR_END_BYTES);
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
    for (; bytes; bytes -= least(bytes, sizeof block))
        archive_read(block, least(bytes, sizeof block));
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
