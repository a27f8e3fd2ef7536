/* Answers for `fs status`, `fs where`, `fs check`, `df` and the scheduler. */
#include "files/contents/tree.h"
#include "files/history/frozen.h"
#include "heal/heal.h"

#define PIECES_PER_CALL 64u
#define HOLDER_SAMPLES  256u

static struct fs_store_row member_row(const struct roster *roster, const struct array *survey,
                                      const struct member *member)
{
    const struct report *report = &survey_of_member(survey, member)->report;
    struct fs_store_row row =
        report->store == member->store ? report->row : (struct fs_store_row){.node = member->node};
    row.state = survey_state(survey, roster, member);
    if (row.state == FS_STORE_UP && report->flags & REPORT_STUCK)
        row.state = FS_STORE_FAILED;
    if (row.state == FS_STORE_UP && report->swept_epoch != roster->epoch && !row.activity)
        row.activity = FS_REPAIR;
    if (row.state == FS_STORE_UP && !members_find(&roster->current, member->store))
        row.state = FS_STORE_JOINING;
    else if (row.state == FS_STORE_UP && !members_find(&roster->target, member->store))
        row.state = FS_STORE_LEAVING;
    return row;
}

static void add_row(struct array *rows, struct fs_store_row store, const char *disk)
{
    struct fs_disk_row row = {.store = store};
    memcpy(row.disk, disk, strlen(disk));
    array_add(rows, SLICE_OF(row));
}

static void list_stores(const struct roster *roster, const struct array *survey, struct array *rows)
{
    for (uint32_t i = 0; i < roster->current.count + roster->target.count; i++) {
        bool current = i < roster->current.count;
        const struct member *member = current ? &roster->current.at[i] : &roster->target.at[i - roster->current.count];
        if (!current && members_find(&roster->current, member->store))
            continue;
        const struct surveyed *found = survey_of_member(survey, member);
        add_row(rows, member_row(roster, survey, member), found->report.store == member->store ? found->disk : "");
    }
    EACH (const struct surveyed, other, *survey) {
        const struct report *report = &other->report;
        struct fs_store_row row = report->row;
        row.state = report->volume && report->volume != roster->volume ? FS_STORE_FOREIGN : FS_STORE_SPARE;
        if ((report->store || other->disk[0]) && !(report->flags & REPORT_IN_MEMORY) &&
            !roster_has_store(roster, report->store))
            add_row(rows, row, other->disk);
    }
}

/* How much fits if every byte needs `replicas` different nodes. */
static uint64_t usable_bytes(const uint64_t *bytes, uint32_t count, uint32_t replicas)
{
    uint64_t usable = 0;
    for (uint64_t step = 1ull << 56; step; step >>= 1) {
        uint64_t sum = 0;
        for (uint32_t i = 0; i < count; i++)
            sum += smaller(bytes[i], usable + step);
        usable += count && sum >= (usable + step) * smaller(replicas, count) ? step : 0;
    }
    return usable;
}

static struct fs_status summarize(const struct roster *roster, const struct array *rows)
{
    struct fs_status s = {FS_HEALTHY, roster->epoch, members_replicas(&roster->current),
                          .in_memory = roster->in_memory};
    const struct fs_disk_row *all = rows->at;
    uint64_t total[HASHRING_HOSTS] = {0}, unused[HASHRING_HOSTS] = {0};
    uint16_t numbers[HASHRING_HOSTS] = {0}; /* of the units that are present, from 1 */
    bool absent[FS_MEMBERS_MAX] = {0}, busy = roster_changing(roster), damaged = false, only_abandoned = true;
    uint32_t present = 0;
    for (uint32_t i = 0; i < roster->current.count; i++) {
        const struct fs_store_row *row = &all[i].store;
        uint16_t *number = &numbers[member_unit(&roster->current.at[i])];
        absent[i] = row->state >= FS_STORE_DOWN;
        only_abandoned &= !absent[i] || roster->current.at[i].abandoned;
        busy |= row->activity == FS_REPAIR || row->incomplete;
        damaged |= row->damaged > 0;
        if (absent[i])
            continue;
        if (!*number)
            *number = (uint16_t)++present;
        total[*number - 1] += row->total_bytes;
        unused[*number - 1] += row->free_bytes;
    }
    s.store_count = (uint32_t)(rows->bytes / sizeof *all);
    s.total_bytes = usable_bytes(total, present, s.replicas);
    s.free_bytes = usable_bytes(unused, present, s.replicas);
    s.available_replicas = s.replicas - members_overlap(&roster->current, absent);
    if (2 * s.available_replicas <= s.replicas) /* quorums leave abandoned stores out */
        s.health = only_abandoned && present ? FS_REPAIRING : FS_UNAVAILABLE;
    else if (s.available_replicas < s.replicas || damaged || (s.replicas == 1 && members_stand_alone(&roster->current)))
        s.health = FS_DEGRADED;
    else if (busy)
        s.health = FS_REPAIRING;
    return s;
}

/* Whether the store will add a replica as soon as the manager has seen it, or once it is erased. */
static bool is_awaited(const struct roster *roster, const struct report *report)
{
    return !roster_has_store(roster, report->store) && members_hosts(&roster->current) < HASHRING_REPLICAS &&
           report->flags & (REPORT_MOUNTED | REPORT_CORRUPT) &&
           !(report->flags & (REPORT_IN_MEMORY | REPORT_DRAINED)) &&
           (!report->volume || report->volume == roster->volume);
}

err_t inspect_disks(struct fs *fs, struct fs_status *status, struct array *disk_rows)
{
    struct array survey = {0};
    err_t err = E_OK;
    if (!fs->roster)
        err = roster_refresh(fs);
    if (!fs->roster) {
        *status = (struct fs_status){.health = err == E_NOT_FOUND ? FS_UNUSED : FS_UNAVAILABLE};
        return E_OK;
    }
    err = survey_take(fs, &survey);
    EACH (struct surveyed, row, survey) {
        row->report.row.free_bytes = free_space_usable(survey_space(row), FOR_ADMIN);
    }
    list_stores(fs->roster, &survey, disk_rows);
    *status = summarize(fs->roster, disk_rows);
    EACH (const struct surveyed, row, survey) { /* a node without a store may know of a repair that is due */
        if (mirroring_refuses(fs->roster, &survey, row))
            continue;
        if (status->health == FS_HEALTHY &&
            (row->report.row.activity == FS_REPAIR || is_awaited(fs->roster, &row->report)))
            status->health = FS_REPAIRING;
    }
    array_free(&survey);
    return err;
}

err_t inspect_status(struct fs *fs, struct fs_status *status, struct array *store_rows)
{
    struct array rows = {0};
    const err_t err = inspect_disks(fs, status, &rows);
    EACH (const struct fs_disk_row, row, rows) {
        array_add(store_rows, SLICE_OF(row->store));
    }
    array_free(&rows);
    return err;
}

static void credit(struct fs *fs, struct array *holders, uint64_t object, uint64_t bytes)
{
    struct placement placement = roster_place(fs->roster, object);
    for (uint32_t i = 0; placement.config.current >> i & 1; i++) {
        struct fs_holder first = {.node = placement.replicas[i].node}, *found = NULL;
        EACH (struct fs_holder, holder, *holders) {
            if (holder->node == first.node)
                found = holder;
        }
        if (!found)
            found = array_add(holders, SLICE_OF(first));
        found->bytes += bytes;
        if (member_stands_alone(&placement.replicas[i]))
            break; /* the other replicas are on the same node */
    }
}

err_t inspect_holders(struct fs *fs, const struct inode *inode, struct array *holders)
{
    uint64_t bytes = inode->fields.bytes, stride = (bytes / CHUNK_BYTES / HOLDER_SAMPLES + 1) * CHUNK_BYTES;
    if (!inode->roots.bytes)
        credit(fs, holders, value_register(inode->value), inode->data.bytes);
    for (uint64_t offset = 0, id; offset < bytes; offset += stride) {
        TRY(tree_find(fs, inode, 0, offset / CHUNK_BYTES, &id));
        if (id & CHUNK_DELTA)
            TRY(chunk_base(fs, id, &id));
        if (id)
            credit(fs, holders, id, smaller(stride, bytes - offset));
    }
    return E_OK;
}

static void add_piece(struct array *pieces, struct fanout *f, uint64_t offset, uint32_t good)
{
    struct fs_piece piece = {.offset = offset, .id = f->header.object};
    for (uint32_t i = 0; i < f->placement.count; i++) {
        err_t err = f->calls[i].err;
        piece.nodes[i] = f->placement.replicas[i].node;
        if (!err || err == E_NOT_FOUND)
            piece.copies[i] = good >> i & 1 ? FS_COPY_GOOD : FS_COPY_MISSING;
        else
            piece.copies[i] = err == E_CORRUPT ? FS_COPY_CORRUPT : FS_COPY_UNREACHABLE;
    }
    array_add(pieces, SLICE_OF(piece));
    fanout_end(f);
}

/* A store in another epoch says nothing about its copy. Its answer makes both sides learn the newer roster. */
static bool ends_for_retry(struct fanout *f, struct retry *retry)
{
    if (!fanout_with(f, E_STALE_FENCE) || !retry_again(retry))
        return false;
    fanout_end(f);
    return true;
}

static void add_chunk(struct fs *fs, struct array *pieces, uint64_t id, uint64_t index, bool verify)
{
    struct fanout f;
    struct retry retry = retry_for(RPC_PATIENCE);
    do {
        fanout_begin(&f, fs, verify ? RPC_VERIFY : RPC_HAS, id, NULL);
        fanout_send(&f, fanout_all(&f));
        fanout_wait_all(&f);
    } while (ends_for_retry(&f, &retry));
    add_piece(pieces, &f, index * CHUNK_BYTES, fanout_with(&f, E_OK));
}

static void add_inode(struct fs *fs, struct array *pieces, uint64_t id)
{
    struct fanout f;
    struct retry retry = retry_for(RPC_PATIENCE);
    uint32_t good;
    do
        good = register_find_copies(fs, id, &f);
    while (ends_for_retry(&f, &retry));
    add_piece(pieces, &f, FS_PIECE_INODE, good);
}

err_t inspect_pieces(struct fs *fs, const struct inode *inode, bool verify, uint64_t *position, struct array *pieces)
{
    struct tree_leaf leaf = {.index = *position};
    if (*position == 0)
        add_inode(fs, pieces, value_register(inode->value));
    for (uint32_t i = 0; i < PIECES_PER_CALL; i++, leaf.index++) {
        TRY(tree_next(fs, inode, &leaf));
        if (!leaf.chunk)
            break;
        uint64_t base;
        add_chunk(fs, pieces, chunk_id(leaf.chunk), leaf.index, verify);
        if (chunk_base(fs, leaf.chunk, &base) == E_OK && base) {
            add_chunk(fs, pieces, base, leaf.index, verify);
            i++;
        }
    }
    *position = leaf.chunk ? leaf.index : 0;
    return E_OK;
}
