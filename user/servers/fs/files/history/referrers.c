#include "files/history/referrers.h"
#include "files/history/versions.h"
#include "store/chunks.h"

struct walk {
    struct fs *fs;
    const struct array *referrers;
    const struct inode *measured; /* NULL: it deletes */
    uint64_t bytes;
};

/* Takes the value. */
static err_t add_value(struct value *value, struct array *referrers)
{
    struct inode inode;
    const err_t err = inode_decode(value, &inode);
    if (err)
        value_drop(value);
    else
        array_add(referrers, SLICE_OF(inode));
    return err == E_GONE ? E_OK : err;
}

static err_t add_version(struct fs *fs, const struct version *version, struct array *referrers)
{
    struct value *value;
    const err_t err = version_read(fs, version->chunk, &value);
    if (err)
        return version_keeper(fs->roster, *version) ? err : E_IO; /* it is not damaged, but was just released */
    return add_value(value, referrers);
}

err_t referrers_add_all(struct fs *fs, struct value *now, struct array *referrers)
{
    TRY(add_value(value_hold(now), referrers));
    EACH (const struct version, version, now->versions) {
        if (version_keeper(fs->roster, *version))
            TRY(add_version(fs, version, referrers));
    }
    return E_OK;
}

err_t referrers_add_around(struct fs *fs, uint64_t inode, uint32_t birth_epoch, uint32_t which, struct array *referrers)
{
    const struct version *earlier = NULL, *later = NULL;
    struct value *now;
    TRY(record_read(fs, inode, &now));
    EACH (const struct version, version, now->versions) {
        if (later || !version_keeper(fs->roster, *version))
            continue;
        if (version->until <= birth_epoch)
            earlier = version;
        else
            later = version;
    }
    err_t err = E_OK;
    if (which & LATER) {
        if (later)
            err = add_version(fs, later, referrers);
        else
            err = add_value(value_hold(now), referrers);
    }
    if (!err && earlier && which & EARLIER)
        err = add_version(fs, earlier, referrers);
    value_drop(now);
    return err;
}

err_t referrers_add_at(struct fs *fs, uint64_t inode, uint32_t snapshot, struct array *referrers)
{
    struct value *now;
    err_t err = E_OK;
    TRY(record_read(fs, inode, &now));
    EACH (const struct version, version, now->versions) {
        if (version->from < snapshot && snapshot <= version->until)
            err = add_version(fs, version, referrers);
    }
    value_drop(now);
    return err;
}

void referrers_free(struct array *referrers)
{
    EACH (const struct inode, referrer, *referrers) {
        value_drop(referrer->value);
    }
    array_free(referrers);
}

err_t referrers_have(struct fs *fs, const struct array *referrers, const struct chunk_header *chunk, bool *is_held)
{
    *is_held = true;
    EACH (const struct inode, referrer, *referrers) {
        uint64_t referenced, base;
        TRY(tree_find(fs, referrer, chunk->level, chunk->index, &referenced));
        if (chunk_id(referenced) == chunk->id)
            return E_OK;
        TRY(chunk_base(fs, referenced, &base));
        if (base == chunk->id)
            return E_OK;
    }
    *is_held = false;
    return E_OK;
}

struct subtrees subtrees_of(const struct inode *inode)
{
    return (struct subtrees){.ids = inode->roots, .level = inode->fields.level};
}

static err_t walk_trees(struct walk *w, struct subtrees trees);

/* A delta's base counts as the chunk below it. If the chunk is gone, somebody has dealt with those. */
static err_t walk_below(struct walk *w, const struct chunk_header *at)
{
    struct buffer *chunk;
    err_t err = chunk_fetch_garbage(w->fs, at->id, &chunk);
    if (err)
        return err == E_IO ? err : E_OK;
    const uint64_t base = delta_base(chunk);
    w->bytes += chunk->bytes;
    if (at->level)
        err = walk_trees(w, (struct subtrees){chunk_data(chunk), at->level - 1u, at->index * TREE_FANOUT, false});
    else
        err = walk_trees(w, (struct subtrees){SLICE_OF(base), 0, at->index, true});
    buffer_drop(chunk);
    return err;
}

static err_t walk_trees(struct walk *w, struct subtrees trees)
{
    struct array unheld = {0};
    err_t err = E_OK;
    EACH (const struct packed_id, reference, trees.ids) {
        const struct chunk_header at = {
            .level = (uint8_t)trees.level, .id = chunk_id(reference->id), .index = trees.index++};
        bool is_held = true;
        if (!err && at.id)
            err = referrers_have(w->fs, w->referrers, &at, &is_held);
        if (is_held)
            continue;
        if (reference->id & CHUNK_DELTA || (at.level && !trees.is_shallow))
            err = walk_below(w, &at);
        else if (w->measured)
            w->bytes += smaller(w->measured->fields.bytes - at.index * CHUNK_BYTES, CHUNK_BYTES);
        if (!err)
            array_add(&unheld, SLICE_OF(at.id));
    }
    if (!w->measured)
        chunks_delete(w->fs, array_slice(&unheld));
    array_free(&unheld);
    return err;
}

err_t referrers_delete_rest(struct fs *fs, const struct array *referrers, struct subtrees trees)
{
    return walk_trees(&(struct walk){.fs = fs, .referrers = referrers}, trees);
}

err_t referrers_measure_rest(struct fs *fs, const struct array *referrers, const struct inode *inode, uint64_t *bytes)
{
    struct walk w = {fs, referrers, inode, 0};
    TRY(walk_trees(&w, subtrees_of(inode)));
    *bytes += w.bytes;
    return E_OK;
}

void referrers_delete_contents(struct fs *fs, const struct inode *inode, const struct value *written)
{
    ASSERT(!written->payload.bytes);
    struct array referrers = {0};
    if (!inode->roots.bytes)
        return;
    if (!written->versions.bytes ||
        referrers_add_around(fs, written->id, written->birth_epoch, EARLIER, &referrers) == E_OK)
        (void)referrers_delete_rest(fs, &referrers, subtrees_of(inode));
    referrers_free(&referrers);
}
