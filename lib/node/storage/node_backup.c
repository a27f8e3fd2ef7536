/* A backup reads an ordinary snapshot, which stays in memory until the reader has finished or gone quiet. */
#include "../node_state.h"

#define IDLE_NS (60 * SECOND_NS)

void node_backup_end(struct node *n)
{
    node_pieces_clear(n, &n->backup.kept);
    n->backup.index = 0;
}

void node_backup_run(struct node *n)
{
    if (n->backup.index && n->now_ns - n->backup.read_ns > IDLE_NS)
        node_backup_end(n);
}

void node_backup_keep(struct node *n)
{
    if (!n->backup.index || n->backup.kept.bytes || n->backup.index != n->snapshot.saved_label.index)
        return;
    n->backup.kept = n->snapshot.saved;
    n->snapshot.saved = (struct pieces){.bytes = 0};
}

err_t node_backup_begin(struct node *n, uint64_t least_index, uint64_t *index_out, uint64_t *bytes_out)
{
    if (!n->raft_running || !least_index)
        return E_NOT_DELIVERED;
    if (n->snapshot.saved_label.index < least_index) {
        n->snapshot.snapshot_wanted = true;
        return n->space.snapshot_too_big ? E_FULL : E_AGAIN;
    }
    node_backup_end(n);
    n->backup.read_ns = n->now_ns;
    *index_out = n->backup.index = n->snapshot.saved_label.index;
    *bytes_out = n->snapshot.saved.bytes;
    return E_OK;
}

err_t node_backup_read(struct node *n, uint64_t index, uint64_t offset, struct tables_text *part_out)
{
    const struct pieces *p = index == n->snapshot.saved_label.index ? &n->snapshot.saved : &n->backup.kept;
    if (!p->bytes || (p == &n->backup.kept && index != n->backup.index))
        return E_COMPACTED;
    if (offset >= p->bytes)
        return E_RANGE;
    uint64_t left = p->bytes - offset, in_piece = PIECE_BYTES - offset % PIECE_BYTES;
    *part_out = (struct tables_text){p->piece[offset / PIECE_BYTES] + offset % PIECE_BYTES,
                                     (uint32_t)(left < in_piece ? left : in_piece)};
    n->backup.read_ns = n->now_ns;
    return E_OK;
}
