/* Programs on all nodes append to one file and rewrite their own parts of another, while nodes and messages are lost.
 * What a sync has confirmed is there exactly once, and whatever else was written at most once. */
#include "files/joint/joint.h"
#include "quorum/lease.h"
#include "sim.h"

#define WRITERS_PER_NODE 2u
#define WRITERS          (MACHINES_MAX * WRITERS_PER_NODE)
#define PART_BYTES       (2 * CHUNK_BYTES + 1000) /* so parts have whole blocks, and share others */
#define FAULTS           8u

/* Begins a record of the log, whose other bytes repeat the low byte of its number. */
struct PACKED record {
    uint32_t number, bytes;
};

struct written {
    bool is_confirmed;
    uint32_t copies;
};

static struct array records; /* struct written, by number */
static struct {
    uint8_t confirmed, newest; /* the value of each byte of the part lies between them */
    const struct fs *server;   /* on which it runs, or NULL */
} writers[WRITERS];
static bool is_ending;

static err_t append_record(struct opener *log)
{
    const struct record head = {(uint32_t)(records.bytes / sizeof(struct written)),
                                (uint32_t)(sizeof head + below(below(30) ? 300 : 2 * CHUNK_BYTES))};
    struct array bytes = {0};
    array_grow(&records, records.bytes + sizeof(struct written));
    array_grow(&bytes, head.bytes);
    memset(bytes.at, (uint8_t)head.number, head.bytes);
    memcpy(bytes.at, &head, sizeof head);
    const err_t of_write = opener_write(log, FILE_OFFSET_OWN, array_slice(&bytes), NO_ORIGIN);
    const err_t of_sync = opener_sync(log);
    array_free(&bytes);
    ((struct written *)records.at)[head.number].is_confirmed = !of_write && !of_sync;
    return of_write ? of_write : of_sync;
}

static err_t rewrite_part(struct opener *parts, uint32_t writer)
{
    if (writers[writer].newest == UINT8_MAX)
        return E_OK;
    const uint8_t value = ++writers[writer].newest;
    uint8_t *part = memset(allocate(PART_BYTES), value, PART_BYTES);
    const err_t of_write =
        opener_write(parts, (uint64_t)writer * PART_BYTES, (struct slice){part, PART_BYTES}, NO_ORIGIN);
    const err_t of_sync = opener_sync(parts);
    release(part);
    TRY(of_write ? of_write : of_sync);
    writers[writer].confirmed = value;
    return E_OK;
}

static void write_until_failure(struct fs *fs, uint32_t writer)
{
    const bool appends = writer % WRITERS_PER_NODE || below(2);
    struct opener o;
    const char *path = appends ? "log" : "parts";
    const uint32_t flags = appends ? OPEN_WRITE | OPEN_APPEND : OPEN_WRITE;
    if (opener_open(fs, path, flags, 0, NO_FENCE, &o) != E_OK)
        return;
    for (uint64_t left = below(40); left && !is_ending; left--) {
        if ((appends ? append_record(&o) : rewrite_part(&o, writer)) != E_OK)
            break;
        pause_for(below(below(4) ? NS_PER_MS : 2 * NS_PER_S));
    }
    opener_close(&o);
}

static void writer_task(struct fs *fs)
{
    uint32_t writer = (machine_of(fs->node) - 1) * WRITERS_PER_NODE;
    while (writers[writer].server == fs)
        writer++;
    writers[writer].server = fs;
    while (!is_ending) {
        if (fs->roster)
            write_until_failure(fs, writer);
        pause_for(below(NS_PER_S / 10));
    }
    writers[writer].server = NULL;
}

static void start_writers(uint32_t node)
{
    for (uint32_t i = 0; i < WRITERS_PER_NODE && runs_programs(node); i++)
        spawn(on(node), writer_task);
}

/* Half of the faults hit the node that combines. */
static uint32_t pick_victim(void)
{
    const uint32_t first = (uint32_t)below(world.count);
    for (uint32_t i = 0; i < world.count; i++)
        if (on(1 + (first + i) % world.count)->joint->combiners && below(2))
            return 1 + (first + i) % world.count;
    return draw_victim();
}

static void cause_fault(void)
{
    enum { REBOOT, PAUSE, ISOLATION, LOSSES, EPOCH, COLLECTION, KINDS };
    const uint32_t victim = pick_victim();
    const uint64_t duration = below(7 * NS_PER_S);
    switch (below(KINDS)) {
    case REBOOT:
        power_off(victim);
        pause_for(duration);
        power_on(victim);
        start_writers(victim);
        break;
    case PAUSE:
        pause_node(victim, duration);
        pause_for(duration);
        break;
    case ISOLATION:
        isolate(victim, true);
        pause_for(duration);
        isolate(victim, false);
        break;
    case LOSSES:
        world.loss_percent = world.delay_percent = 5;
        pause_for(duration);
        world.loss_percent = world.delay_percent = 0;
        break;
    case EPOCH:
        (void)lease_fence_others(on(victim));
        break;
    default:
        (void)sweep_everywhere(on(victim), FS_REPAIR);
    }
}

static void check_log(void)
{
    struct array log = {0};
    struct written *written = records.at;
    struct record head;
    uint32_t confirmed = 0;
    OK(read_file(on(1), "log", &log));
    for (struct slice rest = array_slice(&log); rest.bytes; rest = slice_from(rest, head.bytes)) {
        EXPECT(slice_get(rest, &head, sizeof head) && head.bytes >= sizeof head && head.bytes <= rest.bytes);
        EXPECT(head.number < records.bytes / sizeof *written && ++written[head.number].copies == 1);
        for (uint32_t i = sizeof head; i < head.bytes; i++)
            EXPECT(((const uint8_t *)rest.at)[i] == (uint8_t)head.number);
    }
    EACH (const struct written, record, records) {
        EXPECT(record->copies || !record->is_confirmed);
        if (record->is_confirmed)
            confirmed++;
    }
    host_log(on(1), "%u of %zu records were confirmed", confirmed, records.bytes / sizeof *written);
    EXPECT(confirmed > 0);
    array_free(&log);
}

static void check_parts(void)
{
    struct array parts = {0};
    OK(read_file(on(2), "parts", &parts));
    array_grow(&parts, (size_t)WRITERS * PART_BYTES);
    for (size_t at = 0; at < parts.bytes; at++) {
        const uint8_t value = ((const uint8_t *)parts.at)[at];
        EXPECT(value >= writers[at / PART_BYTES].confirmed && value <= writers[at / PART_BYTES].newest);
    }
    array_free(&parts);
}

void scenario_joint_faults(void)
{
    start_cluster(draw_count(3, FEW_MACHINES), 96 << 20, false);
    world.keeps_order = below(2);
    OK(write_file(on(1), "log", 0, NO_BYTES));
    OK(write_file(on(1), "parts", 0, NO_BYTES));
    await_health(on(1));
    for (uint32_t node = 1; node <= world.count; node++)
        start_writers(node);
    for (uint32_t i = 0; i < FAULTS; i++) {
        pause_for(NS_PER_S + below(3 * NS_PER_S));
        cause_fault();
    }
    pause_for(NS_PER_S);
    is_ending = true;
    for (uint32_t writer = 0; writer < WRITERS; writer++)
        while (writers[writer].server)
            pause_for(NS_PER_S);
    await_health(on(1));
    check_log();
    check_parts();
    expect_no_garbage(on(1), 0);
}
