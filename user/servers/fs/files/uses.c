#include "files/uses.h"
#include "quorum/broadcast.h"

struct use {
    uint64_t opener, task;
};

static struct use *use_of(const struct file *file, uint64_t opener)
{
    EACH (struct use, use, file->uses) {
        if (use->opener == opener)
            return use;
    }
    return NULL;
}

void uses_add(struct file *file, uint64_t opener, uint64_t task)
{
    const struct use use = {opener, task};
    if (!use_of(file, opener))
        array_add(&file->uses, SLICE_OF(use));
}

void uses_remove(struct file *file, uint64_t opener)
{
    struct use *use = use_of(file, opener);
    if (!use)
        return;
    file->uses.bytes -= sizeof *use;
    *use = ((const struct use *)file->uses.at)[file->uses.bytes / sizeof *use];
}

static bool is_used_by_others(const struct file *file, uint64_t task)
{
    EACH (const struct use, use, file->uses) {
        if (use->task != task)
            return true;
    }
    return false;
}

struct buffer *uses_answer(struct fs *fs, const struct rpc_header *request, struct slice inodes)
{
    struct array found = {0};
    EACH (const struct packed_id, inode, inodes) {
        struct file *file = file_find(fs, inode->id);
        if (!file)
            continue;
        if (request->epoch == QUERY_OPEN || is_used_by_others(file, request->object))
            array_add(&found, SLICE_OF(*inode));
        else if (request->epoch == QUERY_USED_OR_RETIRE)
            file->retirements++;
    }
    struct buffer *reply = buffer_join(array_slice(&found), NO_BYTES);
    array_free(&found);
    return reply;
}

err_t uses_find(struct fs *fs, enum open_query query, uint64_t task, struct slice inodes, uint64_t *used)
{
    struct array found = {0};
    struct node_set silent;
    const struct rpc_header header = {.op = RPC_IS_OPEN, .epoch = query, .object = task};
    const bool is_complete = broadcast_ask(fs, header, inodes, &found, &silent) == E_OK && node_set_is_empty(&silent);
    *used = 0;
    (void)slice_get(array_slice(&found), used, sizeof *used);
    array_free(&found);
    return is_complete || *used ? E_OK : E_IO;
}
