/* Deletes superseded chunks and unlinked inodes in batches, after the call that made them garbage has returned.
 *   - The queue is in memory and bounded. What it drops or a crash loses is found by collect.c.
 *   - An inode is deleted before its chunks, so no inode names a chunk that is gone.
 *   - A chunk stays if a version of its inode has it, and waits while a kept state may have it.
 *   - An inode without links stays while a node that holds its lease may have it open, and is checked again later.
 *   - A transaction's record is deleted only after its intents have been replaced. */
#include "files/names/links.h"
#include "heal/heal.h"
#include "mappings/kept_states.h"
#include "quorum/chunk.h"
#include "snapshots/holders.h"
#include "snapshots/transfer.h"

#define BATCH_DELAY                                                                                                    \
    (300 * MILLISECOND) /* a server of release 0.7 also needs it to register an open that raced with the unlink */
#define RECHECK_DELAY      (5 * SECOND) /* for unlinked files that are still open */
#define SERIES_GAP         (SECOND / 2) /* without a transaction, which ends a series */
#define SERIES_DELAY       (5 * SECOND) /* for which the garbage of a series may wait */
#define BATCH_ITEMS        256u
#define GROUP_REGISTERS    32u /* that are deleted with one flush */
#define GROUP_TRANSACTIONS 16u
#define BACKLOG_ITEMS      1024u
#define QUEUE_ITEMS_MAX    16384u

struct shared {
    uint64_t inode;
    uint32_t stamp; /* of the commit */
    bool has_versions;
    uint64_t kept_below; /* the version after the commit; 0: no kept state has the chunk */
    struct superseded chunk;
};

static void hurry(struct fs *fs)
{
    fs->reaper.is_urgent = true;
    host_wake(&fs->reaper.work);
}

void reaper_add(struct fs *fs, struct garbage garbage)
{
    if (fs->reaper.queue.bytes >= QUEUE_ITEMS_MAX * sizeof garbage)
        return;
    if ((garbage.kind != GARBAGE_TRANSACTION && garbage.kind != GARBAGE_SPARE) ||
        fs->reaper.queue.bytes >= BATCH_ITEMS * sizeof garbage)
        hurry(fs);
    else if (!fs->reaper.queue.bytes)
        host_wake(&fs->reaper.work);
    array_add(&fs->reaper.queue, SLICE_OF(garbage));
    fs->reaper.queued++;
}

static struct garbage garbage_of(struct superseded chunk)
{
    return (struct garbage){GARBAGE_CHUNKS, chunk.id, chunk.is_shallow ? 0 : chunk.level};
}

static void add_shared(struct fs *fs, const struct shared *shared)
{
    if (fs->reaper.shared.bytes >= QUEUE_ITEMS_MAX * sizeof *shared)
        return;
    array_add(&fs->reaper.shared, SLICE_OF(*shared));
    fs->reaper.queued++;
    hurry(fs);
}

void reaper_add_superseded(struct fs *fs, const struct value *written, struct superseded chunk, bool may_be_kept)
{
    const struct shared shared = {written->id, written->stamp, written->versions.bytes > 0,
                                  may_be_kept ? written->history.version : 0, chunk};
    if (shared.has_versions || may_be_kept)
        add_shared(fs, &shared);
    else
        reaper_add(fs, garbage_of(chunk));
}

void reaper_resume(struct fs *fs)
{
    EACH (const struct garbage, garbage, fs->reaper.postponed) {
        reaper_add(fs, *garbage);
    }
    array_free(&fs->reaper.postponed);
}

static void wait_for(struct fs *fs, uint64_t finished)
{
    if (fs->reaper.finished < finished && fs->reaper.queue.bytes)
        hurry(fs);
    for (uint64_t deadline = host_now() + PATIENCE / 2; fs->reaper.finished < finished && host_now() < deadline;)
        host_wait(&fs->reaper.progress, deadline);
}

void reaper_flush(struct fs *fs)
{
    wait_for(fs, fs->reaper.queued);
}

void reaper_throttle(struct fs *fs)
{
    wait_for(fs, fs->reaper.queued - smaller(fs->reaper.queued, BACKLOG_ITEMS));
}

/* `written` is the deleted inode's register. */
static void delete_contents(struct fs *fs, const struct inode *inode, const struct value *written)
{
    ASSERT(!written->payload.bytes);
    struct array holders = {0};
    if (!inode->roots.bytes)
        return;
    if (!written->versions.bytes || holders_add_around(fs, written->id, written->stamp, EARLIER, &holders) == E_OK)
        (void)holders_delete_rest(fs, &holders, subtrees_of(inode));
    holders_free(&holders);
}

/* A repeated restore creates the same inodes and links again, maybe since they were queued. That changes the inode, so
 * the answer holds for a swap of the value that was read before. */
static err_t confirm_unlinked(struct fs *fs, uint64_t inode, uint64_t link)
{
    err_t err = E_NO_ENTRY;
    if (link && fs_is_restored_id(fs, inode))
        err = links_require(fs, inode, link);
    if (!err)
        return E_EXISTS;
    return err == E_NO_ENTRY ? E_OK : err;
}

static err_t try_drop_link(struct fs *fs, struct inode *inode, uint64_t dropped, bool is_open)
{
    struct array links = {0};
    TRY(confirm_unlinked(fs, inode->value->id, dropped));
    EACH (const struct link, link, inode->links) {
        if (link->id != dropped)
            array_add(&links, SLICE_OF(*link));
    }
    bool changed = links.bytes != inode->links.bytes, unlinked = !links.bytes, deletes = unlinked && !is_open;
    inode->links = array_slice(&links);
    if (!(dropped & LINK_HIDDEN))
        inode_mark_changed(inode);
    if (deletes)
        inode->fields.header.type = RECORD_NONE;
    struct value *written = NULL;
    err_t err = E_OK;
    if (changed || deletes)
        err = inode_swap(fs, inode, HOUSEKEEPING, &written);
    array_free(&links);
    TRY(err);
    if (deletes) {
        delete_contents(fs, inode, written);
        register_forget(fs, inode->value->id);
    }
    value_drop(written);
    return unlinked && is_open ? E_BUSY : E_OK;
}

err_t reaper_drop_link(struct fs *fs, struct garbage link, bool is_open)
{
    struct retry retry = retry_for(PATIENCE);
    err_t err;
    do {
        struct inode inode;
        TRY(inode_read(fs, link.id, &inode));
        err = try_drop_link(fs, &inode, link.detail, is_open);
        value_drop(inode.value);
    } while (err == E_CONFLICT && retry_again(&retry));
    return err;
}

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
            outcomes[i] = confirm_unlinked(fs, items[i].id, items[i].detail);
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
            delete_contents(fs, &inode, swap->result);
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
        node_set_add(&fs->rpc.missed_deletes, fs->roster->target.at[i].node);
    fs->rpc.missed_write |= err == E_IO;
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
            (void)holders_delete_rest(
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
            err = reaper_drop_link(fs, *garbage, ids_contain(array_slice(&open), garbage->id));
        else
            err = delete_register(fs, garbage->id);
        if (err == E_FULL && fs->reaper.postponed.bytes < QUEUE_ITEMS_MAX * sizeof *garbage)
            array_add(&fs->reaper.postponed, SLICE_OF(*garbage));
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
    struct array holders = {0};
    struct shared read = {0};
    err_t err = E_OK;
    EACH (const struct shared, s, queue) {
        const struct subtrees tree = {SLICE_OF(s->chunk.id), s->chunk.level, s->chunk.index, s->chunk.is_shallow};
        if (err != E_IO && (err || s->inode != read.inode || s->stamp != read.stamp)) {
            read = *s;
            holders_free(&holders);
            err = holders_add_around(fs, s->inode, s->stamp, EARLIER, &holders);
        }
        if (!err)
            err = holders_delete_rest(fs, &holders, tree);
        fs->reaper.finished++;
        host_wake(&fs->reaper.progress);
    }
    leave_to_audits(fs, err);
    holders_free(&holders);
}

static void find_kept_inodes(struct fs *fs, struct slice shared, struct array *staying)
{
    struct array recalls = {0};
    struct kept_state_recall last = {0};
    EACH (const struct shared, s, shared) {
        if (!s->kept_below || (s->inode == last.inode && s->kept_below == last.below_version))
            continue;
        last = (struct kept_state_recall){s->inode, s->kept_below};
        array_add(&recalls, SLICE_OF(last));
        if (recalls.bytes == BATCH_ITEMS * sizeof last) {
            kept_states_recall(fs, array_slice(&recalls), staying);
            recalls.bytes = 0;
        }
    }
    kept_states_recall(fs, array_slice(&recalls), staying);
    array_free(&recalls);
}

static bool is_kept(const struct shared *s, const struct array *staying)
{
    return kept_states_keep(array_slice(staying), (struct kept_state_recall){s->inode, s->kept_below});
}

/* Leaves in `shared` what only a snapshot may have. */
static void sort_out_shared(struct fs *fs, struct array *shared, struct array *queue, struct array *still_kept)
{
    struct array staying = {0}, left = {0};
    find_kept_inodes(fs, array_slice(shared), &staying);
    EACH (const struct shared, s, *shared) {
        const struct garbage garbage = garbage_of(s->chunk);
        if (is_kept(s, &staying)) {
            array_add(still_kept, SLICE_OF(*s));
            fs->reaper.finished++;
        } else if (s->has_versions) {
            array_add(&left, SLICE_OF(*s));
        } else {
            array_add(queue, SLICE_OF(garbage));
        }
    }
    host_wake(&fs->reaper.progress);
    array_free(&staying);
    array_free(shared);
    *shared = left;
}

/* A batch of transactions takes two flushes, however few they are, and frees almost no space. */
static void await_end_of_series(struct fs *fs)
{
    const uint64_t deadline = host_now() + SERIES_DELAY;
    for (uint64_t seen = 0; !fs->reaper.is_urgent && seen != fs->reaper.queued && host_now() < deadline;) {
        seen = fs->reaper.queued;
        host_wait(&fs->reaper.work, host_now() + SERIES_GAP);
    }
    fs->reaper.is_urgent = false;
}

void reaper_task(struct fs *fs, void *unused)
{
    struct array still_open = {0}, still_kept = {0};
    for (;;) {
        if (!fs->reaper.queue.bytes && !fs->reaper.shared.bytes)
            host_wait(&fs->reaper.work,
                      still_open.bytes || still_kept.bytes ? host_now() + RECHECK_DELAY : DEADLINE_NEVER);
        EACH (const struct packed_id, inode, still_open) {
            reaper_add(fs, (struct garbage){GARBAGE_LINK, inode->id, 0});
        }
        array_free(&still_open);
        EACH (const struct shared, s, still_kept) {
            add_shared(fs, s);
        }
        array_free(&still_kept);
        await_end_of_series(fs);
        struct array queue = fs->reaper.queue, shared = fs->reaper.shared;
        fs->reaper.queue = fs->reaper.shared = (struct array){0};
        pause_for(BATCH_DELAY);
        sort_out_shared(fs, &shared, &queue, &still_kept);
        for (struct slice rest = array_slice(&queue); rest.bytes;) {
            struct slice batch = {rest.at, smaller(rest.bytes, BATCH_ITEMS * sizeof(struct garbage))};
            reap_batch(fs, batch, &still_open);
            fs->reaper.finished += batch.bytes / sizeof(struct garbage);
            host_wake(&fs->reaper.progress);
            rest = slice_from(rest, batch.bytes);
        }
        reap_shared(fs, array_slice(&shared));
        ASSERT(fs->reaper.finished <= fs->reaper.queued);
        array_free(&shared);
        array_free(&queue);
    }
}
