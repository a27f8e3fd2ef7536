/* Sends a file's buffered writes to the combiner, and finds out what became of them. joint.h has the rules. */
#include "files/joint/joint.h"
#include "quorum/lease.h"

bool offer_is_urgent(const struct file *file)
{
    return file->permits.recallers.first && !file->permits.is_declined && rpc_is_distant(file->fs, file->id);
}

/* 0 if there is none. */
static uint32_t choose_combiner(const struct file *file)
{
    struct fs *fs = file->fs;
    const uint32_t writer = value_writer(file->inode.value);
    const struct placement placement = rpc_place(fs, file->id);
    for (uint32_t i = 0; i < placement.count && offer_is_urgent(file); i++) {
        const uint32_t node = placement.replicas[i].node;
        if (node != fs->node && !rpc_lags(fs, node, file->id) && !rpc_is_silent(fs, node))
            return node;
    }
    return writer && !rpc_lags(fs, writer, file->id) ? writer : 0;
}

static void add_piece(struct array *to, uint64_t offset, uint64_t chunk, struct slice data)
{
    const struct offer_piece piece = {offset, chunk, (uint32_t)data.bytes};
    array_add(to, SLICE_OF(piece));
    array_add(to, data);
}

static void add_block(struct array *to, const struct block *block)
{
    const uint64_t offset = block->index * CHUNK_BYTES;
    ASSERT(block->is_changed && block->fate == BLOCK_WRITTEN);
    if (block->chunk)
        add_piece(to, offset, block->chunk, NO_BYTES);
    EACH (const struct byte_range, range, block->ranges) {
        const struct slice data = {(const uint8_t *)block->data.at + range->start, range->end - range->start};
        add_piece(to, offset + range->start, 0, data);
    }
}

static struct array encode_offer(const struct file *file, bool keeps_tenure)
{
    uint8_t flags = keeps_tenure ? OFFER_KEEPS_TENURE : 0;
    if (file->origin.clears_set_ids)
        flags |= OFFER_CLEARS_SET_IDS;
    if (offer_is_urgent(file))
        flags |= OFFER_IS_URGENT;
    const struct offer_head head = {.base_version = file->inode.value->history.version,
                                    .written_ns = file->written_ns,
                                    .buffered_bytes = file->buffered_bytes,
                                    .fence = file->origin.fence,
                                    .gathering = file->nodes,
                                    .epoch = file->fs->roster->epoch,
                                    .flags = flags};
    struct array offer = {0};
    array_add(&offer, SLICE_OF(head));
    if (file->appended.bytes) {
        add_piece(&offer, FILE_OFFSET_OWN, 0, array_slice(&file->appended));
        return offer;
    }
    EACH (const struct block, block, file->blocks) {
        add_block(&offer, block);
    }
    return offer;
}

static void take_verdict(struct file *file, struct slice reply)
{
    struct offer_verdict verdict;
    struct value *value;
    if (!slice_get(reply, &verdict, sizeof verdict))
        return;
    file->nodes = verdict.gathering;
    const struct slice encoded = slice_from(reply, sizeof verdict);
    if (!encoded.bytes || register_learn(file->fs, file->id, verdict.ballot, encoded, &value) != E_OK)
        return;
    file_adopt(file, value);
    value_drop(value);
}

static err_t send_part(struct file *file, uint32_t node, struct offer_part part, struct slice offer)
{
    struct fs *fs = file->fs;
    struct call call;
    struct event answered = {0};
    struct slice bytes = slice_from(offer, part.start);
    bytes.bytes = smaller(bytes.bytes, OFFER_PART_BYTES);
    struct buffer *body = buffer_join(SLICE_OF(part), bytes);
    rpc_start(fs, &call, &answered, node, (struct rpc_header){.op = RPC_OFFER, .object = file->id}, body);
    const err_t err = rpc_wait_unless_lagging(fs, &call, file->id);
    take_verdict(file, buffer_slice(call.reply));
    if (!err)
        file->outcome->appended_at = call.object & ~OFFER_PLACED;
    rpc_end(fs, &call);
    buffer_drop(body);
    return err;
}

static err_t send_offer(struct file *file, uint32_t node, uint64_t operation, bool keeps_tenure)
{
    struct array offer = encode_offer(file, keeps_tenure);
    struct offer_part part = {operation, 0, (uint32_t)offer.bytes};
    err_t err = E_AGAIN;
    for (; err == E_AGAIN && part.start < offer.bytes; part.start += OFFER_PART_BYTES)
        err = send_part(file, node, part, array_slice(&offer));
    array_free(&offer);
    return err;
}

/* A swap that changes nothing will do. */
static err_t replace_base(struct file *file, void *base_version)
{
    if (file->inode.value->history.version > *(const uint64_t *)base_version)
        return E_OK;
    const struct inode same = file->inode;
    return file_swap(file, &same, UNSEEN);
}

/* Rule 3. A full list has dropped only receipts whose base is no newer than that of its last. */
static err_t find_outcome(struct file *file, uint64_t operation, uint64_t base_version)
{
    uint32_t count = 0;
    uint64_t oldest_base = 0;
    if (file_retry(file, replace_base, &base_version) != E_OK)
        return E_IO;
    EACH (const struct receipt, receipt, file->inode.receipts) {
        const struct slice placement = slice_from(file->inode.placements, count * sizeof(struct placement_of_offer));
        if (receipt->node == file->fs->node && receipt->operation != operation)
            return E_CONFLICT;
        if (receipt->node == file->fs->node) {
            (void)slice_get(placement, &file->outcome->appended_at, sizeof file->outcome->appended_at);
            return E_OK;
        }
        oldest_base = receipt->base_version;
        count++;
    }
    return count == RECEIPTS_MAX && oldest_base >= base_version ? E_IO : E_CONFLICT;
}

/* A confirmation counts only for the epoch in which it began. */
static err_t confirm_lease(struct fs *fs, uint32_t lease)
{
    const uint64_t deadline = host_now() + PATIENCE;
    do
        TRY(lease_confirm(fs, lease, deadline));
    while (!lease_is_confirmed(fs, lease));
    return E_OK;
}

err_t offer_writes(struct file *file, uint32_t lease, bool keeps_tenure)
{
    struct fs *fs = file->fs;
    const uint64_t base_version = file->inode.value->history.version, operation = fs_token(fs);
    const uint32_t combiner = choose_combiner(file);
    if (!combiner)
        return E_NOT_SUPPORTED;
    TRY(confirm_lease(fs, lease));
    const bool is_urgent = offer_is_urgent(file);
    err_t err = send_offer(file, combiner, operation, keeps_tenure);
    if (is_urgent && err != E_OK && err != E_CONFLICT)
        file->permits.is_declined = true;
    if (is_urgent && err == E_NOT_SUPPORTED) /* the last writer may still take it */
        return E_CONFLICT;
    if (err != E_OK && err != E_CONFLICT && err != E_NOT_SUPPORTED)
        err = find_outcome(file, operation, base_version);
    if (!err && file->inode.value->history.version == base_version) /* the verdict had no room for the value */
        err = file_refresh(file) == E_OK ? E_OK : E_IO;
    return err;
}
