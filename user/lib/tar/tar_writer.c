#include <base/assert.h>
#include <err.h>
#include <tar/tar_writer.h>

static size_t checked(const struct tar_writer *w, la_ssize_t result)
{
    if (result >= 0)
        return (size_t)result;
    const char *cause = archive_error_string(w->archive);
    errx(1, "cannot write the archive: %s", cause ? cause : "out of memory");
}

static la_ssize_t pass_to_sink(struct archive *archive, void *writer, const void *at, size_t bytes)
{
    ((struct tar_writer *)writer)->sink(at, bytes);
    return (la_ssize_t)bytes;
}

static struct archive *open_format(struct tar_writer *w, int (*set_format)(struct archive *), const char *options)
{
    w->archive = archive_write_new();
    if (!w->archive || !w->entry)
        errx(1, "out of memory");
    checked(w, set_format(w->archive));
    checked(w, archive_write_set_options(w->archive, options));
    checked(w, archive_write_set_bytes_per_block(w->archive, 0));
    checked(w, archive_write_open(w->archive, w, NULL, pass_to_sink, NULL));
    return w->archive;
}

void tar_writer_open(struct tar_writer *w, void (*sink)(const void *at, size_t bytes))
{
    *w = (struct tar_writer){.sink = sink, .entry = archive_entry_new()};
    w->ustar = open_format(w, archive_write_set_format_ustar, "");
    w->pax = open_format(w, archive_write_set_format_pax_restricted, "hdrcharset=BINARY,xattrheader=SCHILY");
}

struct archive_entry *tar_writer_entry(struct tar_writer *w, const char *name)
{
    archive_entry_copy_pathname(archive_entry_clear(w->entry), name);
    w->offset = 0;
    return w->entry;
}

/* The ustar writer is much cheaper, because it does not copy the entry. It rejects names and numbers that do not fit,
 * and then writes nothing. */
void tar_writer_header(struct tar_writer *w)
{
    w->archive = w->ustar;
    if (!archive_entry_xattr_count(w->entry) && !archive_entry_sparse_count(w->entry) &&
        archive_write_header(w->archive, w->entry) == ARCHIVE_OK)
        return;
    w->archive = w->pax;
    checked(w, archive_write_header(w->archive, w->entry));
    checked(w, archive_write_data(w->archive, "", 0));
}

static void advance(struct tar_writer *w, const void *at, size_t bytes)
{
    const size_t count = checked(w, archive_write_data(w->archive, at, bytes));
    ASSERT(count > 0);
    w->offset += count;
}

void tar_writer_data(struct tar_writer *w, uint64_t offset, const void *at, size_t bytes)
{
    ASSERT(offset >= w->offset);
    while (w->offset < offset) /* libarchive counts the bytes of a hole, but does not read them */
        advance(w, at, offset - w->offset);
    while (w->offset < offset + bytes)
        advance(w, (const char *)at + (w->offset - offset), offset + bytes - w->offset);
}

void tar_writer_end_member(struct tar_writer *w)
{
    checked(w, archive_write_finish_entry(w->archive));
}

void tar_writer_close(struct tar_writer *w)
{
    w->archive = w->pax;
    checked(w, archive_write_close(w->archive));
    archive_write_free(w->pax);
    archive_write_fail(w->ustar); /* or it would write a second end mark */
    archive_write_free(w->ustar);
    archive_entry_free(w->entry);
}
