/* Power cuts during flushes on a single node, where no other replica hides what a store loses. */
#include "sim.h"

#define FILES  12u
#define ROUNDS 60u /* for each format */

static uint64_t acknowledged[FILES], attempted[FILES]; /* versions */

static struct name name_of(uint64_t file)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "%lu", file);
    return name;
}

static struct slice content_of(uint64_t file, uint64_t version)
{
    static const size_t sizes[] = {100, 2900, 20000, 70000};
    return pattern(version, sizes[file % 4]);
}

static void write_version(struct fs *fs, uint64_t file)
{
    static uint64_t last_version;
    attempted[file] = ++last_version;
    OK(write_file(fs, name_of(file).text, 0, content_of(file, attempted[file])));
    acknowledged[file] = attempted[file];
}

static void writer_task(struct fs *fs)
{
    for (;;)
        write_version(fs, below(FILES));
}

static void reader_task(struct fs *fs)
{
    struct file_attributes attributes;
    path_describe(fs, name_of(0).text, &attributes);
    cut_power_soon(machine_of(fs->node));
}

static void check_files(void)
{
    for (uint64_t file = 0; file < FILES; file++) {
        struct array data = {0};
        OK(read_file(on(1), name_of(file).text, &data));
        uint64_t version = *(const uint64_t *)data.at;
        EXPECT(version == acknowledged[file] || version == attempted[file]);
        expect_file(on(1), name_of(file).text, content_of(file, version));
        acknowledged[file] = attempted[file] = version;
        array_free(&data);
    }
}

void scenario_power_cuts(void)
{
    world.keeps_format1 = true;
    start_cluster(1, 8 << 20, false);
    for (uint64_t file = 0; file < FILES; file++)
        write_version(on(1), file);
    for (uint32_t round = 0; round < 2 * ROUNDS; round++) {
        world.keeps_format1 = round < ROUNDS;
        world.nodes[1].disk.flushes_until_cut = 1 + (uint32_t)below(round % 2 ? 6 : 50);
        if (round % 2) /* the cut comes while it mounts */
            power_on(1);
        spawn(on(1), round % 2 ? reader_task : writer_task);
        while (on(1))
            pause_for(NS_PER_S / 10);
        if (round % 2) {
            power_on(1);
            check_files();
            OK(sweep_everywhere(on(1), FS_REPAIR)); /* collects what the cuts left */
            pause_for(NS_PER_S);
        }
    }
    EXPECT(on(1)->drives[0].replica.store->format->version == 2);
    EXPECT(on(1)->roster->epoch == 1); /* it was never in doubt */
    expect_no_garbage(on(1), 0);
}

/* The disk is blank each time, and the power fails during each flush of its formatting. */
void scenario_cut_formatting(void)
{
    enum { FLUSHES = 5, TRIES = 60 };
    start_cluster(1, 8 << 20, false);
    power_off(1);
    for (uint32_t round = 0; round < FLUSHES * TRIES; round++) {
        blank_disk(1);
        world.nodes[1].disk.flushes_until_cut = 1 + round % FLUSHES;
        power_on(1);
        replica_start(on(1)->drives);
        pause_for(NS_PER_S);
        if (on(1))
            power_off(1);
        power_on(1);
        replica_start(on(1)->drives);
        pause_for(NS_PER_S);
        const struct store *store = on(1)->drives[0].replica.store;
        EXPECT(store->format && !store->state.doubt_count);
        power_off(1);
    }
}
