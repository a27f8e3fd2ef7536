/* Scenarios for free space, for the conversion of format 1, and for what operations and repair cost. */
#include "quorum/garbage.h"
#include "sim.h"

#define DISK_BYTES (16u << 20)

static struct name file_name(const char *prefix, uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "in/%s%lu", prefix, number);
    return name;
}

static uint64_t used_percent(void)
{
    struct fs_store_row sum;
    struct fs_status status = status_of(on(1), &sum);
    return 100 - 100 * status.free_bytes / status.total_bytes;
}

/* Returns how many files fitted. */
static uint64_t fill(const char *prefix, size_t bytes)
{
    struct slice data = pattern(bytes, bytes);
    uint64_t count = 0;
    err_t err;
    for (;;) {
        err = write_file(on(1), file_name(prefix, count).text, 0, data);
        if (err)
            break;
        count++;
    }
    EXPECT_ERROR(err, E_FULL);
    host_log(on(1), "files of %zu bytes filled %.1f %% of the partition", bytes,
             100.0 * (double)(count * bytes) / (double)world.nodes[1].disk.bytes);
    EXPECT(used_percent() >= 95);
    return count;
}

/* At the edges of blocks, of tails, of whole files in inodes, and of chunks. */
static size_t awkward_size(void)
{
    static const size_t sizes[] = {4097, 5300, 6500, 7590, 7700, 8193, 9400, 12289, 13400, 17500, 33000, 65537, 66900};
    return below(2) ? sizes[below(sizeof sizes / sizeof *sizes)] : 4097 + below(4096ull << below(7));
}

static uint64_t free_bytes(void)
{
    struct fs_store_row sum;
    reaper_flush(on(1));
    return status_of(on(1), &sum).free_bytes;
}

/* What `df` calls free can be used, also where it lies in the holes between files of another size. */
void scenario_space(void)
{
    start_cluster(1, DISK_BYTES, false);
    for (uint32_t round = 0; round < 2; round++) {
        size_t bytes = awkward_size(), other = awkward_size();
        OK(make_directory(on(1), "in"));
        uint64_t promised = free_bytes(), count = fill("first", bytes);
        EXPECT(count * bytes >= promised / 100 * 85);
        for (uint64_t i = 0; i < count; i += 2)
            OK(path_remove(on(1), file_name("first", i).text, false));
        promised = free_bytes();
        EXPECT(promised >= count / 2 * bytes / 100 * 95);
        EXPECT(fill("second", other) * other >= promised / 100 * 85);
        for (uint64_t i = 1; i < count; i += 2)
            expect_file(on(1), file_name("first", i).text, pattern(bytes, bytes));
        expect_no_garbage(on(1), 0);
    }
    OK(make_directory(on(1), "in"));
    EXPECT(fill("small", 2900) * BLOCK_BYTES >= DISK_BYTES / 100 * 80);
    expect_no_garbage(on(1), 0);
    EXPECT(used_percent() <= 1);
}

/* Returns the bytes that were accepted. */
static uint64_t write_until_full(struct opener *o, struct slice data)
{
    for (uint64_t accepted = 0;; accepted += data.bytes) {
        const err_t err = opener_write(o, FILE_OFFSET_OWN, data, NO_ORIGIN);
        if (err) {
            EXPECT_ERROR(err, E_FULL);
            return accepted;
        }
    }
}

static void close_with_bytes(struct opener *o, const char *path, uint64_t bytes)
{
    struct file_attributes attributes;
    (void)opener_close(o);
    OK(path_describe(on(1), path, &attributes));
    if (attributes.bytes < bytes)
        fail("%s has %lu of the %lu bytes that were accepted", path, attributes.bytes, bytes);
}

/* An admin fills /data. One node has writes in its buffer then, and another has not written since there was room. */
void scenario_accepted_writes(void)
{
    static const size_t sizes[] = {5000, 30000, CHUNK_BYTES};
    struct opener filler, buffered, idle;
    const uint32_t flags = OPEN_WRITE | OPEN_CREATE | (below(2) ? OPEN_APPEND : 0);
    const struct slice piece = pattern(1, sizes[below(3)]), record = pattern(2, 60000);
    start_cluster(3, DISK_BYTES << below(3), false);
    OK(opener_open(on(1), "filler", flags, 0644, NO_FENCE, &filler));
    OK(opener_open(on(2), "buffered", flags, 0644, NO_FENCE, &buffered));
    OK(opener_open(on(3), "idle", flags, 0644, NO_FENCE, &idle));
    uint64_t filled = 0, kept = 0;
    for (const uint64_t most = free_bytes() / 100 * 70; filled < most; filled += piece.bytes)
        OK(opener_write(&filler, FILE_OFFSET_OWN, piece, NO_ORIGIN));
    for (; kept < 4 * record.bytes; kept += record.bytes)
        OK(opener_write(&buffered, FILE_OFFSET_OWN, record, NO_ORIGIN));
    filled += write_until_full(&filler, piece);
    const uint64_t late = write_until_full(&idle, record);
    const uint64_t began_at = host_now();
    for (uint32_t i = 0; i < 1000; i++) /* as a program does that ignores its errors */
        (void)opener_write(&idle, FILE_OFFSET_OWN, record, NO_ORIGIN);
    EXPECT(idle.refuses_until > began_at && idle.misfits < 20);
    OK(opener_sync(&buffered));
    close_with_bytes(&filler, "filler", filled);
    close_with_bytes(&buffered, "buffered", kept);
    close_with_bytes(&idle, "idle", late);

    OK(path_remove(on(1), "filler", false));
    pause_for(10 * NS_PER_S);
    OK(opener_open(on(3), "idle", flags, 0644, NO_FENCE, &idle));
    OK(opener_write(&idle, FILE_OFFSET_OWN, record, NO_ORIGIN));
    EXPECT(idle.file->commit_at); /* it is buffered again */
    OK(opener_close(&idle));
}

/* A writer that never syncs keeps every write that has succeeded. */
static void fill_with_one_file(uint64_t disk_bytes)
{
    struct opener o;
    struct file_attributes attributes;
    OK(opener_open(on(1), "large", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    const uint64_t promised = free_bytes();
    const uint64_t accepted = write_until_full(&o, pattern(1, CHUNK_BYTES));
    EXPECT_ERROR(opener_close(&o), E_FULL);
    OK(path_describe(on(1), "large", &attributes));
    EXPECT(attributes.bytes == accepted && accepted + disk_bytes / 16 >= promised);
    OK(path_remove(on(1), "large", false));
    expect_no_garbage(on(1), 0);
}

/* The share of the whole partition, with its logs and its reserve. */
void scenario_fill(void)
{
    const uint64_t disk_bytes = 64 << 20;
    size_t bytes = awkward_size();
    world.server_bytes = 16 << 20;
    start_cluster(1, disk_bytes, false);
    fill_with_one_file(disk_bytes);
    OK(make_directory(on(1), "in"));
    EXPECT(fill("file", bytes) * bytes >= disk_bytes / 100 * 85);
}

static void restart_after_cut(uint32_t node)
{
    power_off(node);
    power_on(node);
}

/* The power fails at some flush of the conversion. A disk without room for the new index stays as it is. */
void scenario_conversion(void)
{
    enum { FILES = 40 };
    world.keeps_format1 = true;
    start_cluster(1, DISK_BYTES, false);
    OK(make_directory(on(1), "in"));
    for (uint64_t i = 0; i < FILES; i++)
        OK(write_file(on(1), file_name("file", i).text, 0, pattern(i, 10 + i * i * 50)));
    uint64_t fillers = 0;
    while (write_file(on(1), file_name("filler", fillers).text, 0, pattern(0, 300000)) == E_OK)
        fillers++;
    for (uint32_t flushes = 1; on(1)->drives[0].replica.store->format->version == 1; flushes++) {
        EXPECT(flushes < 10);
        world.keeps_format1 = false;
        world.nodes[1].disk.flushes_until_cut = flushes;
        for (int i = 0; i < 60 && on(1); i++)
            pause_for(NS_PER_S);
        world.keeps_format1 = true;
        restart_after_cut(1);
        for (uint64_t i = 0; i < FILES; i++)
            expect_file(on(1), file_name("file", i).text, pattern(i, 10 + i * i * 50));
    }
    EXPECT(fill("more", 300000) >= 10); /* the old log is free now */
    for (uint64_t i = 0; i < fillers; i++)
        expect_file(on(1), file_name("filler", i).text, pattern(0, 300000));
    expect_no_garbage(on(1), 0);
    EXPECT(used_percent() <= 1);
}

static uint32_t count_converted(void)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= world.count; node++)
        if (((const struct superblock *)world.nodes[node].disk.medium)->version == 2)
            count++;
    return count;
}

/* No store is converted while another is down, or has a disk that fails. */
void scenario_conversion_in_turn(void)
{
    uint32_t absent = 1 + (uint32_t)below(3), writer = 1 + absent % 3;
    bool is_off = below(2);
    world.keeps_format1 = true;
    start_cluster(3, DISK_BYTES, false);
    OK(write_file(on(writer), "file", 0, pattern(1, 70000)));
    await_health(on(writer));
    if (is_off)
        power_off(absent);
    world.nodes[absent].disk.broken = !is_off;
    OK(write_file(on(writer), "missed", 0, pattern(2, 5300)));
    world.keeps_format1 = false;
    pause_for(100 * NS_PER_S);
    EXPECT(count_converted() == 0);
    world.nodes[absent].disk.broken = false;
    restart_after_cut(absent);
    for (uint64_t i = 0; count_converted() < 3; i++) {
        EXPECT(i < 1000);
        OK(write_file(on(writer), "busy", 0, pattern(i, 100)));
        pause_for(NS_PER_S / 10);
    }
    await_health(on(writer));
    expect_file(on(absent), "file", pattern(1, 70000));
    expect_file(on(absent), "missed", pattern(2, 5300));
}

/* Repair after a reboot must not depend on how much is stored. Returns the time until all is healthy. */
uint64_t reboot_missing_ten_files(void)
{
    struct fs_store_row sum;
    make_directory(on(1), "in");
    await_health(on(1));
    pause_for(10 * NS_PER_S);
    power_off(3);
    for (uint64_t i = 0; i < 10; i++)
        OK(write_file(on(1), file_name("missed", i).text, 0, pattern(i, 14000)));
    pause_for(20 * NS_PER_S);
    uint64_t started = host_now(), operations = world.messages + world.transfers;
    power_on(3);
    do
        pause_for(NS_PER_S);
    while (status_of(on(1), &sum).health != FS_HEALTHY);
    operations = world.messages + world.transfers - operations;
    host_log(on(1), "healthy after %lu messages and transfers", operations);
    EXPECT(operations < 3200); /* 1,400 to 2,700, by how often the stores overtake each other */
    EXPECT(sum.chunks % 3 == 0 && sum.registers % 3 == 0 && sum.chunks >= 30);
    return host_now() - started;
}

void scenario_repair_cost(void)
{
    world.server_bytes = 16 << 20;
    start_cluster(3, DISK_BYTES, false);
    OK(make_directory(on(1), "in"));
    for (uint64_t i = 0; i < 600; i++)
        OK(write_file(on(1), file_name("file", i).text, 0, pattern(i, 100)));
    EXPECT(reboot_missing_ten_files() < 10 * NS_PER_S);
}

static uint64_t bytes_per_small_write(struct opener *o, struct array *expected, bool appends)
{
    enum { WRITES = 400, BYTES = 100 };
    uint64_t before = world.nodes[2].disk.written_bytes;
    for (uint64_t i = 0; i < WRITES; i++) {
        uint64_t offset = appends ? expected->bytes : below(expected->bytes - BYTES);
        struct slice data = pattern(host_random(), BYTES);
        array_grow(expected, offset + BYTES);
        memcpy((uint8_t *)expected->at + offset, data.at, BYTES);
        OK(opener_write(o, offset, data, NO_ORIGIN));
        OK(opener_sync(o));
    }
    pause_for(2 * NS_PER_S);
    uint64_t each = (world.nodes[2].disk.written_bytes - before) / WRITES;
    host_log(on(2), "%lu bytes written for each %s", each, appends ? "append" : "overwrite");
    return each;
}

void scenario_small_writes(void)
{
    struct opener o;
    struct array expected = {0};
    array_add(&expected, pattern(1, 6 << 20));
    start_cluster(3, 64 << 20, false);
    world.keeps_order = true;
    world.flushes = 0;
    OK(write_file(on(1), "large", 0, array_slice(&expected)));
    EXPECT(world.flushes / world.count < expected.bytes / CHUNK_BYTES / 2);
    world.keeps_order = false;
    OK(opener_open(on(1), "large", OPEN_WRITE, 0, NO_FENCE, &o));
    EXPECT(bytes_per_small_write(&o, &expected, false) <= 16 << 10);
    EXPECT(bytes_per_small_write(&o, &expected, true) <= 16 << 10);
    OK(opener_close(&o));
    OK(sweep_everywhere(on(1), FS_REPAIR)); /* must not take a delta's base for garbage */
    await_health(on(1));
    expect_file(on(3), "large", array_slice(&expected));
    OK(path_remove(on(2), "large", false));
    reaper_flush(on(2));
    struct fs_store_row sum;
    status_of(on(1), &sum);
    EXPECT(sum.chunks == 0);
}

/* Space returns without a sweep by hand if a store missed the deletion, or if the deleting server lost power. */
void scenario_missed_deletion(void)
{
    struct fs_store_row sum;
    start_cluster(3, DISK_BYTES, false);
    for (uint32_t round = 0; round < 2; round++) {
        OK(write_file(on(1), "large", 0, pattern(1, 1 << 20)));
        await_health(on(1));
        if (round == 0)
            isolate(3, true);
        OK(path_remove(on(1), "large", false));
        if (round == 0) {
            reaper_flush(on(1));
            isolate(3, false);
        } else {
            restart_after_cut(1);
        }
        pause_for(150 * NS_PER_S);
        status_of(on(2), &sum);
        EXPECT(sum.chunks == 0);
    }
}
