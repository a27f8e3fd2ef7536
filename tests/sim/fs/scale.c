/* Counts the messages and disk transfers that a file costs in a large directory and in one a tenth of its size. */
#include "sim.h"

#define FILE_BYTES   1000u
#define SERVER_BYTES (72u << 20) /* on a node of 256 MiB */
#define CREATE_RATIO 0.9
#define STAT_RATIO   0.75

struct cost {
    double create, stat;
};

static double operations_each(uint64_t files)
{
    double each = (double)(world.messages + world.transfers) / (double)files;
    world.messages = world.transfers = 0;
    return each;
}

static struct cost fill_directory(const char *directory, uint64_t files)
{
    struct cost cost;
    struct name name;
    struct file_attributes attributes;
    struct slice data = pattern(1, FILE_BYTES);
    OK(make_directory(on(2), directory));
    await_health(on(2));
    operations_each(1);
    for (uint64_t i = 0; i < files; i++) {
        snprintf(name.text, sizeof name.text, "%s/file%lu", directory, i);
        OK(write_file(on(2), name.text, 0, data));
    }
    cost.create = operations_each(files);
    for (uint64_t i = 0; i < files; i++) {
        snprintf(name.text, sizeof name.text, "%s/file%lu", directory, i);
        OK(path_describe(on(3), name.text, &attributes));
        EXPECT(attributes.bytes == FILE_BYTES);
    }
    cost.stat = operations_each(files);
    printf("%lu files: %.1f messages and disk transfers for each create, %.1f for each stat\n", files, cost.create,
           cost.stat);
    return cost;
}

void scenario_scale(void)
{
    world.server_bytes = SERVER_BYTES;
    start_cluster(3, (16 << 20) + world.files * 4096, false);
    struct cost tenth = fill_directory("tenth", world.files / 10), full = fill_directory("full", world.files);
    uint64_t seconds = reboot_missing_ten_files() / NS_PER_S;
    printf("healthy %lu simulated seconds after a reboot that missed ten files\n", seconds);
    EXPECT(seconds < 15);
    EXPECT(full.create * CREATE_RATIO <= tenth.create && full.stat * STAT_RATIO <= tenth.stat);
}
