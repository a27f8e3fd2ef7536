/* The log: what logstore found, requests in strict order, and doing them again for a logstore that came back.
 *
 * A request stays in the queue, with its data, until it is answered; only then is what it promises durable. */
#include "../node_state.h"

#define SUPERBLOCK_MAGIC 0x4c414f53u
#define STALL_NS         (10 * SECOND_NS)
#define STALL_ENDED_NS   (3 * SECOND_NS) /* once logstore has ended, as it does after a disk error */

/* ---- the superblock's payload ---- */

static size_t encode_superblock(const struct node *n, uint8_t to[LOG_PAYLOAD_MAX])
{
    struct wire_writer w = wire_writer(to, LOG_PAYLOAD_MAX);
    const struct raft_hard_state *h = &n->log.hard_state;
    const uint64_t *cluster_id = n->stage == STAGE_BLANK ? n->recovery.left_cluster_id : n->cluster_id;
    wire_put_u32(&w, SUPERBLOCK_MAGIC);
    wire_put_u32(&w, node_version_word(n));
    wire_put_u32(&w, (uint32_t)n->stage);
    wire_put_u32(&w, node_number_known(n));
    wire_put_id(&w, cluster_id);
    wire_put_id(&w, n->config.node_id);
    wire_put_id(&w, n->machine_id);
    wire_put_id(&w, n->log_id);
    wire_put_u64(&w, h->term);
    wire_put_u64(&w, h->vote.node);
    wire_put_u64(&w, h->vote.log);
    wire_put_u64(&w, h->commit);
    wire_put_u32(&w, n->epoch);
    wire_put_u32(&w, n->alone);
    wire_put_bytes(&w, n->keys.record, sizeof(n->keys.record));
    wire_put_bytes(&w, n->log_key.record, sizeof(n->log_key.record));
    if (node_recover_knows_later(n))
        wire_put_u32(&w, n->recovery.epoch_seen);
    uint8_t *conf = wire_claim(&w, 0);
    ASSERT(conf && w.room - w.used >= raft_conf_bytes(&n->conf));
    return n->conf.count ? w.used + raft_conf_encode(&n->conf, conf) : w.used;
}

/* The same, decoded: nothing of it counts before all of it is known to make sense. */
struct identity {
    uint32_t stage, number, epoch, alone;
    uint32_t later_epoch; /* 0: none was heard */
    uint64_t cluster_id[2], node_id[2], machine_id[2], log_id[2];
    struct raft_hard_state hard_state;
    struct node_levels levels;
    const uint8_t *keys, *log_key;
    const struct raft_conf *conf; /* count 0: none */
};

static bool sensible(const struct identity *k)
{
    const struct raft_hard_state *h = &k->hard_state;
    bool given_up = k->stage == STAGE_BLANK, never_voted = !h->term && !h->commit && !h->vote.log;
    return k->stage <= STAGE_STARTED && k->epoch && k->epoch <= EPOCH_MAX && k->alone <= 1 &&
           k->number <= CLUSTER_NODES_MAX && (given_up ? never_voted : !no_id(k->cluster_id)) && k->node_id[0] &&
           k->log_id[0] && h->term <= RAFT_INDEX_MAX && h->commit <= RAFT_INDEX_MAX && node_keys_good(k->keys) &&
           node_log_key_good(k->log_key);
}

/* E_NOT_SUPPORTED: it is of a newer version. */
static err_t decode_superblock(struct node *n, const uint8_t *from, size_t bytes, struct identity *k)
{
    struct wire_reader r = wire_reader(from, bytes);
    bool ours = wire_get_u32(&r) == SUPERBLOCK_MAGIC;
    memset(k, 0, sizeof(*k));
    const uint32_t word = wire_get_u32(&r);
    err_t err = ours ? node_version_of_word(n, word, &k->levels) : E_CORRUPT;
    if (err)
        return err;
    k->stage = wire_get_u32(&r);
    k->number = wire_get_u32(&r);
    wire_get_id(&r, k->cluster_id);
    wire_get_id(&r, k->node_id);
    wire_get_id(&r, k->machine_id);
    wire_get_id(&r, k->log_id);
    k->hard_state.term = wire_get_u64(&r);
    k->hard_state.vote.node = wire_get_u64(&r);
    k->hard_state.vote.log = wire_get_u64(&r);
    k->hard_state.commit = wire_get_u64(&r);
    k->epoch = wire_get_u32(&r);
    k->alone = wire_get_u32(&r);
    k->keys = wire_take(&r, NODE_KEY_RECORD_BYTES);
    k->log_key = wire_take(&r, NODE_LOG_KEY_BYTES);
    if (word >> 16 == LAYOUT_SUPERSEDED) {
        k->later_epoch = wire_get_u32(&r);
        r.failed |= k->later_epoch <= k->epoch || k->later_epoch > EPOCH_MAX || k->stage != STAGE_STARTED;
    }
    size_t left = wire_left(&r);
    const uint8_t *conf = wire_take(&r, left);
    k->conf = &n->spare_conf;
    n->spare_conf.count = n->spare_conf.auto_leave = 0;
    bool good = !r.failed && sensible(k) && (!left || node_genesis_decode(conf, left, &n->spare_conf));
    return good ? E_OK : E_CORRUPT;
}

/* It belongs to nothing, and so to no machine. It was given up to join a cluster, not to begin one. */
static void take_given_up(struct node *n, const struct identity *k)
{
    if (same_id(k->machine_id, n->machine_id))
        memcpy(n->config.node_id, k->node_id, sizeof(n->config.node_id));
    memcpy(n->log_id, k->log_id, sizeof(n->log_id));
    memcpy(n->recovery.left_cluster_id, k->cluster_id, sizeof(n->recovery.left_cluster_id));
    n->config.genesis = false;
}

static void take_identity(struct node *n, const struct identity *k)
{
    bool taken = n->moved.taken && same_id(k->log_id, n->moved.log_id);
    node_keys_load(n, k->keys); /* sealed under what this machine boots with */
    if (k->stage == STAGE_BLANK) {
        take_given_up(n, k);
        return;
    }
    if (!same_id(k->machine_id, n->machine_id) && !taken) {
        n->moved = (struct moved){.number = k->number, .alone = k->alone};
        memcpy(n->moved.node_id, k->node_id, sizeof(n->moved.node_id));
        memcpy(n->moved.log_id, k->log_id, sizeof(n->moved.log_id));
        node_moved_found(n);
        return;
    }
    memcpy(n->config.node_id, k->node_id, sizeof(n->config.node_id));
    memcpy(n->log_id, k->log_id, sizeof(n->log_id));
    node_log_key_load(n, k->log_key);
    n->stage = (enum stage)k->stage;
    n->recorded_number = n->log.number_stored = k->number;
    n->epoch = k->epoch;
    n->recovery.epoch_seen = n->recovery.epoch_stored = k->later_epoch;
    n->alone = k->alone;
    memcpy(n->cluster_id, k->cluster_id, sizeof(n->cluster_id));
    n->log.hard_state = k->hard_state;
    raft_conf_copy(&n->conf, k->conf);
    n->levels = k->levels;
}

/* ---- the queue ---- */

/* While the disk is full, what makes room goes ahead of what waits for it. */
static struct log_queue *active(struct node *n)
{
    return n->space.full ? &n->log.ahead : &n->log.queue;
}

uint32_t node_log_room(const struct node *n)
{
    return LOG_QUEUE_MAX - (n->space.full ? n->log.ahead.count : n->log.queue.count);
}

static struct log_request *put(struct node *n, struct log_queue *to, uint32_t op)
{
    ASSERT(to->count < LOG_QUEUE_MAX);
    struct log_request *q = &to->requests[(to->first + to->count++) % LOG_QUEUE_MAX];
    *q = (struct log_request){.head = {.op = op, .serial = ++n->log.serial}};
    return q;
}

struct log_request *node_log_queue(struct node *n, uint32_t op)
{
    return put(n, node_log_of_snapshot(op) ? active(n) : &n->log.queue, op);
}

void node_log_compact(struct node *n, uint64_t index)
{
    put(n, active(n), LOG_COMPACT)->head.index = index;
    n->log.compact_serial = n->log.serial;
    n->log.log_floor = index > n->log.log_floor ? index : n->log.log_floor;
}

static struct log_request *queue_head(struct log_queue *queue)
{
    return queue->count ? &queue->requests[queue->first] : NULL;
}

static void let_go(struct node *n, const struct log_request *q)
{
    if (q->owned)
        node_give(n, (void *)(uintptr_t)q->data, q->head.bytes);
}

static void queue_pop(struct node *n, struct log_queue *queue)
{
    let_go(n, queue_head(queue));
    queue->first = (queue->first + 1) % LOG_QUEUE_MAX;
    queue->count--;
}

/* The index from which the request replaces or removes records; UINT64_MAX: it does neither. */
static uint64_t first_changed(const struct log_message *m)
{
    if (m->op == LOG_APPEND)
        return m->offset;
    return m->op == LOG_TRUNCATE ? m->index : UINT64_MAX;
}

/* The least that the disk must hold after its server came back: what was answered, less what later requests, which it
 * may have worked, take away. */
static uint64_t least_end(const struct node *n)
{
    uint64_t end = n->log.disk_last;
    for (uint32_t i = 0; i < n->log.queue.count; i++) {
        const struct log_message *m = &n->log.queue.requests[(n->log.queue.first + i) % LOG_QUEUE_MAX].head;
        uint64_t first = first_changed(m);
        end = first <= end ? first - 1 : end;
    }
    return end;
}

void node_log_close(struct node *n)
{
    n->log.disk_last = least_end(n);
    while (n->log.queue.count)
        queue_pop(n, &n->log.queue);
    while (n->log.ahead.count)
        queue_pop(n, &n->log.ahead);
}

static void drop_snapshot_of(struct node *n, struct log_queue *queue)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < queue->count; i++) {
        struct log_request q = queue->requests[(queue->first + i) % LOG_QUEUE_MAX];
        if (!node_log_of_snapshot(q.head.op))
            queue->requests[(queue->first + kept++) % LOG_QUEUE_MAX] = q;
        else
            let_go(n, &q);
    }
    queue->count = kept;
}

void node_log_drop_snapshot(struct node *n)
{
    drop_snapshot_of(n, &n->log.queue);
    drop_snapshot_of(n, &n->log.ahead);
    n->snapshot.saving_begun = false;
    n->snapshot.saving_offset = 0;
}

void node_log_send_again(struct node *n)
{
    for (uint32_t i = 0; i < n->log.queue.count; i++) {
        struct log_request *q = &n->log.queue.requests[(n->log.queue.first + i) % LOG_QUEUE_MAX];
        q->sent = false;
        q->head.serial = ++n->log.serial; /* what is still answered to the earlier one counts no more */
    }
}

/* Copies the data. False: no memory. */
static bool own_data(struct node *n, struct log_request *q, const void *data, size_t bytes)
{
    uint8_t *copy = node_take(n, bytes);
    if (!copy)
        return false;
    memcpy(copy, data, bytes);
    q->data = copy;
    q->head.bytes = (uint32_t)bytes;
    q->owned = true;
    return true;
}

/* A request that removes records waits until their appends are answered. If logstore did both and ended without
 * answering, such an append would be sent again to a log that it no longer continues. */
static void send_queue(struct node *n)
{
    struct log_queue *queue = active(n);
    uint64_t appended = 0; /* the last record of the appends that are not answered */
    for (uint32_t i = 0; i < queue->count; i++) {
        struct log_request *q = &queue->requests[(queue->first + i) % LOG_QUEUE_MAX];
        if (appended && first_changed(&q->head) <= appended)
            return;
        if (q->head.op == LOG_APPEND)
            appended = q->head.index;
        if (q->sent)
            continue;
        if (!n->hooks.log_put(n->hooks.context, &q->head, q->data))
            return;
        q->sent = true;
    }
}

/* ---- attaching ---- */

static void open_log(struct node *n, enum log_phase phase)
{
    struct log_message open = {.op = LOG_OPEN, .serial = ++n->log.serial};
    n->log.phase = phase;
    n->log.open_serial = n->log.serial;
    memset(&n->log.reading, 0, sizeof(n->log.reading));
    if (!n->hooks.log_put(n->hooks.context, &open, NULL))
        node_log_detach(n);
}

/* A server that ended while the log was read leaves a part of it: it is read from its beginning. */
static void forget_reading(struct node *n)
{
    bool loaded = n->tables != NULL;
    node_raft_close(n);
    if (loaded)
        n->hooks.replaced(n->hooks.context);
    node_pieces_clear(n, &n->snapshot.saved);
    node_pieces_clear(n, &n->snapshot.incoming);
    memset(&n->snapshot.saved_label, 0, sizeof(n->snapshot.saved_label));
    n->snapshot.snapshot_lost = false;
    n->log.checksum_index = 0;
}

/* Nothing on the disk, or nothing that can be used: the node may take part, but not as the voter that it was. */
static void go_without(struct node *n, enum log_state state)
{
    n->log.log_state = state;
    n->durable = state == LOG_BLANK;
    n->log.phase = LOG_PHASE_READY;
    if (state == LOG_DAMAGED || state == LOG_ABSENT)
        n->config.genesis = false;
    node_log_opened(n);
}

static void first_attach(struct node *n, enum log_state state)
{
    n->log.log_known = true;
    if (state != LOG_VALID) {
        go_without(n, state);
        return;
    }
    n->log.log_state = state;
    n->durable = true;
    forget_reading(n);
    open_log(n, LOG_PHASE_OPENING);
}

void node_log_attach(struct node *n, enum log_state state)
{
    bool unread = !n->log.opened && !n->genesis.recording,
         to_be_formatted = n->log.log_state == LOG_BLANK && state == LOG_BLANK;
    if (n->recovery.wipe)
        return;
    if (!n->log.log_known || (unread && (n->stage == STAGE_BLANK || (n->durable && state == LOG_VALID))))
        first_attach(n, state);
    else if (!n->durable || to_be_formatted)
        n->log.phase = LOG_PHASE_READY;
    else if (state == LOG_VALID)
        open_log(n, LOG_PHASE_REOPENING);
    else
        node_fail(n, "the log disk has disappeared");
}

/* What was not answered is asked again, in its order. A snapshot is written from its beginning: the parts that were
 * answered went with the logstore that had them. */
void node_log_detach(struct node *n)
{
    n->log.log_ends += n->log.phase != LOG_PHASE_NONE;
    n->log.ended_since_write = true;
    n->hello_changed |= n->log.phase != LOG_PHASE_NONE; /* nothing is promised until it is back */
    n->log.phase = LOG_PHASE_NONE;
    node_log_drop_snapshot(n);
    while (n->log.ahead.count)
        queue_pop(n, &n->log.ahead);
    n->space.full = false;
    node_log_send_again(n);
    if (n->recovery.wipe == WIPE_WRITING)
        node_wiped(n, false);
}

bool node_log_usable(const struct node *n)
{
    return n->log.log_known && !n->problem && (n->log.phase == LOG_PHASE_READY || !n->durable);
}

/* ---- opening ---- */

static bool possible(const struct log_superblock *s)
{
    bool none = !s->snapshot_index && !s->snapshot_term && !s->snapshot_bytes;
    bool one = s->snapshot_index && s->snapshot_term && s->snapshot_bytes;
    return (none || one) && s->snapshot_index <= RAFT_INDEX_MAX && s->snapshot_term <= RAFT_INDEX_MAX &&
           s->compacted <= RAFT_INDEX_MAX;
}

static bool take_superblock(struct node *n, const struct log_message *answer, const uint8_t *data)
{
    struct log_superblock super;
    struct identity identity;
    if (n->log.reading.begun || answer->bytes < sizeof(super))
        return false;
    memcpy(&super, data, sizeof(super));
    if (super.payload_bytes != answer->bytes - sizeof(super) || !possible(&super))
        return false;
    err_t err = decode_superblock(n, data + sizeof(super), super.payload_bytes, &identity);
    n->log.reading = (struct log_reading){.begun = true, .last_index = super.compacted};
    if (err == E_OK)
        memcpy(n->log.reading.log_id, identity.log_id, sizeof(n->log.reading.log_id));
    if (n->log.phase != LOG_PHASE_OPENING)
        return true;
    if (err != E_OK) {
        if (err == E_NOT_SUPPORTED)
            node_fail(n, NODE_DISK_TOO_NEW);
        else
            node_say_error(n, "cluster: cannot read the metadata on the log disk: ", "it is damaged");
        go_without(n, LOG_DAMAGED);
        return true;
    }
    n->log.superblock = super;
    n->log.log_floor = super.compacted;
    take_identity(n, &identity);
    if (n->stage == STAGE_STARTED && !n->problem && !super.snapshot_index)
        node_raft_prepare(n, NULL);
    return true;
}

static void ask_snapshot(struct node *n)
{
    uint64_t left = n->log.superblock.snapshot_bytes - n->log.load_offset;
    struct log_message read = {.op = LOG_SNAPSHOT_READ, .serial = ++n->log.serial, .offset = n->log.load_offset};
    read.index = left < PIECE_BYTES ? left : PIECE_BYTES;
    n->log.open_serial = n->log.serial;
    if (!n->hooks.log_put(n->hooks.context, &read, NULL))
        node_log_detach(n);
}

/* Harm to what was never answered is none; all else must be there, in this very log. */
static void reopened(struct node *n)
{
    bool ours = same_id(n->log.reading.log_id, n->trouble == TROUBLE_MOVED ? n->moved.log_id : n->log_id);
    if (!ours)
        node_fail(n, "the log disk was replaced: restart this node");
    else if (n->log.reading.last_index < least_end(n))
        node_fail_as(n, TROUBLE_OLDER, "the log disk lost entries while this node ran: restart it to repair the log");
}

/* A damaged log whose end nobody knows any more is damaged all the same. */
static uint64_t once_reached(const struct node *n, const struct log_message *answer)
{
    uint64_t index =
        answer->index > n->log.superblock.snapshot_index ? answer->index : n->log.superblock.snapshot_index;
    return index ? index : 1;
}

/* The leader's snapshot may be older than what the disk has cut off, and until all is there again the disk must know
 * that it is not, whatever becomes current in between. */
static void forget_records(struct node *n)
{
    node_log_queue(n, LOG_FORGET);
    n->log.log_floor = n->log.disk_last = 0;
}

void node_log_read_again(struct node *n)
{
    n->log.opened = false;
    forget_reading(n);
    open_log(n, LOG_PHASE_OPENING);
}

static void opened(struct node *n, const struct log_message *answer)
{
    bool again = n->log.phase == LOG_PHASE_REOPENING, harmed = answer->status == E_CORRUPT || n->snapshot.snapshot_lost;
    n->log.phase = LOG_PHASE_READY;
    if (again) {
        n->hello_changed = true;
        reopened(n);
        return;
    }
    n->log.opened = true;
    n->log.disk_last = n->log.reading.last_index;
    if (n->moved.taken)
        node_log_take_over(n);
    if (n->snapshot.snapshot_lost)
        forget_records(n);
    if (n->raft && n->stage == STAGE_STARTED)
        node_raft_start(n, harmed ? once_reached(n, answer) : 0);
    node_log_opened(n);
}

static bool snapshot_read(struct node *n)
{
    struct raft_snapshot *label = &n->snapshot.saved_label;
    label->index = n->log.superblock.snapshot_index;
    label->term = n->log.superblock.snapshot_term;
    label->bytes = n->log.superblock.snapshot_bytes;
    memcpy(label->digest, n->log.superblock.snapshot_sha256, sizeof(label->digest));
    n->snapshot.saved = n->snapshot.incoming;
    memset(&n->snapshot.incoming, 0, sizeof(n->snapshot.incoming));
    bool intact = node_snapshot_intact(&n->snapshot.saved, label);
    err_t err = intact ? node_snapshot_load(n, &n->snapshot.saved, label, &label->conf) : E_CORRUPT;
    if (err == E_NOT_SUPPORTED) {
        node_fail(n, NODE_TOO_OLD);
        return true;
    }
    if (err != E_OK) {
        n->snapshot.snapshot_lost = true; /* and what follows it is of no use without it */
        node_pieces_clear(n, &n->snapshot.saved);
        node_tables_drop(n);
        memset(label, 0, sizeof(*label));
    }
    node_raft_prepare(n, n->snapshot.snapshot_lost ? NULL : label);
    open_log(n, LOG_PHASE_RECORDS);
    return true;
}

static bool take_snapshot_part(struct node *n, const struct log_message *answer, const uint8_t *data)
{
    if (answer->op != LOG_DATA || answer->offset != n->log.load_offset || answer->bytes == 0 ||
        answer->bytes > PIECE_BYTES || answer->bytes > n->log.superblock.snapshot_bytes - n->log.load_offset)
        return false;
    if (!node_pieces_write(n, &n->snapshot.incoming, n->log.load_offset, data, answer->bytes)) {
        node_fail(n, "out of memory for the snapshot on the log disk");
        return true;
    }
    n->log.load_offset += answer->bytes;
    if (n->log.load_offset == n->log.superblock.snapshot_bytes)
        return snapshot_read(n);
    ask_snapshot(n);
    return true;
}

/* One after the other, of terms that never fall. */
static bool take_record(struct node *n, const struct log_message *answer, const uint8_t *data)
{
    struct logformat_record record;
    struct log_reading *reading = &n->log.reading;
    uint32_t used;
    bool wanted = n->raft && !n->raft_running && !n->problem;
    if (logformat_check(data, answer->bytes, &record, &used) != E_OK || used != answer->bytes)
        return false;
    bool follows = reading->last_term ? record.index == reading->last_index + 1 : record.index > reading->last_index;
    if (!follows || record.index > RAFT_INDEX_MAX || record.term < reading->last_term || !record.term ||
        record.term > RAFT_INDEX_MAX)
        return false;
    reading->last_index = record.index;
    reading->last_term = record.term;
    if (n->log.phase != LOG_PHASE_REOPENING && wanted && !n->snapshot.snapshot_lost)
        node_raft_restore(n, &record);
    return true;
}

/* A leader wants to know it of all voters. */
static void take_room(struct node *n, const struct log_message *done)
{
    uint64_t memory = n->config.snapshot_room, room = n->space.disk_room = done->offset;
    if (memory && (!room || memory < room))
        room = memory;
    n->hello_changed |= n->space.snapshot_room != room;
    n->space.snapshot_room = room;
}

static bool take_end(struct node *n, const struct log_message *answer)
{
    uint64_t last = n->log.reading.last_index;
    bool whole = answer->status == E_OK && answer->index == last;
    bool harmed = answer->status == E_CORRUPT && answer->index >= last && answer->index <= RAFT_INDEX_MAX;
    if (answer->op != LOG_DONE || (!whole && !harmed))
        return false;
    take_room(n, answer);
    if (n->log.phase == LOG_PHASE_OPENING && n->log.superblock.snapshot_index && n->stage == STAGE_STARTED &&
        !n->problem) {
        n->log.phase = LOG_PHASE_SNAPSHOT;
        n->log.load_offset = 0;
        ask_snapshot(n);
        return true;
    }
    opened(n, answer);
    return true;
}

/* The superblock comes first, then records, then the end. */
static bool opening_answer(struct node *n, const struct log_message *answer, const uint8_t *data)
{
    if (answer->serial != n->log.open_serial)
        return true; /* of a request made before */
    if (n->log.phase == LOG_PHASE_SNAPSHOT)
        return take_snapshot_part(n, answer, data);
    if (answer->op == LOG_DATA)
        return take_superblock(n, answer, data);
    if (!n->log.reading.begun)
        return false;
    return answer->op == LOG_RECORD ? take_record(n, answer, data) : take_end(n, answer);
}

/* ---- answers ---- */

static void note_end(struct node *n, const struct log_message *m)
{
    if (m->op == LOG_APPEND || (m->op == LOG_COMPACT && m->index > n->log.disk_last))
        n->log.disk_last = m->index;
    else if (m->op == LOG_TRUNCATE && m->index <= n->log.disk_last)
        n->log.disk_last = m->index - 1;
}

static void done(struct node *n)
{
    struct log_request q = *queue_head(active(n));
    queue_pop(n, active(n));
    note_end(n, &q.head);
    if (q.persist)
        raft_persisted(n->raft, q.persist);
    if (q.recorded)
        node_genesis_recorded(n);
    if (n->recovery.wipe == WIPE_WRITING)
        node_wiped(n, true);
    if (q.keys)
        node_keys_recorded(n, q.keys);
    if (q.head.op == LOG_APPEND)
        node_full_over(n);
    if (q.head.op == LOG_COMPACT && n->space.full)
        node_full_compacted(n);
    if (q.head.op == LOG_SNAPSHOT_COMMIT)
        node_snapshot_saved(n);
    if (q.head.op == LOG_ADOPT)
        node_recover_adopted(n);
}

/* LOG_FAILED. A disk without room is no fault. */
static void failed(struct node *n, const struct log_message *answer)
{
    uint32_t op = queue_head(active(n))->head.op;
    if (answer->status == E_FULL && op == LOG_APPEND)
        node_full_begin(n);
    else if (answer->status == E_FULL && op == LOG_SNAPSHOT_BEGIN)
        node_full_snapshot(n);
    else if (n->recovery.wipe == WIPE_WRITING)
        node_wiped(n, false);
    else if (n->recovery.adopting)
        node_recover_failed(n, "the log disk refused the recovered state");
    else
        node_fail_as(n, TROUBLE_FAILED, "the log disk refused a write");
}

bool node_log_answer(struct node *n, const struct log_message *answer, const uint8_t *data)
{
    if (n->log.phase == LOG_PHASE_NONE)
        return true;
    if (n->log.phase != LOG_PHASE_READY)
        return opening_answer(n, answer, data);
    struct log_request *q = queue_head(active(n));
    if (!q || !q->sent || answer->serial != q->head.serial)
        return answer->serial <= n->log.serial; /* of a request made before */
    if (answer->op == LOG_DONE) {
        n->log.waiting_since_ns = 0;
        n->log.ended_since_write = false;
        n->log.used_percent = (uint8_t)(answer->reserved < 100 ? answer->reserved : 100);
        take_room(n, answer);
        if (q->head.op == LOG_APPEND && answer->serial > n->log.compact_serial)
            node_full_usage(n, answer->reserved);
        done(n);
    } else if (answer->op == LOG_FAILED) {
        failed(n, answer);
    }
    return answer->op == LOG_DONE || answer->op == LOG_FAILED;
}

/* ---- writing ---- */

void node_log_record(struct node *n, bool format)
{
    uint8_t payload[LOG_PAYLOAD_MAX];
    struct log_request *q = node_log_queue(n, format ? LOG_FORMAT : LOG_META);
    size_t bytes = encode_superblock(n, payload);
    q->head.index = format ? 0 : LOG_META_WHOLE;
    q->recorded = true;
    if (!own_data(n, q, payload, bytes))
        node_fail(n, "out of memory for a log write");
}

void node_log_give_up(struct node *n)
{
    uint8_t payload[LOG_PAYLOAD_MAX];
    struct log_request *q = node_log_queue(n, LOG_FORMAT);
    size_t bytes = encode_superblock(n, payload);
    q->head.index = LOG_FORMAT_ANEW;
    if (!own_data(n, q, payload, bytes))
        node_wiped(n, false);
}

void node_log_adopt(struct node *n, const uint8_t sha256[32])
{
    uint8_t data[32 + LOG_PAYLOAD_MAX];
    memcpy(data, sha256, 32);
    size_t bytes = encode_superblock(n, data + 32);
    struct log_request *q = node_log_queue(n, LOG_ADOPT);
    if (!own_data(n, q, data, 32 + bytes))
        node_fail(n, "out of memory for a log write");
}

static uint32_t checksum_before(const struct node *n, uint64_t index)
{
    uint64_t before = index - 1;
    bool known = before && before <= n->log.checksum_index &&
                 n->log.checksum_index - before < n->window.memory.slot_count && before > n->log.log_floor;
    return known ? *node_window_checksum(n, before) : 0;
}

/* Encodes entries from *at on until the batch is full. */
static size_t encode_batch(struct node *n, uint64_t *at, uint64_t last)
{
    size_t used = 0;
    for (; *at <= last; (*at)++) {
        struct raft_entry e;
        uint32_t bytes;
        bool there = raft_entry_at(n->raft, *at, &e);
        ASSERT(there);
        struct logformat_record record = {.index = e.index,
                                          .term = e.term,
                                          .type = e.type,
                                          .bytes = e.length,
                                          .previous = checksum_before(n, e.index),
                                          .payload = e.data};
        if (logformat_encode(&record, n->record + used, LOG_APPEND_MAX - used, &bytes) != E_OK)
            break;
        *node_window_checksum(n, e.index) = record.checksum;
        n->log.checksum_index = e.index;
        used += bytes;
    }
    return used;
}

static struct log_request *append(struct node *n, uint64_t first, uint64_t last)
{
    struct log_request *q = NULL;
    for (uint64_t at = first; at <= last;) {
        uint64_t from = at;
        size_t bytes = encode_batch(n, &at, last);
        q = node_log_queue(n, LOG_APPEND);
        q->head.offset = from;
        q->head.index = at - 1;
        if (!own_data(n, q, n->record, bytes)) {
            node_fail(n, "out of memory for a log write");
            return q;
        }
    }
    return q;
}

static struct log_request *meta_in(struct node *n, struct log_queue *queue)
{
    uint8_t payload[LOG_PAYLOAD_MAX];
    struct log_request *q = put(n, queue, LOG_META);
    size_t bytes = encode_superblock(n, payload);
    n->log.number_stored = node_number_known(n);
    q->head.index = node_repairing(n) ? 0 : LOG_META_WHOLE;
    if (!own_data(n, q, payload, bytes))
        node_fail(n, "out of memory for a log write");
    return q;
}

static struct log_request *meta(struct node *n)
{
    return meta_in(n, &n->log.queue);
}

/* On a full disk it goes ahead of the entries that wait for room, since a stopped node makes none. */
void node_log_keep_epoch(struct node *n)
{
    meta_in(n, active(n));
}

/* That is on the disk before the entry that takes it in. */
bool node_log_shared(struct node *n)
{
    if (!n->alone)
        return true;
    if (node_log_room(n) <= LOG_QUEUE_MAX / 2)
        return false;
    n->alone = false;
    if (n->durable)
        meta(n);
    return true;
}

/* What is damaged stays marked so. */
void node_log_take_over(struct node *n)
{
    meta(n)->head.index = 0;
    n->moved.taken = false;
}

void node_log_keep_keys(struct node *n)
{
    meta(n)->keys = n->keys.records;
}

void node_log_keep_level(struct node *n)
{
    meta(n);
}

/* Without its number on the disk, a node that was removed while it was off would join as a new one. */
void node_log_keep_number(struct node *n)
{
    if (n->raft_running && !n->problem && n->durable && n->proposals.applied_join &&
        n->log.number_stored != node_number_known(n) && node_log_room(n) > LOG_QUEUE_MAX / 2)
        meta(n);
}

static struct log_request *truncate(struct node *n, uint64_t from)
{
    struct log_request *q = node_log_queue(n, LOG_TRUNCATE);
    q->head.index = from;
    if (n->log.checksum_index >= from)
        n->log.checksum_index = from - 1;
    return q;
}

/* In this order: what is void, entries, then the hard state. */
void node_log_persist(struct node *n, const struct raft_persist *p)
{
    struct log_request *last = NULL;
    n->log.hard_state = p->hard_state;
    if (!n->durable) {
        raft_persisted(n->raft, p->id);
        return;
    }
    if (p->reset) {
        last = truncate(n, n->log.log_floor + 1);
        last = node_log_queue(n, LOG_COMPACT);
        last->head.index = n->log.log_floor = n->snapshot.saved_label.index;
        n->log.checksum_index = 0;
    }
    if (p->truncate_from && !p->first)
        last = truncate(n, p->truncate_from);
    if (p->first)
        last = append(n, p->first, p->last);
    if (p->hard_state_required || !last)
        last = meta(n);
    last->persist = p->id;
}

/* The log is failing while writes wait and none completes. A full disk has its own handling. */
static void watch_progress(struct node *n)
{
    struct node_log *log = &n->log;
    if (!n->raft_running || !log->queue.count || n->space.full_said)
        log->waiting_since_ns = 0;
    else if (!log->waiting_since_ns)
        log->waiting_since_ns = n->now_ns;
    const uint64_t limit_ns = log->ended_since_write ? STALL_ENDED_NS : STALL_NS;
    const bool failing = log->waiting_since_ns && n->now_ns - log->waiting_since_ns >= limit_ns;
    if (failing == log->failing)
        return;
    log->failing = failing;
    n->hello_changed = true;
    if (n->raft_running && !n->space.full_said)
        node_say_event(n, failing ? LOG_EVENT_LOG_DISK_FAILS : LOG_EVENT_LOG_DISK_WORKS,
                       failing ? LOG_SEVERITY_ERROR : LOG_SEVERITY_INFO, "cluster: the log disk ",
                       failing ? "fails or stalls: this node refuses requests" : "works again");
}

bool node_log_failing(const struct node *n)
{
    return n->log.failing;
}

/* A node with a problem writes nothing more: its disk may be another's, or what is to be written incomplete. Only
 * giving the log up can be asked of it. A superseded node's log is sound, and has to record that. */
void node_log_run(struct node *n)
{
    watch_progress(n);
    const bool superseded = node_superseded(n) && n->trouble == TROUBLE_NONE && !n->recovery.wipe;
    if (n->log.phase != LOG_PHASE_READY || (n->problem && !superseded && n->recovery.wipe != WIPE_WRITING))
        return;
    if (!superseded)
        node_full_run(n);
    send_queue(n);
}

/* What is due already was seen to in this round, as far as can be: what it waits for brings a round by itself. */
uint64_t node_log_deadline(const struct node *n)
{
    uint64_t due = n->space.full && n->space.full_retry_ns > n->now_ns ? n->space.full_retry_ns : UINT64_MAX;
    if (n->space.snapshot_too_big && n->space.snapshot_retry_ns > n->now_ns && n->space.snapshot_retry_ns < due)
        due = n->space.snapshot_retry_ns;
    return n->log.phase == LOG_PHASE_READY && !n->problem ? due : UINT64_MAX;
}
