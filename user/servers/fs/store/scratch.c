#include "store/scratch.h"
#include "store/format2/slots.h"
#include "store/free_space.h"
#include "store/replica.h"

#define RELEASED_SHARE   20u /* of a store; a checkpoint frees more than this before a slot is lent */
#define REMOUNT_PATIENCE (5 * NS_PER_S)

static_assert(SCRATCH_SLOT_BYTES == TRANSFER_BLOCKS * BLOCK_BYTES, "a slot is one transfer");

struct scratch_transfer {
    struct scratch_transfer *next;
    struct scratch_place place;
    bool writes, has_new_slot, is_done;
    bool is_abandoned; /* the store's task frees it */
    err_t err;
    struct event done;
    struct buffer *buffer;
};

static void free_transfer(struct scratch_transfer *t)
{
    buffer_drop(t->buffer);
    release(t);
}

/* ---- space ---- */

/* What the store receives when one node is lost. If the other nodes have all objects, then when one disk here is. */
static uint64_t repair_bytes(const struct fs *fs, uint64_t used_bytes)
{
    uint32_t here = 0;
    if (!fs->roster)
        return used_bytes;
    const struct members *members = &fs->roster->current;
    for (uint32_t i = 0; i < members->count; i++)
        if (members->at[i].node == fs->node)
            here++;
    if (!here || members->count == members_replicas(members))
        return 0;
    const uint32_t nodes = members_hosts(members), heirs = (nodes > members_replicas(members) ? nodes : here) - 1;
    return heirs ? used_bytes / heirs : 0;
}

static bool takes_writes(const struct store *s)
{
    if (!s || !s->v2 || !s->states || s->format->version == 1 || s->failed || s->in_memory)
        return false;
    const bool is_foreign = s->state.volume && s->fs->roster && s->state.volume != s->fs->roster->volume;
    return !is_foreign && !s->is_drained && !replica_is_stalled(s->drive);
}

static uint64_t free_slots(struct store *s)
{
    if (!takes_writes(s) || s->v2->lent.lacks_slots)
        return 0;
    struct free_space space = free_space_of(s);
    const uint64_t returned = s->drive->scratch.returned.bytes / sizeof(uint32_t);
    space.lent_bytes -= smaller(space.lent_bytes, returned * SCRATCH_SLOT_BYTES);
    space.repair_bytes = repair_bytes(s->fs, space.total_bytes - space.free_bytes);
    return free_space_usable(space, FOR_SCRATCH) / SCRATCH_SLOT_BYTES;
}

uint64_t scratch_free_slots(struct fs *fs)
{
    uint64_t sum = 0;
    EACH_DRIVE (drive, fs) {
        sum += free_slots(drive->replica.store);
    }
    return sum;
}

uint64_t scratch_lent_bytes(const struct store *s)
{
    return s->v2 ? s->v2->lent.blocks * BLOCK_BYTES : 0;
}

void scratch_release(struct fs *fs, struct scratch_place place)
{
    struct drive *drive = drive_of_store(fs, place.store);
    if (!drive)
        return;
    array_add(&drive->scratch.returned, SLICE_OF(place.slot));
    host_wake(&drive->replica.arrived);
}

void scratch_release_all(struct fs *fs)
{
    EACH_DRIVE (drive, fs) {
        drive->scratch.returns_all = true;
        host_wake(&drive->replica.arrived);
    }
}

/* ---- in the store's task ---- */

static void take_back(struct store *s)
{
    EACH (const uint32_t, slot, s->drive->scratch.returned) {
        if (s->v2)
            slot_take_back(s->v2, *slot);
    }
    if (s->v2 && s->drive->scratch.returns_all)
        slots_take_back_all(s->v2);
    array_free(&s->drive->scratch.returned);
    s->drive->scratch.returns_all = false;
}

/* A new slot with a bad sector stays lent, to nobody. */
static err_t write_slot(struct store *s, struct scratch_transfer *t)
{
    const bool is_new = !t->place.store;
    if (!takes_writes(s) || (!is_new && (t->place.store != s->id || !slot_is_writable(s->v2, t->place.slot))))
        return E_IO;
    if (is_new &&
        (s->v2->released_blocks > s->v2->blocks / RELEASED_SHARE || !changes_have_room(s->v2, TRANSFER_BLOCKS)))
        checkpoint(s); /* released and budgeted blocks count as free, but cannot be lent yet */
    if (is_new) {
        if (!free_slots(s))
            return E_FULL;
        t->place.slot = slot_lend(s->v2);
        if (!t->place.slot)
            return E_FULL;
    }
    t->place.store = s->id;
    t->has_new_slot = is_new;
    s->source = s->drive->scratch.first->next ? t->buffer : NULL;
    const err_t err = medium_write(s, (uint64_t)t->place.slot * TRANSFER_BLOCKS, buffer_slice(t->buffer));
    s->source = NULL;
    return err;
}

static bool has_place(const struct store *s, struct scratch_place place)
{
    return s->v2 && s->id == place.store && place.slot < s->bytes / SCRATCH_SLOT_BYTES;
}

static err_t read_slot(struct store *s, struct scratch_transfer *t)
{
    if (!has_place(s, t->place))
        return E_IO;
    return medium_read(s, (uint64_t)t->place.slot * TRANSFER_BLOCKS, t->buffer->data, t->place.bytes / BLOCK_BYTES);
}

static void read_ahead(struct store *s, const struct scratch_transfer *t)
{
    for (uint32_t i = 1; t && i < SCRATCH_IN_FLIGHT; i++, t = t->next)
        if (!t->writes && !t->is_abandoned && has_place(s, t->place))
            io_pool_start_read(s, (uint64_t)t->place.slot * TRANSFER_BLOCKS, t->place.bytes / BLOCK_BYTES);
}

static void finish_first(struct store *s)
{
    struct scratch_transfer *t = s->drive->scratch.first;
    ASSERT(t);
    s->drive->scratch.first = t->next;
    t->is_done = true;
    if (t->writes && s->failed)
        t->err = E_IO;
    if (t->is_abandoned && t->has_new_slot && !t->err)
        slot_take_back(s->v2, t->place.slot);
    if (t->is_abandoned)
        free_transfer(t);
    else
        host_wake(&t->done);
}

void scratch_serve(struct store *s)
{
    uint32_t count = 0;
    take_back(s);
    for (struct scratch_transfer *t = s->drive->scratch.first; t && count < SCRATCH_IN_FLIGHT; t = t->next, count++) {
        read_ahead(s, t->next);
        if (!t->is_abandoned)
            t->err = (t->writes ? write_slot : read_slot)(s, t);
        take_back(s);
    }
    io_pool_finish_writes(s);
    while (count--)
        finish_first(s);
}

/* ---- in the borrower's tasks ---- */

/* Reads, or else writes and updates the place. */
static err_t transfer(struct drive *drive, struct scratch_place *place, void *to, const void *from)
{
    const uint64_t began = drive && drive->replica.transfer_began ? drive->replica.transfer_began : host_now();
    if (!drive || host_now() >= began + PATIENCE)
        return E_IO;
    struct scratch_transfer *t = allocate(sizeof *t), **link = &drive->scratch.first;
    *t = (struct scratch_transfer){.place = *place, .writes = !to, .buffer = buffer_new(place->bytes)};
    if (!to)
        memcpy(t->buffer->data, from, place->bytes);
    while (*link)
        link = &(*link)->next;
    *link = t;
    host_wake(&drive->replica.arrived);
    while (!t->is_done && host_now() < began + PATIENCE)
        host_wait(&t->done, began + PATIENCE);
    t->is_abandoned = !t->is_done;
    if (t->is_abandoned)
        return E_IO;
    const err_t err = t->err;
    if (!err && to)
        memcpy(to, t->buffer->data, place->bytes);
    if (!err)
        *place = t->place;
    free_transfer(t);
    return err;
}

err_t scratch_await_disks(struct fs *fs)
{
    struct retry retry = retry_for(PATIENCE);
    replica_start(fs->drives);
    EACH_DRIVE (drive, fs) {
        while (!drive->replica.has_tried && !replica_is_stalled(drive) && retry_again(&retry)) {
        }
    }
    return fs->drives->replica.store && fs->drives->replica.store->in_memory ? E_NO_DEVICE : E_OK;
}

/* The disks are used in rotation. */
static err_t write_anywhere(struct fs *fs, struct scratch_place *place, const void *from)
{
    const uint32_t first = fs->drives->scratch.next_drive++;
    err_t result = E_FULL;
    place->store = 0;
    for (uint32_t i = 0; i < fs->drive_count && result; i++) {
        struct drive *drive = &fs->drives[(first + i) % fs->drive_count];
        err_t err = E_FULL;
        if (free_slots(drive->replica.store))
            err = transfer(drive, place, NULL, from);
        if (err != E_FULL)
            result = err ? E_IO : E_OK;
    }
    return result;
}

err_t scratch_store(struct fs *fs, struct scratch_place *place, struct slice data)
{
    ASSERT(data.bytes && data.bytes <= SCRATCH_SLOT_BYTES && data.bytes % BLOCK_BYTES == 0);
    struct scratch_place fresh = {place->store, checksum(data, 0), place->slot, (uint32_t)data.bytes};
    TRY(scratch_await_disks(fs));
    struct drive *drive = drive_of_store(fs, place->store);
    if (!drive || !takes_writes(drive->replica.store) || transfer(drive, &fresh, NULL, data.at) != E_OK) {
        TRY(write_anywhere(fs, &fresh, data.at));
        scratch_release(fs, *place);
    }
    *place = fresh;
    return E_OK;
}

err_t scratch_load(struct fs *fs, struct scratch_place place, void *to)
{
    ASSERT(place.bytes && place.bytes <= SCRATCH_SLOT_BYTES && place.bytes % BLOCK_BYTES == 0);
    err_t err = E_IO;
    (void)scratch_await_disks(fs);
    for (struct retry retry = retry_for(REMOUNT_PATIENCE); err == E_IO && retry_again(&retry);)
        err = transfer(drive_of_store(fs, place.store), &place, to, NULL);
    return err || checksum((struct slice){to, place.bytes}, 0) != place.checksum ? E_IO : E_OK;
}
