/* Backup files. The input is a list of records, which may be padded to the size at which a value continues in segments.
 * The file around them is right, so every error comes from the records. */
#include <base/sha256.h>
#include <shoal/keys.h>

#include "backup_file.h"
#include "fuzz.h"

enum { FILE_BYTES = 1 << 20, PADDING_MAX = 8192 };

static uint8_t file[FILE_BYTES];

static const char *visit(void *context, const char *key, const void *value, size_t bytes)
{
    static uint8_t copy[SHOAL_LARGE_VALUE_MAX];
    MUST(strlen(key) <= SHOAL_KEY_MAX && bytes <= sizeof copy);
    memcpy(copy, value, bytes);
    return NULL;
}

static size_t put_records(struct input *in, size_t used)
{
    while (in->left && used < FILE_BYTES / 2) {
        const size_t padding = input_u16(in) % PADDING_MAX;
        size_t given;
        uint8_t *piece = input_piece(in, &given);
        const uint32_t bytes = (uint32_t)(given + padding);
        memcpy(file + used, &bytes, sizeof bytes);
        memcpy(file + used + sizeof bytes, piece, given);
        memset(file + used + sizeof bytes + given, 'p', padding);
        used += sizeof bytes + bytes;
        free(piece);
    }
    return used;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct input in = {data, bytes};
    struct backup_header header = {.version = BACKUP_VERSION};
    struct backup_summary summary;
    struct sha256 digest;
    const size_t used = put_records(&in, sizeof header);
    memcpy(header.magic, BACKUP_MAGIC, sizeof header.magic);
    header.snapshot_bytes = used - sizeof header;
    memcpy(file, &header, sizeof header);
    sha256_begin(&digest);
    sha256_add(&digest, file, used);
    sha256_end(&digest, file + used);
    FILE *stream = fmemopen(file, used + SHA256_BYTES, "rb");
    MUST(stream);
    MUST(backup_read(stream, visit, NULL, &summary) || summary.revision);
    fclose(stream);
    return 0;
}
