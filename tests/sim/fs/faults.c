/* Concurrent clients under power cuts, garbled writes, failing transfers, pauses, partitions, message loss and roster
 * changes. Each seed adds one kind of lasting fault, of which three replicas must survive any number. */
#include "linear.h"
#include "quorum/handover.h"
#include "sim.h"

#define REGISTERS      2u
#define FIRST_REGISTER 100u
#define SHARED_FILE    REGISTERS /* the last history is that of one file */
#define SHARED_BYTES   70000u
#define OPS_MAX        8192u
#define RECORD_BYTES   200u

enum ordeal {
    LOST_DISK,
    UPGRADE,     /* a lost disk too, with stores of format 1 that are converted at some time */
    DECAY,       /* bad sectors on two disks */
    AMNESIA,     /* one disk is rolled back, or loses both copies of a structure */
    NEARLY_FULL, /* on three nodes */
    RESHAPING,   /* nodes are drained and taken back in quick succession */
    ORDEALS
};

struct history {
    struct linear_op ops[OPS_MAX];
    uint32_t count;
};

struct PACKED number_record {
    struct record_header header;
    uint64_t number;
};

static struct history histories[REGISTERS + 1];
static uint64_t moment, last_number, appends, creations, highest_count;
static bool append_acknowledged[OPS_MAX], created[OPS_MAX], filled[OPS_MAX], stopping, uses_flock, takes_snapshots;
static bool has_quotas;
static enum ordeal ordeal;
static uint32_t clients[MACHINES_MAX + 1];
static const char *const token_places[] = {"a/token", "b/token", "b/other"};

static struct linear_op *invoke(uint32_t history, enum linear_call call, uint64_t a, uint64_t b)
{
    struct history *h = &histories[history];
    EXPECT(h->count < OPS_MAX);
    h->ops[h->count] = (struct linear_op){.client = h->count,
                                          .call = call,
                                          .outcome = LINEAR_OPEN,
                                          .ender = LINEAR_NOBODY,
                                          .a = a,
                                          .b = b,
                                          .invoked = ++moment};
    return &h->ops[h->count++];
}

static void complete(struct linear_op *op, err_t err)
{
    if (!err)
        op->outcome = LINEAR_OK;
    else
        op->outcome = err == E_CONFLICT ? LINEAR_FAIL : LINEAR_OPEN;
    op->completed = ++moment;
}

static void record_read_result(uint32_t history, uint64_t invoked, uint64_t seen)
{
    struct linear_op *op = invoke(history, LINEAR_READ, seen, 0);
    op->invoked = invoked;
    complete(op, E_OK);
}

static void use_register(struct fs *fs)
{
    uint32_t which = (uint32_t)below(REGISTERS);
    uint64_t invoked = ++moment;
    struct number_record record = {{RECORD_VERSION, RECORD_COUNTER}, 0};
    struct value *value;
    const uint64_t id = FIRST_REGISTER + which;
    err_t err;
    if (below(4))
        err = register_read_leased(fs, &id, 1, &value);
    else
        err = register_read(fs, id, &value);
    if (err)
        return;
    slice_get(value->payload, &record, sizeof record);
    record_read_result(which, invoked, record.number);
    if (below(3)) {
        struct linear_op *op = invoke(which, LINEAR_CAS, record.number, ++last_number);
        record.number = op->b;
        if (op->b % 4)
            (void)handover_request(fs, value);
        complete(op, register_swap(fs, value, SLICE_OF(record), HOUSEKEEPING, NULL));
    }
    value_drop(value);
}

static void overwrite_shared(struct fs *fs)
{
    struct linear_op *op = invoke(SHARED_FILE, LINEAR_WRITE, 0, ++last_number);
    complete(op, write_file(fs, "shared", 0, pattern(op->b, SHARED_BYTES)));
}

static void read_shared(struct fs *fs)
{
    struct array data = {0};
    uint64_t invoked = ++moment;
    err_t err = read_file(fs, "shared", &data);
    if (err != E_IO) {
        OK(err);
        uint64_t number = *(uint64_t *)data.at;
        EXPECT(data.bytes == SHARED_BYTES && !memcmp(data.at, pattern(number, SHARED_BYTES).at, SHARED_BYTES));
        record_read_result(SHARED_FILE, invoked, number);
    }
    array_free(&data);
}

static void append_record(struct fs *fs)
{
    uint64_t number = appends++;
    append_acknowledged[number] = !write_file(fs, "log", OPEN_APPEND, pattern(number, RECORD_BYTES));
}

/* Long names make the directory split. */
static struct name created_name(uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "a/%0200lu", number);
    return name;
}

/* In the inode, or in a chunk. */
static struct slice created_data(uint64_t number)
{
    return pattern(number, number % 2 ? 5000 : 13000);
}

static void create_exclusively(struct fs *fs)
{
    uint64_t number = creations++ / 2;
    struct opener o;
    if (opener_open(fs, created_name(number).text, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, 0644, NO_FENCE, &o))
        return;
    EXPECT(!created[number]);
    created[number] = true;
    err_t err = opener_write(&o, 0, created_data(number), NO_ORIGIN);
    filled[number] = !opener_close(&o) && !err;
}

static void move_token(struct fs *fs)
{
    for (int from = 0; from < 3; from++) {
        err_t err = path_rename(fs, token_places[from], token_places[below(3)]);
        OK(err == E_NO_ENTRY || err == E_IO || (err == E_FULL && ordeal == NEARLY_FULL) ? E_OK : err);
    }
}

static void count_under_lock(struct fs *fs)
{
    static bool counted[OPS_MAX];
    struct opener o;
    uint64_t count = 0;
    uint32_t bytes;
    if (opener_open(fs, "counter", OPEN_READ | OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o))
        return;
    err_t err;
    if (uses_flock)
        err = lock_whole(&o, FILE_LOCK_EXCLUSIVE, LOCK_QUEUE);
    else
        err = lock_range(&o, FILE_LOCK_EXCLUSIVE, 0, 7);
    if (!err && !opener_read(&o, 0, &count, sizeof count, &bytes)) {
        pause_for(below(NS_PER_S));
        count++;
        if (!opener_write(&o, 0, SLICE_OF(count), NO_ORIGIN) && !opener_sync(&o)) {
            EXPECT(!counted[count]);
            counted[count] = true;
            highest_count = larger(highest_count, count);
        }
    }
    opener_close(&o);
}

static void register_client(struct fs *fs)
{
    for (; !stopping; pause_for(below(NS_PER_S)))
        if (!volume_open(fs))
            use_register(fs);
    clients[machine_of(fs->node)]--;
}

static void file_client(struct fs *fs)
{
    static void (*const actions[])(struct fs *) = {overwrite_shared,   read_shared, append_record,
                                                   create_exclusively, move_token,  count_under_lock};
    for (; !stopping; pause_for(below(NS_PER_S)))
        actions[below(sizeof actions / sizeof *actions)](fs);
    clients[machine_of(fs->node)]--;
}

static void snapshot_client(struct fs *fs)
{
    for (; !stopping; pause_for(below(NS_PER_S / 2)))
        snapshot_client_step(fs);
    clients[machine_of(fs->node)]--;
}

static void quota_client(struct fs *fs)
{
    for (; !stopping; pause_for(below(NS_PER_S)))
        quota_client_step(fs);
    clients[machine_of(fs->node)]--;
}

static void start_clients(uint32_t node)
{
    if (!runs_programs(node))
        return;
    clients[node] = 2 + has_quotas;
    if (has_quotas)
        spawn(on(node), quota_client);
    spawn(on(node), takes_snapshots ? snapshot_client : register_client);
    spawn(on(node), file_client);
}

static bool has_several_disks;

static struct disk *some_disk(uint32_t node)
{
    return disk_in(node, has_several_disks ? (uint32_t)below(1 + world.nodes[node].more_count) : 0);
}

static void restore_everything(void)
{
    world.loss_percent = world.delay_percent = 0;
    for (uint32_t node = 1; node <= world.count; node++) {
        isolate(node, false);
        for (uint32_t drive = 0; drive <= world.nodes[node].more_count; drive++) {
            struct disk *disk = disk_in(node, drive);
            disk->broken = disk->stalled = false;
            disk->error_percent = disk->flushes_until_cut = 0;
        }
        if (!on(node)) {
            power_on(node);
            start_clients(node);
        }
    }
}

/* Two bad copies of one thing may be all that were acknowledged. So each disk loses the same copy of every structure,
 * and each body is hit on one disk only. A block of tails has parts of many bodies, so some runs spare the second
 * disk's. */
static void decay(void)
{
    struct place place;
    uint32_t node = 1 + (uint32_t)below(2);
    enum structure kind = (enum structure)below(STRUCTURES);
    static uint64_t disks_with_bad_bodies;
    if (!disks_with_bad_bodies)
        disks_with_bad_bodies = 1 + below(2);
    if (pick_structure(node, kind, &place) &&
        (kind < REGISTER_BODY || (disks_with_bad_bodies == 1 ? node == 1 : kind != TAILS && place.id % 2 == node % 2)))
        damage_block(node, place.blocks[place.blocks[1] && node == 2], SECTOR_FLIPPED + below(4));
}

static void cause_amnesia(void)
{
    static uint8_t *image;
    struct array places = {0};
    enum structure kind = below(2) ? LOG_GROUP : INNER_PAGE + below(3);
    power_off(1);
    if (!image) {
        image = take_image(1);
    } else if (below(2)) {
        restore_image(1, image);
    } else {
        size_t count = find_structures(1, kind, &places);
        if (count)
            destroy_structure(1, ((const struct place *)places.at)[below(count)]);
    }
    array_free(&places);
    if (below(2)) {
        power_on(1);
        start_clients(1);
    }
}

/* One disk is lost at most: a second loss before the repair is beyond three replicas. */
/* A disk with a dead superblock cannot be formatted again, so its operator replaces it. Returns whether there was one.
 */
static bool revive_superblocks(void)
{
    bool has_revived = false;
    for (uint32_t node = 1; node <= world.count; node++) {
        EACH (struct bad_block, bad, world.nodes[node].disk.bad_blocks) {
            if (bad->kind != SECTOR_DEAD || bad->offset >= (uint64_t)SUPERBLOCKS * BLOCK_BYTES)
                continue;
            bad->kind = SECTOR_GOOD;
            has_revived = true;
        }
    }
    return has_revived;
}

static void inject_lasting_fault(uint32_t node)
{
    static bool disk_lost;
    if (ordeal == UPGRADE && below(2)) {
        world.keeps_format1 = false;
    } else if (ordeal <= UPGRADE && !disk_lost) {
        power_off(node);
        erase_disk(some_disk(node));
        disk_lost = true;
    } else if (ordeal == DECAY) {
        for (int i = 0; i < 6; i++)
            decay();
    } else if (ordeal == AMNESIA) {
        cause_amnesia();
    }
    for (int i = 0; ordeal == RESHAPING && i < 4; i++) {
        world.nodes[1 + below(world.count)].drained ^= true;
        pause_for(below(4 * NS_PER_S));
    }
}

static uint32_t drained_node;

static void drain_task(struct fs *fs)
{
    (void)departure_drain_disk(fs, number_of(drained_node), below(2) ? "disk0" : "disk1", !below(3));
}

static void inject_fault(void)
{
    uint32_t node = draw_victim();
    uint64_t kind = below(20);
    if (kind == 0) {
        for (node = 1; node <= world.count; node++)
            power_off(node);
        restore_everything();
    } else if (kind == 1) {
        power_off(node);
    } else if (kind == 2) {
        some_disk(node)->flushes_until_cut = 1 + (uint32_t)below(40);
    } else if (kind == 3) {
        isolate(node, true);
    } else if (kind == 4 && has_several_disks) {
        some_disk(node)->stalled = true;
    } else if (kind == 13 && has_several_disks && on(1) && ordeal != NEARLY_FULL) {
        drained_node = node;
        spawn(on(1), drain_task);
    } else if (kind >= 18) {
        pause_node(node, below(8 * NS_PER_S));
    } else if (kind <= 5) {
        world.nodes[node].drained ^= true;
    } else if (kind == 6) {
        world.loss_percent = (uint32_t)below(15);
        world.delay_percent = (uint32_t)below(30);
    } else if (kind == 7) {
        some_disk(node)->broken = true;
    } else if (kind == 8) {
        some_disk(node)->error_percent = (uint32_t)below(10);
        some_disk(node)->failing_reads = (uint32_t)below(20);
    } else if (kind <= 12) {
        inject_lasting_fault(node);
    } else {
        restore_everything();
    }
}

static void check_log(struct fs *fs)
{
    static bool seen[OPS_MAX];
    struct array log = {0};
    OK(read_file(fs, "log", &log));
    EXPECT(log.bytes % RECORD_BYTES == 0);
    for (const uint8_t *record = log.at; record < (uint8_t *)log.at + log.bytes; record += RECORD_BYTES) {
        uint64_t number = *(const uint64_t *)record;
        EXPECT(number < appends && !seen[number] && !memcmp(record, pattern(number, RECORD_BYTES).at, RECORD_BYTES));
        seen[number] = true;
    }
    for (uint64_t number = 0; number < appends; number++)
        EXPECT(seen[number] || !append_acknowledged[number]);
}

/* A failed write whose number nobody read may never have happened. Each one that stays doubles the search. */
static void drop_unseen_writes(struct history *h)
{
    static bool stays[OPS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->count; i++) {
        stays[i] = h->ops[i].call != LINEAR_WRITE || h->ops[i].outcome != LINEAR_OPEN;
        for (uint32_t other = 0; !stays[i] && other < h->count; other++)
            stays[i] = h->ops[other].call == LINEAR_READ && h->ops[other].a == h->ops[i].b;
    }
    for (uint32_t i = 0; i < h->count; i++)
        if (stays[i])
            h->ops[count++] = h->ops[i];
    h->count = count;
}

static void check_outcome(struct fs *fs)
{
    struct file_attributes attributes;
    struct array counter = {0};
    uint32_t tokens = 0;
    check_log(fs);
    for (uint64_t number = 0; number < creations; number++) {
        err_t err = path_describe(fs, created_name(number).text, &attributes);
        OK(err == E_NO_ENTRY && !created[number] ? E_OK : err);
        if (filled[number])
            expect_file(fs, created_name(number).text, created_data(number));
    }
    for (int place = 0; place < 3; place++)
        tokens += path_describe(fs, token_places[place], &attributes) ? 0 : attributes.links;
    EXPECT(tokens == 1);
    OK(read_file(fs, "counter", &counter));
    EXPECT(*(uint64_t *)counter.at >= highest_count);
    read_shared(fs);
    for (int i = 0; i < 8; i++)
        use_register(fs);
    drop_unseen_writes(&histories[SHARED_FILE]);
    for (const struct history *h = histories; h <= &histories[SHARED_FILE]; h++)
        EXPECT(linear_check(LINEAR_REGISTER, h->ops, h->count, 20000000).verdict == LINEAR_SOUND);
}

void scenario_faults(void)
{
    struct fs_store_row sum;
    uses_flock = below(2);
    do
        ordeal = (enum ordeal)below(ORDEALS);
    while ((ordeal == NEARLY_FULL && world.wanted_count > 3) || (ordeal == UPGRADE && world.wanted_count > NODES_MAX));
    world.keeps_format1 = ordeal == UPGRADE;
    if (ordeal == NEARLY_FULL)
        start_cluster(3, 8 << 20, false);
    else
        start_cluster(draw_count(3, FEW_MACHINES), ordeal == UPGRADE ? 64 << 20 : 24 << 20, false);
    for (uint32_t i = 0; has_several_disks && i < 5; i++)
        add_disk(1 + (uint32_t)below(world.count), world.nodes[1].disk.bytes);
    host_log(on(1), "ordeal %u on %u nodes", ordeal, world.count);
    OK(make_directory(on(1), "a"));
    OK(make_directory(on(2), "b"));
    OK(write_file(on(3), token_places[0], 0, pattern(0, 10)));
    overwrite_shared(on(1));
    append_record(on(1));
    count_under_lock(on(1));
    if (takes_snapshots)
        snapshot_clients_prepare();
    if (ordeal == NEARLY_FULL)
        OK(write_file(on(1), "filler", 0, pattern(0, ((takes_snapshots ? 5500 : 6600) + below(500)) << 10)));
    for (uint32_t node = 1; node <= world.count; node++)
        start_clients(node);
    for (int i = 0; i < 24; i++) {
        pause_for(below(6 * NS_PER_S));
        inject_fault();
    }
    restore_everything();
    stopping = true;
    for (uint32_t node = 1; node <= world.count; node++)
        while (clients[node])
            pause_for(NS_PER_S);
    if (takes_snapshots && ordeal == NEARLY_FULL) /* repair needs their space */
        snapshot_clients_check();
    if (ordeal == NEARLY_FULL)
        OK(path_remove(on(1), "filler", false));
    await_health(on(1));
    if (status_of(on(1), &sum).replicas < 3 && revive_superblocks())
        await_health(on(1));
    EXPECT(status_of(on(1), &sum).replicas == 3);
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
    if (takes_snapshots)
        snapshot_clients_check();
    if (has_quotas)
        quota_clients_check();
    check_outcome(on(1));
    expect_no_garbage(on(2), REGISTERS);
}

void scenario_snapshot_faults(void)
{
    takes_snapshots = true;
    scenario_faults();
}

void scenario_quota_faults(void)
{
    has_quotas = true;
    scenario_faults();
}

void scenario_disk_faults(void)
{
    has_several_disks = true;
    takes_snapshots = !below(3);
    has_quotas = !takes_snapshots && below(2);
    scenario_faults();
}
