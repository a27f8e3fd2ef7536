/* Deletes superseded chunks and unlinked inodes in batches, after the call that made them garbage has returned.
 *   - The queue is in memory and bounded. What it drops or a crash loses is found by collect.c.
 *   - An inode is deleted before its chunks, so no inode names a chunk that is gone.
 *   - A chunk stays if a version of its inode has it, and waits while a kept state may have it.
 *   - An inode without links stays while a node that holds its lease may have it open, and is checked again later.
 *   - A transaction's record is deleted only after its intents have been replaced. */
#include "files/history/referrers.h"
#include "files/names/links.h"
#include "heal/heal.h"
#include "mappings/kept_states.h"

#define BATCH_DELAY        (300 * NS_PER_MS)
#define RECHECK_DELAY      (5 * NS_PER_S) /* for unlinked files that are still open */
#define SERIES_GAP         (NS_PER_S / 2) /* without a transaction, which ends a series */
#define SERIES_DELAY       (5 * NS_PER_S) /* for which the garbage of a series may wait */
#define GROUP_REGISTERS    32u            /* that are deleted with one flush */
#define GROUP_TRANSACTIONS 16u

static err_t delete_register(struct fs *fs, uint64_t id)
{
    struct value *value;
    TRY(register_read(fs, id, &value));
    err_t err = record_settle(fs, value);
    if (!err && value->payload.bytes)
        err = register_swap(fs, value, NO_BYTES, HOUSEKEEPING, NULL);
    value_drop(value);
    if (!err)
        register_forget(fs, id);
    return err;
}

void find_open_inodes(struct fs *fs, struct slice inodes, struct array *open)
{
    if (inodes.bytes && kept_states_broadcast(fs, RPC_IS_OPEN, inodes, open) != E_OK)
        array_add(open, inodes);
}

/* Whether the whole register goes. If it is an inode, `inode` borrows from the value. */
static bool is_deletable(struct garbage garbage, struct value *value, struct inode *inode)
{
    *inode = inode_new(RECORD_NONE, 0);
    if (garbage.kind == GARBAGE_REGISTER)
        return true;
    return inode_decode(value, inode) == E_OK && inode->links.bytes == sizeof(struct link) &&
           inode_find_link(inode, garbage.detail);
}

/* The usual cases, in a few round trips for the whole group: registers, and inodes that lose their only link and are
 * not open. Adds all else to `left`. The ids differ. */
static err_t delete_group(struct fs *fs, struct slice group, struct array *left)
{
    const struct garbage *items = group.at;
    size_t count = group.bytes / sizeof *items, swap_count = 0, deleted_count = 0;
    uint64_t ids[GROUP_REGISTERS], deleted[GROUP_REGISTERS];
    struct value *values[GROUP_REGISTERS];
    struct swap swaps[GROUP_REGISTERS];
    struct array chunks = {0};
    struct inode inodes[GROUP_REGISTERS];
    err_t outcomes[GROUP_REGISTERS];
    ASSERT(count <= GROUP_REGISTERS);
    for (size_t i = 0; i < count; i++)
        ids[i] = items[i].id;
    err_t err = register_read_many(fs, ids, count, values);
    for (size_t i = 0; i < count && !err; i++) {
        outcomes[i] = is_deletable(items[i], values[i], &inodes[i]) ? record_settle(fs, values[i]) : E_CONFLICT;
        if (!outcomes[i] && items[i].kind == GARBAGE_LINK)
            outcomes[i] = links_confirm_unlinked(fs, items[i].id, items[i].detail);
        if (!outcomes[i] && values[i]->payload.bytes)
            swaps[swap_count++] = (struct swap){.expected = values[i], .payload = NO_BYTES};
    }
    register_swap_many(fs, swaps, swap_count);
    for (size_t i = 0, at = 0; i < count && !err; i++) {
        const struct swap *swap = at < swap_count && swaps[at].expected == values[i] ? &swaps[at++] : NULL;
        err_t outcome = swap ? swap->err : outcomes[i];
        struct inode inode = inodes[i];
        if (outcome)
            array_add(left, SLICE_OF(items[i]));
        else if (swap && (inode.fields.level || swap->result->versions.bytes))
            referrers_delete_contents(fs, &inode, swap->result);
        else
            array_add(&chunks, inode.roots);
        if (!outcome)
            deleted[deleted_count++] = ids[i];
    }
    chunks_delete(fs, array_slice(&chunks));
    register_forget_many(fs, deleted, deleted_count);
    for (size_t i = 0; i < count; i++) {
        value_drop(values[i]);
        value_drop(i < swap_count ? swaps[i].result : NULL);
    }
    array_free(&chunks);
    return err;
}

static bool is_in_group(const struct array *group, uint64_t id)
{
    EACH (const struct garbage, garbage, *group) {
        if (garbage->id == id)
            return true;
    }
    return false;
}

/* Adds what must be deleted one by one to `left`. */
static err_t delete_in_groups(struct fs *fs, struct slice batch, struct slice finished, const struct array *open,
                              struct array *left)
{
    struct array group = {0};
    err_t err = E_OK;
    EACH (const struct garbage, item, batch) {
        struct garbage garbage = *item;
        if ((garbage.kind == GARBAGE_SPARE && transaction_drop_spare(fs, garbage.id)) ||
            (garbage.kind == GARBAGE_TRANSACTION && ids_contain(finished, garbage.id)))
            garbage.kind = GARBAGE_REGISTER;
        if (err || (garbage.kind != GARBAGE_LINK && garbage.kind != GARBAGE_REGISTER))
            continue;
        array_add(ids_contain(array_slice(open), garbage.id) || is_in_group(&group, garbage.id) ? left : &group,
                  SLICE_OF(garbage));
        if (group.bytes == GROUP_REGISTERS * sizeof garbage) {
            err = delete_group(fs, array_slice(&group), left);
            group.bytes = 0;
        }
    }
    if (!err && group.bytes)
        err = delete_group(fs, array_slice(&group), left);
    array_free(&group);
    return err;
}

/* They take over once the quorum is back. */
static void leave_to_audits(struct fs *fs, err_t err)
{
    for (uint32_t i = 0; err == E_IO && i < fs->roster->target.count; i++)
        node_set_add(&fs->rpc->missed_deletes, fs->roster->target.at[i].node);
    fs->rpc->missed_write |= err == E_IO;
}

/* Adds the transactions whose records can be deleted to `finished`. */
static void finish_transactions(struct fs *fs, struct slice ids, struct array *finished)
{
    for (err_t err = E_OK; ids.bytes && err != E_IO; ids = slice_from(ids, GROUP_TRANSACTIONS * sizeof(uint64_t))) {
        struct slice group = {ids.at, smaller(ids.bytes, GROUP_TRANSACTIONS * sizeof(uint64_t))};
        err = transactions_finish(fs, group);
        if (!err)
            array_add(finished, group);
        leave_to_audits(fs, err);
    }
}

static void reap_batch(struct fs *fs, struct slice batch, struct array *still_open)
{
    struct array chunks = {0}, inodes = {0}, open = {0}, left = {0}, transactions = {0}, finished = {0};
    EACH (const struct garbage, garbage, batch) {
        if (garbage->kind == GARBAGE_LINK)
            array_add(&inodes, SLICE_OF(garbage->id));
        else if (garbage->kind == GARBAGE_TRANSACTION)
            array_add(&transactions, SLICE_OF(garbage->id));
        else if (garbage->kind == GARBAGE_CHUNKS && garbage->detail)
            (void)referrers_delete_rest(
                fs, &(struct array){0},
                (struct subtrees){.ids = SLICE_OF(garbage->id), .level = (uint32_t)garbage->detail});
        else if (garbage->kind == GARBAGE_CHUNKS)
            array_add(&chunks, SLICE_OF(garbage->id));
    }
    finish_transactions(fs, array_slice(&transactions), &finished);
    chunks_delete(fs, array_slice(&chunks));
    find_open_inodes(fs, array_slice(&inodes), &open);
    err_t err = delete_in_groups(fs, batch, array_slice(&finished), &open, &left);
    EACH (const struct garbage, garbage, left) {
        if (err == E_IO)
            break;
        if (garbage->kind == GARBAGE_LINK)
            err = links_drop(fs, *garbage, ids_contain(array_slice(&open), garbage->id));
        else
            err = delete_register(fs, garbage->id);
        if (err == E_FULL && fs->reaper->postponed.bytes < REAPER_ITEMS_MAX * sizeof *garbage)
            array_add(&fs->reaper->postponed, SLICE_OF(*garbage));
        if (err == E_BUSY && !ids_contain(array_slice(still_open), garbage->id))
            array_add(still_open, SLICE_OF(garbage->id));
    }
    leave_to_audits(fs, err);
    array_free(&left);
    array_free(&transactions);
    array_free(&finished);
    array_free(&chunks);
    array_free(&inodes);
    array_free(&open);
}

/* No later state has these chunks, so only the version before the commit counts. */
static void reap_shared(struct fs *fs, struct slice queue)
{
    struct array referrers = {0};
    struct shared_garbage read = {0};
    err_t err = E_OK;
    EACH (const struct shared_garbage, s, queue) {
        const struct subtrees tree = {SLICE_OF(s->chunk.id), s->chunk.level, s->chunk.index, s->chunk.is_shallow};
        if (err != E_IO && (err || s->inode != read.inode || s->birth_epoch != read.birth_epoch)) {
            read = *s;
            referrers_free(&referrers);
            err = referrers_add_around(fs, s->inode, s->birth_epoch, EARLIER, &referrers);
        }
        if (!err)
            err = referrers_delete_rest(fs, &referrers, tree);
        fs->reaper->finished++;
        host_wake(&fs->reaper->progress);
    }
    leave_to_audits(fs, err);
    referrers_free(&referrers);
}

static void find_kept_inodes(struct fs *fs, struct slice shared, struct array *staying)
{
    struct array recalls = {0};
    struct kept_state_recall last = {0};
    EACH (const struct shared_garbage, s, shared) {
        if (!s->kept_below || (s->inode == last.inode && s->kept_below == last.below_version))
            continue;
        last = (struct kept_state_recall){s->inode, s->kept_below};
        array_add(&recalls, SLICE_OF(last));
        if (recalls.bytes == REAPER_BATCH_ITEMS * sizeof last) {
            kept_states_recall(fs, array_slice(&recalls), staying);
            recalls.bytes = 0;
        }
    }
    kept_states_recall(fs, array_slice(&recalls), staying);
    array_free(&recalls);
}

static bool is_kept(const struct shared_garbage *s, const struct array *staying)
{
    return kept_states_keep(array_slice(staying), (struct kept_state_recall){s->inode, s->kept_below});
}

/* Leaves in `shared` what only a snapshot may have. */
static void sort_out_shared(struct fs *fs, struct array *shared, struct array *queue, struct array *still_kept)
{
    struct array staying = {0}, left = {0};
    find_kept_inodes(fs, array_slice(shared), &staying);
    EACH (const struct shared_garbage, s, *shared) {
        const struct garbage garbage = garbage_of(s->chunk);
        if (is_kept(s, &staying)) {
            array_add(still_kept, SLICE_OF(*s));
            fs->reaper->finished++;
        } else if (s->has_versions) {
            array_add(&left, SLICE_OF(*s));
        } else {
            array_add(queue, SLICE_OF(garbage));
        }
    }
    host_wake(&fs->reaper->progress);
    array_free(&staying);
    array_free(shared);
    *shared = left;
}

/* A batch of transactions takes two flushes, however few they are, and frees almost no space. */
static void await_end_of_series(struct fs *fs)
{
    const uint64_t deadline = host_now() + SERIES_DELAY;
    for (uint64_t seen = 0; !fs->reaper->is_urgent && seen != fs->reaper->queued && host_now() < deadline;) {
        seen = fs->reaper->queued;
        host_wait(&fs->reaper->work, host_now() + SERIES_GAP);
    }
    fs->reaper->is_urgent = false;
}

void reaper_task(struct fs *fs, void *unused)
{
    struct array still_open = {0}, still_kept = {0};
    for (;;) {
        if (!fs->reaper->queue.bytes && !fs->reaper->shared.bytes)
            host_wait(&fs->reaper->work,
                      still_open.bytes || still_kept.bytes ? host_now() + RECHECK_DELAY : DEADLINE_NEVER);
        EACH (const struct packed_id, inode, still_open) {
            reaper_add(fs, (struct garbage){GARBAGE_LINK, inode->id, 0});
        }
        array_free(&still_open);
        EACH (const struct shared_garbage, s, still_kept) {
            reaper_add_shared(fs, s);
        }
        array_free(&still_kept);
        await_end_of_series(fs);
        struct array queue = fs->reaper->queue, shared = fs->reaper->shared;
        fs->reaper->queue = fs->reaper->shared = (struct array){0};
        pause_for(BATCH_DELAY);
        sort_out_shared(fs, &shared, &queue, &still_kept);
        for (struct slice rest = array_slice(&queue); rest.bytes;) {
            struct slice batch = {rest.at, smaller(rest.bytes, REAPER_BATCH_ITEMS * sizeof(struct garbage))};
            reap_batch(fs, batch, &still_open);
            fs->reaper->finished += batch.bytes / sizeof(struct garbage);
            host_wake(&fs->reaper->progress);
            rest = slice_from(rest, batch.bytes);
        }
        reap_shared(fs, array_slice(&shared));
        ASSERT(fs->reaper->finished <= fs->reaper->queued);
        array_free(&shared);
        array_free(&queue);
    }
}
