/* A stored partition of each released format must stay readable. Format 1 is converted, unless the store is to keep it.
 */
#include "sim.h"
#include "store/store.h"

#define DISK_BYTES  (8u << 20)
#define SPARSE_AT   (3ull << 30)
#define SPLIT_FILES 20u

/* Compresses well, and differs in each block. */
static struct slice sample(size_t bytes)
{
    uint8_t *data = allocate(bytes);
    for (size_t i = 0; i < bytes; i++)
        data[i] = (uint8_t)(i % 251 + i / 4096);
    return (struct slice){data, bytes};
}

static struct name split_name(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "split/%0200u", number);
    return name;
}

/* A delta, and a patch in the inode. */
static struct slice patched_sample(void)
{
    struct slice data = sample(70000);
    memcpy((uint8_t *)data.at + 1000, sample(5000).at, 5000);
    memcpy((uint8_t *)data.at + 2001, "patch", 5);
    return data;
}

static void write_patched(void)
{
    struct opener o;
    OK(write_file(on(1), "patched", 0, sample(70000)));
    OK(opener_open(on(1), "patched", OPEN_WRITE, 0, NO_FENCE, &o));
    OK(opener_write(&o, 1000, sample(5000), NO_ORIGIN));
    OK(opener_sync(&o));
    OK(opener_write(&o, 2001, (struct slice){"patch", 5}, NO_ORIGIN));
    OK(opener_sync(&o));
    EXPECT(o.file->inode.patches.bytes && ((const struct packed_id *)o.file->inode.roots.at)->id & CHUNK_DELTA);
    OK(opener_close(&o));
}

/* Ends with a power cut, so that the log has frames and the inode has a lock. */
void fixture_write(void)
{
    struct opener o;
    start_cluster(1, DISK_BYTES, false);
    OK(make_directory(on(1), "split"));
    for (uint32_t i = 0; i < SPLIT_FILES; i++)
        OK(write_file(on(1), split_name(i).text, 0, sample(i + 1)));
    OK(write_file(on(1), "chunks", 0, sample(70000)));
    write_patched();
    OK(write_file(on(1), "tail", 0, sample(5300)));
    OK(write_file(on(1), "long tail", 0, sample(15500)));
    OK(sweep_everywhere(on(1), FS_SCRUB)); /* takes a checkpoint */
    await_health(on(1));
    OK(path_link(on(1), "chunks", "split/hard"));
    OK(path_create(on(1), "soft", FILE_SYMLINK, 0777, (struct slice){"chunks", 6}, NULL));
    OK(opener_open(on(1), "sparse", OPEN_WRITE | OPEN_CREATE, 0640, NO_FENCE, &o));
    OK(lock_range(&o, FILE_LOCK_EXCLUSIVE, 0, 99));
    OK(opener_write(&o, SPARSE_AT, sample(100), (struct origin){.fence = {9, 5}}));
    OK(opener_change(&o, CHANGE_USER | CHANGE_MODIFIED, &(struct file_attributes){.user = 7, .modified_ns = 1234},
                     (struct writer){0}, NULL));
    power_off(1);
    EXPECT(fwrite(world.nodes[1].disk.medium, DISK_BYTES, 1, stdout) == 1);
}

static void check_sparse(void)
{
    struct opener o;
    struct file_attributes attributes;
    uint8_t tail[200] = {1};
    uint32_t count;
    OK(opener_open(on(1), "sparse", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &o));
    OK(opener_attributes(&o, &attributes));
    EXPECT(attributes.mode == 0640 && attributes.user == 7 && attributes.modified_ns == 1234);
    EXPECT(o.file->inode.locks.bytes == sizeof(struct range_lock));
    OK(lock_range(&o, FILE_LOCK_EXCLUSIVE, 0, 99));
    OK(opener_read(&o, SPARSE_AT - 1, tail, sizeof tail, &count));
    EXPECT(count == 101 && !tail[0] && !memcmp(tail + 1, sample(100).at, 100));
    EXPECT_ERROR(opener_truncate(&o, 0, (struct origin){.fence = {9, 4}}), E_STALE_FENCE);
    OK(opener_close(&o));
}

void fixture_check(void)
{
    struct array names = {0};
    struct inode link;
    struct disk *disk = &world.nodes[1].disk;
    FILE *image = fopen(world.fixture, "rb");
    start_cluster(1, DISK_BYTES, false);
    EXPECT(image && fread(disk->cache, DISK_BYTES, 1, image) == 1);
    memcpy(disk->medium, disk->cache, DISK_BYTES);
    if (((const struct superblock *)disk->cache)->version > 1) {
        expect_file(on(1), "patched", patched_sample());
        expect_file(on(1), "tail", sample(5300));
        expect_file(on(1), "long tail", sample(15500));
    }
    OK(volume_open(on(1)));
    pause_for(10 * NS_PER_S);
    EXPECT(on(1)->drives[0].replica.store->format->version == (world.keeps_format1 ? 1 : 2));
    EXPECT(list_names(on(1), "split", &names) == SPLIT_FILES + 1);
    for (uint32_t i = 0; i < SPLIT_FILES; i++)
        expect_file(on(1), split_name(i).text, sample(i + 1));
    expect_file(on(1), "chunks", sample(70000));
    expect_file(on(1), "split/hard", sample(70000));
    OK(path_lookup(on(1), "soft", &link));
    EXPECT(link.fields.header.type == FILE_SYMLINK && link.data.bytes == 6 && !memcmp(link.data.at, "chunks", 6));
    check_sparse();
    expect_no_garbage(on(1), 0);
}
