/* Writes a snapshot of the tables with its checksum. */
#include "../private.h"

#include <base/sha256.h>
#include <control/backup.h>
#include <os/memory.h>

#define PART_BYTES  32768u
#define SNAPSHOT_MS 600000u

err_t control_backup_begin(struct control *c, bool local, struct control_backup *out)
{
    char text[CONTROL_TEXT_BYTES];
    err_t err =
        cluster_backup_begin(c->cluster, deadline_in(c, SNAPSHOT_MS), local, &out->revision, &out->snapshot_bytes);
    if (err)
        return control_fail(c, err, "%s%s", control_error_text(c->cluster, err, text),
                            err == E_NOT_DELIVERED && !local ? "; `backup --local` needs no quorum" : "");
    out->bytes = sizeof(struct backup_header) + out->snapshot_bytes + SHA256_BYTES;
    return E_OK;
}

static err_t write_parts(struct control *c, const struct control_backup *b, const struct os_memory *part, FILE *out)
{
    struct backup_header header = {.version = BACKUP_VERSION, .snapshot_bytes = b->snapshot_bytes};
    struct sha256 digest;
    uint8_t checksum[SHA256_BYTES];
    uint32_t count = 0;
    memcpy(header.magic, BACKUP_MAGIC, sizeof header.magic);
    sha256_begin(&digest);
    sha256_add(&digest, &header, sizeof header);
    fwrite(&header, sizeof header, 1, out);
    for (uint64_t at = 0; at < b->snapshot_bytes && !ferror(out); at += count) {
        err_t err =
            cluster_backup_read(c->cluster, DEADLINE_NEVER, b->revision, at, part->handle, 0, PART_BYTES, &count);
        if (err)
            return err;
        sha256_add(&digest, part->at, count);
        fwrite(part->at, 1, count, out);
    }
    sha256_end(&digest, checksum);
    fwrite(checksum, sizeof checksum, 1, out);
    return E_OK;
}

err_t control_backup_write(struct control *c, const struct control_backup *backup, FILE *out)
{
    char text[CONTROL_TEXT_BYTES];
    struct os_memory part;
    err_t err = os_memory_create(PART_BYTES, 0, &part);
    if (!err) {
        err = write_parts(c, backup, &part, out);
        os_memory_destroy(&part);
    }
    if (err == E_COMPACTED)
        return control_fail(c, E_CONFLICT, "another backup began on this node, or the output stalled for a minute");
    if (err)
        return control_fail(c, err, "%s", control_error_text(c->cluster, err, text));
    return E_OK;
}
