/* Recognising and partitioning disks, on a sparse disk in memory that can lose power after any sector. */
#include "mock_medium.h"

static void check_partitions(uint64_t log_mib, uint64_t data_mib)
{
    CHECK_EQUAL(probe(), DISK_PARTITIONED);
    CHECK_EQUAL(v.gpt.partitions[DISK_ROLE_LOG].bytes, log_mib * MIB);
    CHECK_EQUAL(v.gpt.partitions[DISK_ROLE_DATA].bytes, data_mib * MIB);
}

static void test_one_byte_anywhere_protects_the_disk(void)
{
    const uint64_t bytes = 8 * MIB + 4096,
                   places[] = {0, 600, 65536, MIB + 1080, 5 * MIB + 70001, 7 * MIB - 1, bytes - 1};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        new_disk(bytes);
        image[places[i]] = 1;
        CHECK(probe() == DISK_FOREIGN || volume_claim(&v, false) == E_EXISTS);
        CHECK_EQUAL(sectors_written, 0);
    }
}

static void test_partitioning_resumes_after_a_power_cut(void)
{
    for (uint64_t cut = 0;; cut++) {
        new_disk(VOLUME_BYTES_MIN);
        power_fails_at = cut;
        if (volume_claim(&v, false) == E_OK)
            return;
        power_fails_at = UINT64_MAX;
        CHECK(probe() == DISK_UNPARTITIONED && volume_claim(&v, false) == E_OK);
        check_partitions(3, 1);
    }
}

static void test_a_large_disk_is_checked_in_the_background(void)
{
    const uint64_t hidden = 290 * MIB + 70001; /* between the samples */
    for (uint8_t byte = 0; byte < 2; byte++) {
        new_disk(300 * MIB);
        image[hidden] = byte;
        CHECK(volume_claim(&v, false) == E_OK && probe() == DISK_CHECKING);
        while (v.content == DISK_CHECKING)
            volume_check_more(&v);
        check_partitions(162, byte ? 0 : 136);
        CHECK_EQUAL(image[hidden], byte);
    }
}

static void test_erasing_and_the_backup_table(void)
{
    new_disk(10 * MIB);
    memset(image, 0xa5, 10 * MIB);
    CHECK(probe() == DISK_FOREIGN && volume_erase(&v, true, false) == E_OK);
    CHECK(image[MIB] == 0 && image[7 * MIB - 1] == 0 && image[7 * MIB] == 0);
    image[2 * sector_bytes + 33] ^= 1;
    check_partitions(6, 2);
    CHECK_EQUAL(volume_erase(&v, false, false), E_OK);
    check_partitions(0, 8);
    memset(image, 0, 1024); /* as mkfs on the whole disk does; the backup stays behind */
    image[1080] = 0x53;
    CHECK_EQUAL(probe(), DISK_FOREIGN);
}

static void test_overlapping_partitions_are_not_used(void)
{
    new_disk(8 * MIB);
    CHECK_EQUAL(gpt_write(&v.medium, &(struct gpt){.partitions = {{MIB, 3 * MIB}, {3 * MIB, MIB}}}), E_OK);
    CHECK_EQUAL(probe(), DISK_FOREIGN);
}

static void test_either_superblock_identifies_a_whole_disk_log(void)
{
    for (size_t at = 0; at <= 65536; at += 65536) {
        new_disk(4 * MIB);
        memcpy(image + at, "SHOALLOG", 9);
        CHECK(probe() == DISK_WHOLE_LOG && v.gpt.partitions[DISK_ROLE_LOG].bytes == 4 * MIB);
    }
}

/* Each format leaves the rest of the disk as it was. */
static void test_a_disk_that_was_reformatted_is_foreign(void)
{
    static const struct {
        size_t zeroed, offset, bytes;
        const char *magic;
    } formats[] = {{0, 4096, 8, "\xfc\x4e\x2b\xa9\1\0\0\0"},
                   {0, 4086, 10, "SWAPSPACE2"},
                   {2048, 512, 8, "LABELONE"},
                   {1024, 1080, 2, "\x53\xef"},
                   {512, 0, 4, "XFSB"}};
    for (size_t n = 0; n < 2 * sizeof formats / sizeof *formats; n++) {
        new_disk(8 * MIB);
        if (n % 2) {
            CHECK_EQUAL(volume_claim(&v, false), E_OK);
        } else {
            memcpy(image, "SHOALLOG", 9);
            memcpy(image + 65536, "SHOALLOG", 9);
        }
        memset(image, 0, formats[n / 2].zeroed);
        memcpy(image + formats[n / 2].offset, formats[n / 2].magic, formats[n / 2].bytes);
        CHECK(probe() == DISK_FOREIGN && v.gpt.partitions[DISK_ROLE_LOG].bytes == 0);
        CHECK_EQUAL(volume_erase(&v, true, false), E_OK);
        check_partitions(4, 2);
    }
}

int main(void)
{
    for (sector_bytes = 512; sector_bytes <= 4096; sector_bytes *= 8) {
        RUN(test_one_byte_anywhere_protects_the_disk);
        RUN(test_partitioning_resumes_after_a_power_cut);
        RUN(test_erasing_and_the_backup_table);
        RUN(test_a_disk_that_was_reformatted_is_foreign);
        RUN(test_overlapping_partitions_are_not_used);
        RUN(test_either_superblock_identifies_a_whole_disk_log);
    }
    sector_bytes = 4096;
    RUN(test_a_large_disk_is_checked_in_the_background);
    return 0;
}
