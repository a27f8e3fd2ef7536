/* Fills and makes holes.
 *
 * - Each attempt of a step chooses its blocks from the inode that its swap compares. A filled block is stored with what
 *   it reads as, and the file never shrinks. So no write of another node is lost.
 * - Stored zeros count in the quota and in the free space like any data. */
#include "files/allocate.h"
#include "accounts/quota.h"
#include "accounts/reserve.h"
#include "heal/heal.h"

#define STEP_BLOCKS (VFS_ALLOCATE_STEP / CHUNK_BYTES)

struct step {
    const struct vfs_allocation *range;
    bool is_limited;
    const void *zeros; /* a block of them */
    uint64_t next;
    uint32_t cleared_count;
    struct {
        uint64_t offset, bytes;
    } cleared[STEP_BLOCKS];
};

/* A request that cannot fit must not fill /data first. One step is not worth asking all stores. */
static err_t check_space(struct file *file, const struct step *s)
{
    const struct file_attributes attributes = inode_attributes(&file->inode);
    const uint64_t need = vfs_allocation_need(s->range, &attributes);
    struct fs_status status;
    struct array rows = {0};
    if (need && s->is_limited)
        TRY(quota_admit_bytes(file, need));
    if (need <= VFS_ALLOCATE_STEP)
        return E_OK;
    reaper_flush(file->fs);
    const err_t err = inspect_status(file->fs, &status, &rows);
    array_free(&rows);
    TRY(err);
    if (s->is_limited)
        status.free_bytes = reserve_deduct(status.free_bytes, status.total_bytes);
    return need > status.free_bytes ? E_FULL : E_OK;
}

static err_t choose_filled(struct file *file, struct step *s, uint64_t offset, uint64_t end)
{
    s->next = end = min64(end, offset - offset % CHUNK_BYTES + VFS_ALLOCATE_STEP);
    if (s->is_limited)
        TRY(quota_admit_write(file, offset, end - offset));
    for (uint64_t index = offset / CHUNK_BYTES, chunk; index * CHUNK_BYTES < end; index++) {
        TRY(tree_find(file->fs, &file->inode, 0, index, &chunk));
        if (!chunk)
            blocks_get(file, index)->fate = BLOCK_FILLED;
    }
    file->end = end;
    return E_OK;
}

static err_t choose_punched(struct file *file, struct step *s, uint64_t offset, uint64_t end)
{
    for (uint64_t index = offset / CHUNK_BYTES; s->cleared_count < STEP_BLOCKS; index++) {
        TRY(blocks_skip_holes(file, &index));
        if (index > (end - 1) / CHUNK_BYTES) {
            s->next = s->range->end;
            break;
        }
        const uint64_t start = index * CHUNK_BYTES, from = max64(offset, start);
        s->next = min64(end, start + CHUNK_BYTES);
        s->cleared[s->cleared_count].offset = from;
        s->cleared[s->cleared_count++].bytes = s->next - from;
        if (from == start && s->next == min64(file->inode.fields.bytes, start + CHUNK_BYTES) && !file->inode.data.bytes)
            blocks_get(file, index)->fate = BLOCK_PUNCHED;
        else
            TRY(blocks_write(file, from, (struct slice){s->zeros, s->next - from}, false));
    }
    return E_OK;
}

static err_t choose_blocks(struct file *file, void *context)
{
    struct step *s = context;
    const uint64_t end = vfs_allocation_end(s->range, file->inode.fields.bytes);
    s->next = s->range->end;
    s->cleared_count = 0;
    if (s->range->offset >= end)
        return E_OK;
    return (s->range->action == ALLOCATE_PUNCH ? choose_punched : choose_filled)(file, s, s->range->offset, end);
}

static err_t take_step(struct file *file, struct step *s, struct origin origin)
{
    if (file->mirrors && s->range->action == ALLOCATE_PUNCH) /* its stores may lie in holes */
        TRY(file->mirror_ops->sync(file));
    TRY(file_commit(file));
    if (s->range->action == ALLOCATE_CHECK) {
        TRY(file_refresh(file));
        return check_space(file, s);
    }
    reaper_throttle(file->fs);
    TRY(file_commit_chosen(file, choose_blocks, s, origin));
    if (file->mirrors)
        file->mirror_ops->resized(file);
    for (uint32_t i = 0; file->mirrors && i < s->cleared_count; i++)
        file->mirror_ops->written(file, s->cleared[i].offset, (struct slice){s->zeros, s->cleared[i].bytes});
    return E_OK;
}

err_t opener_allocate(struct opener *o, struct vfs_allocation *a, struct origin origin)
{
    if (!(o->flags & OPEN_WRITE) || o->file->inode.fields.header.type != FILE_REGULAR)
        return E_ACCESS;
    TRY(vfs_check_allocation(a, FILE_BYTES_MAX));
    void *zeros = allocate(CHUNK_BYTES);
    struct step s = {a, o->is_limited, zeros, .next = a->end};
    origin.clears_set_ids = o->user != OWNER_ADMIN;
    const err_t err = take_step(opener_enter(o), &s, origin);
    mutex_unlock(&o->file->mutex);
    release(zeros);
    ASSERT(s.next > a->offset && s.next <= a->end);
    a->offset = s.next;
    return err;
}
