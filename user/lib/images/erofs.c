#include <base/time_units.h>
#include <base/try.h>
#include <images/erofs.h>

#include <string.h>

#define BLOCK_BITS    12u
#define BLOCK_BYTES   (1u << BLOCK_BITS)
#define SUPERBLOCK_AT 1024u
#define MAGIC         0xe0f5e1e2u
#define ZERO_PADDING  1u  /* the one incompatible feature that concerns only compressed files */
#define SLOT_BYTES    32u /* inode numbers count these */

struct superblock {
    uint32_t magic, checksum, compatible_features;
    uint8_t block_bits, extra_slots;
    uint16_t root;
    uint64_t inode_count, built_s;
    uint32_t built_ns, block_count, inodes_block, xattrs_block;
    uint8_t uuid[16], label[16];
    uint32_t incompatible_features, unused;
};

/* An inode's `format`: bit 0 selects the extended form, and bits 1 to 3 are the layout. */
enum { FORMAT_EXTENDED = 1, LAYOUT_SHIFT = 1 };
enum layout { LAYOUT_PLAIN = 0, LAYOUT_WITH_TAIL = 2 };

struct compact_inode {
    uint16_t format, xattr_words, mode, links;
    uint32_t bytes, unused, first_block, serial;
    uint16_t user, group;
    uint32_t unused2;
};

struct extended_inode {
    uint16_t format, xattr_words, mode, unused;
    uint64_t bytes;
    uint32_t first_block, serial, user, group;
    uint64_t modified_s;
    uint32_t modified_ns, links;
    uint8_t unused2[16];
};

/* It follows the inode, and counts as the first of `xattr_words`. */
struct xattr_header {
    uint32_t unused;
    uint8_t shared_count, unused2[7];
};

/* Followed by the name without its prefix, the value, and padding to a whole word. */
struct stored_xattr {
    uint8_t name_bytes, prefix;
    uint16_t value_bytes;
};
enum { PREFIX_USER = 1 };

/* A directory block is an array of these, then their names without terminators. Names are sorted across blocks. */
struct __attribute__((packed)) stored_entry {
    uint64_t inode;
    uint16_t name_at;
    uint8_t type, unused;
};

struct directory_block {
    const struct erofs *fs;
    uint64_t at;
    uint32_t bytes, count;
};

static bool is_inside(const struct erofs *fs, uint64_t position, uint64_t bytes)
{
    return position <= fs->bytes && bytes <= fs->bytes - position;
}

static err_t fetch(const struct erofs *fs, uint64_t position, void *to, size_t bytes)
{
    return is_inside(fs, position, bytes) ? fs->read(fs->context, position, to, bytes) : E_CORRUPT;
}

err_t erofs_open(struct erofs *fs)
{
    struct superblock super;
    struct file_attributes root;
    struct erofs_data entries;
    TRY(fetch(fs, SUPERBLOCK_AT, &super, sizeof super));
    if (super.magic != MAGIC)
        return E_CORRUPT;
    if (super.block_bits != BLOCK_BITS || super.incompatible_features & ~ZERO_PADDING)
        return E_NOT_SUPPORTED;
    fs->inodes_at = (uint64_t)super.inodes_block << BLOCK_BITS;
    fs->root = super.root;
    fs->built_ns = super.built_s * NS_PER_S + super.built_ns;
    err_t err = erofs_inode(fs, fs->root, &root, &entries);
    return err || root.kind == FILE_DIRECTORY ? err : E_CORRUPT;
}

/* ---- inodes ---- */

/* Gives a compact inode in the extended form too. `*end_out` is the position behind it. */
static err_t read_inode(const struct erofs *fs, uint64_t number, struct extended_inode *inode, uint64_t *end_out)
{
    struct compact_inode c;
    uint64_t at = fs->inodes_at + number * SLOT_BYTES;
    if (number >= fs->bytes / SLOT_BYTES)
        return E_CORRUPT;
    TRY(fetch(fs, at, &c, sizeof c));
    *end_out = at + (c.format & FORMAT_EXTENDED ? sizeof *inode : sizeof c);
    if (c.format & FORMAT_EXTENDED)
        return fetch(fs, at, inode, sizeof *inode);
    *inode = (struct extended_inode){.format = c.format,
                                     .xattr_words = c.xattr_words,
                                     .mode = c.mode,
                                     .bytes = c.bytes,
                                     .first_block = c.first_block,
                                     .user = c.user,
                                     .group = c.group,
                                     .modified_s = fs->built_ns / NS_PER_S,
                                     .modified_ns = (uint32_t)(fs->built_ns % NS_PER_S),
                                     .links = c.links};
    return E_OK;
}

static err_t locate_data(const struct erofs *fs, const struct extended_inode *inode, uint64_t end, struct erofs_data *d)
{
    uint32_t layout = inode->format >> LAYOUT_SHIFT;
    if (layout != LAYOUT_PLAIN && layout != LAYOUT_WITH_TAIL)
        return E_NOT_SUPPORTED;
    d->bytes = d->run_bytes = inode->bytes;
    d->run_at = (uint64_t)inode->first_block << BLOCK_BITS;
    d->xattr_bytes = inode->xattr_words ? (uint32_t)sizeof(struct xattr_header) + 4u * (inode->xattr_words - 1u) : 0;
    d->tail_at = end + d->xattr_bytes;
    if (layout == LAYOUT_WITH_TAIL && d->bytes)
        d->run_bytes = (d->bytes - 1) & ~(uint64_t)(BLOCK_BYTES - 1);
    bool run_fits = !d->run_bytes || is_inside(fs, d->run_at, d->run_bytes);
    return run_fits && is_inside(fs, d->tail_at, d->bytes - d->run_bytes) ? E_OK : E_CORRUPT;
}

err_t erofs_inode(const struct erofs *fs, uint64_t number, struct file_attributes *attributes_out,
                  struct erofs_data *data_out)
{
    /* By the top four bits of a Linux mode. */
    static const uint8_t kinds[16] = {[1] = FILE_PIPE,     [2] = FILE_ENDPOINT, [4] = FILE_DIRECTORY,
                                      [6] = FILE_ENDPOINT, [8] = FILE_REGULAR,  [10] = FILE_SYMLINK,
                                      [12] = FILE_SOCKET};
    struct extended_inode inode;
    uint64_t end;
    TRY(read_inode(fs, number, &inode, &end));
    uint32_t kind = kinds[inode.mode >> 12];
    uint64_t time_ns = inode.modified_s * NS_PER_S + inode.modified_ns;
    if (kind != FILE_REGULAR && kind != FILE_DIRECTORY && kind != FILE_SYMLINK)
        inode.bytes = 0;
    *attributes_out = (struct file_attributes){.kind = kind,
                                               .mode = inode.mode & 07777,
                                               .links = inode.links,
                                               .user = inode.user,
                                               .group = inode.group,
                                               .inode = number,
                                               .bytes = inode.bytes,
                                               .allocated_bytes = inode.bytes,
                                               .accessed_ns = time_ns,
                                               .modified_ns = time_ns,
                                               .changed_ns = time_ns};
    if (!kind)
        return E_CORRUPT;
    return locate_data(fs, &inode, end, data_out);
}

/* ---- data ---- */

uint64_t erofs_extent(const struct erofs_data *data, uint64_t offset, uint64_t *position_out)
{
    bool in_run = offset < data->run_bytes;
    *position_out = in_run ? data->run_at + offset : data->tail_at + (offset - data->run_bytes);
    return (in_run ? data->run_bytes : data->bytes) - offset;
}

err_t erofs_read(const struct erofs *fs, const struct erofs_data *data, uint64_t offset, void *to, size_t bytes)
{
    err_t err = offset <= data->bytes && bytes <= data->bytes - offset ? E_OK : E_RANGE;
    for (uint64_t done = 0, position, part; !err && done < bytes; done += part) {
        part = erofs_extent(data, offset + done, &position);
        if (part >= bytes - done)
            part = bytes - done;
        err = fetch(fs, position, (uint8_t *)to + done, part);
    }
    return err;
}

err_t erofs_readlink(const struct erofs *fs, const struct erofs_data *link, char target_out[EROFS_LINK_MAX + 1])
{
    if (link->bytes > EROFS_LINK_MAX)
        return E_TOO_LONG;
    TRY(erofs_read(fs, link, 0, target_out, link->bytes));
    target_out[link->bytes] = 0;
    return link->bytes && strlen(target_out) == link->bytes ? E_OK : E_CORRUPT;
}

/* ---- extended attributes ---- */

static err_t add_xattr(const struct erofs *fs, struct stored_xattr x, uint64_t name_at, char *set, uint32_t *used)
{
    const uint32_t name_bytes = (uint32_t)sizeof XATTR_PREFIX + x.name_bytes;
    const uint32_t bytes = (uint32_t)sizeof x.value_bytes + name_bytes + x.value_bytes;
    if (x.prefix != PREFIX_USER || name_bytes > XATTR_NAME_BYTES || bytes > XATTR_SET_MAX - *used)
        return E_OK;
    char *name = set + *used + sizeof x.value_bytes;
    memcpy(set + *used, &x.value_bytes, sizeof x.value_bytes);
    memcpy(name, XATTR_PREFIX, sizeof XATTR_PREFIX);
    name[name_bytes - 1] = 0;
    *used += bytes;
    TRY(fetch(fs, name_at, name + strlen(XATTR_PREFIX), x.name_bytes));
    if (!x.name_bytes || strlen(name) != name_bytes - 1)
        return E_CORRUPT;
    if (x.value_bytes)
        return fetch(fs, name_at + x.name_bytes, name + name_bytes, x.value_bytes);
    return E_OK;
}

err_t erofs_xattrs(const struct erofs *fs, const struct erofs_data *file, char set_out[XATTR_SET_MAX],
                   uint32_t *bytes_out)
{
    struct xattr_header header = {0};
    uint64_t at = file->tail_at - file->xattr_bytes;
    *bytes_out = 0;
    err_t err = E_OK;
    if (file->xattr_bytes)
        err = fetch(fs, at, &header, sizeof header);
    if (!err && header.shared_count)
        return E_NOT_SUPPORTED;
    at += sizeof header;
    for (struct stored_xattr x; !err && at < file->tail_at;) {
        err = fetch(fs, at, &x, sizeof x);
        if (err)
            break;
        const uint64_t name_at = at + sizeof x;
        at = name_at + ((x.name_bytes + x.value_bytes + 3u) & ~3u);
        if (at <= file->tail_at)
            err = add_xattr(fs, x, name_at, set_out, bytes_out);
        else
            err = E_CORRUPT;
    }
    return err;
}

/* ---- directories ---- */

static uint64_t block_count(const struct erofs_data *directory)
{
    return (directory->bytes + BLOCK_BYTES - 1) >> BLOCK_BITS;
}

static err_t block_open(const struct erofs *fs, const struct erofs_data *directory, uint64_t number,
                        struct directory_block *b)
{
    struct stored_entry first;
    uint64_t bytes = erofs_extent(directory, number << BLOCK_BITS, &b->at);
    b->fs = fs;
    b->bytes = bytes < BLOCK_BYTES ? (uint32_t)bytes : BLOCK_BYTES;
    err_t err = fetch(fs, b->at, &first, sizeof first);
    if (err)
        return err;
    b->count = first.name_at / sizeof first;
    return b->count && first.name_at < b->bytes ? E_OK : E_CORRUPT;
}

static err_t block_entry(const struct directory_block *b, uint32_t index, struct erofs_entry *out)
{
    static const uint8_t kinds[8] = {FILE_REGULAR,  FILE_REGULAR, FILE_DIRECTORY, FILE_ENDPOINT,
                                     FILE_ENDPOINT, FILE_PIPE,    FILE_SOCKET,    FILE_SYMLINK};
    struct stored_entry pair[2];
    bool is_last = index + 1 == b->count; /* its name runs to the block's end, or to a zero */
    err_t err = fetch(b->fs, b->at + index * sizeof pair[0], pair, is_last ? sizeof pair[0] : sizeof pair);
    if (err)
        return err;
    uint32_t start = pair[0].name_at, end = is_last ? b->bytes : pair[1].name_at;
    if (start >= end || end > b->bytes || pair[0].type >= sizeof kinds)
        return E_CORRUPT;
    uint32_t length = end - start < EROFS_NAME_MAX ? end - start : EROFS_NAME_MAX;
    err = fetch(b->fs, b->at + start, out->name, length);
    if (err)
        return err;
    out->name[length] = 0;
    out->inode = pair[0].inode;
    out->kind = kinds[pair[0].type];
    return out->name[0] && !strchr(out->name, '/') ? E_OK : E_CORRUPT;
}

/* The last block whose first name is not above `name`. */
static err_t find_block(const struct erofs *fs, const struct erofs_data *directory, const char *name,
                        struct directory_block *b)
{
    struct erofs_entry first;
    uint64_t low = 0;
    for (uint64_t high = block_count(directory); high - low > 1;) {
        uint64_t middle = low + (high - low) / 2;
        TRY(block_open(fs, directory, middle, b));
        TRY(block_entry(b, 0, &first));
        *(strcmp(first.name, name) <= 0 ? &low : &high) = middle;
    }
    return block_open(fs, directory, low, b);
}

err_t erofs_lookup(const struct erofs *fs, const struct erofs_data *directory, const char *name, uint64_t *inode_out)
{
    struct directory_block b;
    struct erofs_entry entry;
    if (!directory->bytes)
        return E_NO_ENTRY;
    TRY(find_block(fs, directory, name, &b));
    for (uint32_t low = 0, high = b.count; low < high;) {
        uint32_t middle = (low + high) / 2;
        TRY(block_entry(&b, middle, &entry));
        int order = strcmp(entry.name, name);
        if (order == 0) {
            *inode_out = entry.inode;
            return E_OK;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return E_NO_ENTRY;
}

/* A position is a block's offset in the directory plus the index of an entry. */
err_t erofs_next(const struct erofs *fs, const struct erofs_data *directory, uint64_t *position,
                 struct erofs_entry *entry_out)
{
    struct directory_block b;
    while (*position >> BLOCK_BITS < block_count(directory)) {
        uint32_t index = *position & (BLOCK_BYTES - 1);
        err_t err = block_open(fs, directory, *position >> BLOCK_BITS, &b);
        if (!err && index >= b.count) {
            *position += BLOCK_BYTES - index;
            continue;
        }
        if (!err)
            err = block_entry(&b, index, entry_out);
        if (err)
            return err;
        ++*position;
        if (strcmp(entry_out->name, ".") != 0 && strcmp(entry_out->name, "..") != 0)
            return E_OK;
    }
    return E_NO_ENTRY;
}
