/* A file's contents as this node sees them: committed chunks with uncommitted writes on top.
 *
 * A file of up to 3,000 bytes lives in its inode. The inode holds up to 12 KiB if the file got
 * all its data in one commit. */
#include "files/contents/patch.h"
#include "files/file.h"
#include "quorum/garbage.h"
#include "store/chunks.h"

#define READ_AHEAD_MIN  8u /* blocks */
#define READ_AHEAD_TIME (HEDGE_DELAY / 2)

/* How many blocks have at most that index. Looks first at the end, where sequential writes are. */
static size_t position_after(const struct file *file, uint64_t index)
{
    const struct block *blocks = file->blocks.at;
    size_t low = 0, high = file->blocks.bytes / sizeof *blocks;
    for (size_t probe = high - 1; low < high; probe = (low + high) / 2) {
        if (blocks[probe].index > index)
            high = probe;
        else
            low = probe + 1;
    }
    return low;
}

struct block *blocks_find(const struct file *file, uint64_t index)
{
    struct block *blocks = file->blocks.at;
    const size_t at = position_after(file, index);
    return at > 0 && blocks[at - 1].index == index ? &blocks[at - 1] : NULL;
}

static struct block *insert(struct file *file, uint64_t index, bool fills_hole)
{
    const struct block empty = {.index = index, .fills_hole = fills_hole};
    if (fills_hole)
        file->counts.holes++;
    return array_insert(&file->blocks, position_after(file, index) * sizeof empty, SLICE_OF(empty));
}

static struct block *mark_changed(struct file *file, struct block *block)
{
    if (!block->is_changed)
        file->counts.changed++;
    block->is_changed = true;
    return block;
}

struct block *blocks_get(struct file *file, uint64_t index)
{
    struct block *block = blocks_find(file, index);
    return mark_changed(file, block ? block : insert(file, index, false));
}

/* Only a sparse file needs a look at the manifest, which the commit reads anyway. */
static bool is_hole(const struct file *file, uint64_t index)
{
    const struct inode_fields *f = &file->inode.fields;
    uint64_t chunk;
    if (index * CHUNK_BYTES >= f->bytes)
        return true;
    if (f->chunks * CHUNK_BYTES >= f->bytes)
        return false;
    return tree_find(file->fs, &file->inode, 0, index, &chunk) == E_OK && !chunk;
}

struct block *blocks_enter(struct file *file, uint64_t index)
{
    struct block *block = blocks_find(file, index);
    return block ? block : insert(file, index, is_hole(file, index));
}

void block_pin(struct file *file, struct block *block, uint16_t page_bit)
{
    ASSERT(!(block->pinned & page_bit));
    if (!block->pinned) {
        file->fs->files->pinned_blocks++;
        file->counts.pinned++;
    }
    file->counts.pinned_pages++;
    block->pinned |= page_bit;
}

void blocks_prune(struct file *file)
{
    struct block_counts counts = {0};
    size_t kept = 0;
    EACH (const struct block, block, file->blocks) {
        if (!block->is_changed && !block->pinned)
            continue;
        if (block->is_changed)
            counts.changed++;
        counts.holes += block->fills_hole;
        if (block->pinned != 0)
            counts.pinned++;
        counts.pinned_pages += (uint64_t)__builtin_popcount(block->pinned);
        ((struct block *)file->blocks.at)[kept++] = *block;
    }
    file->blocks.bytes = kept * sizeof(struct block);
    if (!kept)
        array_free(&file->blocks);
    file->fs->files->pinned_blocks += counts.pinned - file->counts.pinned;
    file->counts = counts;
}

/* A commit that leaves patches in the inode has changed no chunk. */
void blocks_committed(struct file *file)
{
    if (!file->counts.pinned || file->inode.patches.bytes)
        return;
    EACH (struct block, block, file->blocks) {
        if (block->is_changed || !file->inode.roots.bytes)
            block->fills_hole = block->fate == BLOCK_PUNCHED || !file->inode.roots.bytes;
    }
    blocks_prune(file);
}

uint64_t file_allocated_with(const struct file *file, uint64_t size, uint64_t chunks)
{
    return larger(inode_attributes(&file->inode).allocated_bytes + file->appended.bytes,
                  smaller(size, (file->inode.fields.chunks + file->counts.holes + chunks) * CHUNK_BYTES));
}

uint64_t file_allocated_bytes(const struct file *file)
{
    return file_allocated_with(file, file_size(file, &file->inode), 0);
}

uint64_t file_growth(const struct file *file, uint64_t offset, size_t bytes)
{
    if (offset > FILE_BYTES_MAX)
        return offset == FILE_OFFSET_OWN ? bytes : 0;
    uint64_t holes = 0;
    for (uint64_t index = offset / CHUNK_BYTES; index * CHUNK_BYTES < offset + bytes; index++)
        if (!blocks_find(file, index) && is_hole(file, index))
            holes++;
    const uint64_t size = larger(file_size(file, &file->inode), offset + bytes);
    return file_allocated_with(file, size, holes) - file_allocated_bytes(file);
}

/* Returns the written range that now includes the data. */
static struct byte_range fill(struct block *block, uint32_t start, struct slice data)
{
    struct byte_range merged = {start, start + (uint32_t)data.bytes}, *ranges = block->ranges.at;
    size_t count = block->ranges.bytes / sizeof merged, end = count;
    if (start == block->data.bytes) {
        array_add(&block->data, data);
    } else {
        array_grow(&block->data, merged.end);
        memcpy((uint8_t *)block->data.at + start, data.at, data.bytes);
    }
    while (end > 0 && ranges[end - 1].start > merged.end)
        end--;
    size_t first = end;
    for (; first > 0 && ranges[first - 1].end >= start; first--)
        merged = (struct byte_range){(uint32_t)smaller(ranges[first - 1].start, merged.start),
                                     (uint32_t)larger(ranges[first - 1].end, merged.end)};
    if (first < end)
        memmove(ranges + first, ranges + end, (count - end) * sizeof merged);
    block->ranges.bytes -= (end - first) * sizeof merged;
    array_insert(&block->ranges, first * sizeof merged, SLICE_OF(merged));
    return merged;
}

void block_fill(struct file *file, struct block *block, uint64_t offset, struct slice data)
{
    ASSERT(!block->chunk && offset / CHUNK_BYTES == block->index);
    file->end = larger(file->end, offset + data.bytes);
    fill(mark_changed(file, block), offset % CHUNK_BYTES, data);
}

static err_t read_uploaded(struct file *file, const struct block *block, struct buffer **chunk)
{
    TRY(uploads_wait(file->fs, &file->uploads));
    return chunk_read(file->fs, block->chunk, chunk) ? E_IO : E_OK;
}

static err_t take_back(struct file *file, struct block *block)
{
    struct buffer *chunk;
    TRY(read_uploaded(file, block, &chunk));
    fill(block, 0, chunk_data(chunk));
    buffer_drop(chunk);
    reaper_add(file->fs, (struct garbage){GARBAGE_CHUNKS, block->chunk, 0});
    block->chunk = 0;
    return E_OK;
}

static err_t upload_block(struct file *file, struct block *block, struct slice data)
{
    if (!file->uploaded) {
        TRY(file_refresh(file)); /* for the current generation */
        file->upload_generation = file->inode.fields.generation;
        file->uploaded = true;
    }
    block->chunk = tree_upload(file->fs, &file->uploads, &file->inode, 0, block->index, data);
    array_free(&block->data);
    array_free(&block->ranges);
    return file->uploads.err;
}

err_t blocks_upload_again(struct file *file)
{
    EACH (struct block, block, file->blocks) {
        struct buffer *chunk;
        uint64_t old = block->chunk;
        if (!old)
            continue;
        TRY(read_uploaded(file, block, &chunk));
        upload_block(file, block, chunk_data(chunk));
        buffer_drop(chunk);
        reaper_add(file->fs, (struct garbage){GARBAGE_CHUNKS, old, 0});
    }
    file->upload_generation = file->inode.fields.generation;
    return uploads_wait(file->fs, &file->uploads);
}

err_t blocks_write(struct file *file, uint64_t offset, struct slice data, bool upload)
{
    file->end = larger(file->end, offset + data.bytes);
    while (data.bytes) {
        struct block *block = mark_changed(file, blocks_enter(file, offset / CHUNK_BYTES));
        uint32_t start = offset % CHUNK_BYTES;
        struct slice part = {data.at, smaller(data.bytes, CHUNK_BYTES - start)};
        if (block->chunk)
            TRY(take_back(file, block));
        if (upload && part.bytes == CHUNK_BYTES)
            TRY(upload_block(file, block, part));
        else if (fill(block, start, part).start == 0 && start + part.bytes == CHUNK_BYTES && upload)
            TRY(upload_block(file, block, array_slice(&block->data)));
        offset += part.bytes;
        data = slice_from(data, part.bytes);
    }
    return E_OK;
}

/* The written ranges, without those that end before `start`. Mapped writes can leave thousands. */
static struct slice ranges_from(const struct block *block, size_t start)
{
    const struct byte_range *ranges = block->ranges.at;
    size_t low = 0, high = block->ranges.bytes / sizeof *ranges;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (ranges[middle].end > start)
            high = middle;
        else
            low = middle + 1;
    }
    return slice_from(array_slice(&block->ranges), low * sizeof *ranges);
}

void block_overlay(const struct block *block, size_t start, uint8_t *to, size_t bytes)
{
    const struct slice ranges = ranges_from(block, start);
    EACH (const struct byte_range, range, ranges) {
        size_t from = larger(range->start, start), end = smaller(range->end, start + bytes);
        if (from >= end)
            break;
        memcpy(to + (from - start), (const uint8_t *)block->data.at + from, end - from);
    }
}

static err_t read_block(struct file *file, uint64_t index, size_t start, uint8_t *to, size_t bytes)
{
    const struct block *block = blocks_find(file, index);
    struct buffer *chunk = NULL, *delta = NULL;
    uint64_t id = 0, offset = index * CHUNK_BYTES + start;
    if (block && block->chunk)
        TRY(read_uploaded(file, block, &chunk));
    else
        TRY(tree_find(file->fs, &file->inode, 0, index, &id));
    if (id & CHUNK_DELTA) {
        TRY(chunk_read(file->fs, chunk_id(id), &delta));
        id = delta_base(delta);
    }
    err_t err = E_OK;
    if (id)
        err = chunk_read(file->fs, id, &chunk);
    if (err) {
        buffer_drop(delta);
        return err;
    }
    struct slice base = slice_from(!chunk && index == 0 ? file->inode.data : chunk_data(chunk), start);
    size_t present = smaller(base.bytes, bytes);
    host_copy(to, (struct slice){base.at, present});
    memset(to + present, 0, bytes - present);
    patches_apply(delta_patches(delta), offset, to, bytes);
    if (!block || !block->chunk)
        patches_apply(file->inode.patches, offset, to, bytes);
    buffer_drop(chunk);
    buffer_drop(delta);
    if (block)
        block_overlay(block, start, to, bytes);
    return E_OK;
}

err_t blocks_read(struct file *file, uint64_t offset, uint8_t *to, size_t bytes)
{
    for (size_t part; bytes; bytes -= part, offset += part, to += part) {
        part = smaller(bytes, CHUNK_BYTES - offset % CHUNK_BYTES);
        TRY(read_block(file, offset / CHUNK_BYTES, offset % CHUNK_BYTES, to, part));
    }
    return E_OK;
}

err_t blocks_share(struct file *file, uint64_t offset, size_t bytes, struct buffer **chunk)
{
    const uint64_t index = offset / CHUNK_BYTES, end = offset % CHUNK_BYTES + bytes;
    uint64_t id = 0;
    struct buffer *found;
    *chunk = NULL;
    if (!bytes || end > CHUNK_BYTES || blocks_find(file, index) || file->inode.patches.bytes || file->mapping)
        return E_OK;
    TRY(tree_find(file->fs, &file->inode, 0, index, &id));
    if (!id || id & CHUNK_DELTA)
        return E_OK;
    TRY(chunk_read(file->fs, id, &found));
    if (chunk_data(found).bytes >= end)
        *chunk = found;
    else
        buffer_drop(found);
    return E_OK;
}

err_t inode_read_bytes(struct fs *fs, const struct inode *inode, uint64_t offset, void *to, size_t bytes)
{
    return blocks_read(&(struct file){.fs = fs, .inode = *inode}, offset, to, bytes);
}

/* Other replies queue behind these blocks. So there are more only while the reader takes half of them in good time. */
static void adapt_read_ahead(struct file *file)
{
    const uint64_t now = host_now();
    const uint64_t wanted = now - file->ahead_at < READ_AHEAD_TIME ? 2 * file->ahead : file->ahead / 2;
    file->ahead = larger(smaller(wanted, uploads_max() / 2), READ_AHEAD_MIN);
    file->ahead_at = now;
}

/* Asks for several blocks at a time, so that the requests share a message and a transfer from the disk. */
void blocks_read_ahead(struct file *file, uint64_t offset, size_t bytes)
{
    bool sequential = offset && offset == file->read_end && offset + bytes > CHUNK_BYTES / 2;
    file->read_end = offset + bytes;
    uint64_t next = (file->read_end + CHUNK_BYTES - 1) / CHUNK_BYTES, id;
    file->prefetched_end = sequential ? larger(file->prefetched_end, next) : 0;
    if (!sequential)
        file->ahead = 0;
    if (!sequential || file->prefetched_end > next + file->ahead / 2)
        return;
    adapt_read_ahead(file);
    for (; file->prefetched_end < next + file->ahead; file->prefetched_end++) {
        if (tree_find(file->fs, &file->inode, 0, file->prefetched_end, &id) != E_OK)
            return;
        if (id && !chunk_prefetch(file->fs, chunk_id(id)))
            return;
    }
}

void blocks_clear(struct file *file, bool delete_uploaded)
{
    uploads_wait(file->fs, &file->uploads);
    EACH (struct block, block, file->blocks) {
        if (block->chunk && delete_uploaded)
            reaper_add(file->fs, (struct garbage){GARBAGE_CHUNKS, block->chunk, 0});
        array_free(&block->data);
        array_free(&block->ranges);
        block->chunk = 0;
        block->fate = BLOCK_WRITTEN;
        block->is_changed = false;
    }
    blocks_prune(file);
    file->uploads.err = E_OK;
    file->uploaded = false;
    file->end = 0;
}

err_t blocks_skip_holes(const struct file *file, uint64_t *index)
{
    struct tree_leaf leaf = {*index, 0};
    struct slice patches = file->inode.patches, data;
    if (*index == 0 && file->inode.data.bytes)
        return E_OK;
    TRY(tree_next(file->fs, &file->inode, &leaf));
    uint64_t found = leaf.chunk ? leaf.index : UINT64_MAX;
    for (uint64_t at; patches_next(&patches, &at, &data);)
        if (at / CHUNK_BYTES >= *index)
            found = smaller(found, at / CHUNK_BYTES);
    *index = found;
    return E_OK;
}
