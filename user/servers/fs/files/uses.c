#include "files/uses.h"
#include "files/accounts/removals.h"
#include "files/lending/lending.h"
#include "quorum/broadcast.h"

struct use {
    uint64_t opener, task;
    uint32_t user;
};

static struct use *use_of(const struct file *file, uint64_t opener)
{
    EACH (struct use, use, file->uses) {
        if (use->opener == opener)
            return use;
    }
    return NULL;
}

void uses_add(struct file *file, uint64_t opener, uint32_t user, uint64_t task)
{
    const struct use use = {opener, task, user};
    if (!use_of(file, opener))
        array_add(&file->uses, SLICE_OF(use));
    lending_withdraw(file->fs, file->id);
}

bool uses_is_by(const struct file *file, uint64_t opener, uint32_t user)
{
    const struct use *use = use_of(file, opener);
    return !use || use->user == user;
}

void uses_remove(struct file *file, uint64_t opener)
{
    struct use *use = use_of(file, opener);
    if (!use)
        return;
    file->uses.bytes -= sizeof *use;
    *use = ((const struct use *)file->uses.at)[file->uses.bytes / sizeof *use];
}

void opening_begin(struct fs *fs, struct opening *opening)
{
    *opening = (struct opening){.next = fs->openings};
    fs->openings = opening;
}

bool opening_end(struct fs *fs, struct opening *opening, uint64_t inode)
{
    struct opening **link = &fs->openings;
    while (*link != opening)
        link = &(*link)->next;
    *link = opening->next;
    if (!opening->denied.bytes)
        return true;
    const bool was_denied = ids_contain(array_slice(&opening->denied), inode);
    array_free(&opening->denied);
    return !was_denied;
}

static bool is_being_created(const struct fs *fs, uint64_t inode)
{
    const struct opening *opening = fs->openings;
    while (opening && opening->created != inode)
        opening = opening->next;
    return opening != NULL;
}

static void deny(struct fs *fs, uint64_t inode)
{
    for (struct opening *opening = fs->openings; opening; opening = opening->next)
        array_add(&opening->denied, SLICE_OF(inode));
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
    if (request->epoch == QUERY_REMOVALS)
        return buffer_join(removals_are_pending(fs, (uint32_t)request->object, inodes) ? inodes : NO_BYTES, NO_BYTES);
    EACH (const struct packed_id, inode, inodes) {
        struct file *file = file_find(fs, inode->id);
        const bool is_in_use = file && (request->epoch == QUERY_OPEN || is_used_by_others(file, request->object));
        if (is_in_use || (!file && inode->id && is_being_created(fs, inode->id)))
            array_add(&found, SLICE_OF(*inode));
        else if (!file)
            deny(fs, inode->id);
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
