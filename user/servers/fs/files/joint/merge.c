/* Turns offers into the writes of one commit. They take effect in the order of their list. joint.h has the rules. */
#include "files/joint/joint.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "store/chunks.h"

struct merge {
    struct file file; /* is in no table, and has no mutex */
    struct array fences, receipts, placements;
    struct array overwritten; /* the ids of offered chunks that the commit does not use */
    bool keeps_tenure;        /* rule 6 */
};

static void put_chunk(struct merge *m, struct offer_piece piece)
{
    struct block *block = blocks_get(&m->file, piece.offset / CHUNK_BYTES);
    if (block->chunk)
        array_add(&m->overwritten, SLICE_OF(block->chunk));
    array_free(&block->data);
    array_free(&block->ranges);
    block->chunk = piece.chunk;
    m->file.end = larger(m->file.end, piece.offset + CHUNK_BYTES);
}

/* Unlike a write of this server, it must not delete a chunk that it overwrites (rule 4). */
static err_t put_data(struct merge *m, uint64_t offset, struct slice data)
{
    if (offset == FILE_OFFSET_OWN)
        return blocks_write(&m->file, file_size(&m->file, &m->file.inode), data, false);
    struct block *block = blocks_get(&m->file, offset / CHUNK_BYTES);
    if (block->chunk) {
        struct buffer *chunk;
        TRY(chunk_read(m->file.fs, block->chunk, &chunk));
        array_add(&m->overwritten, SLICE_OF(block->chunk));
        block->chunk = 0;
        block_fill(&m->file, block, block->index * CHUNK_BYTES, chunk_data(chunk));
        buffer_drop(chunk);
    }
    block_fill(&m->file, block, offset, data);
    return E_OK;
}

static bool is_valid(struct offer_piece piece, struct slice rest)
{
    if (piece.offset == FILE_OFFSET_OWN)
        return !piece.chunk && piece.bytes <= rest.bytes;
    if (piece.offset >= FILE_BYTES_MAX)
        return false;
    if (piece.chunk)
        return !piece.bytes && piece.offset % CHUNK_BYTES == 0;
    return piece.bytes && piece.bytes <= rest.bytes && piece.offset % CHUNK_BYTES + piece.bytes <= CHUNK_BYTES;
}

static err_t put_pieces(struct merge *m, struct slice rest)
{
    for (struct offer_piece piece; slice_get(rest, &piece, sizeof piece); rest = slice_from(rest, piece.bytes)) {
        rest = slice_from(rest, sizeof piece);
        if (!is_valid(piece, rest))
            return E_BAD_MESSAGE;
        if (piece.chunk)
            put_chunk(m, piece);
        else
            TRY(put_data(m, piece.offset, (struct slice){rest.at, piece.bytes}));
    }
    return rest.bytes ? E_BAD_MESSAGE : E_OK;
}

static bool has_receipt_of(const struct array *receipts, uint32_t node)
{
    EACH (const struct receipt, receipt, *receipts) {
        if (receipt->node == node)
            return true;
    }
    return false;
}

/* A node has two offers only if its server has restarted. */
static bool admit(struct merge *m, const struct offer *offer)
{
    struct array fences = {0};
    if (m->receipts.bytes == RECEIPTS_MAX * sizeof(struct receipt) || has_receipt_of(&m->receipts, offer->node))
        return false;
    if (fences_add(m->file.inode.fences, offer->head.fence, &fences) != E_OK) {
        array_free(&fences);
        return false;
    }
    array_free(&m->fences);
    m->fences = fences;
    m->file.inode.fences = array_slice(&m->fences);
    const struct receipt receipt = {(uint16_t)offer->node, offer->operation, offer->head.base_version};
    array_add(&m->receipts, SLICE_OF(receipt));
    m->file.written_ns = larger(m->file.written_ns, offer->head.written_ns);
    m->file.origin.clears_set_ids |= offer->head.flags & OFFER_CLEARS_SET_IDS;
    return true;
}

static void keep_older_receipts(struct merge *m)
{
    struct slice placements = m->file.inode.placements;
    EACH (const struct receipt, older, m->file.inode.receipts) {
        const struct slice placement = {placements.at, smaller(placements.bytes, sizeof(struct placement_of_offer))};
        if (m->receipts.bytes < RECEIPTS_MAX * sizeof *older && !has_receipt_of(&m->receipts, older->node)) {
            array_add(&m->receipts, SLICE_OF(*older));
            array_add(&m->placements, placement);
        }
        placements = slice_from(placements, placement.bytes);
    }
    m->file.inode.placements = array_slice(&m->placements);
    m->file.inode.receipts = array_slice(&m->receipts);
}

static err_t merge_offers(struct merge *m, struct offer *offers)
{
    for (struct offer *offer = offers; offer; offer = offer->next) {
        ASSERT(offer->head.base_version == m->file.inode.value->history.version);
        ASSERT(offer->encoded.bytes == offer->bytes);
        offer->is_rejected = !admit(m, offer);
        offer->appended_at = file_size(&m->file, &m->file.inode);
        if (offer->is_rejected)
            continue;
        if (!(offer->head.flags & OFFER_KEEPS_TENURE))
            m->keeps_tenure = false;
        array_add(&m->placements, SLICE_OF(offer->appended_at));
        TRY(put_pieces(m, slice_from(array_slice(&offer->encoded), sizeof offer->head)));
    }
    if (!m->receipts.bytes)
        return E_STALE_FENCE;
    keep_older_receipts(m);
    return E_OK;
}

/* A server that commits by itself learns the cause of an error, and has its own ways around some. */
static err_t verdict_of(err_t err, bool maybe_applied)
{
    if (err == E_OK || err == E_CONFLICT)
        return err;
    return maybe_applied ? E_UNKNOWN : E_NOT_SUPPORTED;
}

err_t merge_and_commit(struct fs *fs, struct inode *inode, struct offer *offers, uint32_t epoch)
{
    struct merge m = {.file = {.fs = fs, .id = inode->value->id, .inode = *inode}, .keeps_tenure = true};
    bool maybe_applied = false;
    value_hold(inode->value);
    err_t err = fs_reserve_ids(fs);
    if (!err)
        err = merge_offers(&m, offers);
    if (!err)
        err = file_commit_jointly(&m.file, epoch, m.keeps_tenure, &maybe_applied);
    if (!err) {
        EACH (const uint64_t, id, m.overwritten) {
            reaper_add(fs, (struct garbage){GARBAGE_CHUNKS, *id, 0});
        }
        value_drop(inode->value);
        *inode = m.file.inode;
    } else {
        value_drop(m.file.inode.value);
    }
    blocks_clear(&m.file, false);
    array_free(&m.fences);
    array_free(&m.receipts);
    array_free(&m.placements);
    array_free(&m.overwritten);
    return verdict_of(err, maybe_applied);
}
