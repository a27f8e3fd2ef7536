#include "mappings/kept_states.h"
#include "files/contents/patch.h"
#include "quorum/broadcast.h"
#include "quorum/lease.h"

static void take_state(struct kept_state *kept)
{
    value_hold(kept->file->inode.value);
    value_drop(kept->state.inode.value);
    kept->state.inode = kept->file->inode;
}

err_t kept_state_begin(struct file *file, struct kept_state *kept)
{
    struct fs *fs = file->fs;
    ASSERT(file->mutex.held);
    file_commit(file);
    *kept = (struct kept_state){.next = fs->kept_states, .file = file, .state.fs = fs};
    fs->kept_states = kept;
    file->refs++;
    take_state(kept);
    err_t err = file_refresh(file);
    take_state(kept);
    if (err == E_NO_ENTRY || (!err && !file->inode.fields.level))
        err = E_NOT_SUPPORTED;
    if (err)
        kept_state_free(kept);
    return err;
}

static bool is_detached(const struct kept_state *kept, uint64_t block)
{
    return block / 8 < kept->detached.bytes && ((const uint8_t *)kept->detached.at)[block / 8] >> block % 8 & 1;
}

/* The kept state may move to another state during the read. */
err_t kept_state_read(struct kept_state *kept, uint64_t offset, void *to, size_t bytes)
{
    TRY(blocks_read(&kept->state, offset, to, bytes));
    for (uint64_t block = offset / CHUNK_BYTES; block * CHUNK_BYTES < offset + bytes; block++)
        if (is_detached(kept, block))
            return E_GONE;
    blocks_read_ahead(&kept->state, offset, bytes);
    return E_OK;
}

bool kept_state_is_recalled(const struct kept_state *kept)
{
    return kept->file && kept->state.inode.value->history.version < kept->recalled_below;
}

static err_t detach(struct kept_state *kept, const struct kept_state_holder *holder, uint64_t block)
{
    if (block * CHUNK_BYTES < holder->low || block * CHUNK_BYTES >= holder->high || is_detached(kept, block))
        return E_OK;
    TRY(holder->save(holder->context, block * CHUNK_BYTES));
    ((uint8_t *)kept->detached.at)[block / 8] |= (uint8_t)(1u << block % 8);
    return E_OK;
}

static err_t detach_patched(struct kept_state *kept, const struct kept_state_holder *holder, struct slice patches)
{
    struct slice data;
    for (uint64_t offset; patches_next(&patches, &offset, &data);)
        TRY(detach(kept, holder, offset / CHUNK_BYTES));
    return E_OK;
}

/* Below one chunk of the manifest. */
static err_t detach_replaced(struct kept_state *kept, const struct kept_state_holder *holder, const struct inode *newer,
                             uint32_t level, uint64_t index)
{
    uint64_t old_id, new_id;
    TRY(tree_find(kept->state.fs, &kept->state.inode, level, index, &old_id));
    TRY(tree_find(kept->state.fs, newer, level, index, &new_id));
    if (old_id == new_id)
        return E_OK;
    if (!level)
        return detach(kept, holder, index);
    for (uint64_t i = 0; i < TREE_FANOUT; i++)
        TRY(detach_replaced(kept, holder, newer, level - 1, index * TREE_FANOUT + i));
    return E_OK;
}

static err_t detach_changed(struct kept_state *kept, const struct kept_state_holder *holder, const struct inode *newer)
{
    const uint64_t span = (uint64_t)TREE_FANOUT * CHUNK_BYTES;
    for (uint64_t index = holder->low / span; index * span < holder->high; index++)
        TRY(detach_replaced(kept, holder, newer, 1, index));
    TRY(detach_patched(kept, holder, kept->state.inode.patches));
    TRY(detach_patched(kept, holder, newer->patches));
    if (slices_equal(kept->state.inode.data, newer->data))
        return E_OK;
    return detach(kept, holder, 0);
}

static err_t move_to_newest(struct kept_state *kept, const struct kept_state_holder *holder)
{
    struct kept_state newer;
    mutex_lock(&kept->file->mutex);
    err_t err = kept_state_begin(kept->file, &newer);
    mutex_unlock(&kept->file->mutex);
    TRY(err);
    err = detach_changed(kept, holder, &newer.state.inode);
    if (!err) {
        const struct inode older = kept->state.inode;
        kept->state.inode = newer.state.inode;
        newer.state.inode = older;
    }
    kept_state_free(&newer);
    return err;
}

err_t kept_state_yield(struct kept_state *kept, const struct kept_state_holder *holder)
{
    array_grow(&kept->detached, holder->high / CHUNK_BYTES / 8 + 1);
    err_t err = E_NOT_SUPPORTED;
    if (!holder->saves_all)
        err = move_to_newest(kept, holder);
    if (err != E_NOT_SUPPORTED)
        return err;
    for (uint64_t at = holder->low; at < holder->high; at += CHUNK_BYTES)
        TRY(detach(kept, holder, at / CHUNK_BYTES));
    kept_state_end(kept);
    return E_OK;
}

void kept_state_end(struct kept_state *kept)
{
    if (!kept->file)
        return;
    struct kept_state **link = &kept->state.fs->kept_states;
    while (*link != kept)
        link = &(*link)->next;
    *link = kept->next;
    file_put(kept->file);
    kept->file = NULL;
}

void kept_state_free(struct kept_state *kept)
{
    kept_state_end(kept);
    value_drop(kept->state.inode.value);
    array_free(&kept->detached);
}

/* The inode's payload follows, and then the bits of the detached blocks. */
struct saved_kept_state {
    uint64_t inode, version, payload_bytes;
    uint32_t snapshot, has_ended;
};

void kept_state_save(const struct kept_state *kept, struct array *saved)
{
    const struct value *v = kept->state.inode.value;
    const struct saved_kept_state head = {v->id, v->history.version, v->payload.bytes, v->snapshot, !kept->file};
    array_add(saved, SLICE_OF(head));
    array_add(saved, v->payload);
    array_add(saved, array_slice(&kept->detached));
}

/* It has version 0, so an open file replaces it with any value that was read. */
static struct inode saved_inode(const struct saved_kept_state *head, struct slice rest)
{
    struct inode inode;
    struct value *value = value_of_bytes((struct slice){rest.at, head->payload_bytes});
    value->id = head->inode;
    value->snapshot = head->snapshot;
    const err_t err = inode_decode(value, &inode);
    ASSERT(!err);
    return inode;
}

void kept_state_resume(struct fs *fs, struct slice saved, struct kept_state *kept)
{
    struct saved_kept_state head;
    const struct slice rest = slice_from(saved, sizeof head);
    const bool has_head = slice_get(saved, &head, sizeof head);
    ASSERT(has_head && head.payload_bytes <= rest.bytes);
    *kept = (struct kept_state){.state = {.fs = fs, .inode = saved_inode(&head, rest)}};
    kept->state.inode.value->history.version = head.version;
    array_add(&kept->detached, slice_from(rest, head.payload_bytes));
    if (head.has_ended)
        return;
    const struct inode stale = saved_inode(&head, rest);
    kept->file = file_acquire(fs, &stale);
    value_drop(stale.value);
    kept->next = fs->kept_states;
    fs->kept_states = kept;
}

err_t kept_states_broadcast(struct fs *fs, enum rpc_op op, struct slice items, struct array *found)
{
    struct node_set silent;
    bool is_awaited = false;
    uint32_t node = 0;
    TRY(broadcast_ask(fs, (struct rpc_header){.op = (uint8_t)op}, items, found, &silent));
    EACH_NODE_OF (missing, &silent) {
        struct peer *peer = fs_peer(fs, missing);
        if (!peer->awaited_until)
            peer->awaited_until = host_now() + RESTART_PATIENCE;
        is_awaited |= host_now() < peer->awaited_until;
    }
    EACH (struct peer, peer, fs->rpc->peers) {
        if (!node_set_has(&silent, node++))
            peer->awaited_until = 0;
    }
    if (is_awaited)
        return E_AGAIN;
    TRY(lease_keep_holders(fs, &silent));
    return node_set_is_empty(&silent) ? E_OK : E_AGAIN;
}

void kept_states_recall(struct fs *fs, struct slice recalls, struct array *staying)
{
    if (!recalls.bytes)
        return;
    if (kept_states_broadcast(fs, RPC_RECALL_KEPT_STATES, recalls, staying) != E_OK)
        array_add(staying, recalls);
}

bool kept_states_keep(struct slice staying, struct kept_state_recall recall)
{
    EACH (const struct kept_state_recall, other, staying) {
        if (other->inode == recall.inode && other->below_version <= recall.below_version)
            return true;
    }
    return false;
}

err_t kept_states_recall_before(struct fs *fs, const struct value *now)
{
    const struct kept_state_recall recall = {now->id, now->history.version};
    struct array staying = {0};
    kept_states_recall(fs, SLICE_OF(recall), &staying);
    const bool is_kept = staying.bytes > 0;
    array_free(&staying);
    return is_kept ? E_BUSY : E_OK;
}

struct buffer *kept_states_answer(struct fs *fs, struct slice recalls)
{
    struct array staying = {0};
    EACH (const struct kept_state_recall, recall, recalls) {
        bool is_kept = false;
        for (struct kept_state *kept = fs->kept_states; kept; kept = kept->next) {
            if (kept->file->id != recall->inode)
                continue;
            kept->recalled_below = larger(kept->recalled_below, recall->below_version);
            is_kept |= kept->state.inode.value->history.version < recall->below_version;
        }
        if (is_kept)
            array_add(&staying, SLICE_OF(*recall));
    }
    struct buffer *reply = buffer_join(array_slice(&staying), NO_BYTES);
    array_free(&staying);
    return reply;
}
