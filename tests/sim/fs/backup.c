/* A chain of backups of a random tree, and its restore into a new cluster, both under faults.
 * The client makes the calls of user/bin/shoal/backup, and begins again after a failure.
 * The restored tree must equal the last snapshot. */
#include "files/history/frozen.h"
#include "heal/heal.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "sim.h"
#include "snapshots/catalog.h"
#include "snapshots/transfer.h"

#define BACKUPS     3u
#define FAULTS      12u /* of each backup, and of the restore */
#define DISK_BYTES  (64u << 20)
#define STAGED_LINK (1ull << 62)

enum action { CREATE, LINK, UNLINK, SET, WRITE, CUT };

struct step {
    enum action action;
    const struct transfer_entry *entry;
    uint64_t offset;
    struct slice data;
};

static struct backup {
    uint32_t snapshot, base;
    struct array steps, packed;
} chain[BACKUPS], *backup;
static uint32_t last_range;
static bool has_holes; /* punched ones, and extended attributes */

typedef err_t visitor(struct fs *fs, const struct transfer_entry *e);

static struct slice bytes_of(const struct transfer_entry *e)
{
    return (struct slice){e, transfer_entry_bytes(e)};
}

/* The entries are never freed. */
static err_t visit_entries(struct fs *fs, struct comparison c, visitor *visit)
{
    c.rows_bytes_max = larger(20000, 16000 + below(50000));
    do {
        c.rows = (struct array){0};
        TRY(export_entries(fs, &c));
        for (struct slice rest = array_slice(&c.rows); rest.bytes;
             rest = slice_from(rest, transfer_entry_bytes(rest.at)))
            TRY(visit(fs, rest.at));
        c.position = c.next;
    } while (c.position);
    return E_OK;
}

/* ---- the tree ---- */

static struct name random_path(char kind)
{
    struct name name = {""};
    char *end = name.text;
    for (uint64_t depth = below(3); depth; depth--)
        end += sprintf(end, "d%lu/", below(2));
    sprintf(end, "%c%lu", kind, below(kind == 'd' ? 2 : 3));
    return name;
}

static void change_contents(struct fs *fs, const char *path)
{
    struct opener o;
    if (opener_open(fs, path, OPEN_WRITE | OPEN_CREATE, 0600 + (uint32_t)below(0100), NO_FENCE, &o))
        return;
    if (!below(3))
        (void)opener_truncate(&o, below(2) * below(300000), NO_ORIGIN);
    (void)opener_write(&o, below(2) * below(300000), pattern(host_random(), below(below(3) ? 500 : 100000)), NO_ORIGIN);
    if (has_holes) {
        (void)allocate_range(&o, below(3) ? ALLOCATE_PUNCH : ALLOCATE_GROW, below(200000), below(200000));
        (void)set_xattr(&o, pattern(host_random(), below(3990)));
    }
    (void)opener_close(&o);
}

/* Long names make the root split. */
static void change_tree(struct fs *fs)
{
    const struct name file = random_path('f'), directory = random_path('d');
    const uint64_t choice = below(20);
    struct name name;
    snprintf(name.text, sizeof name.text, "%0250lu", below(1000));
    if (choice < 2)
        (void)make_directory(fs, directory.text);
    else if (choice < 4)
        (void)path_rename(fs, directory.text, random_path('d').text);
    else if (choice == 4)
        (void)path_rename(fs, file.text, random_path('f').text);
    else if (choice == 5)
        (void)path_link(fs, file.text, random_path('f').text);
    else if (choice == 6)
        (void)path_remove(fs, file.text, false);
    else if (choice == 7)
        (void)path_remove(fs, directory.text, true);
    else if (choice < 12)
        (void)write_file(fs, name.text, 0, pattern(host_random(), below(100)));
    else
        change_contents(fs, file.text);
}

static uint64_t digest_xattrs(const char *path)
{
    struct inode inode;
    OK(path_lookup(on(2), path, &inode));
    const uint64_t sum = checksum(inode.xattrs, inode.value->id);
    value_drop(inode.value);
    return sum;
}

static struct array digested_files; /* a struct file_attributes for each name */

/* A file's count in the original can be too high until an audit, if a node was lost just after an unlink. */
static void expect_exact_link_counts(void)
{
    EACH (const struct file_attributes, file, digested_files) {
        uint32_t names = 0;
        EACH (const struct file_attributes, other, digested_files) {
            if (other->inode == file->inode)
                names++;
        }
        EXPECT(file->links == names);
    }
}

/* Of the names, ids, attributes and contents, as programs see them. It leaves out the link counts of files. */
static uint64_t digest_tree(const char *path)
{
    struct array names = {0}, data = {0};
    uint64_t sum = 0;
    list_names(on(2), path, &names);
    EACH (const struct name, name, names) {
        char child[1024];
        struct file_attributes a;
        snprintf(child, sizeof child, "%s/%s", path, name->text);
        OK(path_describe(on(2), child, &a));
        if (a.kind == FILE_REGULAR) {
            OK(read_file(on(2), child, &data));
            array_add(&digested_files, SLICE_OF(a));
        }
        const uint64_t facts[] = {a.inode, a.mode, a.modified_ns, a.kind == FILE_REGULAR ? 0 : a.links,
                                  a.kind == FILE_REGULAR ? checksum(array_slice(&data), 0) : digest_tree(child)};
        host_log(on(2), "file %s: %lx %o %lu %u %lx", child, a.inode, a.mode, a.modified_ns, a.links, facts[4]);
        sum += has_holes ? digest_xattrs(child) : 0;
        sum += checksum(SLICE_OF(facts), checksum(SLICE_OF(*name), 0));
    }
    array_free(&names);
    array_free(&data);
    return sum;
}

/* ---- the backup ---- */

static void add_step(enum action action, const struct transfer_entry *e, uint64_t offset, struct slice data)
{
    const struct step step = {action, e, offset, data};
    array_add(&backup->steps, SLICE_OF(step));
}

static err_t pack_extent(struct fs *fs, const struct transfer_entry *e, struct transfer_extent extent)
{
    struct value *value;
    struct inode inode;
    uint32_t count;
    TRY(frozen_read(fs, backup->snapshot, e->inode, &value));
    OK(inode_decode(value, &inode));
    struct opener o = opener_of_file(file_acquire(fs, &inode), OPEN_READ, OWNER_ADMIN, 0);
    value_drop(value);
    void *data = malloc(extent.bytes);
    const err_t err = opener_read(&o, extent.offset, data, (uint32_t)extent.bytes, &count);
    add_step(WRITE, e, extent.offset, (struct slice){data, count});
    (void)opener_close(&o);
    return err;
}

static err_t pack_data(struct fs *fs, const struct transfer_entry *e, uint32_t since)
{
    for (uint64_t next = 0; next < e->bytes;) {
        struct comparison c = {backup->snapshot, since, e->inode, next, .rows_bytes_max = 1 + below(64)};
        TRY(export_extents(fs, &c));
        EACH (const struct transfer_extent, extent, c.rows) {
            TRY(pack_extent(fs, e, *extent));
        }
        array_free(&c.rows);
        next = c.next;
        if (c.is_cut) {
            add_step(CUT, e, next, NO_BYTES);
            since = 0;
        }
    }
    return E_OK;
}

static err_t pack_removal(struct fs *fs, const struct transfer_entry *e)
{
    add_step(UNLINK, e, 0, NO_BYTES);
    return E_OK;
}

static err_t pack_entry(struct fs *fs, const struct transfer_entry *e)
{
    const uint64_t inode = e->inode;
    const bool is_packed = ids_contain(array_slice(&backup->packed), inode), is_new = e->flags & TRANSFER_IS_NEW;
    const bool has_data =
        e->kind == FILE_REGULAR && (is_new ? e->bytes > e->data_bytes : e->flags & TRANSFER_IS_CHANGED);
    if (!e->kind)
        return E_IO;
    if (e->flags & TRANSFER_IS_ADDED && inode != ROOT_INODE)
        add_step(is_new && !is_packed ? CREATE : LINK, e, 0, NO_BYTES);
    if (is_packed)
        return E_OK;
    if (e->flags & TRANSFER_IS_SHARED)
        array_add(&backup->packed, SLICE_OF(inode));
    if (has_data)
        TRY(pack_data(fs, e, is_new ? 0 : backup->base));
    if (e->kind == FILE_DIRECTORY && !is_new)
        TRY(visit_entries(fs, (struct comparison){backup->base, backup->snapshot, inode, .only_added = true},
                          pack_removal));
    if (e->kind == FILE_DIRECTORY)
        TRY(visit_entries(fs, (struct comparison){backup->snapshot, backup->base, .inode = inode}, pack_entry));
    if (has_data || (e->kind == FILE_DIRECTORY && inode != ROOT_INODE))
        add_step(SET, e, 0, NO_BYTES);
    if (!below(8))
        change_tree(fs);
    return E_OK;
}

static err_t back_up(struct fs *fs)
{
    backup->steps.bytes = backup->packed.bytes = 0;
    TRY(fs_last_id_range(fs, &last_range));
    return visit_entries(fs, (struct comparison){backup->snapshot, .base = backup->base}, pack_entry);
}

/* ---- the restore ---- */

static uint64_t root, trash;
static struct array batch;

static err_t remove_tree(struct fs *fs, const struct transfer_entry *e)
{
    if (e->kind == FILE_DIRECTORY)
        TRY(visit_entries(fs, (struct comparison){.inode = e->inode, .only_added = true}, remove_tree));
    return import_change(fs, TRANSFER_UNLINK, bytes_of(e), 0);
}

static err_t flush(struct fs *fs)
{
    TRY(import_create(fs, array_slice(&batch)));
    batch.bytes = 0;
    return E_OK;
}

static err_t apply_to_data(struct fs *fs, const struct step *step)
{
    struct file *file;
    TRY(file_acquire_id(fs, step->entry->inode, &file));
    struct opener o = opener_of_file(file, OPEN_WRITE, OWNER_ADMIN, 0);
    err_t err;
    if (step->action == CUT)
        err = opener_truncate(&o, step->offset, NO_ORIGIN);
    else
        err = opener_write(&o, step->offset, step->data, NO_ORIGIN);
    TRY(opener_close(&o));
    return err;
}

static err_t apply(struct fs *fs, const struct step *step)
{
    static const enum transfer_change changes[] = {
        [LINK] = TRANSFER_LINK, [UNLINK] = TRANSFER_UNLINK, [SET] = TRANSFER_SET};
    if (step->action != CREATE)
        TRY(flush(fs));
    if (step->action >= WRITE)
        return apply_to_data(fs, step);
    struct transfer_entry *e = array_add(&batch, bytes_of(step->entry));
    if (e->directory == ROOT_INODE) {
        e->directory = root;
        e->link ^= STAGED_LINK;
    }
    if (step->action == CREATE)
        return E_OK;
    batch.bytes = 0;
    return import_change(fs, changes[step->action], bytes_of(e), trash);
}

static err_t make_work_directory(struct fs *fs, const char *name, uint64_t *inode)
{
    TRY(make_directory(fs, name));
    return entry_find(fs, ROOT_INODE, name, inode, &(uint64_t){0});
}

static err_t restore(struct fs *fs)
{
    batch.bytes = 0;
    world.fresh_starts++;
    TRY(visit_entries(fs, (struct comparison){.inode = ROOT_INODE, .only_added = true}, remove_tree));
    reaper_flush(fs);
    TRY(snapshots_reserve_ranges(fs, last_range));
    TRY(make_work_directory(fs, "data", &root));
    TRY(make_work_directory(fs, "trash", &trash));
    for (const struct backup *b = chain; b < chain + BACKUPS; b++) {
        EACH (const struct step, step, b->steps) {
            TRY(apply(fs, step));
        }
        TRY(flush(fs));
        TRY(visit_entries(fs, (struct comparison){.inode = trash, .only_added = true}, remove_tree));
    }
    return E_OK;
}

/* ---- faults ---- */

static struct {
    err_t (*run)(struct fs *);
    struct fs *server; /* NULL once it has ended */
    err_t result;
} client;

static void client_task(struct fs *fs)
{
    client.result = volume_open(fs) ? E_IO : client.run(fs);
    host_log(fs, "the client ends with %u", client.result);
    client.server = NULL;
}

static void sweep_all(struct fs *fs)
{
    (void)sweep_everywhere(fs, FS_REPAIR);
}

static void pass_through_fault(void)
{
    const uint32_t node = 1 + (uint32_t)below(world.count);
    const uint64_t kind = below(6);
    if (kind == 0)
        power_off(node);
    else if (kind == 1)
        world.nodes[node].disk.flushes_until_cut = 1 + (uint32_t)below(40);
    else if (kind == 2)
        isolate(node, true);
    else if (kind == 3)
        world.loss_percent = world.delay_percent = (uint32_t)below(15);
    else if (kind == 4)
        world.nodes[node].drained ^= true;
    else
        spawn(on(node), sweep_all);
    pause_for(below(below(6) ? NS_PER_S / 2 : 2 * PATIENCE));
    world.loss_percent = world.delay_percent = world.nodes[node].disk.flushes_until_cut = 0;
    isolate(node, false);
    pause_for(NS_PER_MS); /* for a cut that is due */
    if (!on(node))
        power_on(node);
}

/* A try that begins after the last fault must succeed. */
static void run_under_faults(err_t (*run)(struct fs *))
{
    client.run = run;
    client.result = E_IO;
    for (uint32_t faults = FAULTS; client.result;) {
        const bool is_last = !faults;
        if (is_last)
            await_health(on(1));
        client.server = on(1 + (uint32_t)below(world.count));
        spawn(client.server, client_task);
        while (client.server && on(machine_of(client.server->node)) == client.server) {
            pause_for(below(NS_PER_S / 10));
            if (faults) {
                faults--;
                pass_through_fault();
            }
        }
        OK(is_last ? client.result : E_OK);
    }
    await_health(on(1));
}

static void replace_cluster(void)
{
    for (uint32_t node = 1; node <= world.count; node++) {
        power_off(node);
        world.nodes[node].drained = false;
    }
    world.fresh_starts++;
    world.roster = NULL;
    world.roster_revision = 0;
    start_cluster(3 + (uint32_t)below(3), DISK_BYTES, false);
    OK(volume_open(on(1)));
}

void scenario_backup(void)
{
    uint64_t digest = 0;
    start_cluster(3 + (uint32_t)below(3), DISK_BYTES, false);
    for (uint32_t i = 0; i < BACKUPS; i++) {
        for (uint64_t changes = i ? below(60) : 200; changes; changes--)
            change_tree(on(1 + (uint32_t)below(world.count)));
        backup = &chain[i];
        backup->base = i ? chain[i - 1].snapshot : 0;
        backup->snapshot = take_snapshot(on(1), (char[]){(char)('0' + i), 0}).epoch;
        pause_for(NS_PER_S); /* for the reaper, which corrects link counts */
        digest = digest_tree("");
        run_under_faults(back_up);
    }
    replace_cluster();
    run_under_faults(restore);
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
    array_free(&digested_files);
    EXPECT(digest_tree("data") == digest);
    expect_exact_link_counts();
    expect_no_garbage(on(1), 0);
}

void scenario_backup_with_holes(void)
{
    has_holes = true;
    scenario_backup();
}
