/* Snapshots: taken here or received, kept whole in memory (to be sent on), and written to the log disk part by part, as
 * the kernel's mount does it (lib/node/storage/node_snapshot.c).
 *
 * The bytes: u32 length of the configuration, the configuration, then the tables' own. */
#include <base/assert.h>
#include <base/crc32c.h>

#include "sim.h"

static void clear(struct held_snapshot *s)
{
    free(s->data);
    *s = (struct held_snapshot){.data = NULL};
}

void snapshot_forget(struct node *n)
{
    w.s.half_snapshots += n->saving;
    clear(&n->saved);
    clear(&n->incoming);
    n->saving = n->installing = false;
}

static void digest(const struct held_snapshot *s, uint8_t digest_out[32])
{
    uint32_t sum = crc32c(0, s->data, s->bytes);
    memset(digest_out, 0, 32);
    memcpy(digest_out, &sum, sizeof(sum));
}

static bool is_whole(const struct held_snapshot *s)
{
    uint8_t found[32];
    digest(s, found);
    return s->bytes == s->label.bytes && memcmp(found, s->label.digest, sizeof(found)) == 0;
}

/* ---- bytes ---- */

static void save_tables(struct tables *t, const struct raft_snapshot *label, struct held_snapshot *s)
{
    struct tables_saver saver;
    clear(s);
    tables_save_begin(t, &saver);
    uint64_t room = sizeof(uint32_t) + RAFT_CONF_BYTES_MAX + saver.total + 1;
    s->label = *label;
    s->data = malloc(room);
    uint32_t conf_bytes = (uint32_t)raft_conf_encode(&label->conf, s->data + sizeof(conf_bytes));
    memcpy(s->data, &conf_bytes, sizeof(conf_bytes));
    s->bytes = sizeof(conf_bytes) + conf_bytes;
    for (size_t got; (got = tables_save(t, &saver, s->data + s->bytes, room - s->bytes)) > 0;)
        s->bytes += got;
    ASSERT(saver.hash == tables_hash(t));
    s->label.bytes = s->bytes;
    digest(s, s->label.digest);
}

/* False: it is of a level that its build does not know. */
static bool load_tables(struct node *n, struct held_snapshot *s)
{
    struct tables_loader loader;
    uint32_t conf_bytes;
    memcpy(&conf_bytes, s->data, sizeof(conf_bytes));
    uint64_t skip = sizeof(conf_bytes) + conf_bytes;
    bool known = skip <= s->bytes && raft_conf_decode(s->data + sizeof(conf_bytes), conf_bytes, &s->label.conf) == E_OK;
    node_tables_make(n);
    tables_load_begin(n->tables, &loader);
    err_t err = known ? tables_load(n->tables, &loader, s->data + skip, s->bytes - skip) : E_BAD_MESSAGE;
    if (err == E_NOT_SUPPORTED && n->level < TABLES_LEVEL_NOW)
        return false;
    if (err != E_OK || tables_load_end(n->tables, &loader) != E_OK)
        violation(EXIT_CORRECTNESS, "node %u cannot load a snapshot", n->number);
    if (tables_applied_index(n->tables) != s->label.index)
        violation(EXIT_CORRECTNESS, "node %u: snapshot of %llu holds %llu", n->number,
                  (unsigned long long)s->label.index, (unsigned long long)tables_applied_index(n->tables));
    return true;
}

/* ---- at a start ---- */

void snapshot_genesis(struct node *n, const struct raft_snapshot *label)
{
    struct tables_result result;
    tables_pretend_level(n->tables, w.p.older ? 1 : TABLES_LEVEL_NOW);
    err_t err = tables_apply(n->tables, label->index, label->term, NULL, 0, &result);
    ASSERT(err == E_OK);
    save_tables(n->tables, label, &n->saved);
    disk_begin_with(&n->disk, &n->saved);
    load_tables(n, &n->saved); /* each with the build that it runs */
}

bool snapshot_load(struct node *n)
{
    struct platter *d = &n->disk;
    if (!disk_read_snapshot(d, &n->saved))
        return true;
    if (!is_whole(&n->saved)) {
        if (!d->snapshot_bad)
            violation(EXIT_CORRECTNESS, "a snapshot that nothing happened to is harmed");
        clear(&n->saved);
        return false;
    }
    d->snapshot_bad = false;
    if (!load_tables(n, &n->saved)) { /* the power went before it was told that it is too old */
        n->level = TABLES_LEVEL_NOW;
        w.s.upgrades++;
        load_tables(n, &n->saved);
    }
    return true;
}

/* ---- taking and receiving ---- */

void snapshot_take(struct node *n)
{
    struct raft_snapshot label;
    if (n->disk.queue_count > DISK_QUEUE / 2 || n->saving || n->too_old || n->applying.first != 0 ||
        raft_snapshot_awaited(n->raft))
        return;
    raft_snapshot_label(n->raft, &label);
    save_tables(n->tables, &label, &n->incoming); /* what has come of a leader's is given up */
    n->saving = true;
    w.s.snapshots_taken++;
    disk_write_snapshot(n, &n->incoming);
}

bool snapshot_keep_chunk(struct node *n, const struct raft_chunk *chunk)
{
    struct held_snapshot *s = &n->incoming;
    if (n->saving)
        return false;
    if (chunk->offset == 0) {
        clear(s);
        s->label = *chunk->snapshot;
        s->data = malloc(s->label.bytes);
    }
    if (s->label.index != chunk->snapshot->index || chunk->offset > s->bytes)
        return false;
    memcpy(s->data + chunk->offset, chunk->data, chunk->bytes);
    s->bytes = chunk->offset + chunk->bytes;
    return true;
}

void snapshot_install(struct node *n, const struct raft_snapshot *snapshot)
{
    if (n->saving || n->incoming.label.index != snapshot->index || !is_whole(&n->incoming)) {
        raft_snapshot_installed(n->raft, false);
        return;
    }
    n->saving = n->installing = true;
    disk_write_snapshot(n, &n->incoming);
}

/* ---- on the disk ---- */

static void cut_log(struct node *n)
{
    uint64_t index = n->saved.label.index > w.p.trailing ? n->saved.label.index - w.p.trailing : 0;
    if (index > n->raft->stable)
        index = n->raft->stable;
    raft_compact(n->raft, index);
    disk_compact(n, index);
}

void snapshot_written(struct node *n)
{
    bool installing = n->installing;
    clear(&n->saved);
    n->saved = n->incoming;
    n->incoming = (struct held_snapshot){.data = NULL};
    n->saving = n->installing = false;
    if (!installing) {
        if (raft_snapshot_saved(n->raft, &n->saved.label))
            cut_log(n);
        return;
    }
    ghost_install(n, &n->saved.label);
    if (!load_tables(n, &n->saved)) {
        nemesis_too_old(n);
        return;
    }
    w.s.snapshots_installed++;
    raft_snapshot_installed(n->raft, true);
}
