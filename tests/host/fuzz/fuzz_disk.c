/* A node starts from a log disk that holds anything whose checksums are right: state, records and snapshot of a log as
 * it was, with changes. The node goes on with it, or says what is wrong; it breaks no invariant. */
#include <base/sha256.h>

#include "fuzz.h"
#include "lab.h"
#include "node_state.h"

static struct disk image;

static void make_image(void)
{
    lab_start(1, 1);
    lab.window_entries = 32;
    lab_power_on(0, true);
    MUST(lab_until_members(1, 30000));
    for (int i = 0; i < 40; i++) /* a snapshot, and entries behind it */
        MUST(lab_put(0, "k", "v") == E_OK);
    lab_power_cut(0);
    disk_copy(&image, &lab.machines[0].disk);
    lab_stop();
}

static void change_bytes(uint8_t *data, size_t room, struct input *in)
{
    size_t at = room ? input_u16(in) % room : 0, bytes = 1 + input_byte(in) % 8;
    for (size_t i = 0; i < bytes && at + i < room; i++)
        data[at + i] ^= input_byte(in);
}

static void change_number(uint64_t *number, struct input *in)
{
    uint8_t how = input_byte(in);
    *number = how % 2 ? *number + (uint64_t)((int)how / 2 - 64) : (uint64_t)input_byte(in) << how / 4;
}

/* Sealed again. What follows it does not any more, unless that is sealed again too. */
static void change_record(struct disk_record *r, struct input *in)
{
    struct logformat_record record;
    uint32_t used;
    uint8_t payload[LOGFORMAT_PAYLOAD_MAX];
    MUST(logformat_check(r->bytes, r->count, &record, &used) == E_OK);
    memcpy(payload, record.payload, record.bytes);
    record.payload = payload;
    uint8_t what = input_byte(in);
    if (what % 4 == 0)
        change_number(&record.term, in);
    else if (what % 4 == 1)
        record.type ^= input_byte(in);
    else
        change_bytes(payload, record.bytes, in);
    r->term = record.term;
    MUST(logformat_encode(&record, r->bytes, r->count, &used) == E_OK);
}

static void chain_records(struct disk *d)
{
    struct logformat_record record;
    uint32_t used, before = 0;
    for (uint32_t i = 0; i < d->record_count; i++) {
        struct disk_record *r = &d->records[i];
        uint8_t payload[LOGFORMAT_PAYLOAD_MAX];
        MUST(logformat_check(r->bytes, r->count, &record, &used) == E_OK);
        memcpy(payload, record.payload, record.bytes);
        record.payload = payload;
        record.previous = i ? before : record.previous;
        MUST(logformat_encode(&record, r->bytes, r->count, &used) == E_OK);
        before = record.checksum;
    }
}

static void seal_snapshot(struct disk *d)
{
    struct sha256 s;
    sha256_begin(&s);
    sha256_add(&s, d->snapshot, d->snapshot_bytes);
    sha256_end(&s, d->snapshot_sha256);
}

static void change(struct disk *d, struct input *in)
{
    uint64_t *const numbers[] = {&d->compacted, &d->snapshot_index, &d->snapshot_term, &d->damaged_index};
    uint8_t what = input_byte(in);
    if (what % 8 < 4)
        change_bytes(d->payload, d->payload_bytes, in);
    else if (what % 8 < 6 && d->record_count)
        change_record(&d->records[input_byte(in) % d->record_count], in);
    else if (what % 8 == 6)
        change_bytes(d->snapshot, d->snapshot_bytes, in);
    else
        change_number(numbers[what / 8 % 4], in);
}

/* The node may refuse what its log server says, which then begins anew. */
static void as_it_is(struct log_message *answer, uint8_t *data) {}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct input in = {data, bytes};
    struct disk *d = &lab.machines[0].disk;
    if (!image.payload_bytes)
        make_image();
    lab_start(1, 2);
    lab.window_entries = 32;
    disk_copy(d, &image);
    bool chained = input_byte(&in) % 4 != 0;
    while (in.left > 0)
        change(d, &in);
    if (chained)
        chain_records(d);
    seal_snapshot(d);
    lab.log_tap = as_it_is;
    lab_power_on(0, false);
    lab_run(3000);
    MUST(node_state(lab.machines[0].n) == CLUSTER_MEMBER || lab_status(0).waiting[0]);
    lab_stop();
    return 0;
}
