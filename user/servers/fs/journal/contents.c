/* Records changes of a file's contents and attributes. The first one under a journal claims the inode. After that, only
 * changes below the tenure's base need a record, with the bytes that they replace. */
#include "files/file.h"
#include "files/names/links.h"
#include "journal/journal.h"

#define CLAIMS_MAX 3u /* for one change. It needs more only if writers without the journal keep changing the file */
#define WATCHED_COPIES_MAX (256u << 20) /* bytes. Nobody has asked for the journal of a watched task */
#define SAVED_SLOTS        1024u        /* blocks whose saved pieces an open file remembers */
#define PIECES             16u
#define PIECE_BYTES        (CHUNK_BYTES / PIECES)

/* Which pieces of the file the journal has. What this forgets is only recorded again. */
struct saved_pieces {
    uint64_t token;
    struct {
        uint64_t block;
        uint32_t pieces;
    } slots[SAVED_SLOTS];
};

uint64_t inode_digest(const struct inode *inode)
{
    const struct inode_fields *f = &inode->fields;
    const uint64_t rights[] = {f->mode, f->user, f->group}, contents[] = {f->bytes, f->modified_ns};
    uint64_t digest = checksum(SLICE_OF(rights), 0);
    if (inode->xattrs.bytes)
        digest = checksum(inode->xattrs, digest);
    if (f->header.type == FILE_DIRECTORY)
        return digest;
    digest = checksum(SLICE_OF(contents), digest);
    return checksum(inode->patches, checksum(inode->data, checksum(inode->roots, digest)));
}

struct tenure claim_encode(struct array *to, const struct journal *j, const struct inode *inode, uint64_t token)
{
    const struct inode_fields *f = &inode->fields;
    const struct tenure tenure = inode_tenure(inode);
    if (tenure.journal == j->inode)
        return tenure;
    const struct change_claim claim = {
        token, tenure.token, inode_digest(inode), f->bytes, f->accessed_ns, f->modified_ns, f->mode, f->user, f->group,
        0};
    struct array names = {0};
    EACH (const struct link, link, inode->links) {
        const struct change_place name = {link->directory, link->id};
        if (f->header.type == FILE_REGULAR && !(link->id & LINK_HIDDEN))
            array_add(&names, SLICE_OF(name));
    }
    change_encode(to, CHANGE_CLAIM, inode->value->id, SLICE_OF(claim), array_slice(&names));
    if (inode->xattrs.bytes)
        change_encode(to, CHANGE_XATTRS, inode->value->id, inode->xattrs, NO_BYTES);
    array_free(&names);
    return (struct tenure){j->inode, token, f->bytes, false};
}

/* ---- earlier bytes ---- */

/* Within one block. */
static void save_bytes(struct batch *b, const struct file *file, uint64_t offset, uint64_t end)
{
    if (b->err || offset >= end)
        return;
    void *bytes = allocate(end - offset);
    b->err = inode_read_bytes(file->fs, &file->inode, offset, bytes, end - offset);
    batch_add(b, CHANGE_BYTES, file->id, SLICE_OF(offset), (struct slice){bytes, end - offset});
    release(bytes);
}

/* Those that the block's writes replace below the base, unless the journal has them. */
static uint32_t pieces_to_save(const struct file *file, const struct block *block, const struct tenure *tenure)
{
    const struct saved_pieces *saved = file->saved_pieces;
    const uint64_t start = block->index * CHUNK_BYTES;
    if (start >= tenure->base)
        return 0;
    const uint32_t limit = (uint32_t)smaller(tenure->base - start, CHUNK_BYTES);
    const struct byte_range whole = {0, CHUNK_BYTES};
    const struct slice ranges =
        block->chunk || block->fate == BLOCK_PUNCHED ? SLICE_OF(whole) : array_slice(&block->ranges);
    uint32_t pieces = 0;
    EACH (const struct byte_range, range, ranges) {
        for (uint32_t at = range->start; at < smaller(range->end, limit); at += PIECE_BYTES - at % PIECE_BYTES)
            pieces |= 1u << at / PIECE_BYTES;
    }
    if (saved && saved->token == tenure->token && saved->slots[block->index % SAVED_SLOTS].block == block->index)
        pieces &= ~saved->slots[block->index % SAVED_SLOTS].pieces;
    return pieces;
}

static uint64_t overwritten_bytes(const struct file *file, const struct tenure *tenure)
{
    uint64_t bytes = 0;
    EACH (const struct block, block, file->blocks) {
        bytes += (uint64_t)__builtin_popcount(pieces_to_save(file, block, tenure)) * PIECE_BYTES;
    }
    return bytes;
}

static void save_overwritten(struct batch *b, const struct file *file, const struct tenure *tenure)
{
    EACH (const struct block, block, file->blocks) {
        const uint32_t pieces = pieces_to_save(file, block, tenure);
        const uint64_t start = block->index * CHUNK_BYTES;
        for (uint64_t first = 0, end; first < PIECES; first = end + 1) {
            for (end = first; pieces >> end & 1;)
                end++;
            save_bytes(b, file, start + first * PIECE_BYTES, smaller(start + end * PIECE_BYTES, tenure->base));
        }
    }
}

static void remember_saved(struct file *file, const struct tenure *tenure)
{
    if (!file->saved_pieces)
        file->saved_pieces = allocate(sizeof *file->saved_pieces);
    struct saved_pieces *saved = file->saved_pieces;
    if (saved->token != tenure->token)
        memset(saved, 0, sizeof *saved);
    saved->token = tenure->token;
    EACH (const struct block, block, file->blocks) {
        const uint32_t pieces = pieces_to_save(file, block, tenure);
        const size_t slot = block->index % SAVED_SLOTS;
        if (pieces && saved->slots[slot].block != block->index)
            saved->slots[slot].pieces = 0;
        if (pieces)
            saved->slots[slot].block = block->index;
        saved->slots[slot].pieces |= pieces;
    }
}

static void save_cut(struct batch *b, const struct file *file, uint64_t from, uint64_t to)
{
    for (uint64_t index = to / CHUNK_BYTES; !b->err; index++) {
        b->err = blocks_skip_holes(file, &index);
        if (index > from / CHUNK_BYTES)
            break;
        save_bytes(b, file, larger(to, index * CHUNK_BYTES), smaller(from, (index + 1) * CHUNK_BYTES));
    }
    batch_add(b, CHANGE_CUT, file->id, SLICE_OF(to), NO_BYTES);
}

/* ---- a change ---- */

static err_t record(struct journal *j, struct file *file, uint64_t bytes, bool writes, struct slice claim,
                    const struct tenure *tenure)
{
    const bool cuts = bytes < tenure->base;
    const uint64_t overwritten = writes ? overwritten_bytes(file, tenure) : 0;
    const uint64_t cut = cuts ? smaller(tenure->base - bytes, inode_attributes(&file->inode).allocated_bytes) : 0;
    if (!claim.bytes && !overwritten && !cuts)
        return E_OK;
    j->copied_bytes += overwritten + cut;
    if (journal_is_of_watched(j->number) && j->copied_bytes > WATCHED_COPIES_MAX)
        return journal_abandon(j, "overwritten more than 256 MiB in /data");
    TRY(journal_watch_space(j->fs, (struct writer){j->task, j->number, 0}, 0, overwritten + cut));
    if (j->state == JOURNAL_ABANDONED)
        return E_OK;
    struct batch b = batch_begin(j);
    batch_append(&b, claim);
    if (overwritten)
        save_overwritten(&b, file, tenure);
    if (cuts)
        save_cut(&b, file, tenure->base, bytes);
    const err_t err = batch_finish(&b);
    if (!err && overwritten)
        remember_saved(file, tenure);
    if (err != E_FULL)
        return err;
    return journal_abandon(j, NULL);
}

/* A claim of a stale inode would look like a change that another program has overtaken. */
static err_t require_current(const struct file *file)
{
    struct inode now;
    const err_t err = inode_read(file->fs, file->id, &now);
    TRY(err == E_GONE ? E_NO_ENTRY : err);
    const bool is_current = now.value->history.version == file->inode.value->history.version;
    value_drop(now.value);
    return is_current ? E_OK : E_CONFLICT;
}

/* An inode lists its last link until the reaper of the node that removed it has run. If another member did that before
 * the checkpoint, the undo would blame another program for the missing name. */
static err_t drop_removed_name(struct fs *fs, struct inode *inode)
{
    EACH (const struct link, link, inode->links) {
        if (link->id & LINK_HIDDEN)
            continue;
        const err_t err = links_require(fs, inode->value->id, link->id);
        if (err != E_NO_ENTRY)
            return err;
    }
    inode->links = NO_BYTES;
    return E_OK;
}

/* No undo is possible then, and the elements of an array that share a file would claim it for every commit. */
static bool watched_task_claims_again(struct journal *j, uint64_t inode)
{
    uint64_t *known = &j->claimed[inode % (sizeof j->claimed / sizeof *j->claimed)];
    const bool is_known = *known == inode;
    *known = inode;
    return is_known && journal_is_of_watched(j->number);
}

static err_t record_attempt(struct journal *j, struct file *file, const struct inode *next, bool writes,
                            struct claim_attempts *attempts)
{
    struct array claim = {0};
    struct inode claimed = file->inode;
    const uint64_t state[] = {inode_digest(&file->inode), inode_tenure(&file->inode).token, j->inode};
    const uint64_t digest = checksum(SLICE_OF(state), 0);
    if (attempts->tenure.journal && attempts->digest == digest)
        return E_OK;
    if (inode_tenure(&file->inode).journal != j->inode) {
        if (attempts->count == CLAIMS_MAX || (!attempts->is_retried && watched_task_claims_again(j, file->id)))
            return journal_abandon(j, "written to a file in /data together with another program");
        attempts->is_retried = true;
        if (j->number & JOURNAL_OF_JOB && claimed.fields.header.type == FILE_REGULAR)
            TRY(drop_removed_name(file->fs, &claimed));
        TRY(require_current(file)); /* last, so that a name that has just changed is not dropped */
        attempts->count++;
    }
    struct tenure tenure = claim_encode(&claim, j, &claimed, fs_token(j->fs));
    const err_t err = record(j, file, next->fields.bytes, writes, array_slice(&claim), &tenure);
    array_free(&claim);
    TRY(err);
    tenure.base = smaller(tenure.base, next->fields.bytes);
    attempts->digest = digest;
    attempts->tenure = tenure;
    return E_OK;
}

/* An undo leaves the token, so that it can be repeated. The tenure is no journal's any more, so the next change of a
 * task claims the inode again. */
static err_t keep_for_undo(struct inode *next, uint64_t token, struct claim_attempts *attempts)
{
    if (inode_tenure(next).token != token)
        return E_BUSY;
    attempts->tenure = (struct tenure){.token = token};
    next->tenure = SLICE_OF(attempts->tenure);
    return E_OK;
}

err_t journal_contents(struct file *file, struct inode *next, bool writes, struct writer writer,
                       struct claim_attempts *attempts)
{
    struct journal *j;
    if (writer.undone_token)
        return keep_for_undo(next, writer.undone_token, attempts);
    if (!writes && inode_digest(next) == inode_digest(&file->inode))
        return E_OK;
    next->tenure = NO_BYTES;
    TRY(journal_enter(file->fs, writer, &j));
    if (!j)
        return E_OK;
    const err_t err = record_attempt(j, file, next, writes, attempts);
    if (j->state == JOURNAL_RECORDS)
        next->tenure = SLICE_OF(attempts->tenure);
    journal_leave(j);
    return err;
}
