/* The keys of encrypted partitions, with a power cut at every sector of each change. */
#define _GNU_SOURCE
#include "mock_medium.h"

#include <zlib.h>

#define MARKER "in the clear"

enum { OLD = 1, NEW = 2, NEWER = 3, TYPO = 100 };

static struct partition *const data = &v.partitions[DISK_ROLE_DATA];
static uint8_t data_key[PARTITION_KEY_BYTES];

static struct disk_key key(uint64_t id, bool is_kept)
{
    return (struct disk_key){.id = id, .is_kept = is_kept, .secret = {(uint8_t)id}};
}

static struct disk_keys booted_with(uint64_t id)
{
    return (struct disk_keys){.count = 1, .boot = key(id, false), .held = {key(id, false)}};
}

/* A member that booted with OLD. */
static struct disk_keys holding(struct disk_key valid, struct disk_key next)
{
    return (struct disk_keys){valid.id, next.id ? 2 : 1, key(OLD, false), {valid, next}};
}

static err_t update(struct disk_keys keys)
{
    err_t err = E_OK;
    for (uint32_t role = 0; role < DISK_ROLES && err == E_OK; role++)
        if (v.partitions[role].state > PARTITION_CLEAR)
            err = partition_update(&v.partitions[role], &v.medium, v.gpt.partitions[role], &keys);
    return err;
}

static enum partition_state boot(uint64_t id)
{
    power_fails_at = UINT64_MAX;
    probe();
    CHECK_EQUAL(update(booted_with(id)), E_OK);
    return data->state;
}

static bool opens_with(uint64_t id)
{
    return boot(id) == PARTITION_ENCRYPTED && memcmp(data->key, data_key, sizeof data_key) == 0;
}

static void cut_after(uint64_t sectors)
{
    power_fails_at = sectors_written + sectors;
    garbles = true;
}

static void new_used_disk(void)
{
    new_disk(8 * MIB);
    CHECK(volume_claim(&v, true) == E_OK && data->state == PARTITION_KEYLESS);
    CHECK_EQUAL(boot(OLD), PARTITION_ENCRYPTED);
    CHECK(memcmp(data->key, v.partitions[DISK_ROLE_LOG].key, sizeof data_key) != 0);
    memcpy(data_key, data->key, sizeof data_key);
    for (uint32_t role = 0; role < DISK_ROLES; role++)
        image[volume_contents(&v, role).offset] = 1;
}

static void test_the_first_key_is_made_after_any_power_cut(void)
{
    for (uint64_t cut = 0;; cut++) {
        new_disk(8 * MIB);
        CHECK_EQUAL(volume_claim(&v, true), E_OK);
        cut_after(cut);
        if (update(booted_with(OLD)) == E_OK)
            return;
        CHECK(data->state != PARTITION_ENCRYPTED && boot(OLD) == PARTITION_ENCRYPTED);
    }
}

static void test_a_wrong_key_changes_nothing(void)
{
    new_used_disk();
    const uint64_t written = sectors_written;
    CHECK(boot(TYPO) == PARTITION_LOCKED && !data->awaits_typing && v.content == DISK_PARTITIONED);
    CHECK(opens_with(OLD) && sectors_written == written);
}

static void test_a_blank_partition_does_not_depend_on_a_wrong_first_key(void)
{
    new_disk(8 * MIB);
    CHECK(volume_claim(&v, true) == E_OK && boot(TYPO) == PARTITION_ENCRYPTED && boot(OLD) == PARTITION_ENCRYPTED);
}

static void test_mistyped_keys_remove_no_slot(void)
{
    new_used_disk();
    for (uint64_t id = TYPO; id < TYPO + 2 * KEY_SLOTS_MAX; id++) {
        struct disk_keys keys = holding(key(id, false), key(0, false));
        keys.valid_id = id % 2 ? OLD : 0;
        CHECK_EQUAL(update(keys), E_OK);
    }
    CHECK(opens_with(OLD));
    CHECK(update(holding(key(OLD, false), key(NEW, true))) == E_OK && opens_with(NEW) && !opens_with(TYPO));
}

static void test_a_rotation_survives_any_power_cut(void)
{
    for (uint64_t cut = 0;; cut++) {
        new_used_disk();
        cut_after(cut);
        const bool has_new = update(holding(key(OLD, false), key(NEW, true))) == E_OK;
        const bool is_done = has_new && update(holding(key(NEW, true), key(NEWER, true))) == E_OK &&
                             update(holding(key(NEWER, true), key(0, false))) == E_OK;
        CHECK(opens_with(OLD));
        if (is_done)
            break;
        CHECK(!has_new || opens_with(NEW) || opens_with(NEWER));
    }
    CHECK(opens_with(NEWER) && !opens_with(NEW) && data->awaits_typing);
}

static void test_a_leaked_key_ends_after_any_power_cut(void)
{
    for (uint64_t cut = 0, is_done = false; !is_done; cut++) {
        new_used_disk();
        CHECK_EQUAL(update(holding(key(OLD, false), key(NEW, false))), E_OK);
        cut_after(cut);
        is_done = update(holding(key(NEW, false), key(0, false))) == E_OK;
        CHECK(opens_with(NEW) && update(holding(key(NEW, false), key(0, false))) == E_OK);
        image[v.gpt.partitions[DISK_ROLE_DATA].offset + cut % 2 * KEY_COPY_STRIDE] = 0; /* neither copy has it */
        CHECK(boot(OLD) == PARTITION_LOCKED && data->awaits_typing && opens_with(NEW));
    }
}

static void test_a_rotation_does_not_bring_a_leaked_key_back(void)
{
    new_used_disk();
    CHECK_EQUAL(update(holding(key(NEW, false), key(0, false))), E_OK);
    CHECK_EQUAL(update(holding(key(NEW, false), key(NEWER, true))), E_OK);
    CHECK_EQUAL(update(holding(key(NEWER, true), key(0, false))), E_OK);
    CHECK(!opens_with(OLD) && opens_with(NEWER));
}

static void test_a_disk_that_was_away_opens_with_an_earlier_key(void)
{
    new_used_disk();
    CHECK_EQUAL(boot(NEWER), PARTITION_LOCKED);
    earlier_key = key(OLD, false);
    CHECK(opens_with(NEWER));
    earlier_key = key(0, false);
    CHECK(opens_with(NEWER));
}

static void test_one_copy_mends_the_other_and_none_is_no_blank(void)
{
    new_used_disk();
    uint8_t *header = image + v.gpt.partitions[DISK_ROLE_DATA].offset;
    for (uint32_t copy = 0; copy < 4; copy++) {
        header[copy % 2 * KEY_COPY_STRIDE + 100] ^= 1;
        CHECK(opens_with(OLD));
    }
    memset(header, 0, KEY_AREA_BYTES);
    CHECK(update(booted_with(OLD)) == E_OK && opens_with(OLD)); /* from memory */
    memset(header, 0, KEY_AREA_BYTES);
    CHECK_EQUAL(boot(OLD), PARTITION_DAMAGED);
}

static void test_erasing_leaves_no_copy_of_the_key(void)
{
    for (uint64_t cut = 0, is_done = false; !is_done; cut++) {
        new_used_disk();
        const uint8_t *header = image + v.gpt.partitions[DISK_ROLE_DATA].offset;
        const struct key_slot slot = ((const struct key_header *)header)->slots[0];
        cut_after(cut);
        is_done = volume_destroy_keys(&v) == E_OK;
        if (boot(OLD) == PARTITION_ERASED)
            CHECK(!memmem(header, KEY_AREA_BYTES, &slot, sizeof slot));
        else
            CHECK(!is_done && opens_with(OLD));
    }
    CHECK(volume_erase(&v, true, true) == E_OK && boot(OLD) == PARTITION_ENCRYPTED && !opens_with(OLD));
}

/* ---- conversion ---- */

static void put_markers(uint64_t from, uint64_t to)
{
    for (uint64_t at = from; at < to; at += sector_bytes)
        memcpy(image + at + 64, MARKER, sizeof MARKER);
}

static bool has_state(enum partition_state state)
{
    return v.partitions[DISK_ROLE_LOG].state == state || data->state == state;
}

/* As the operator and the server do it. */
static bool convert(void)
{
    if (has_state(PARTITION_CLEAR) && volume_encrypt(&v) != E_OK)
        return false;
    while (has_state(PARTITION_WIPING))
        if (volume_wipe_more(&v) != E_OK)
            return false;
    return update(booted_with(OLD)) == E_OK;
}

static void check_converted(void)
{
    struct gpt table;
    CHECK(boot(OLD) == PARTITION_ENCRYPTED && v.partitions[DISK_ROLE_LOG].state == PARTITION_ENCRYPTED);
    CHECK(gpt_read(&v.medium, &table) == E_OK && table.is_encrypted[DISK_ROLE_LOG] &&
          table.is_encrypted[DISK_ROLE_DATA]);
}

static void test_a_conversion_resumes_and_leaves_nothing_in_the_clear(void)
{
    for (uint64_t cut = 0, is_done = false; !is_done; cut += cut < 24 ? 1 : 509) {
        new_disk(8 * MIB);
        CHECK_EQUAL(volume_claim(&v, false), E_OK);
        put_markers(MIB, 7 * MIB);
        cut_after(cut);
        is_done = convert();
        boot(OLD);
        CHECK(convert());
        check_converted();
        CHECK(!memmem(image, v.medium.bytes, MARKER, sizeof MARKER));
    }
}

static void test_a_log_on_the_whole_disk_is_converted(void)
{
    new_disk(8 * MIB);
    put_markers(0, 8 * MIB);
    memcpy(image, "SHOALLOG", 9);
    CHECK(probe() == DISK_WHOLE_LOG && convert());
    check_converted();
    CHECK(!memmem(image, v.medium.bytes, MARKER, sizeof MARKER));
}

/* Adds a third entry, from 8 to 9 MiB, to the primary table. */
static void add_other_partition(void)
{
    uint8_t *header = image + sector_bytes, *entries = header + sector_bytes, *entry = entries + 256;
    const uint64_t range[] = {8 * MIB / sector_bytes, 9 * MIB / sector_bytes - 1};
    memset(entry, 0xef, 32);
    memcpy(entry + 32, range, sizeof range);
    uint32_t crc = (uint32_t)crc32(0, entries, GPT_ENTRIES_BYTES);
    memcpy(header + 88, &crc, sizeof crc);
    memset(header + 16, 0, sizeof crc);
    crc = (uint32_t)crc32(0, header, 92);
    memcpy(header + 16, &crc, sizeof crc);
}

static void test_a_conversion_keeps_other_partitions(void)
{
    new_disk(10 * MIB);
    CHECK_EQUAL(gpt_write(&v.medium, &(struct gpt){.partitions = {{MIB, 4 * MIB}, {5 * MIB, 3 * MIB}}}), E_OK);
    add_other_partition();
    put_markers(MIB, 9 * MIB);
    CHECK(probe() == DISK_PARTITIONED && convert());
    check_converted();
    CHECK(v.gpt.has_others && memmem(image, v.medium.bytes, MARKER, sizeof MARKER) == image + 8 * MIB + 64);
    image[sector_bytes] = 0;
    check_converted(); /* by the backup table */
    CHECK(v.gpt.has_others);
}

static void test_a_header_in_a_users_file_means_nothing(void)
{
    struct key_header header;
    new_used_disk();
    memcpy(&header, image + MIB, sizeof header);
    new_disk(8 * MIB);
    CHECK_EQUAL(volume_claim(&v, false), E_OK);
    memcpy(image + v.gpt.partitions[DISK_ROLE_DATA].offset + KEY_COPY_STRIDE, &header, sizeof header);
    CHECK_EQUAL(boot(OLD), PARTITION_CLEAR);
}

int main(void)
{
    for (sector_bytes = 512; sector_bytes <= 4096; sector_bytes *= 8) {
        RUN(test_the_first_key_is_made_after_any_power_cut);
        RUN(test_a_wrong_key_changes_nothing);
        RUN(test_a_blank_partition_does_not_depend_on_a_wrong_first_key);
        RUN(test_mistyped_keys_remove_no_slot);
        RUN(test_a_rotation_survives_any_power_cut);
        RUN(test_a_leaked_key_ends_after_any_power_cut);
        RUN(test_a_rotation_does_not_bring_a_leaked_key_back);
        RUN(test_a_disk_that_was_away_opens_with_an_earlier_key);
        RUN(test_one_copy_mends_the_other_and_none_is_no_blank);
        RUN(test_erasing_leaves_no_copy_of_the_key);
        RUN(test_a_conversion_resumes_and_leaves_nothing_in_the_clear);
        RUN(test_a_log_on_the_whole_disk_is_converted);
        RUN(test_a_conversion_keeps_other_partitions);
        RUN(test_a_header_in_a_users_file_means_nothing);
    }
    return 0;
}
