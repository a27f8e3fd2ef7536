#include "files/loans.h"

#define LEVEL_LOANS LEVEL_READ_LEASES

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
    if (!fs_has_level(fs, LEVEL_LOANS))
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

err_t loan_read(struct loan *loan, uint64_t offset, void *to, size_t bytes)
{
    ASSERT(offset + bytes <= loan->state.inode.fields.bytes);
    TRY(blocks_read(&loan->state, offset, to, bytes));
    blocks_read_ahead(&loan->state, offset, bytes);
    return E_OK;
}

bool loan_is_recalled(const struct loan *loan)
{
    return loan->file && loan->state.inode.value->history.version < loan->recalled_below;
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
}

void loans_recall(struct fs *fs, struct slice recalls, struct array *lent)
{
    if (!recalls.bytes || !fs_has_level(fs, LEVEL_LOANS))
        return;
    struct array calls = {0};
    struct buffer *body = buffer_join(recalls, NO_BYTES);
    bool is_complete = rpc_broadcast(fs, (struct rpc_header){.op = RPC_RECALL_LOANS}, body, &calls) == E_OK;
    EACH (const struct call, call, calls) {
        array_add(lent, buffer_slice(call->reply));
    }
    EACH (const struct loan_recall, recall, recalls) {
        if (!is_complete)
            array_add(lent, SLICE_OF(recall->inode));
    }
    rpc_broadcast_end(fs, &calls);
    buffer_drop(body);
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
            loan->recalled_below = max64(loan->recalled_below, recall->below_version);
            is_lent |= loan->state.inode.value->history.version < recall->below_version;
        }
        if (is_lent)
            array_add(&lent, SLICE_OF(recall->inode));
    }
    struct buffer *reply = buffer_join(array_slice(&lent), NO_BYTES);
    array_free(&lent);
    return reply;
}
