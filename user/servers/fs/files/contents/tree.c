/* Searches and rewrites manifests. */
#include "files/contents/tree.h"
#include "quorum/garbage.h"
#include "store/chunks.h"

static uint64_t id_at(struct slice ids, uint64_t index)
{
    return index < ids.bytes / sizeof(uint64_t) ? ((const struct packed_id *)ids.at)[index].id : 0;
}

/* Follows the path to a leaf down to *level, or to a hole, whose level it then stores. */
static err_t descend(struct fs *fs, const struct inode *inode, uint64_t leaf, uint32_t *level, uint64_t *id)
{
    uint32_t at = inode->fields.level;
    *id = *level > at ? 0 : id_at(inode->roots, leaf >> TREE_BITS * at);
    while (*id && at > *level) {
        struct buffer *chunk;
        TRY(chunk_read(fs, *id, &chunk));
        at--;
        *id = id_at(chunk_data(chunk), (leaf >> TREE_BITS * at) % TREE_FANOUT);
        buffer_drop(chunk);
    }
    *level = at;
    return E_OK;
}

err_t tree_find(struct fs *fs, const struct inode *inode, uint32_t level, uint64_t index, uint64_t *id)
{
    if (level > TREE_LEVEL_MAX)
        return E_CORRUPT;
    return descend(fs, inode, index << TREE_BITS * level, &level, id);
}

err_t tree_next(struct fs *fs, const struct inode *inode, struct tree_leaf *leaf)
{
    leaf->chunk = 0;
    while (!leaf->chunk && leaf->index >> TREE_BITS * inode->fields.level < TREE_ROOTS) {
        uint32_t level = 0;
        TRY(descend(fs, inode, leaf->index, &level, &leaf->chunk));
        if (!leaf->chunk)
            leaf->index = ((leaf->index >> TREE_BITS * level) + 1) << TREE_BITS * level;
    }
    return E_OK;
}

uint64_t tree_upload(struct fs *fs, struct uploads *uploads, const struct inode *inode, uint32_t level, uint64_t index,
                     struct slice data)
{
    struct chunk_header header = {.level = (uint8_t)level,
                                  .generation = inode->fields.generation,
                                  .id = chunk_choose_id(fs),
                                  .inode = inode->value->id,
                                  .index = index};
    uploads_add(fs, uploads, chunk_make(header, data));
    return header.id;
}

static void supersede(struct tree_change *change, uint64_t id, uint32_t level, uint64_t index, bool is_shallow)
{
    const struct superseded chunk = {id, index, (uint8_t)level, is_shallow};
    if (id)
        array_add(&change->obsolete, SLICE_OF(chunk));
}

uint64_t tree_change_upload(struct tree_change *change, uint32_t level, uint64_t index, struct slice data)
{
    if (!data.bytes || change->uploads.err)
        return 0;
    uint64_t id = tree_upload(change->fs, &change->uploads, change->inode, level, index, data);
    array_add(&change->created, SLICE_OF(id));
    return id;
}

static err_t rewrite_ids(struct tree_change *change, struct array *ids, uint32_t level, uint64_t first,
                         struct slice *leaves);

static err_t rewrite_node(struct tree_change *change, uint64_t *id, uint32_t level, uint64_t index,
                          struct slice *leaves)
{
    struct buffer *old = NULL;
    struct array ids = {0};
    if (*id)
        TRY(chunk_read(change->fs, *id, &old));
    array_add(&ids, chunk_data(old));
    buffer_drop(old);
    err_t err = rewrite_ids(change, &ids, level - 1, index * TREE_FANOUT, leaves);
    supersede(change, *id, level, index, true);
    if (!err)
        *id = tree_change_upload(change, level, index, array_slice(&ids));
    array_free(&ids);
    return err;
}

/* `ids` names the chunks of `level` from index `first` on. Consumes the leaves that lie below them. */
static err_t rewrite_ids(struct tree_change *change, struct array *ids, uint32_t level, uint64_t first,
                         struct slice *leaves)
{
    size_t used = 0;
    array_grow(ids, TREE_FANOUT * sizeof(uint64_t));
    for (uint64_t i = 0, *id = ids->at; i < TREE_FANOUT; i++, id++) {
        uint64_t start = (first + i) << TREE_BITS * level, end = (first + i + 1) << TREE_BITS * level;
        const struct tree_leaf *leaf = leaves->at;
        bool has_leaf = leaves->bytes && leaf->index < end;
        if (start >= change->cut) {
            supersede(change, *id, level, first + i, false);
            *id = 0;
        } else if (level > 0 && (has_leaf || (*id && end > change->cut))) {
            TRY(rewrite_node(change, id, level, first + i, leaves));
        } else if (has_leaf) {
            bool keeps_base = leaf->chunk & CHUNK_DELTA;
            if (!keeps_base || *id & CHUNK_DELTA)
                supersede(change, keeps_base ? chunk_id(*id) : *id, 0, first + i, true);
            change->inode->fields.chunks += !*id;
            if (!leaf->chunk)
                change->inode->fields.chunks--;
            *id = leaf->chunk;
            *leaves = slice_from(*leaves, sizeof *leaf);
        }
        if (*id)
            used = i + 1;
    }
    ids->bytes = used * sizeof(uint64_t);
    return E_OK;
}

static err_t add_level(struct tree_change *change)
{
    uint64_t id = tree_change_upload(change, ++change->inode->fields.level, 0, array_slice(&change->roots));
    change->roots.bytes = 0;
    if (id)
        array_add(&change->roots, SLICE_OF(id));
    return uploads_wait(change->fs, &change->uploads);
}

err_t tree_change_apply(struct tree_change *change)
{
    struct inode *inode = change->inode;
    struct slice leaves = array_slice(&change->leaves);
    change->may_be_kept = inode->fields.level > 0;
    array_add(&change->roots, inode->roots);
    EACH (const struct tree_leaf, leaf, leaves) {
        while (leaf->index >> TREE_BITS * inode->fields.level >= TREE_ROOTS)
            TRY(add_level(change));
    }
    TRY(rewrite_ids(change, &change->roots, inode->fields.level, 0, &leaves));
    ASSERT(!leaves.bytes);
    inode->roots = array_slice(&change->roots);
    inode->fields.chunks = smaller(inode->fields.chunks, change->cut);
    if (!inode->roots.bytes)
        inode->fields.chunks = inode->fields.level = 0;
    return uploads_wait(change->fs, &change->uploads);
}

void tree_change_end(struct tree_change *change, err_t outcome, const struct value *written)
{
    uploads_wait(change->fs, &change->uploads);
    EACH (const struct superseded, chunk, change->obsolete) {
        if (!outcome)
            reaper_add_superseded(change->fs, written, *chunk, change->may_be_kept);
    }
    EACH (const uint64_t, id, change->created) {
        if (outcome == E_CONFLICT)
            reaper_add(change->fs, (struct garbage){GARBAGE_CHUNKS, *id, 0});
    }
    array_free(&change->leaves);
    array_free(&change->created);
    array_free(&change->obsolete);
    array_free(&change->roots);
}
