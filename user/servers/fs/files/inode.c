/* Encodes and decodes inodes. */
#include "files/inode.h"
#include "files/contents/tree.h"
#include "files/history/frozen.h"

#include <stdckdint.h>
#include <vfs/vfs.h>

#define PARTS          (sizeof((struct inode *)0)->parts / sizeof(struct slice))
#define REQUIRED_PARTS 5u
#define CLOCK_SKEW_MAX (2 * NS_PER_S) /* between two nodes, up to which no time of a file goes back */

struct inode inode_new(uint32_t type, uint32_t mode)
{
    struct inode inode = {.fields = {.header = {RECORD_VERSION, (uint8_t)type}, .mode = mode & 07777}};
    for (size_t i = 0; i < PARTS; i++)
        inode.parts[i] = NO_BYTES;
    return inode;
}

static err_t decode_without_fields(struct value *value, struct inode *inode)
{
    *inode = inode_new(FILE_DIRECTORY, 0777);
    inode->value = value;
    if (!value->payload.bytes) /* these two exist before their first change */
        return value_register(value) == ROOT_INODE || value->id == RENAME_REGISTER ? E_OK : E_GONE;
    return record_type(value) == RECORD_NONE || record_type(value) > RECORD_SHARD ? E_NOT_SUPPORTED : E_CORRUPT;
}

err_t inode_decode(struct value *value, struct inode *inode)
{
    const uint32_t type = record_type(value);
    if (type == RECORD_NONE || type > RECORD_SHARD || !slice_get(value->payload, &inode->fields, sizeof inode->fields))
        return decode_without_fields(value, inode);
    inode->value = value;
    for (size_t i = 0; i < PARTS; i++)
        inode->parts[i] = NO_BYTES;
    const uint8_t *at = (const uint8_t *)value->payload.at + sizeof inode->fields;
    size_t left = value->payload.bytes - sizeof inode->fields;
#pragma GCC unroll 16 /* every step of every path comes here */
    for (size_t i = 0; i < PARTS; i++) {
        uint16_t bytes;
        if (i >= REQUIRED_PARTS && !left)
            break;
        if (ckd_sub(&left, left, sizeof bytes))
            return E_CORRUPT;
        __builtin_memcpy(&bytes, at, sizeof bytes);
        if (ckd_sub(&left, left, (size_t)bytes))
            return E_CORRUPT;
        inode->parts[i] = (struct slice){at + sizeof bytes, bytes};
        at += sizeof bytes + bytes;
    }
    return inode->fields.level <= TREE_LEVEL_MAX ? E_OK : E_CORRUPT;
}

struct buffer *inode_encode(const struct inode *inode)
{
    struct array parts = {0};
    if (inode->fields.header.type == RECORD_NONE)
        return NULL;
    size_t count = PARTS;
    while (count > REQUIRED_PARTS && !inode->parts[count - 1].bytes)
        count--;
    for (size_t i = 0; i < count; i++) {
        ASSERT(inode->parts[i].bytes <= UINT16_MAX);
        uint16_t bytes = (uint16_t)inode->parts[i].bytes;
        array_add(&parts, SLICE_OF(bytes));
        array_add(&parts, inode->parts[i]);
    }
    struct buffer *encoded = buffer_join(SLICE_OF(inode->fields), array_slice(&parts));
    array_free(&parts);
    return encoded;
}

err_t inode_read(struct fs *fs, uint64_t id, struct inode *inode)
{
    struct value *value;
    inode->value = NULL;
    TRY(id_is_alias(id) ? frozen_read_alias(fs, id, &value) : record_read(fs, id, &value));
    err_t err = inode_decode(value, inode);
    if (err) {
        value_drop(value);
        inode->value = NULL;
    }
    return err;
}

err_t inode_swap(struct fs *fs, const struct inode *inode, struct conditions conditions, struct value **result)
{
    struct buffer *encoded = inode_encode(inode);
    err_t err = record_swap(fs, (struct swap){inode->value, .payload = buffer_slice(encoded), .conditions = conditions},
                            NULL, result);
    buffer_drop(encoded);
    return err;
}

err_t inode_create(struct fs *fs, uint64_t id, const struct inode *inode, struct value **result)
{
    struct buffer *encoded = inode_encode(inode);
    err_t err = register_create(fs, id, buffer_slice(encoded), (struct conditions){.growth = true}, result);
    buffer_drop(encoded);
    return err;
}

/* If the earlier time is further ahead than another node's clock can be, the date has been set back. */
static uint64_t time_after(uint64_t earlier_ns, uint64_t wanted_ns)
{
    const bool is_later = earlier_ns >= wanted_ns && earlier_ns < host_calendar_time() + CLOCK_SKEW_MAX;
    return is_later ? earlier_ns + 1 : wanted_ns;
}

void inode_mark_written(struct inode_fields *fields, uint64_t written_ns)
{
    const bool was_set_ahead = fields->modified_ns > fields->changed_ns;
    fields->modified_ns = was_set_ahead ? written_ns : time_after(fields->modified_ns, written_ns);
    fields->changed_ns = time_after(fields->changed_ns, written_ns);
}

void inode_mark_modified(struct inode *inode)
{
    inode_mark_written(&inode->fields, host_calendar_time());
}

void inode_mark_changed(struct inode *inode)
{
    inode->fields.changed_ns = time_after(inode->fields.changed_ns, host_calendar_time());
}

err_t inode_change(struct inode *inode, const struct attribute_change *change)
{
    struct file_attributes a = inode_attributes(inode), values = *change->values;
    uint32_t which = change->which;
    TRY(vfs_ids_check_change(change->ids, &a, &which, &values));
    TRY(vfs_change(change->user, which, &values, time_after(a.changed_ns, host_calendar_time()), &a));
    inode->fields.mode = (uint16_t)a.mode;
    inode->fields.user = a.user;
    inode->fields.group = a.group;
    inode->fields.accessed_ns = a.accessed_ns;
    inode->fields.modified_ns = a.modified_ns;
    inode->fields.changed_ns = a.changed_ns;
    return E_OK;
}

const struct link *inode_find_link(const struct inode *inode, uint64_t link)
{
    EACH (const struct link, candidate, inode->links) {
        if (candidate->id == link)
            return candidate;
    }
    return NULL;
}

struct tenure inode_tenure(const struct inode *inode)
{
    struct tenure tenure = {0};
    slice_get(inode->tenure, &tenure, sizeof tenure);
    return tenure;
}

const struct link *inode_first_visible_link(const struct inode *inode)
{
    EACH (const struct link, link, inode->links) {
        if (!(link->id & LINK_HIDDEN))
            return link;
    }
    return NULL;
}

uint32_t inode_visible_links(const struct inode *inode)
{
    uint32_t count = 0;
    EACH (const struct link, link, inode->links) {
        if (!(link->id & LINK_HIDDEN))
            count++;
    }
    return count;
}

bool inode_is_removed(const struct inode *inode)
{
    return value_register(inode->value) != ROOT_INODE && !inode_visible_links(inode);
}

struct file_attributes inode_attributes(const struct inode *inode)
{
    const struct inode_fields *f = &inode->fields;
    return (struct file_attributes){
        .kind = f->header.type,
        .mode = f->mode,
        .links = f->header.type == FILE_DIRECTORY ? 1 : inode_visible_links(inode),
        .user = f->user,
        .group = f->group,
        .device = FILE_DEVICE_DATA,
        .inode = inode->value->id,
        .bytes = f->bytes,
        .allocated_bytes = inode->data.bytes + smaller(f->chunks * CHUNK_BYTES + inode->patches.bytes, f->bytes),
        .accessed_ns = f->accessed_ns,
        .modified_ns = f->modified_ns,
        .changed_ns = f->changed_ns};
}

bool inode_has_contents_of(const struct inode *inode, const struct inode *other)
{
    return inode->fields.bytes == other->fields.bytes && slices_equal(inode->roots, other->roots) &&
           slices_equal(inode->data, other->data) && slices_equal(inode->patches, other->patches);
}
