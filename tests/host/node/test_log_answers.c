/* The log server is a process like others: whatever it answers, the node neither breaks nor takes nonsense for its log.
 */
#include "lab.h"

#include "node_state.h"

static struct disk image;
static uint32_t number, at, how; /* of the answer; which is changed; and in what way */

#define WAYS 12u

static void change(struct log_message *m, uint8_t *data)
{
    static const uint64_t values[] = {0, 1, 7, 1ull << 62, (1ull << 62) + 1, UINT64_MAX};
    if (++number != at)
        return;
    uint64_t value = values[how % 6];
    if (how < 6 && m->op == LOG_RECORD) { /* sealed as if it were true */
        struct logformat_record record;
        uint32_t used;
        uint8_t copy[4096];
        CHECK(logformat_check(data, m->bytes, &record, &used) == E_OK && m->bytes <= sizeof(copy));
        record.index = how % 2 ? record.index - 1 : value;
        record.term = how % 2 ? value : record.term;
        CHECK_EQUAL(logformat_encode(&record, copy, sizeof(copy), &used), E_OK);
        memcpy(data, copy, used);
    } else if (how < 6 && m->op == LOG_DATA) {
        struct log_superblock *s = (struct log_superblock *)data;
        if (m->offset == 0 && m->bytes >= sizeof(*s))
            memcpy(data + 8 * (how % 3), &value, 8);
    } else if (how < 6) {
        m->index = value;
    } else if (how < 9) {
        m->bytes = m->bytes * (how - 6) / 3;
    } else {
        m->op = how == 9 ? LOG_DONE : how == 10 ? LOG_DATA : LOG_RECORD;
        m->status = how == 9 ? E_CORRUPT : E_OK;
    }
}

static void begin(uint64_t seed)
{
    lab_start(1, seed);
    lab.window_entries = 32;
}

static void make_image(int entries)
{
    begin(1);
    lab_power_on(0, true);
    CHECK(lab_until_members(1, 30000));
    for (int i = 0; i < entries; i++)
        CHECK_EQUAL(lab_put(0, "k", "v"), E_OK);
    lab_power_cut(0);
    disk_copy(&image, &lab.machines[0].disk);
    lab_stop();
}

/* From the image, with what one answer says changed. True: there was such an answer. */
static bool run(void)
{
    begin(2);
    disk_copy(&lab.machines[0].disk, &image);
    number = 0;
    lab.log_tap = change;
    lab_power_on(0, false);
    lab_run(300);
    bool there = number >= at;
    lab.log_tap = NULL;
    lab_run(3000);
    if (node_state(lab.machines[0].n) == CLUSTER_MEMBER)
        CHECK(lab_has(0, "k", "v"));
    else
        CHECK(lab_status(0).waiting[0]); /* it says why */
    lab_stop();
    return there;
}

static void test_nonsense(void)
{
    for (int entries = 3; entries < 40; entries += 30) { /* without a snapshot, and with one */
        make_image(entries);
        for (how = 0; how < WAYS; how++) {
            for (at = 1; at < 6 && run();)
                at++;
        }
    }
}

/* Each byte of what the kernel itself once gave it to keep. */
static void spoil(struct log_message *m, uint8_t *data)
{
    if (m->op == LOG_DATA && m->offset == 0 && at < m->bytes)
        data[at] ^= (uint8_t)(1u << how);
}

static void test_a_spoilt_superblock(void)
{
    make_image(3);
    for (at = 0; at < 620; at += 7) {
        how = at % 8;
        begin(3);
        disk_copy(&lab.machines[0].disk, &image);
        lab.log_tap = spoil;
        lab_power_on(0, false);
        lab_run(1500);
        lab_stop();
    }
}

/* Nothing of that is damaged, and who reads so does not wipe it. */
static void test_a_superblock_of_another_version(void)
{
    for (how = 0; how < 2; how++) {
        begin(4);
        disk_copy(&lab.machines[0].disk, &image);
        at = (uint32_t)sizeof(struct log_superblock) + (how ? 8 : 7); /* the stage; the version */
        lab.log_tap = spoil;
        lab_power_on(0, false);
        lab_run(1500);
        CHECK(strstr(lab.machines[0].log, how ? "it is damaged" : "a newer version of Shoal"));
        CHECK(strstr(lab.machines[0].log, "<3>cluster: "));
        lab_stop();
    }
    disk_blank(&image);
}

int main(void)
{
    RUN(test_nonsense);
    RUN(test_a_spoilt_superblock);
    RUN(test_a_superblock_of_another_version);
    return 0;
}
