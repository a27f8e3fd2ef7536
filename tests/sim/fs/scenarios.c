/* One scenario for each promise that random faults rarely put to the test. */
#include "sim.h"

static void restart_all(void)
{
    for (uint32_t node = 1; node <= world.count; node++) {
        power_off(node);
        power_on(node);
    }
}

/* Flips a bit wherever the disk has the first bytes of `data`. Returns how often. */
static uint32_t corrupt(uint32_t node, struct slice data)
{
    struct disk *disk = &world.nodes[node].disk;
    uint32_t count = 0;
    for (uint8_t *at = disk->cache;; count++) {
        at = memmem(at, (size_t)(disk->cache + disk->bytes - at), data.at, 64);
        if (!at)
            break;
        disk->medium[at - disk->cache] = *at ^= 1;
    }
    return count;
}

static struct name numbered(const char *directory, uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "%s/%0100lu", directory, number);
    return name;
}

static uint64_t store_on(uint32_t node)
{
    const struct member *member = members_on_node(&on(1)->roster->current, number_of(node));
    return member ? member->store : 0;
}

void scenario_corruption(void)
{
    struct slice data = pattern(7, 50000), small = pattern(8, 500);
    struct array read = {0};
    world.keeps_format1 = !below(2);
    start_cluster(3, 16 << 20, false);
    OK(write_file(on(1), "small", 0, small));
    for (int i = 0; i < 200; i++) /* moves the small file from the log to the index */
        OK(write_file(on(1), "file", 0, pattern(9, 100)));
    OK(write_file(on(1), "file", 0, data));
    await_health(on(1));
    EXPECT(corrupt(2, data) && corrupt(3, data));
    expect_file(on(2), "file", data);
    await_health(on(1));
    EXPECT(corrupt(2, data) && corrupt(3, data)); /* the read had repaired both */
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));

    uint64_t old_store = store_on(3);
    power_off(3);
    for (uint64_t block = 0; block < 16; block++) /* the superblocks, or the index of format 1 */
        damage_block(3, block + (world.keeps_format1 ? 1026 : 0), SECTOR_GARBLED);
    damage_block(3, 2, SECTOR_GARBLED);
    if (!world.keeps_format1)
        damage_block(3, world.nodes[3].disk.bytes / BLOCK_BYTES - 1, SECTOR_GARBLED);
    restart_all();
    expect_file(on(3), "small", small);
    pause_for(30 * NS_PER_S);
    await_health(on(1));
    EXPECT(store_on(3) && store_on(3) != old_store);

    EXPECT(corrupt(1, data) && corrupt(2, data) && corrupt(3, data));
    restart_all();
    EXPECT_ERROR(read_file(on(1), "file", &read), E_CORRUPT);
    expect_no_garbage(on(1), 0);
}

static uint64_t fill_with(const char *directory, struct slice data)
{
    uint64_t count = 0;
    err_t err;
    for (;;) {
        err = write_file(on(1), numbered(directory, count).text, 0, data);
        if (err)
            break;
        count++;
    }
    EXPECT_ERROR(err, E_FULL);
    return count;
}

void scenario_full_disk(void)
{
    struct slice large = pattern(1, 500000), small = pattern(2, 2900);
    start_cluster(3, 8 << 20, false);
    OK(make_directory(on(1), "large"));
    OK(make_directory(on(1), "small"));
    uint64_t fitted = fill_with("large", large);
    EXPECT(fitted >= 6);
    OK(path_remove(on(1), numbered("large", 0).text, false));
    OK(path_remove(on(1), numbered("large", 1).text, false)); /* the index may need a new page too */
    OK(write_file(on(1), "again", 0, large));
    EXPECT(fill_with("small", small) > 50);
    OK(path_rename(on(2), "again", "renamed"));
    restart_all();
    expect_file(on(3), "renamed", large);
    expect_no_garbage(on(2), 0);
    EXPECT(fill_with("", large) >= fitted - 1);
}

/* The answer is then that of a node that opens the file just after the question. */
static uint64_t hide_open_files(uint32_t from, const struct envelope *e)
{
    if (e->header.op == RPC_IS_OPEN)
        memset(e->body->data, 0, e->body->bytes);
    return 0;
}

/* Uploads a chunk, and holds its commit back while the collector runs. */
static err_t commit_after_collection(struct slice data, bool is_hidden)
{
    struct opener o;
    OK(opener_open(on(3), "file", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    OK(opener_write(&o, 0, data, NO_ORIGIN));
    mutex_lock(&o.file->mutex);
    OK(uploads_wait(on(3), &o.file->uploads));
    pause_for(NS_PER_S);
    world.delay_of = is_hidden ? hide_open_files : NULL;
    for (uint32_t i = 0; i < 2; i++) { /* a store that loses the race for the new generation keeps its copy */
        OK(sweep_everywhere(on(1), FS_REPAIR));
        pause_for(20 * NS_PER_S);
    }
    world.delay_of = NULL;
    struct inode inode;
    OK(inode_read(on(1), o.file->id, &inode));
    EXPECT((inode.fields.generation != o.file->upload_generation) == is_hidden);
    file_adopt(o.file, inode.value);
    node_set_add(&on(3)->rpc->suspects, value_writer(inode.value)); /* so that it makes no offer */
    value_drop(inode.value);
    struct buffer *chunk = NULL;
    EXPECT((chunk_read(on(2), blocks_find(o.file, 0)->chunk, &chunk) != E_OK) == is_hidden);
    buffer_drop(chunk);
    mutex_unlock(&o.file->mutex);
    return opener_close(&o);
}

static void move_one_into_the_other(struct fs *fs)
{
    if (machine_of(fs->node) == 1)
        path_rename(fs, "a/x", "b/y/in/x");
    else
        path_rename(fs, "b/y", "a/x/in/y");
}

void scenario_collection(void)
{
    static const char *const directories[] = {"a", "a/x", "a/x/in", "b", "b/y", "b/y/in"};
    struct slice data = pattern(1, CHUNK_BYTES);
    struct opener reader;
    uint64_t first = 0;
    uint32_t count;
    start_cluster(3, 16 << 20, false);
    OK(commit_after_collection(data, false));
    OK(commit_after_collection(pattern(2, CHUNK_BYTES), true)); /* by uploading the chunk again */
    power_off(3);
    expect_file(on(1), "file", pattern(2, CHUNK_BYTES));
    power_on(3);

    OK(opener_open(on(2), "file", OPEN_READ, 0, NO_FENCE, &reader));
    OK(path_remove(on(1), "file", false));
    await_health(on(1));
    OK(opener_read(&reader, 0, &first, sizeof first, &count));
    EXPECT(first == 2);
    OK(opener_close(&reader));

    for (size_t i = 0; i < sizeof directories / sizeof *directories; i++)
        OK(make_directory(on(1 + i % 2), directories[i]));
    spawn(on(1), move_one_into_the_other); /* a cycle would remain as garbage */
    spawn(on(2), move_one_into_the_other);
    await_health(on(1));
    expect_no_garbage(on(1), 0);
}

/* As programs do, so that the server reads ahead. The local disk fails on the way. */
static void read_in_parts(struct fs *fs, const char *path, struct slice expected)
{
    static uint8_t part[50000];
    struct opener o;
    OK(opener_open(fs, path, OPEN_READ, 0, NO_FENCE, &o));
    for (uint32_t count; expected.bytes; expected = slice_from(expected, count)) {
        OK(opener_read(&o, FILE_OFFSET_OWN, part, sizeof part, &count));
        EXPECT(count == smaller(sizeof part, expected.bytes) && !memcmp(part, expected.at, count));
        world.nodes[machine_of(fs->node)].disk.broken = expected.bytes < 1 << 20;
    }
    world.nodes[machine_of(fs->node)].disk.broken = false;
    EXPECT(fs->chunks->prefetches > 0);
    OK(opener_close(&o));
}

void scenario_large(void)
{
    enum { FILES = 400 };
    struct array names = {0};
    struct file_attributes attributes;
    struct slice data = pattern(5, 5 << 20);
    start_cluster(3, 32 << 20, false);
    OK(make_directory(on(1), "many"));
    for (uint64_t i = 0; i < FILES; i++)
        OK(write_file(on(1), numbered("many", i).text, 0, pattern(i, 100)));
    EXPECT(list_names(on(2), "many", &names) == FILES);
    for (uint64_t i = 0; i < FILES; i++)
        expect_file(on(3), numbered("many", i).text, pattern(i, 100));
    EXPECT_ERROR(path_remove(on(2), "many", true), E_NOT_EMPTY);
    OK(write_file(on(1), "large", 0, data));
    expect_file(on(2), "large", data);
    read_in_parts(on(3), "large", data);
    await_health(on(1));
    uint64_t flushes = world.flushes;
    OK(path_describe(on(2), numbered("many", 7).text, &attributes));
    EXPECT(world.flushes == flushes);
    expect_no_garbage(on(2), 0);
}

static void write_samples(void)
{
    for (uint64_t i = 0; i < 15; i++)
        OK(write_file(on(1), numbered("", i).text, 0, pattern(i, 13000)));
}

static void expect_samples(uint32_t stores)
{
    struct fs_store_row sum;
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == stores);
    uint64_t replicas = status_of(on(1), &sum).replicas;
    EXPECT(sum.chunks == 15 * replicas);
    power_off(1); /* empties its caches */
    power_on(1);
    for (uint64_t i = 0; i < 15; i++)
        expect_file(on(1), numbered("", i).text, pattern(i, 13000));
}

static void replace_disk(uint32_t node)
{
    power_off(node);
    blank_disk(node);
    power_on(node);
}

void scenario_membership(void)
{
    static const char *const racks[] = {"", "a", "b", "c", "a", "b", "c"};
    struct fs_store_row sum;
    for (uint32_t node = 1; node <= 6; node++)
        world.nodes[node].domain = racks[node];
    start_cluster(6, 16 << 20, false);
    for (uint32_t node = 2; node <= 6; node++)
        power_off(node);
    write_samples();
    power_on(2);
    expect_samples(2);
    replace_disk(2);
    expect_samples(2);
    for (uint32_t node = 3; node <= 6; node++)
        power_on(node);
    expect_samples(6);
    power_off(3); /* a whole rack */
    power_off(6);
    expect_samples(4);
    world.nodes[2].drained = true;
    expect_samples(3);
    power_off(2);

    replace_disk(4);
    replace_disk(5);
    pause_for(10 * NS_PER_S);
    EXPECT(status_of(on(1), &sum).health == FS_UNAVAILABLE);
    EXPECT_ERROR(volume_abandon(on(1), number_of(1)), E_BUSY);
    OK(volume_abandon(on(1), number_of(4)));
    OK(volume_abandon(on(1), number_of(5)));
    expect_samples(3);

    world.marks.bytes = 0;
    world.roster = NULL; /* the cluster's tables are lost, the data partitions are not */
    restart_all();
    OK(volume_open(on(1)));
    pause_for(60 * NS_PER_S);
    expect_samples(5);
}

void scenario_memory(void)
{
    struct array names = {0};
    start_cluster(3, 4 << 20, true);
    write_samples();
    for (uint32_t node = 1; node <= 3; node++) {
        await_health(on(1));
        replace_disk(node);
    }
    expect_samples(3);
    restart_all();
    world.fresh_starts++;
    await_health(on(1));
    EXPECT(on(1)->roster->in_memory && list_names(on(2), "", &names) == 0);
    write_samples();
    power_off(3);
    world.nodes[3].disk = (struct disk){.bytes = 16 << 20};
    replace_disk(3);
    expect_samples(1);
    EXPECT(!on(1)->roster->in_memory);
}
