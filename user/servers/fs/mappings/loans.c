#include "mappings/loans.h"
#include "files/contents/patch.h"
#include "quorum/broadcast.h"

static void take_state(struct loan *loan)
{
    value_hold(loan->file->inode.value);
    value_drop(loan->state.inode.value);
    loan->state.inode = loan->file->inode;
}

err_t loan_begin(struct file *file, struct loan *loan)
{
    struct fs *fs = file->fs;
    ASSERT(file->mutex.held);
    if (!fs_has_level(fs, LEVEL_KEPT_STATES))
        return E_NOT_SUPPORTED;
    file_commit(file);
    *loan = (struct loan){.next = fs->files.loans, .file = file, .state.fs = fs};
    fs->files.loans = loan;
    file->refs++;
    take_state(loan);
    err_t err = file_refresh(file);
    take_state(loan);
    if (err == E_NO_ENTRY || (!err && !file->inode.fields.level))
        err = E_NOT_SUPPORTED;
    if (err)
        loan_free(loan);
    return err;
}

static bool is_detached(const struct loan *loan, uint64_t block)
{
    return block / 8 < loan->detached.bytes && ((const uint8_t *)loan->detached.at)[block / 8] >> block % 8 & 1;
}

/* The loan may move to another state during the read. */
err_t loan_read(struct loan *loan, uint64_t offset, void *to, size_t bytes)
{
    TRY(blocks_read(&loan->state, offset, to, bytes));
    for (uint64_t block = offset / CHUNK_BYTES; block * CHUNK_BYTES < offset + bytes; block++)
        if (is_detached(loan, block))
            return E_GONE;
    blocks_read_ahead(&loan->state, offset, bytes);
    return E_OK;
}

bool loan_is_recalled(const struct loan *loan)
{
    return loan->file && loan->state.inode.value->history.version < loan->recalled_below;
}

static err_t detach(struct loan *loan, const struct loan_holder *holder, uint64_t block)
{
    if (block * CHUNK_BYTES < holder->low || block * CHUNK_BYTES >= holder->high || is_detached(loan, block))
        return E_OK;
    TRY(holder->save(holder->context, block * CHUNK_BYTES));
    ((uint8_t *)loan->detached.at)[block / 8] |= (uint8_t)(1u << block % 8);
    return E_OK;
}

static err_t detach_patched(struct loan *loan, const struct loan_holder *holder, struct slice patches)
{
    struct slice data;
    for (uint64_t offset; patches_next(&patches, &offset, &data);)
        TRY(detach(loan, holder, offset / CHUNK_BYTES));
    return E_OK;
}

/* Below one chunk of the manifest. */
static err_t detach_replaced(struct loan *loan, const struct loan_holder *holder, const struct inode *newer,
                             uint32_t level, uint64_t index)
{
    uint64_t old_id, new_id;
    TRY(tree_find(loan->state.fs, &loan->state.inode, level, index, &old_id));
    TRY(tree_find(loan->state.fs, newer, level, index, &new_id));
    if (old_id == new_id)
        return E_OK;
    if (!level)
        return detach(loan, holder, index);
    for (uint64_t i = 0; i < TREE_FANOUT; i++)
        TRY(detach_replaced(loan, holder, newer, level - 1, index * TREE_FANOUT + i));
    return E_OK;
}

static err_t detach_changed(struct loan *loan, const struct loan_holder *holder, const struct inode *newer)
{
    const uint64_t span = (uint64_t)TREE_FANOUT * CHUNK_BYTES;
    for (uint64_t index = holder->low / span; index * span < holder->high; index++)
        TRY(detach_replaced(loan, holder, newer, 1, index));
    TRY(detach_patched(loan, holder, loan->state.inode.patches));
    TRY(detach_patched(loan, holder, newer->patches));
    if (slices_equal(loan->state.inode.data, newer->data))
        return E_OK;
    return detach(loan, holder, 0);
}

static err_t move_to_newest(struct loan *loan, const struct loan_holder *holder)
{
    struct loan newer;
    mutex_lock(&loan->file->mutex);
    err_t err = loan_begin(loan->file, &newer);
    mutex_unlock(&loan->file->mutex);
    TRY(err);
    err = detach_changed(loan, holder, &newer.state.inode);
    if (!err) {
        const struct inode older = loan->state.inode;
        loan->state.inode = newer.state.inode;
        newer.state.inode = older;
    }
    loan_free(&newer);
    return err;
}

err_t loan_yield(struct loan *loan, const struct loan_holder *holder)
{
    array_grow(&loan->detached, holder->high / CHUNK_BYTES / 8 + 1);
    err_t err = E_NOT_SUPPORTED;
    if (!holder->saves_all)
        err = move_to_newest(loan, holder);
    if (err != E_NOT_SUPPORTED)
        return err;
    for (uint64_t at = holder->low; at < holder->high; at += CHUNK_BYTES)
        TRY(detach(loan, holder, at / CHUNK_BYTES));
    loan_end(loan);
    return E_OK;
}

void loan_end(struct loan *loan)
{
    if (!loan->file)
        return;
    struct loan **link = &loan->state.fs->files.loans;
    while (*link != loan)
        link = &(*link)->next;
    *link = loan->next;
    file_put(loan->file);
    loan->file = NULL;
}

void loan_free(struct loan *loan)
{
    loan_end(loan);
    value_drop(loan->state.inode.value);
    array_free(&loan->detached);
}

/* The inode's payload follows, and then the bits of the detached blocks. */
struct saved_loan {
    uint64_t inode, version, payload_bytes;
    uint32_t snapshot, has_ended;
};

void loan_save(const struct loan *loan, struct array *saved)
{
    const struct value *v = loan->state.inode.value;
    const struct saved_loan head = {v->id, v->history.version, v->payload.bytes, v->snapshot, !loan->file};
    array_add(saved, SLICE_OF(head));
    array_add(saved, v->payload);
    array_add(saved, array_slice(&loan->detached));
}

/* It has version 0, so an open file replaces it with any value that was read. */
static struct inode saved_inode(const struct saved_loan *head, struct slice rest)
{
    struct inode inode;
    struct value *value = value_of_bytes((struct slice){rest.at, head->payload_bytes});
    value->id = head->inode;
    value->snapshot = head->snapshot;
    const err_t err = inode_decode(value, &inode);
    ASSERT(!err);
    return inode;
}

void loan_resume(struct fs *fs, struct slice saved, struct loan *loan)
{
    struct saved_loan head;
    const struct slice rest = slice_from(saved, sizeof head);
    const bool has_head = slice_get(saved, &head, sizeof head);
    ASSERT(has_head && head.payload_bytes <= rest.bytes);
    *loan = (struct loan){.state = {.fs = fs, .inode = saved_inode(&head, rest)}};
    loan->state.inode.value->history.version = head.version;
    array_add(&loan->detached, slice_from(rest, head.payload_bytes));
    if (head.has_ended)
        return;
    const struct inode stale = saved_inode(&head, rest);
    loan->file = file_acquire(fs, &stale);
    value_drop(stale.value);
    loan->next = fs->files.loans;
    fs->files.loans = loan;
}

err_t loans_broadcast(struct fs *fs, enum rpc_op op, struct slice items, struct array *found)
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
    EACH (struct peer, peer, fs->rpc.peers) {
        if (!node_set_has(&silent, node++))
            peer->awaited_until = 0;
    }
    return is_awaited && fs_has_level(fs, LEVEL_KEPT_STATES) ? E_AGAIN : E_OK;
}

void loans_recall(struct fs *fs, struct slice recalls, struct array *lent)
{
    if (!recalls.bytes || !fs_has_level(fs, LEVEL_KEPT_STATES))
        return;
    if (loans_broadcast(fs, RPC_RECALL_LOANS, recalls, lent) != E_OK)
        array_add(lent, recalls);
}

bool loans_keep(struct slice lent, struct loan_recall recall)
{
    EACH (const struct loan_recall, kept, lent) {
        if (kept->inode == recall.inode && kept->below_version <= recall.below_version)
            return true;
    }
    return false;
}

err_t loans_recall_before(struct fs *fs, const struct value *now)
{
    const struct loan_recall recall = {now->id, now->history.version};
    struct array lent = {0};
    loans_recall(fs, SLICE_OF(recall), &lent);
    const bool is_lent = lent.bytes > 0;
    array_free(&lent);
    return is_lent ? E_BUSY : E_OK;
}

struct buffer *loans_answer(struct fs *fs, struct slice recalls)
{
    struct array lent = {0};
    EACH (const struct loan_recall, recall, recalls) {
        bool is_lent = false;
        for (struct loan *loan = fs->files.loans; loan; loan = loan->next) {
            if (loan->file->id != recall->inode)
                continue;
            loan->recalled_below = larger(loan->recalled_below, recall->below_version);
            is_lent |= loan->state.inode.value->history.version < recall->below_version;
        }
        if (is_lent)
            array_add(&lent, SLICE_OF(*recall));
    }
    struct buffer *reply = buffer_join(array_slice(&lent), NO_BYTES);
    array_free(&lent);
    return reply;
}
