/* Decides how a commit stores its writes: in the inode, as deltas, or as whole chunks. */
#include "files/contents/patch.h"
#include "files/file.h"

static err_t compose(struct file *file, uint64_t offset, size_t bytes, struct array *data)
{
    array_grow(data, bytes);
    data->bytes = bytes;
    return blocks_read(file, offset, data->at, bytes);
}

/* False if the list would exceed the limit. */
static bool add_writes(const struct block *block, struct array *patches, size_t limit)
{
    EACH (const struct byte_range, range, block->ranges) {
        struct slice data = {(const uint8_t *)block->data.at + range->start, range->end - range->start};
        if (data.bytes > limit)
            return false;
        patches_add(patches, block->index * CHUNK_BYTES + range->start, data);
        if (patches->bytes > limit)
            return false;
    }
    return !block->chunk && block->fate == BLOCK_WRITTEN && patches->bytes <= limit;
}

static bool keep_in_inode(const struct file *file, struct array *patches)
{
    array_add(patches, file->inode.patches);
    EACH (const struct block, block, file->blocks) {
        if (!add_writes(block, patches, INODE_PATCH_BYTES_MAX))
            return false;
    }
    return true;
}

/* Leaves `delta` empty if the block is better written whole. */
static err_t make_delta(struct file *file, const struct block *block, size_t block_bytes, struct array *delta)
{
    struct array patches = {0};
    struct slice rest = file->inode.patches, data;
    struct buffer *old = NULL;
    uint64_t base;
    TRY(tree_find(file->fs, &file->inode, 0, block->index, &base));
    if (!base)
        return E_OK;
    if (base & CHUNK_DELTA) {
        TRY(chunk_read(file->fs, chunk_id(base), &old));
        base = delta_base(old);
        array_add(&patches, delta_patches(old));
        buffer_drop(old);
    }
    for (uint64_t at; patches_next(&rest, &at, &data);)
        if (at / CHUNK_BYTES == block->index)
            patches_add(&patches, at, data);
    if (add_writes(block, &patches, smaller(DELTA_BYTES_MAX - sizeof base, block_bytes / 4))) {
        array_add(delta, SLICE_OF(base));
        array_add(delta, array_slice(&patches));
    }
    array_free(&patches);
    return E_OK;
}

static err_t add_leaf(struct file *file, const struct block *block, bool may_patch, struct tree_change *change,
                      struct array *scratch)
{
    struct tree_leaf leaf = {block->index, block->chunk};
    uint64_t offset = block->index * CHUNK_BYTES;
    if (offset >= change->inode->fields.bytes) /* it only had patches, and was cut off */
        return E_OK;
    if (block->fate == BLOCK_PUNCHED) {
        array_add(&change->leaves, SLICE_OF(leaf));
        return E_OK;
    }
    size_t bytes = smaller(change->inode->fields.bytes - offset, CHUNK_BYTES);
    const struct byte_range whole = {0, CHUNK_BYTES};
    if (slices_equal(array_slice(&block->ranges), SLICE_OF(whole))) /* the old chunk need not be read */
        leaf.chunk = tree_change_upload(change, 0, block->index, array_slice(&block->data));
    scratch->bytes = 0;
    if (!leaf.chunk && may_patch)
        TRY(make_delta(file, block, bytes, scratch));
    bool is_delta = scratch->bytes > 0;
    if (!leaf.chunk && !is_delta)
        TRY(compose(file, offset, bytes, scratch));
    if (!leaf.chunk)
        leaf.chunk = tree_change_upload(change, 0, block->index, array_slice(scratch)) | (is_delta ? CHUNK_DELTA : 0);
    array_add(&change->leaves, SLICE_OF(leaf));
    return E_OK;
}

err_t manifest_build(struct file *file, struct tree_change *change, struct array *scratch)
{
    struct inode *next = change->inode;
    struct slice patches = file->inode.patches, data;
    uint64_t bytes = next->fields.bytes;
    next->data = next->patches = NO_BYTES;
    bool is_whole = !file->inode.fields.bytes && file->end == bytes && bytes <= WHOLE_BYTES_MAX;
    if (bytes <= INLINE_BYTES_MAX || is_whole) {
        TRY(compose(file, 0, bytes, scratch));
        next->data = array_slice(scratch);
        if (file->inode.roots.bytes)
            return tree_change_apply(change);
        return E_OK;
    }
    bool shrinks = bytes < file->inode.fields.bytes;
    bool may_patch = !shrinks && !file->inode.data.bytes;
    if (may_patch && keep_in_inode(file, scratch)) {
        next->patches = array_slice(scratch);
        return E_OK;
    }
    change->cut = shrinks ? (bytes + CHUNK_BYTES - 1) / CHUNK_BYTES : UINT64_MAX;
    if (file->inode.data.bytes)
        blocks_get(file, 0);
    if (shrinks && bytes % CHUNK_BYTES) /* or the cut bytes would return when the file grows */
        blocks_get(file, bytes / CHUNK_BYTES);
    for (uint64_t at; patches_next(&patches, &at, &data);)
        blocks_get(file, at / CHUNK_BYTES);
    EACH (const struct block, block, file->blocks) {
        if (block->is_changed)
            TRY(add_leaf(file, block, may_patch, change, scratch));
    }
    return tree_change_apply(change);
}
