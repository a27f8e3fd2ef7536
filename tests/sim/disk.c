/* A log disk: the store of logstore, with its groups, superblocks and scan, on sectors that a crash may lose or tear
 * and that may go bad. The store writes at once; that it takes time is in when it is asked to: writes wait in a queue,
 * and those of a batch become durable together, as in logstore. */
#include <base/assert.h>
#include <base/logformat.h>

#include "sim.h"

#include <sys/mman.h>

#define SNAPSHOT_PART (8u * 1024) /* what one request writes; other writes may come between two */

/* ---- memory ---- */

#define LARGE_PAGE (2u * 1024 * 1024)

static size_t large_pages(size_t bytes)
{
    return (bytes + LARGE_PAGE - 1) / LARGE_PAGE * LARGE_PAGE;
}

/* All zero. Up to `dense` it is read from end to end at each start: page by page that would cost more than all else.
 * The rest is sparse. */
static void *take_memory(size_t bytes, size_t dense)
{
    size_t whole = large_pages(bytes);
    uint8_t *at = mmap(NULL, whole + LARGE_PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ASSERT(at != MAP_FAILED);
    at += -(uintptr_t)at % LARGE_PAGE;
    (void)madvise(at, dense / LARGE_PAGE * LARGE_PAGE, MADV_HUGEPAGE); /* not every host has them */
    return at;
}

static void give_memory(void *at, size_t bytes)
{
    if (at != NULL)
        munmap(at, large_pages(bytes));
}

/* ---- sectors ---- */

static bool touches(uint64_t sector, uint64_t offset, uint32_t bytes)
{
    return sector < offset + bytes && offset < sector + SECTOR_BYTES;
}

/* What is written can be read again. */
static void written(struct platter *d, uint64_t offset, uint32_t bytes)
{
    for (uint32_t i = d->unreadable_count; i-- > 0;)
        if (touches(d->unreadable[i], offset, bytes))
            d->unreadable[i] = d->unreadable[--d->unreadable_count];
}

void disk_unreadable(struct platter *d, const uint8_t *at)
{
    uint64_t offset = (uint64_t)(at - d->image);
    if (d->unreadable_count < UNREADABLE_MAX)
        d->unreadable[d->unreadable_count++] = offset - offset % SECTOR_BYTES;
}

static err_t platter_read(void *context, uint64_t offset, void *to, uint32_t bytes)
{
    const struct platter *d = context;
    ASSERT(offset + bytes <= PLATTER_BYTES);
    if (d->off)
        return E_IO;
    for (uint32_t i = 0; i < d->unreadable_count; i++)
        if (touches(d->unreadable[i], offset, bytes)) {
            w.s.unreadable++;
            return E_IO;
        }
    memcpy(to, d->image + offset, bytes);
    return E_OK;
}

/* Cut in the middle, by some disks with rubbish from there on. */
static void tear_sector(uint8_t *to, const uint8_t *from)
{
    uint64_t whole = rng_below(SECTOR_BYTES + 1);
    memcpy(to, from, whole);
    if (!rng_chance(300000))
        return;
    for (uint64_t i = whole; i < SECTOR_BYTES; i++)
        to[i] = (uint8_t)rng();
}

static bool is_unreadable(const struct platter *d, uint64_t offset)
{
    for (uint32_t i = 0; i < d->unreadable_count; i++)
        if (d->unreadable[i] == offset)
            return true;
    return false;
}

/* What a crash may bring back: what was durable there, not what was written since. */
static void remember_durable(struct platter *d, uint64_t offset, uint32_t bytes)
{
    uint32_t before = d->unflushed_count;
    for (uint64_t at = offset; at < offset + bytes; at += SECTOR_BYTES) {
        uint32_t i = 0;
        while (i < before && d->unflushed[i].offset != at)
            i++;
        if (i < before)
            continue;
        ASSERT(d->unflushed_count < UNFLUSHED_MAX);
        struct unflushed_sector *sector = &d->unflushed[d->unflushed_count++];
        sector->offset = at;
        sector->was_unreadable = is_unreadable(d, at);
        memcpy(sector->was, d->image + at, SECTOR_BYTES);
    }
}

static bool power_fails(struct platter *d)
{
    if (d->power_left > 0 && --d->power_left == 0)
        d->off = true;
    return d->off;
}

static err_t platter_write(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    struct platter *d = context;
    ASSERT(offset % SECTOR_BYTES == 0 && bytes % SECTOR_BYTES == 0 && offset + bytes <= PLATTER_BYTES);
    if (d->off)
        return E_IO;
    remember_durable(d, offset, bytes);
    memcpy(d->image + offset, from, bytes);
    written(d, offset, bytes);
    return power_fails(d) ? E_IO : E_OK;
}

/* These sectors and no others, as logstore's disk promises it. */
static err_t make_durable(struct platter *d, uint64_t offset, uint32_t bytes)
{
    uint32_t left = 0;
    if (d->off || power_fails(d))
        return E_IO;
    for (uint32_t i = 0; i < d->unflushed_count; i++)
        if (!touches(d->unflushed[i].offset, offset, bytes))
            d->unflushed[left++] = d->unflushed[i];
    d->unflushed_count = left;
    return E_OK;
}

static err_t platter_flush(void *context)
{
    return make_durable(context, 0, PLATTER_BYTES);
}

static err_t platter_commit(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    err_t err = platter_write(context, offset, from, bytes);
    return err == E_OK ? make_durable(context, offset, bytes) : err;
}

/* It may be there or not, or be torn. */
static void settle_sector(struct platter *d, const struct unflushed_sector *sector, uint32_t keep)
{
    uint8_t wrote[SECTOR_BYTES], *at = d->image + sector->offset;
    bool lands = rng_chance(keep);
    if (lands && !rng_chance(w.p.torn))
        return;
    memcpy(wrote, at, SECTOR_BYTES);
    memcpy(at, sector->was, SECTOR_BYTES);
    if (lands)
        tear_sector(at, wrote);
    else if (sector->was_unreadable)
        disk_unreadable(d, at);
    bool changed = memcmp(at, wrote, SECTOR_BYTES) != 0;
    w.s.torn_sectors += lands && changed;
    w.s.lost_sectors += !lands && changed;
}

static void settle(struct platter *d, uint32_t keep)
{
    for (uint32_t i = 0; i < d->unflushed_count; i++)
        settle_sector(d, &d->unflushed[i], keep);
    d->unflushed_count = 0;
}

static struct disk interface(struct platter *d)
{
    return (struct disk){d, PLATTER_BYTES, platter_read, platter_write, platter_flush, platter_commit};
}

void disk_format(struct platter *d)
{
    const struct raft_hard_state nothing = {.term = 0};
    struct disk disk;
    if (d->image == NULL)
        d->image = take_memory(PLATTER_BYTES, RECORDS_START + PLATTER_BYTES / 4);
    if (d->store == NULL)
        d->store = take_memory(sizeof(*d->store), large_pages(sizeof(*d->store)));
    if (d->unflushed == NULL)
        d->unflushed = malloc(UNFLUSHED_MAX * sizeof(*d->unflushed));
    disk = interface(d);
    enum log_state state = store_probe(d->store, &disk);
    ASSERT(state == LOG_BLANK);
    err_t err = store_format(d->store, rng(), &nothing, sizeof(nothing));
    ASSERT(err == E_OK);
}

/* ---- asking ---- */

static struct disk_write *queue_at(struct platter *d, uint32_t n)
{
    return &d->queue[(d->queue_head + n) % DISK_QUEUE];
}

static struct disk_write *queue_add(struct node *n)
{
    struct platter *d = &n->disk;
    if (d->queue_count == DISK_QUEUE)
        violation(EXIT_CORRECTNESS, "more disk writes under way than the core promises");
    struct disk_write *write = queue_at(d, d->queue_count++);
    *write = (struct disk_write){.id = 0};
    return write;
}

/* Writes that wait become durable together, some or all of them. */
static void begin_batch(struct node *n)
{
    struct platter *d = &n->disk;
    uint64_t takes = rng_between(w.p.flush_low_ns, w.p.flush_high_ns);
    d->batch = (uint32_t)rng_between(1, d->queue_count);
    if (d->stalled_until_ns > w.now_ns) {
        takes += d->stalled_until_ns - w.now_ns;
        w.s.stalls++;
    }
    event_add(takes, EVENT_DISK, n->number, n->life, NULL, 0);
}

static uint32_t checksum_before(const struct platter *d, uint64_t index)
{
    uint64_t before = index - 1;
    bool known = before > d->floor && before <= d->checksum_index && d->checksum_index - before < CHECKSUMS_KEPT;
    return known ? d->checksums[before % CHECKSUMS_KEPT] : 0;
}

static void encode_records(struct node *n, struct disk_write *write)
{
    struct platter *d = &n->disk;
    size_t room = 0;
    struct raft_entry entry;
    for (uint64_t i = write->first; i <= write->last; i++) {
        bool known = raft_entry_at(n->raft, i, &entry);
        ASSERT(known);
        room += logformat_record_bytes(entry.length);
    }
    write->records = malloc(room);
    for (uint64_t i = write->first; i <= write->last; i++) {
        raft_entry_at(n->raft, i, &entry);
        struct logformat_record record = {.index = i,
                                          .term = entry.term,
                                          .type = entry.type,
                                          .bytes = entry.length,
                                          .previous = checksum_before(d, i),
                                          .payload = entry.data};
        uint32_t bytes;
        err_t err = logformat_encode(&record, write->records + write->bytes, room - write->bytes, &bytes);
        ASSERT(err == E_OK);
        write->bytes += bytes;
        d->checksums[i % CHECKSUMS_KEPT] = record.checksum;
        d->terms[i % CHECKSUMS_KEPT] = record.term;
        d->checksum_index = i;
    }
}

void disk_write_persist(struct node *n, const struct raft_persist *persist)
{
    struct platter *d = &n->disk;
    struct disk_write *write = queue_add(n);
    write->id = persist->id;
    write->reset = persist->reset;
    if (persist->reset) {
        write->compact_to = d->floor = n->saved.label.index;
        d->checksum_index = 0;
    }
    if (persist->truncate_from != 0) {
        w.s.truncations++;
        write->truncate_from = persist->truncate_from;
        if (persist->truncate_from > d->floor && persist->truncate_from <= d->checksum_index)
            ghost_truncate(n, persist->truncate_from, d->terms[persist->truncate_from % CHECKSUMS_KEPT]);
        if (d->checksum_index >= persist->truncate_from)
            d->checksum_index = persist->truncate_from - 1;
    }
    if (persist->first != 0) {
        write->first = persist->first;
        write->last = persist->last;
        encode_records(n, write);
    }
    write->hard_state = persist->hard_state;
    write->hard_state_required = persist->hard_state_required;
    write->whole = n->raft->repair_index == 0;
    if (d->queue_count == 1)
        begin_batch(n);
}

void disk_compact(struct node *n, uint64_t index)
{
    struct platter *d = &n->disk;
    if (index <= d->floor)
        return;
    d->floor = index;
    queue_add(n)->compact_to = index;
    if (d->queue_count == 1)
        begin_batch(n);
}

void disk_write_snapshot(struct node *n, const struct held_snapshot *snapshot)
{
    struct platter *d = &n->disk;
    bool idle = d->queue_count == 0;
    for (uint64_t at = 0; at < snapshot->bytes; at += SNAPSHOT_PART) {
        struct disk_write *write = queue_add(n);
        uint64_t left = snapshot->bytes - at;
        write->snapshot = snapshot;
        write->offset = at;
        write->part_bytes = left < SNAPSHOT_PART ? (uint32_t)left : SNAPSHOT_PART;
    }
    if (idle)
        begin_batch(n);
}

/* ---- working ---- */

static bool ends_snapshot(const struct disk_write *write)
{
    return write->snapshot != NULL && write->offset + write->part_bytes == write->snapshot->bytes;
}

static err_t write_part(struct store *s, const struct disk_write *write)
{
    const struct raft_snapshot *label = &write->snapshot->label;
    err_t err = store_commit(s);
    if (err == E_OK && write->offset == 0)
        err = store_snapshot_begin(s, label->index, label->term, label->bytes);
    if (err == E_OK)
        err = store_snapshot_data(s, write->offset, write->snapshot->data + write->offset, write->part_bytes);
    return err == E_OK && ends_snapshot(write) ? store_snapshot_commit(s, label->digest) : err;
}

static err_t add_records(struct store *s, const struct disk_write *write)
{
    err_t err = store_add_records(s, write->records, write->bytes);
    if (err == E_FULL && s->pending_items > 0 && (err = store_commit(s)) == E_OK)
        err = store_add_records(s, write->records, write->bytes);
    return err;
}

static err_t cut_below(struct store *s, const struct disk_write *write)
{
    err_t err = E_OK;
    if (write->reset)
        err = store_add_truncate(s, s->super.compacted + 1);
    if (err == E_OK)
        err = store_commit(s);
    return err == E_OK ? store_compact(s, write->compact_to) : err;
}

/* In the order of the kernel's mount (lib/node/storage/node_log.c). */
static err_t work(struct platter *d, const struct disk_write *write)
{
    struct store *s = d->store;
    if (write->snapshot != NULL)
        return write_part(s, write);
    err_t err = write->compact_to != 0 ? cut_below(s, write) : E_OK;
    if (err == E_OK && write->truncate_from != 0 && write->first == 0)
        err = store_add_truncate(s, write->truncate_from);
    if (err == E_OK && write->first != 0)
        err = add_records(s, write);
    if (err != E_OK || !write->hard_state_required)
        return err;
    err = store_commit(s); /* the hard state never becomes durable before the entries */
    return err == E_OK ? store_set_payload(s, &write->hard_state, sizeof(write->hard_state), write->whole) : err;
}

/* What a crash may or may not leave of a write that is under way can no longer be promised. */
static void unpromise(struct platter *d, const struct disk_write *write)
{
    uint64_t keeps = write->first != 0           ? write->first - 1
                     : write->truncate_from != 0 ? write->truncate_from - 1
                                                 : UINT64_MAX;
    if (write->reset)
        keeps = 0;
    if (d->promised_last > keeps)
        d->promised_last = keeps;
    if (write->truncate_from != 0 && d->once_durable >= write->truncate_from)
        d->once_durable = write->truncate_from - 1; /* a leader has others there: nothing was decided from there on */
    if (write->truncate_from != 0 && d->once_found >= write->truncate_from)
        d->once_found = write->truncate_from - 1;
}

static void landed(struct platter *d, const struct disk_write *write)
{
    if (ends_snapshot(write)) {
        d->snapshot_index = write->snapshot->label.index;
        d->snapshot_bad = false;
    }
    unpromise(d, write);
    d->durable_last = d->promised_last;
    if (write->compact_to > d->durable_last)
        d->durable_last = write->compact_to;
    if (write->last > d->durable_last)
        d->durable_last = write->last;
    d->promised_last = d->durable_last;
    if (!write->hard_state_required)
        return;
    d->durable_term = d->promised_term = write->hard_state.term;
    d->durable_vote = write->hard_state.vote;
    if (write->hard_state.commit < d->durable_commit)
        violation(EXIT_CORRECTNESS, "the commit index of a log falls from %llu to %llu",
                  (unsigned long long)d->durable_commit, (unsigned long long)write->hard_state.commit);
    d->durable_commit = write->hard_state.commit;
    if (d->repairing && write->whole && !d->store->damaged) {
        w.s.repaired++;
        d->repairing = false;
    }
}

static void drop_first(struct platter *d)
{
    free(queue_at(d, 0)->records);
    d->queue_head = (d->queue_head + 1) % DISK_QUEUE;
    d->queue_count--;
}

void disk_begin_with(struct platter *d, const struct held_snapshot *snapshot)
{
    const struct disk_write write = {.snapshot = snapshot, .part_bytes = (uint32_t)snapshot->bytes};
    err_t err = write_part(d->store, &write);
    ASSERT(err == E_OK);
    landed(d, &write);
}

/* Only the parts of a snapshot that is being written may wait for a flush. */
static bool is_flushed(const struct platter *d)
{
    const struct store *s = d->store;
    uint64_t start = s->snapshot_area != 0 ? s->super.snapshot_start[s->snapshot_area - 1] : 0;
    uint64_t end = s->snapshot_area != 0 ? start + s->super.snapshot_bytes : 0;
    for (uint32_t i = 0; i < d->unflushed_count; i++)
        if (d->unflushed[i].offset < start || d->unflushed[i].offset >= end)
            return false;
    return true;
}

void disk_done(struct node *n)
{
    struct platter *d = &n->disk;
    bool snapshot = false;
    uint64_t id = 0;
    ASSERT(d->batch > 0 && d->batch <= d->queue_count);
    for (uint32_t i = 0; i < d->batch; i++) {
        err_t err = work(d, queue_at(d, i));
        if (err != E_OK)
            violation(EXIT_CORRECTNESS, "node %u: its log store refuses with error %u", n->number, err);
    }
    err_t err = store_commit(d->store);
    ASSERT(err == E_OK);
    if (!is_flushed(d))
        violation(EXIT_CORRECTNESS, "node %u: its log store answers before it has flushed", n->number);
    w.s.groups++;
    for (; d->batch > 0; d->batch--) {
        if (queue_at(d, 0)->id != 0)
            id = queue_at(d, 0)->id;
        snapshot |= ends_snapshot(queue_at(d, 0));
        landed(d, queue_at(d, 0));
        drop_first(d);
    }
    if (d->queue_count > 0)
        begin_batch(n);
    if (id != 0)
        raft_persisted(n->raft, id);
    if (snapshot)
        snapshot_written(n);
}

bool disk_has(const struct node *n, uint64_t index)
{
    return index <= n->disk.durable_last || index <= n->disk.snapshot_index;
}

/* ---- crash ---- */

/* More than the store needs for a batch, as often as not. */
static uint64_t operations(struct platter *d)
{
    uint64_t most = 8;
    for (uint32_t i = 0; i < d->batch; i++)
        most += queue_at(d, i)->part_bytes / BLOCK_BYTES;
    return most;
}

/* The power goes somewhere in what the store does for the batch under way, or right after it. */
void disk_crash(struct platter *d)
{
    err_t err = E_OK;
    if (d->batch > 0) {
        d->power_left = rng_between(1, operations(d));
        for (uint32_t i = 0; i < d->batch; i++) {
            unpromise(d, queue_at(d, i));
            d->perhaps_whole |= queue_at(d, i)->whole;
        }
        for (uint32_t i = 0; i < d->batch && err == E_OK; i++)
            err = work(d, queue_at(d, i));
        if (err == E_OK)
            store_commit(d->store);
    }
    if (d->batch > 0 || d->unflushed_count > 0)
        settle(d, rng_chance(w.p.keep_all) ? 1000000 : (uint32_t)rng_below(1000000));
    while (d->queue_count > 0)
        drop_first(d);
    d->queue_head = d->batch = 0;
    d->power_left = 0;
    d->off = false;
}

void disk_wipe(struct platter *d)
{
    uint64_t formats = d->formats;
    give_memory(d->image, PLATTER_BYTES);
    give_memory(d->store, sizeof(*d->store));
    free(d->unflushed);
    *d = (struct platter){.formats = formats + 1};
}

/* ---- restart ---- */

static void start_checksums(struct platter *d)
{
    d->floor = d->store->super.compacted;
    d->checksum_index = 0;
}

/* reach: what told how far the log reached is there. */
static void must_be_found(struct platter *d, const struct raft_hard_state *hard_state, bool reach)
{
    const struct store *s = d->store;
    if (!s->damaged && s->last_index < d->promised_last)
        violation(EXIT_CORRECTNESS, "a log ends at %llu, and %llu had been flushed", (unsigned long long)s->last_index,
                  (unsigned long long)d->promised_last);
    if (reach && s->damaged && s->damaged_index < d->promised_last)
        violation(EXIT_CORRECTNESS, "a damaged log is said to have reached %llu, and %llu had been flushed",
                  (unsigned long long)s->damaged_index, (unsigned long long)d->promised_last);
    /* The records may be gone for a snapshot that came, and the log not yet go on behind it. */
    bool covered = s->super.snapshot_current != 0 && s->super.snapshot.index >= d->once_found;
    if (d->repairing && !d->perhaps_whole && (!s->damaged || (s->damaged_index < d->once_found && !covered)))
        violation(EXIT_CORRECTNESS, "a log under repair up to %llu is taken for whole, or for one that reached %llu",
                  (unsigned long long)d->once_durable, (unsigned long long)(s->damaged ? s->damaged_index : 0));
    if (hard_state->term < d->promised_term)
        violation(EXIT_CORRECTNESS, "a log has term %llu, and %llu had been flushed",
                  (unsigned long long)hard_state->term, (unsigned long long)d->promised_term);
    if (hard_state->commit < d->durable_commit)
        violation(EXIT_CORRECTNESS, "a log has commit index %llu, and %llu had been flushed",
                  (unsigned long long)hard_state->commit, (unsigned long long)d->durable_commit);
}

static bool is_end_bad(const struct platter *d)
{
    for (uint32_t i = 0; i < d->bad_count; i++)
        if (d->bad[i] == d->store->sequence)
            return true;
    return false;
}

enum disk_verdict disk_open(struct platter *d, struct raft_hard_state *hard_state_out, uint64_t *repair_out)
{
    struct disk disk = interface(d);
    const struct store *s = d->store;
    bool reach = !is_end_bad(d);
    enum log_state state = store_probe(d->store, &disk);
    if (state == LOG_VALID && store_open(d->store) != E_OK)
        violation(EXIT_CORRECTNESS, "a log cannot be opened");
    if ((state != LOG_VALID || s->damaged) && !d->ever_harmed)
        violation(EXIT_CORRECTNESS, "a log that nothing happened to is taken for damaged");
    if (state != LOG_VALID)
        return DISK_LOST;
    ASSERT(s->super.payload_bytes == sizeof(*hard_state_out));
    memcpy(hard_state_out, s->super.payload, sizeof(*hard_state_out));
    must_be_found(d, hard_state_out, reach);
    if (!d->repairing || d->once_durable < d->promised_last) /* not less by a crash on the way back to it */
        d->once_durable = d->promised_last;
    d->durable_last = d->promised_last = s->last_index;
    d->durable_term = d->promised_term = hard_state_out->term;
    d->durable_vote = hard_state_out->vote;
    d->durable_commit = hard_state_out->commit;
    d->harmed = false;
    d->repairing = s->damaged; /* until it is whole again */
    d->once_found = s->damaged ? s->damaged_index : 0;
    d->bad_count = 0;
    d->perhaps_whole = false;
    *repair_out = d->once_found;
    w.s.damage_found += d->repairing;
    start_checksums(d);
    return d->repairing ? DISK_DAMAGED : DISK_WHOLE;
}

bool disk_read_snapshot(struct platter *d, struct held_snapshot *snapshot_out)
{
    const struct disk_superblock *super = &d->store->super;
    uint64_t index = super->snapshot_current != 0 ? super->snapshot.index : 0;
    if (index < d->snapshot_index)
        violation(EXIT_CORRECTNESS, "a disk has a snapshot of %llu, and one of %llu had been flushed",
                  (unsigned long long)index, (unsigned long long)d->snapshot_index);
    d->snapshot_index = index;
    if (index == 0)
        return false;
    *snapshot_out = (struct held_snapshot){.label = {.index = index, .term = super->snapshot.term},
                                           .data = malloc(super->snapshot.bytes),
                                           .bytes = super->snapshot.bytes};
    snapshot_out->label.bytes = super->snapshot.bytes;
    memcpy(snapshot_out->label.digest, super->snapshot.sha256, sizeof(snapshot_out->label.digest));
    err_t err = store_snapshot_read(d->store, 0, snapshot_out->data, (uint32_t)snapshot_out->bytes);
    ASSERT(err == E_OK);
    return true;
}

/* Without the snapshot what follows it is of no use. As the kernel does it (lib/node/storage/node_log.c). */
uint64_t disk_lose_snapshot(struct platter *d)
{
    uint64_t reached = d->store->damaged ? d->store->damaged_index : d->store->last_index;
    err_t err = store_forget(d->store);
    ASSERT(err == E_OK);
    if (reached < d->snapshot_index)
        reached = d->snapshot_index;
    if (d->once_durable < d->snapshot_index)
        d->once_durable = d->snapshot_index;
    w.s.damage_found += !d->repairing;
    d->snapshot_index = d->durable_last = d->promised_last = 0;
    d->repairing = true;
    start_checksums(d);
    return reached > 0 ? reached : 1;
}

struct feed {
    struct platter *disk;
    struct raft *raft;
};

static err_t feed_record(void *context, uint64_t index, uint64_t term, const void *bytes, uint32_t count)
{
    struct feed *feed = context;
    struct logformat_record record;
    uint32_t used;
    err_t err = logformat_check(bytes, count, &record, &used);
    ASSERT(err == E_OK && record.index == index && record.term == term);
    ghost_restored(&record);
    feed->disk->checksums[index % CHECKSUMS_KEPT] = record.checksum;
    feed->disk->terms[index % CHECKSUMS_KEPT] = term;
    feed->disk->checksum_index = index;
    struct raft_entry entry = {.index = record.index,
                               .term = record.term,
                               .type = record.type,
                               .length = record.bytes,
                               .data = record.payload};
    return raft_restore(feed->raft, &entry);
}

err_t disk_feed(struct platter *d, struct raft *r)
{
    struct feed feed = {d, r};
    return store_give_records(d->store, feed_record, &feed);
}
