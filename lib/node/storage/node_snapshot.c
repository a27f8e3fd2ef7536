/* Snapshots: taken here or received, kept whole in memory in pieces (to be sent on), and written to the log.
 *
 * The bytes: u32 length of the configuration, the configuration, then the tables' own. */
#include <seal/primitives.h>

#include "../node_state.h"

#define WRITES_AHEAD_MAX 12u /* log requests that an append may have to wait behind */

/* ---- pieces ---- */

void node_pieces_clear(struct node *n, struct pieces *p)
{
    for (uint64_t i = 0; i < p->capacity; i++) {
        if (p->piece[i])
            node_give(n, p->piece[i], PIECE_BYTES);
    }
    node_give(n, p->piece, p->capacity * sizeof(p->piece[0]));
    memset(p, 0, sizeof(*p));
}

static bool has_slot(struct node *n, struct pieces *p, uint64_t at)
{
    if (at < p->capacity)
        return true;
    uint64_t capacity = 2 * at + 16;
    uint8_t **larger = node_take(n, capacity * sizeof(larger[0]));
    if (!larger)
        return false;
    if (p->piece)
        memcpy(larger, p->piece, p->capacity * sizeof(larger[0]));
    node_give(n, p->piece, p->capacity * sizeof(larger[0]));
    p->piece = larger;
    p->capacity = capacity;
    return true;
}

const uint8_t *node_pieces_at(const struct pieces *p, uint64_t offset, uint32_t bytes, uint8_t *scratch)
{
    if (offset % PIECE_BYTES + bytes <= PIECE_BYTES)
        return p->piece[offset / PIECE_BYTES] + offset % PIECE_BYTES;
    for (uint32_t i = 0; i < bytes; i++)
        scratch[i] = p->piece[(offset + i) / PIECE_BYTES][(offset + i) % PIECE_BYTES];
    return scratch;
}

bool node_pieces_write(struct node *n, struct pieces *p, uint64_t offset, const uint8_t *data, uint32_t bytes)
{
    while (bytes) {
        uint64_t at = offset / PIECE_BYTES, in = offset % PIECE_BYTES;
        uint32_t part = bytes < PIECE_BYTES - in ? bytes : (uint32_t)(PIECE_BYTES - in);
        if (!has_slot(n, p, at) || (!p->piece[at] && !(p->piece[at] = node_take(n, PIECE_BYTES))))
            return false;
        memcpy(p->piece[at] + in, data, part);
        offset += part;
        data += part;
        bytes -= part;
    }
    p->bytes = offset > p->bytes ? offset : p->bytes;
    return true;
}

static void digest(const struct pieces *p, uint8_t sha256[32])
{
    struct seal_sha256 s;
    seal_sha256_begin(&s);
    for (uint64_t at = 0; at < p->bytes; at += PIECE_BYTES)
        seal_sha256_add(&s, p->piece[at / PIECE_BYTES], p->bytes - at < PIECE_BYTES ? p->bytes - at : PIECE_BYTES);
    seal_sha256_end(&s, sha256);
}

bool node_snapshot_intact(const struct pieces *p, const struct raft_snapshot *label)
{
    uint8_t found[32];
    if (p->bytes != label->bytes)
        return false;
    digest(p, found);
    return memcmp(found, label->digest, sizeof(found)) == 0;
}

/* ---- taking one ---- */

static size_t encode_conf(const struct raft_conf *conf, uint8_t *to)
{
    struct wire_writer w = wire_writer(to, 4);
    size_t conf_bytes = raft_conf_encode(conf, to + 4);
    wire_put_u32(&w, (uint32_t)conf_bytes);
    return 4 + conf_bytes;
}

static bool write_all(struct node *n, struct pieces *p, const struct raft_conf *conf)
{
    size_t bytes = encode_conf(conf, n->record);
    err_t err = E_AGAIN;
    bool kept;
    node_pieces_clear(n, p);
    tables_capture_begin(n->tables);
    while ((kept = node_pieces_write(n, p, p->bytes, n->record, (uint32_t)bytes)) && err == E_AGAIN)
        err = tables_capture(n->tables, n->record, PIECE_BYTES, &bytes);
    tables_capture_cancel(n->tables);
    return kept && err == E_OK;
}

static void begin_saving(struct node *n)
{
    n->snapshot.saving = true;
    n->snapshot.saving_begun = false;
    n->snapshot.saving_offset = 0;
    if (!n->durable)
        node_snapshot_saved(n);
}

bool node_snapshot_take(struct node *n, const struct raft_snapshot *label)
{
    n->snapshot.incoming_label = *label;
    if (label->index == 0 || !write_all(n, &n->snapshot.incoming, &label->conf)) {
        node_pieces_clear(n, &n->snapshot.incoming);
        return false;
    }
    n->snapshot.incoming_label.bytes = n->snapshot.incoming.bytes;
    digest(&n->snapshot.incoming, n->snapshot.incoming_label.digest);
    return true;
}

void node_snapshot_cancel_capture(struct node *n)
{
    if (!n->snapshot.capturing)
        return;
    tables_capture_cancel(n->tables);
    node_pieces_clear(n, &n->snapshot.incoming);
    n->snapshot.capturing = n->snapshot.saving = false;
    n->space.snapshot_retry_ns = n->now_ns + RETRY_NS;
}

static bool keep_captured(struct node *n, size_t bytes)
{
    struct node_snapshot *s = &n->snapshot;
    seal_sha256_add(&s->digest, n->record, bytes);
    return node_pieces_write(n, &s->incoming, s->incoming.bytes, n->record, (uint32_t)bytes);
}

static void begin_capture(struct node *n)
{
    struct node_snapshot *s = &n->snapshot;
    node_pieces_clear(n, &s->incoming);
    raft_snapshot_label(n->raft, &s->incoming_label);
    if (!s->incoming_label.index)
        return;
    s->saving = s->capturing = true;
    s->pace.next_ns = n->now_ns;
    seal_sha256_begin(&s->digest);
    tables_capture_begin(n->tables);
    if (!keep_captured(n, encode_conf(&s->incoming_label.conf, n->record)))
        node_snapshot_cancel_capture(n);
}

static void capture_slice(struct node *n)
{
    struct node_snapshot *s = &n->snapshot;
    size_t bytes;
    err_t err = tables_capture(n->tables, n->record, n->config.slice_bytes, &bytes);
    if (err == E_CORRUPT) /* the log before it would be cut, and with it what could repair them */
        node_fail_as(n, TROUBLE_DIFFERS, "its tables are corrupt in memory");
    if ((err != E_OK && err != E_AGAIN) || !keep_captured(n, bytes)) {
        node_snapshot_cancel_capture(n);
    } else if (err == E_OK) {
        s->capturing = false;
        s->incoming_label.bytes = s->incoming.bytes;
        seal_sha256_end(&s->digest, s->incoming_label.digest);
        begin_saving(n);
    }
}

uint64_t node_snapshot_deadline(const struct node *n)
{
    const bool has_slices = n->raft_running && (n->snapshot.capturing || n->snapshot.install_due);
    return has_slices ? pace_deadline(&n->snapshot.pace) : UINT64_MAX;
}

const struct raft_snapshot *node_snapshot_genesis(struct node *n)
{
    struct raft_id voters[RAFT_VOTERS_MAX];
    struct tables_result result;
    ASSERT(n->conf.count <= RAFT_VOTERS_MAX);
    for (uint32_t i = 0; i < n->conf.count; i++)
        voters[i] = n->conf.members[i].id;
    tables_begin_at_level(n->tables, n->levels.genesis);
    if (raft_genesis_label(voters, n->conf.count, &n->snapshot.saved_label) != E_OK ||
        tables_apply(n->tables, n->snapshot.saved_label.index, n->snapshot.saved_label.term, NULL, 0, &result) !=
            E_OK ||
        !write_all(n, &n->snapshot.saved, &n->snapshot.saved_label.conf))
        return NULL;
    n->snapshot.saved_label.bytes = n->snapshot.saved.bytes;
    digest(&n->snapshot.saved, n->snapshot.saved_label.digest);
    return &n->snapshot.saved_label;
}

/* ---- to the log ---- */

static void queue_begin(struct node *n)
{
    struct log_request *q = node_log_queue(n, LOG_SNAPSHOT_BEGIN);
    q->head.index = n->snapshot.incoming_label.index;
    q->head.term = n->snapshot.incoming_label.term;
    q->head.offset = n->snapshot.incoming_label.bytes;
    n->snapshot.saving_begun = true;
}

static void queue_data(struct node *n)
{
    uint64_t left = n->snapshot.incoming_label.bytes - n->snapshot.saving_offset;
    struct log_request *q = node_log_queue(n, LOG_SNAPSHOT_DATA);
    q->head.offset = n->snapshot.saving_offset;
    q->head.bytes = left < PIECE_BYTES ? (uint32_t)left : PIECE_BYTES;
    q->data = n->snapshot.incoming.piece[n->snapshot.saving_offset / PIECE_BYTES];
    n->snapshot.saving_offset += q->head.bytes;
    if (n->snapshot.saving_offset < n->snapshot.incoming_label.bytes)
        return;
    if (n->recovery.adopting) {
        node_log_adopt(n, n->snapshot.incoming_label.digest);
        return;
    }
    q = node_log_queue(n, LOG_SNAPSHOT_COMMIT);
    q->head.bytes = sizeof(n->snapshot.incoming_label.digest);
    q->data = n->snapshot.incoming_label.digest;
}

static void take_over(struct node *n)
{
    node_backup_keep(n);
    node_pieces_clear(n, &n->snapshot.saved);
    n->snapshot.saved = n->snapshot.incoming;
    n->snapshot.saved_label = n->snapshot.incoming_label;
    memset(&n->snapshot.incoming, 0, sizeof(n->snapshot.incoming));
    n->snapshot.saving = false;
}

static void drop_old_entries(struct node *n)
{
    uint64_t up_to = raft_compact_to(n->raft);
    uint64_t index = n->snapshot.saved_label.index, kept = n->config.window_entries / 4;
    if (up_to + kept < index) /* a grown window is for longer intervals, not for more old entries */
        up_to = index - kept;
    raft_compact(n->raft, up_to);
    if (n->durable && up_to > n->log.log_floor && node_log_room(n) >= 8)
        node_log_compact(n, up_to);
}

void node_snapshot_saved(struct node *n)
{
    take_over(n);
    n->snapshot.snapshot_wanted =
        false; /* the next update says whether another is wanted, now that this one is there */
    n->hello_changed |= n->space.snapshot_too_big; /* the others refuse proposals for our sake no longer */
    n->space.snapshot_too_big = false;
    if (!n->snapshot.installing) {
        if (raft_snapshot_saved(n->raft, &n->snapshot.saved_label))
            drop_old_entries(n);
        return;
    }
    n->snapshot.installing = false;
    err_t err = node_snapshot_load(n, &n->snapshot.saved, &n->snapshot.saved_label, &n->spare_conf);
    raft_snapshot_installed(n->raft, err == E_OK);
    if (err != E_OK)
        node_fail(n, err == E_NOT_SUPPORTED ? NODE_TOO_OLD : "the leader's snapshot does not load");
}

/* ---- receiving one ---- */

/* Said before all of it has come, which would be in vain. */
static bool has_room(struct node *n, const struct raft_snapshot *snapshot)
{
    if (!n->space.disk_room || snapshot->bytes <= n->space.disk_room)
        return true;
    node_full_too_big(n);
    return false;
}

bool node_snapshot_chunk(struct node *n, const struct raft_chunk *chunk)
{
    if (n->snapshot.saving || !has_room(n, chunk->snapshot))
        return false;
    if (chunk->offset == 0) {
        node_pieces_clear(n, &n->snapshot.incoming);
        n->snapshot.incoming_label = *chunk->snapshot;
    }
    return n->snapshot.incoming_label.index == chunk->snapshot->index && chunk->offset <= n->snapshot.incoming.bytes &&
           node_pieces_write(n, &n->snapshot.incoming, chunk->offset, chunk->data, chunk->bytes);
}

void node_snapshot_install(struct node *n, const struct raft_snapshot *snapshot)
{
    struct node_snapshot *s = &n->snapshot;
    if (s->saving || !snapshot->bytes || s->incoming.bytes != snapshot->bytes) {
        s->install_refused = true;
        return;
    }
    s->incoming_label = *snapshot;
    s->installing = s->install_due = true;
    s->checked_bytes = 0;
    s->pace.next_ns = n->now_ns;
    seal_sha256_begin(&s->digest);
    node_snapshot_drop_loaded(n);
    if (node_tables_new(n, &s->loaded) != E_OK)
        s->loaded = NULL;
}

void node_snapshot_drop_loaded(struct node *n)
{
    if (n->snapshot.loaded)
        tables_close(n->snapshot.loaded);
    n->snapshot.loaded = NULL;
}

/* The piece at that offset. The first begins with the configuration. */
static err_t load_piece(struct node *n, struct tables *t, const struct pieces *p, uint64_t at, struct raft_conf *conf)
{
    struct wire_reader r = wire_reader(p->piece[at / PIECE_BYTES], smaller(p->bytes - at, PIECE_BYTES));
    if (at == 0) {
        uint32_t conf_bytes = wire_get_u32(&r);
        const uint8_t *encoded = wire_take(&r, conf_bytes);
        if (r.failed || raft_conf_decode(encoded, conf_bytes, conf) != E_OK)
            return E_CORRUPT;
        tables_load_begin(t, n->snapshot.loader);
    }
    const size_t bytes = wire_left(&r);
    err_t err = tables_load(t, n->snapshot.loader, wire_take(&r, bytes), bytes);
    return err || at + PIECE_BYTES < p->bytes ? err : tables_load_end(t, n->snapshot.loader);
}

/* The tables in use stay until the snapshot is durable. If memory does not hold both, it is loaded then, in one step.
 */
static void install_slice(struct node *n)
{
    struct node_snapshot *s = &n->snapshot;
    const uint64_t at = s->checked_bytes;
    uint8_t found[32];
    s->checked_bytes = smaller(at + PIECE_BYTES, s->incoming.bytes);
    seal_sha256_add(&s->digest, s->incoming.piece[at / PIECE_BYTES], s->checked_bytes - at);
    if (s->loaded && load_piece(n, s->loaded, &s->incoming, at, &n->spare_conf) != E_OK)
        node_snapshot_drop_loaded(n);
    if (s->checked_bytes < s->incoming.bytes)
        return;
    seal_sha256_end(&s->digest, found);
    s->install_due = false;
    s->installing = memcmp(found, s->incoming_label.digest, sizeof(found)) == 0;
    if (s->installing)
        begin_saving(n);
    else
        raft_snapshot_installed(n->raft, false);
}

err_t node_snapshot_load(struct node *n, const struct pieces *p, const struct raft_snapshot *label,
                         struct raft_conf *conf)
{
    struct tables *loaded = n->snapshot.loaded;
    if (p->bytes < 4 || node_tables_make(n) != E_OK)
        return E_CORRUPT;
    if (loaded) {
        n->snapshot.loaded = n->tables;
        n->tables = loaded;
    }
    for (uint64_t at = 0; !loaded && at < p->bytes; at += PIECE_BYTES) {
        err_t err = load_piece(n, n->tables, p, at, conf);
        if (err != E_OK)
            return err;
    }
    if (tables_applied_index(n->tables) != label->index || tables_applied_term(n->tables) != label->term)
        return E_CORRUPT; /* the next entry would not follow */
    node_seen_tables(n);
    n->hooks.replaced(n->hooks.context);
    node_tables_replaced(n);
    return E_OK;
}

/* ---- a round ---- */

static void run_slice(struct node *n)
{
    struct node_snapshot *s = &n->snapshot;
    if ((!s->capturing && !s->install_due) || !pace_is_due(&s->pace, n->now_ns))
        return;
    pace_begin_slice(&s->pace, n->now_ns);
    if (s->capturing)
        capture_slice(n);
    else
        install_slice(n);
}

static void write_saving(struct node *n)
{
    if (!n->snapshot.saving || n->snapshot.capturing || !n->durable)
        return;
    if (!n->snapshot.saving_begun && node_log_room(n) > LOG_QUEUE_MAX / 2)
        queue_begin(n);
    while (n->snapshot.saving_begun && n->snapshot.saving_offset < n->snapshot.incoming_label.bytes &&
           node_log_room(n) > LOG_QUEUE_MAX - WRITES_AHEAD_MAX)
        queue_data(n);
}

void node_snapshot_run(struct node *n)
{
    if (n->recovery.adopting)
        write_saving(n);
    if (!n->snapshot.installing)
        node_snapshot_drop_loaded(n);
    if (!n->raft_running)
        return;
    if (n->snapshot.install_refused)
        raft_snapshot_installed(n->raft, false);
    n->snapshot.install_refused = false;
    if (n->snapshot.snapshot_wanted && !n->snapshot.saving && !n->snapshot.installing &&
        n->now_ns >= n->space.snapshot_retry_ns && (n->space.full || !raft_snapshot_awaited(n->raft))) {
        n->snapshot.snapshot_wanted = false;
        begin_capture(n);
    }
    run_slice(n);
    write_saving(n);
}
