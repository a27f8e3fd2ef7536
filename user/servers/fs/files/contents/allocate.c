/* Fills and makes holes.
 *
 * - Each attempt of a step chooses its blocks from the inode that its swap compares. A filled block is stored with what
 *   it reads as, and the file never shrinks. So no write of another node is lost.
 * - Stored zeros count in the quota and in the free space like any data.
 * - The check that precedes the steps reserves both for all of them. If another node takes the space all the same, the
 *   file gets its old size back, unless somebody else has changed or mapped it. */
#include "files/contents/allocate.h"
#include "files/accounts/quota.h"
#include "files/accounts/reservations.h"
#include "quorum/garbage.h"

#define STEP_BLOCKS (VFS_ALLOCATE_STEP / CHUNK_BYTES)

struct step {
    const struct vfs_allocation *range;
    bool is_limited;
    const void *zeros; /* a block of them */
    uint64_t next;
    uint64_t modified_ns; /* of the inode that the last attempt began with */
    uint32_t cleared_count;
    struct {
        uint64_t offset, bytes;
    } cleared[STEP_BLOCKS];
};

struct measurement {
    const struct vfs_allocation *range;
    uint64_t bytes;
};

/* What filling the range adds to the file's allocated bytes. */
static err_t measure(struct file *file, void *context)
{
    struct measurement *need = context;
    const struct vfs_allocation *range = need->range;
    const uint64_t first = range->offset / CHUNK_BYTES, last = (range->end - 1) / CHUNK_BYTES;
    uint64_t holes = last - first + 1;
    for (struct tree_leaf leaf = {first, 0};; leaf.index++, holes--) {
        TRY(tree_next(file->fs, &file->inode, &leaf));
        if (!leaf.chunk || leaf.index > last)
            break;
    }
    EACH (const struct block, block, file->blocks) {
        if (holes && block->fills_hole && first <= block->index && block->index <= last)
            holes--;
    }
    need->bytes =
        file_allocated_with(file, larger(file->inode.fields.bytes, range->end), holes) - file_allocated_bytes(file);
    return E_OK;
}

static err_t begin(const struct opener *o, const struct vfs_allocation *range)
{
    struct file *file = o->file;
    struct measurement need = {range, 0};
    TRY(file_refresh(file));
    TRY(file_retry(file, measure, &need));
    if (range->offset >= file->reservation.end)
        need.bytes += reservation_left(file);
    TRY(reservation_make(file, o->id, need.bytes, o->is_limited));
    file->reservation.end = larger(file->reservation.end, range->end);
    file->allocation =
        (struct allocation){o->id, range->offset, range->end, file->inode.fields.bytes, file->inode.fields.modified_ns};
    return E_OK;
}

static err_t require_untouched(struct file *file, void *unused)
{
    EACH (const struct range_lock, held, file->inode.locks) {
        if (held->owner == FS_LOCK_MAPPING)
            return E_BUSY;
    }
    return file->inode.fields.modified_ns == file->allocation.modified_ns ? E_OK : E_BUSY;
}

/* After a step that fills holes. */
static void end_filling(const struct opener *o, const struct step *s, err_t err, struct origin origin)
{
    struct file *file = o->file;
    struct allocation *a = &file->allocation;
    if (!reservation_left(file) || (err && file->reservation.opener == o->id))
        reservation_end(file);
    if (a->opener != o->id || a->next != s->range->offset || a->end != s->range->end)
        return;
    if (!err && a->modified_ns == s->modified_ns) {
        a->next = s->next;
        a->modified_ns = file->inode.fields.modified_ns;
    }
    if ((err == E_FULL || err == E_QUOTA) && file->inode.fields.bytes > a->old_bytes)
        (void)file_commit_chosen(file, a->old_bytes, require_untouched, NULL, origin);
}

static err_t choose_filled(struct file *file, struct step *s, uint64_t offset, uint64_t end)
{
    s->next = end = smaller(end, offset - offset % CHUNK_BYTES + VFS_ALLOCATE_STEP);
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
        const uint64_t start = index * CHUNK_BYTES, from = larger(offset, start);
        s->next = smaller(end, start + CHUNK_BYTES);
        s->cleared[s->cleared_count].offset = from;
        s->cleared[s->cleared_count++].bytes = s->next - from;
        if (from == start && s->next == smaller(file->inode.fields.bytes, start + CHUNK_BYTES) &&
            !file->inode.data.bytes)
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
    s->modified_ns = file->inode.fields.modified_ns;
    if (s->range->offset >= end)
        return E_OK;
    return (s->range->action == ALLOCATE_PUNCH ? choose_punched : choose_filled)(file, s, s->range->offset, end);
}

static err_t take_step(struct opener *o, struct origin origin, void *context)
{
    struct step *s = context;
    struct file *file = o->file;
    TRY(file_commit(file));
    if (s->range->action == ALLOCATE_CHECK)
        return begin(o, s->range);
    if (s->range->action == ALLOCATE_PUNCH) /* mapped writes may lie in holes */
        TRY(file->fs->mapped->commit_dirty(file));
    reaper_throttle(file->fs);
    const err_t err = file_commit_chosen(file, FILE_SIZE_KEPT, choose_blocks, s, origin);
    if (s->range->action != ALLOCATE_PUNCH && err != TERM_ENDED)
        end_filling(o, s, err, origin);
    TRY(err);
    for (uint32_t i = 0; i < s->cleared_count; i++)
        file->fs->mapped->written(file, s->cleared[i].offset, (struct slice){s->zeros, s->cleared[i].bytes});
    return E_OK;
}

err_t opener_allocate(struct opener *o, struct vfs_allocation *a, struct origin origin)
{
    if (!(o->flags & OPEN_WRITE) || o->file->inode.fields.header.type != FILE_REGULAR)
        return E_ACCESS;
    TRY(vfs_check_allocation(a, FILE_BYTES_MAX));
    void *zeros = allocate(CHUNK_BYTES);
    struct step s = {a, o->is_limited, zeros, .next = a->end};
    const err_t err = opener_change_bytes(o, (struct permit_range){a->offset, a->end - 1}, origin, take_step, &s);
    release(zeros);
    ASSERT(s.next > a->offset && s.next <= a->end);
    a->offset = s.next;
    return err;
}
