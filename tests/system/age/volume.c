/* Writes /data onto the disk images of three nodes. It runs the file server's core on the simulator's machines.
 *
 *     volume END OFFSET BYTES IMAGE IMAGE IMAGE <PATHS
 *
 * END is the Unix time, and OFFSET and BYTES are those of the data partitions. PATHS has a line for each file or folder
 * to copy from the working directory. A snapshot follows each twelfth of them, and the first three months each end
 * with a node getting a blank disk. */
#include "sim.h"

#include <fcntl.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define NODES        3u
#define MONTHS       12u
#define SERVER_BYTES (144u << 20) /* on a node of 512 MiB */

static uint64_t end_s, partition_offset, partition_bytes;
static char **images;

void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(1);
}

void expect_error(err_t actual, err_t expected, const char *file, int line)
{
    if (actual != expected)
        fail("%s:%d: error %u instead of %u", file, line, actual, expected);
}

void base_assert_failed(const char *condition, const char *file, int line)
{
    fail("%s:%d: invariant broken: %s", file, line, condition);
}

/* Puts the image's partition in the place of both the cache and the medium, so that it gets every write. */
static void insert_blank_disk(uint32_t node)
{
    const struct disk *disk = disk_in(node, 0);
    uint8_t *const views[] = {disk->cache, disk->medium};
    const int fd = open(images[node - 1], O_RDWR);
    const off_t offset = (off_t)partition_offset;
    EXPECT(fd >= 0 && !fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, (off_t)disk->bytes));
    for (size_t i = 0; i < sizeof views / sizeof *views; i++)
        EXPECT(mmap(views[i], disk->bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, offset) == views[i]);
    close(fd);
}

static void replace_disk(uint32_t node)
{
    power_off(node);
    insert_blank_disk(node);
    power_on(node);
    await_health(on(node % NODES + 1));
}

/* Only root could give the host's file that group. */
static void let_owner_read(const char *path)
{
    const char *specs = strstr(path, "/specs/"), *owner = specs ? strchr(specs, '.') : NULL;
    if (owner)
        OK(path_change(on(1), ADMIN, path, CHANGE_GROUP,
                       &(struct file_attributes){.group = (uint32_t)strtoul(owner + 1, NULL, 10)}));
}

static void copy_file(const char *path, uint32_t mode)
{
    static uint8_t block[DISK_TRANSFER_BYTES];
    struct opener o;
    const int fd = open(path, O_RDONLY);
    OK(opener_open(on(1), path, OPEN_WRITE | OPEN_CREATE, mode, NO_FENCE, &o));
    for (ssize_t count = read(fd, block, sizeof block); count; count = read(fd, block, sizeof block)) {
        EXPECT(count > 0);
        OK(opener_write(&o, FILE_OFFSET_OWN, (struct slice){block, (size_t)count}, NO_ORIGIN));
    }
    OK(opener_close(&o));
    close(fd);
    let_owner_read(path);
}

static void copy(const char *path)
{
    struct stat status;
    EXPECT(!stat(path, &status));
    if (S_ISDIR(status.st_mode))
        OK(path_create(on(1), path, FILE_DIRECTORY, status.st_mode & 0777, NO_BYTES, NULL));
    else
        copy_file(path, status.st_mode & 0777);
}

static void end_month(uint32_t month)
{
    char name[sizeof "month-4294967295"];
    snprintf(name, sizeof name, "month-%u", month);
    OK(write_file(on(1), "diary", OPEN_TRUNCATE, (struct slice){name, strlen(name)}));
    take_snapshot(on(1), name);
    if (month <= NODES)
        replace_disk(month);
}

static void year_task(struct fs *unused)
{
    struct array paths = {0};
    for (struct name path; fgets(path.text, sizeof path.text, stdin); array_add(&paths, SLICE_OF(path)))
        path.text[strcspn(path.text, "\n")] = 0;
    const struct name *all = paths.at;
    const size_t count = paths.bytes / sizeof *all;
    world.server_bytes = SERVER_BYTES;
    world.calendar_offset =
        end_s * NS_PER_S - host_calendar_time() - 86400 * NS_PER_S; /* the copy takes less than a day */
    start_cluster(NODES, partition_bytes, false);
    for (uint32_t node = 1; node <= NODES; node++)
        insert_blank_disk(node);
    OK(volume_open(on(1)));
    await_health(on(1));
    for (uint32_t month = 1; month <= MONTHS; month++) {
        for (size_t i = count * (month - 1) / MONTHS; i < count * month / MONTHS; i++)
            copy(all[i].text);
        end_month(month);
    }
    await_health(on(1));
    exit(0);
}

int main(int count, char **words)
{
    EXPECT(count == 4 + NODES);
    end_s = strtoull(words[1], NULL, 10);
    partition_offset = strtoull(words[2], NULL, 10);
    partition_bytes = strtoull(words[3], NULL, 10);
    images = words + 4;
    run_tasks(1, year_task);
}
