/* Which of several paths to a disk is used, and that it never acts on what it read before another path changed the
 * disk. */
#include "inventory.h"
#include "paths.h"

#include <os/log.h>
#include <test/check.h>

struct inventory inventory;

static struct volume media[2];
static const struct volume *medium_of[3];
static struct disk *const paths = inventory.disks;

void os_log(const char *format, ...) {}

void inventory_probe(struct disk *disk)
{
    disk->volume = *medium_of[disk - paths];
}

static bool is_writing[3], is_fenced[3];

/* A write that is in flight changes the disk as it ends. */
err_t inventory_fence(struct disk *disk)
{
    if (is_writing[disk - paths])
        return E_BUSY;
    is_fenced[disk - paths] = true;
    media[0].checked++;
    return E_OK;
}

static void partition(struct volume *v, uint8_t guid)
{
    *v = (struct volume){.content = DISK_PARTITIONED, .gpt.guid = {guid}};
}

/* All have one serial number. The first two paths lead to one disk, and the third to another. */
static void boot(void)
{
    inventory = (struct inventory){.count = 3};
    for (uint32_t i = 0; i < inventory.count; i++) {
        medium_of[i] = &media[i / 2];
        is_fenced[i] = false;
        paths[i] = (struct disk){.present = true, .serial = "serial", .volume = *medium_of[i]};
    }
    paths_update();
}

static void boot_partitioned(void)
{
    partition(&media[0], 1);
    partition(&media[1], 2);
    boot();
}

static void test_a_namespace_is_no_second_path(void)
{
    boot_partitioned();
    CHECK(!paths[0].first_path && paths[1].first_path == &paths[0] && !paths[2].first_path);
    paths[2].volume.content = DISK_UNREADABLE;
    media[1].content = DISK_UNREADABLE;
    paths_update();
    CHECK(!paths[2].first_path);
}

static void test_the_path_that_partitions_a_disk_is_the_first(void)
{
    media[0] = media[1] = (struct volume){.content = DISK_UNPARTITIONED};
    boot();
    CHECK(!paths[0].first_path && !paths[1].first_path);
    for (uint8_t guid = 1; guid <= 2; guid++) {
        partition(&media[0], guid);
        inventory_probe(&paths[1]);
        paths_update();
        CHECK(paths[0].first_path == &paths[1] && !paths[1].first_path && !paths[2].first_path);
    }
}

static void test_the_first_path_keeps_its_progress(void)
{
    boot_partitioned();
    paths[0].volume.checked = 7;
    paths_update();
    CHECK_EQUAL(paths[0].volume.checked, 7);
}

static void test_a_path_that_takes_over_reads_the_disk_anew_and_stays(void)
{
    boot_partitioned();
    paths[0].present = paths[1].present = false;
    paths_update();
    media[0].gpt.is_encrypted[DISK_ROLE_DATA] = true;
    paths[1].present = true;
    paths_update();
    CHECK(!paths[1].first_path && paths[1].volume.gpt.is_encrypted[DISK_ROLE_DATA]);
    paths[0].present = true;
    paths_update();
    CHECK(paths[0].first_path == &paths[1] && !paths[1].first_path);
}

static void test_a_read_only_path_is_never_the_first(void)
{
    boot_partitioned();
    paths[0].read_only = true;
    paths[1].first_path = NULL;
    paths_update();
    CHECK(paths[0].first_path == &paths[1] && !paths[1].first_path);
}

static void test_a_path_takes_over_only_after_the_writes_of_the_first(void)
{
    boot_partitioned();
    paths[0].present = false;
    is_writing[0] = true;
    for (uint32_t refresh = 0; refresh < 2; refresh++) {
        inventory_probe(&paths[1]);
        paths_update();
        CHECK(!paths[1].leads && paths[1].volume.content == DISK_UNREADABLE);
    }
    is_writing[0] = false;
    inventory_probe(&paths[1]);
    paths_update();
    CHECK(is_fenced[0] && paths[1].leads && !paths[0].leads && paths[1].volume.content == DISK_PARTITIONED);
    CHECK_EQUAL(paths[1].volume.checked, media[0].checked);
}

static void test_a_new_server_fences_the_path_that_may_be_in_use(void)
{
    boot_partitioned();
    CHECK(paths[0].leads && !is_fenced[0] && is_fenced[1] && !is_fenced[2]);
}

int main(void)
{
    RUN(test_a_namespace_is_no_second_path);
    RUN(test_the_path_that_partitions_a_disk_is_the_first);
    RUN(test_the_first_path_keeps_its_progress);
    RUN(test_a_path_that_takes_over_reads_the_disk_anew_and_stays);
    RUN(test_a_read_only_path_is_never_the_first);
    RUN(test_a_path_takes_over_only_after_the_writes_of_the_first);
    RUN(test_a_new_server_fences_the_path_that_may_be_in_use);
    return 0;
}
