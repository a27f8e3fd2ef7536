/* This file decides which registers and chunks are garbage, such as those that a crashed writer left behind.
 *
 * Every object names what should refer to it, so each can be checked by itself. An inode names its *links*, which
 * are directory entries. A *shard*, which is a part of a directory, names its parent. A chunk names its *owner*,
 * which is an inode, and the *generation* that the inode had when the chunk was written. The *referrers* are the
 * states of the owner that exist now or in a snapshot.
 *
 * 1. An object without a reference may belong to a write in flight. The collector therefore first changes the
 *    register in which that write would commit, so that the write conflicts. It never relies on the age of an
 *    object.
 * 2. For a link or a shard, that register is the shard that lacks the reference. For a chunk, it is the owner, whose
 *    generation the collector raises. It does not raise it while a node with a lease has the file open.
 * 3. A chunk is garbage only if no referrer refers to it, and its owner is gone or has a later generation.
 * 4. If the owner still exists, private mappings of its older states must first give up its chunks
 * (mappings/kept_states.h).
 * 5. An object stays if its check fails with an error. */
#include "files/history/referrers.h"
#include "files/history/versions.h"
#include "files/names/directory.h"
#include "heal/heal.h"
#include "mappings/kept_states.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "store/drives.h"

struct reference {
    uint64_t id;
    uint64_t parent;         /* of a shard */
    const struct link *link; /* of an inode */
};

/* E_NO_ENTRY: the reference does not exist and can no longer be made. */
static err_t check_reference(struct view *view, void *context)
{
    const struct reference *r = context;
    struct slot slot;
    if (r->link) {
        TRY(directory_find_link(view, r->link, &slot));
        if (slot.entry)
            return E_OK;
    } else {
        TRY(view_get_named(view, r->parent, &slot.shard));
        if (r->id - slot.shard->fields.children < SHARD_FANOUT)
            return E_OK;
    }
    view_mark_changed(slot.shard);
    TRY(view_commit(view));
    return E_NO_ENTRY;
}

static err_t collect_unless_referenced(struct fs *fs, struct reference reference, struct garbage garbage)
{
    err_t err = view_run(fs, check_reference, &reference);
    if (err != E_NO_ENTRY)
        return err;
    reaper_add(fs, garbage);
    reaper_throttle(fs);
    fs->drives[0].sweep.progress.collected++;
    return E_OK;
}

err_t collect_register(struct fs *fs, struct value *value)
{
    struct inode inode;
    uint64_t id = value->id;
    if (id <= RENAME_REGISTER)
        return E_OK;
    if (!value->payload.bytes) {
        register_forget(fs, id);
        return E_OK;
    }
    if (record_type(value) == RECORD_TRANSACTION)
        return transaction_recover(fs, id);
    if (record_type(value) == RECORD_INTENT) {
        err_t err = inode_read(fs, id, &inode);
        value_drop(inode.value);
        return err;
    }
    TRY(inode_decode(value, &inode));
    if (record_type(value) == RECORD_SHARD)
        return collect_unless_referenced(fs, (struct reference){id, inode.fields.parent, NULL},
                                         (struct garbage){GARBAGE_REGISTER, id, 0});
    if (!inode.links.bytes)
        reaper_add(fs, (struct garbage){GARBAGE_LINK, id, 0});
    EACH (const struct link, link, inode.links) {
        TRY(collect_unless_referenced(fs, (struct reference){id, 0, link},
                                      (struct garbage){GARBAGE_LINK, id, link->id}));
    }
    return E_OK;
}

/* Makes all uncommitted chunks of the inode uncommittable. E_BUSY if a node with a lease has it open. */
static err_t start_generation(struct fs *fs, struct owner *owner, struct inode *inode)
{
    struct array open = {0};
    struct value *written;
    find_open_inodes(fs, SLICE_OF(inode->value->id), &open);
    bool is_open = open.bytes > 0;
    array_free(&open);
    inode->fields.generation++;
    if (is_open)
        return E_BUSY;
    TRY(inode_swap(fs, inode, UNSEEN, &written));
    value_drop(owner->value);
    owner->value = written;
    return inode_decode(written, inode);
}

void owner_free(struct owner *owner)
{
    value_drop(owner->value);
    owner->value = NULL;
    owner->has_no_kept_states = false;
    referrers_free(&owner->referrers);
}

static err_t read_owner(struct fs *fs, uint64_t id, struct owner *owner)
{
    struct value *value;
    owner_free(owner);
    TRY(record_read(fs, id, &value));
    owner->value = value;
    const err_t err = referrers_add_all(fs, value, &owner->referrers);
    if (err)
        owner_free(owner);
    return err;
}

static err_t judge_chunk(struct fs *fs, const struct chunk_header *chunk, struct owner *owner, bool *is_garbage)
{
    const uint32_t snapshot_epochs = fs->roster->snapshots.epochs;
    struct inode inode;
    bool is_held;
    *is_garbage = false;
    if (chunk_is_version(chunk)) /* it goes after its chunks, in snapshots/space.c */
        return version_keeper(fs->roster, version_of_chunk(chunk)) ? E_OK : E_BUSY;
    if (!owner->value || owner->value->id != chunk->inode)
        TRY(read_owner(fs, chunk->inode, owner));
    ASSERT(owner->value->id == chunk->inode);
    const err_t err = referrers_have(fs, &owner->referrers, chunk, &is_held);
    if (err || is_held) /* a referrer's snapshot may just have gone, and a missing chunk is then no damage */
        return snapshot_epochs == fs->roster->snapshots.epochs ? err : E_BUSY;
    if (inode_decode(owner->value, &inode) == E_GONE) {
        *is_garbage = true;
        return E_OK;
    }
    if (chunk->generation == inode.fields.generation)
        TRY(start_generation(fs, owner, &inode));
    if (!owner->has_no_kept_states)
        TRY(kept_states_recall_before(fs, owner->value));
    owner->has_no_kept_states = true;
    *is_garbage = chunk->generation < inode.fields.generation;
    return E_OK;
}

err_t collect_chunk(struct fs *fs, const struct chunk_header *chunk, struct owner *owner, bool *is_garbage)
{
    TRY(judge_chunk(fs, chunk, owner, is_garbage));
    if (!*is_garbage || !fs_is_restored_id(fs, chunk->inode))
        return E_OK;
    owner_free(owner); /* a repeated restore may have created the inode again since it was read */
    return judge_chunk(fs, chunk, owner, is_garbage);
}
