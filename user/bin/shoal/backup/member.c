/* Describes a file of a snapshot to libarchive. */
#include "archive.h"

#include <base/time_units.h>

static void add_xattrs(struct archive_entry *to, const struct transfer_entry *e)
{
    uint16_t set_bytes, value_bytes;
    if (e->marks_bytes < TRANSFER_XATTRS_OFFSET)
        return;
    const char *set = transfer_name(e) + e->name_bytes + TRANSFER_XATTRS_OFFSET;
    memcpy(&set_bytes, set - sizeof set_bytes, sizeof set_bytes);
    ASSERT(TRANSFER_XATTRS_OFFSET + set_bytes <= e->marks_bytes);
    for (const char *at = set; at < set + set_bytes;) {
        const char *name = at + sizeof value_bytes, *value = name + strlen(name) + 1;
        memcpy(&value_bytes, at, sizeof value_bytes);
        at = value + value_bytes;
        ASSERT(at <= set + set_bytes);
        archive_entry_xattr_add_entry(to, name, value, value_bytes);
    }
}

static void add_target(struct archive_entry *to, const struct transfer_entry *e)
{
    static struct bytes text;
    text.count = 0;
    bytes_add(&text, (const char *)e + transfer_data_offset(e), e->data_bytes);
    bytes_extend(&text, 1);
    archive_entry_copy_symlink(to, (const char *)text.at);
}

/* An empty extent at the end marks the file as sparse, even if it has no data. */
static void add_extents(struct archive_entry *to, const struct member *m)
{
    for (size_t i = 0; i < m->extent_count; i++)
        archive_entry_sparse_add_entry(to, (la_int64_t)m->extents[i].offset, (la_int64_t)m->extents[i].bytes);
    archive_entry_sparse_add_entry(to, (la_int64_t)m->entry->bytes, 0);
}

void member_describe(const struct member *m, struct archive_entry *to)
{
    const struct transfer_entry *e = m->entry;
    const int64_t modified_ns = (int64_t)e->modified_ns;
    archive_entry_set_mode(to, AE_IFREG | e->mode);
    archive_entry_set_uid(to, e->user);
    archive_entry_set_gid(to, e->group);
    archive_entry_set_mtime(to, modified_ns / SIGNED_NS_PER_S - (modified_ns % SIGNED_NS_PER_S < 0), 0);
    if (m->first_path) {
        archive_entry_copy_hardlink(to, m->first_path);
        return;
    }
    add_xattrs(to, e);
    if (e->kind == FILE_DIRECTORY) {
        archive_entry_set_filetype(to, AE_IFDIR);
    } else if (e->kind == FILE_SYMLINK) {
        archive_entry_set_filetype(to, AE_IFLNK);
        add_target(to, e);
    } else if (e->kind == FILE_PIPE) {
        archive_entry_set_filetype(to, AE_IFIFO);
    } else if (e->kind == FILE_REGULAR) {
        archive_entry_set_size(to, (la_int64_t)e->bytes);
        if (m->data_bytes != e->bytes)
            add_extents(to, m);
    }
}
