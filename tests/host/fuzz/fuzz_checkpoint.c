/* The records of a checkpoint's image, and of a journal of each version. An odd first byte repairs the checksums. */
#include <base/crc32c.h>

#include "data/changes.h"
#include "fuzz.h"
#include "records.h"

static void read_image(uint8_t *bytes, size_t count)
{
    for (size_t at = 0; at < count;) {
        const struct record *r = image_record_at(bytes, count, &at);
        if (!r)
            break;
        MUST(at <= count && at % 8 == 0);
        if (r->kind == RECORD_NODE)
            MUST(strlen(((const struct saved_node *)(r + 1))->path) < r->bytes);
        if (r->kind == RECORD_FILE)
            MUST(strlen(((const struct saved_file *)(r + 1))->path) < SAVED_PATH_BYTES);
    }
}

static void repair(uint8_t *bytes, size_t left)
{
    struct journal_record *r = (void *)bytes;
    if (left >= sizeof *r && left - sizeof *r >= r->text_bytes) {
        r->version = JOURNAL_VERSION;
        r->checksum = crc32c(0, &r->version, sizeof *r + r->text_bytes - sizeof r->checksum);
    }
}

static void read_journal(uint8_t *bytes, size_t count, bool repairs)
{
    for (size_t at = 0; at < count;) {
        if (repairs)
            repair(bytes + at, count - at);
        const struct journal_record *r = journal_record_at(bytes, count, &at);
        if (!r)
            return;
        MUST(at <= count && at % 8 == 0);
        if (r->kind == JOURNAL_CREATED || r->kind == JOURNAL_INVALID || r->kind == JOURNAL_NOT_CREATED)
            MUST(strlen((const char *)(r + 1)) < r->text_bytes);
    }
}

static void read_change(uint8_t *bytes, size_t count, bool repairs)
{
    struct change_record *r = (void *)bytes;
    if (count < sizeof *r)
        return;
    r->bytes = count - sizeof *r;
    if (repairs) {
        r->version = CHANGES_VERSION;
        r->checksum = crc32c(0, &r->version, count - sizeof r->checksum);
    }
    if (!change_record_is_valid(r))
        return;
    const struct change_name *name = (const void *)(r + 1);
    if (r->kind == CHANGE_NAME)
        MUST(sizeof *name + name->from_bytes + name->to_bytes <= r->bytes);
    if (r->kind == CHANGE_ABANDONED || r->kind == CHANGE_UNDOING)
        MUST(strlen((const char *)(r + 1)) < r->bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    if (bytes < 2)
        return 0;
    uint8_t *copy = malloc(bytes - 1);
    memcpy(copy, data + 1, bytes - 1);
    read_image(copy, bytes - 1);
    read_journal(copy, bytes - 1, data[0] & 1);
    read_change(copy, bytes - 1, data[0] & 1);
    free(copy);
    return 0;
}
