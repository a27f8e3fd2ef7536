/* One case for each value that a second node, a lost node or a lost lock could make wrong. */
#include "files/joint/joint.h"
#include "sim.h"

#define NODES 3u

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static struct opener open_as(uint32_t node, uint32_t user, uint32_t flags)
{
    struct opener o;
    OK((opener_open)(on(node), &(struct caller){.user = user}, "file", flags, 0, NO_FENCE, &o));
    return o;
}

static struct opener open_on(uint32_t node, uint32_t flags)
{
    return open_as(node, OWNER_ADMIN, flags);
}

static void begin_case(struct slice contents)
{
    path_remove(on(1), "file", false);
    OK(write_file(on(1), "file", 0, contents));
    OK(path_change(on(1), ADMIN, "file", CHANGE_MODE, &(struct file_attributes){.mode = 0666}));
    await_health(on(1));
}

static struct file_attributes describe(void)
{
    struct file_attributes attributes;
    OK(path_describe(on(3), "file", &attributes));
    return attributes;
}

static void append(struct opener *o, const char *record)
{
    OK(opener_write(o, FILE_OFFSET_OWN, text(record), NO_ORIGIN));
}

static uint64_t tell(struct opener *o)
{
    OK(opener_seek(o, 0, SEEK_CUR));
    return o->position;
}

static void earlier_append_keeps_later_times(void)
{
    begin_case(NO_BYTES);
    struct opener o = open_on(2, OPEN_WRITE | OPEN_APPEND);
    append(&o, "two");
    pause_for(NS_PER_S / 5);
    OK(write_file(on(1), "file", OPEN_APPEND, text("one")));
    const struct file_attributes before = describe();
    OK(opener_close(&o));
    EXPECT(describe().modified_ns > before.modified_ns && describe().changed_ns > before.changed_ns);
}

/* A node's clock is a little behind, or the date is set back. */
static void times_follow_only_the_date_back(uint64_t step_back, bool follows)
{
    begin_case(NO_BYTES);
    OK(write_file(on(1), "file", 0, text("one")));
    const uint64_t before = describe().modified_ns;
    world.calendar_offset -= step_back;
    OK(write_file(on(2), "file", 0, text("two")));
    EXPECT((describe().modified_ns < before) == follows);
    world.calendar_offset += step_back;
}

static void write_replaces_time_in_the_future(void)
{
    const struct file_attributes soon = {.modified_ns = host_calendar_time() + 100 * NS_PER_S};
    begin_case(NO_BYTES);
    OK(path_change(on(1), ADMIN, "file", CHANGE_MODIFIED, &soon));
    pause_for(soon.modified_ns - host_calendar_time() - NS_PER_S);
    OK(write_file(on(2), "file", 0, text("two")));
    EXPECT(describe().modified_ns <= host_calendar_time());
}

static struct opener appenders[NODES + 1];
static uint32_t syncs_running;

static void sync_task(struct fs *fs)
{
    OK(opener_sync(&appenders[machine_of(fs->node)]));
    syncs_running--;
}

static uint64_t lose_verdicts(uint32_t from, const struct envelope *e)
{
    return e->header.op == RPC_REPLY && !e->header.store && e->header.object & OFFER_PLACED ? DEADLINE_NEVER : 0;
}

/* Nodes that sync at the same time commit jointly. */
static void appends_know_their_offsets(bool syncs_first)
{
    static const char *const records[] = {"", "one", "second", "the third"};
    uint64_t ends[NODES + 1];
    struct array log = {0};
    begin_case(text("head"));
    for (uint32_t node = 1; node <= NODES; node++)
        appenders[node] = open_on(node, OPEN_WRITE | OPEN_APPEND);
    for (uint32_t round = 0; round < 5; round++) {
        for (uint32_t node = 1; node <= NODES; node++)
            append(&appenders[node], records[node]);
        for (; syncs_first && syncs_running < NODES; syncs_running++)
            spawn(on(1 + syncs_running), sync_task);
        while (syncs_running)
            pause_for(NS_PER_MS);
        for (uint32_t node = 1; node <= NODES; node++)
            ends[node] = tell(&appenders[node]);
        for (uint32_t node = 1; node <= NODES; node++)
            OK(opener_sync(&appenders[node]));
        OK(read_file(on(1), "file", &log));
        for (uint32_t node = 1; node <= NODES; node++) {
            const struct slice record = text(records[node]);
            EXPECT(ends[node] <= log.bytes &&
                   !memcmp((char *)log.at + ends[node] - record.bytes, record.at, record.bytes));
        }
    }
    for (uint32_t node = 1; node <= NODES; node++)
        OK(opener_close(&appenders[node]));
    array_free(&log);
}

static void lone_appender_tells_without_a_commit(void)
{
    begin_case(text("head"));
    struct opener o = open_on(2, OPEN_WRITE | OPEN_APPEND);
    for (uint64_t end = 5; end < 20; end++) {
        append(&o, "x");
        EXPECT(tell(&o) == end);
    }
    EXPECT(!o.file->batches);
    o.flags &= ~OPEN_APPEND;
    OK(write_file(on(3), "file", OPEN_APPEND, text("three")));
    append(&o, "T");
    OK(opener_close(&o));
    expect_file(on(1), "file", text("headxxxxxxxxxxxxxxxThree"));
}

static uint32_t accepts_left;

static uint64_t cut_power_after_accepts(uint32_t from, const struct envelope *e)
{
    if (from == 2 && e->header.op == RPC_ACCEPT && accepts_left && !--accepts_left)
        cut_power_soon(2);
    return 0;
}

static void remove_task(struct fs *fs)
{
    OK(path_remove(fs, "second", false));
}

static void link_count_survives_lost_node(uint32_t accepts)
{
    begin_case(text("x"));
    OK(path_link(on(1), "file", "second"));
    accepts_left = accepts;
    world.delay_of = cut_power_after_accepts;
    spawn(on(2), remove_task);
    pause_for(NS_PER_S);
    world.delay_of = NULL;
    const bool is_removed = path_describe(on(1), "second", &(struct file_attributes){0}) == E_NO_ENTRY;
    EXPECT(describe().links == (is_removed ? 1 : 2));
    if (!on(2))
        power_on(2);
    path_remove(on(1), "second", false);
}

static void expect_readable(struct opener *o, struct slice data)
{
    uint8_t last;
    uint32_t count;
    OK(opener_read(o, data.bytes - 1, &last, 1, &count));
    EXPECT(count == 1 && last == ((const uint8_t *)data.at)[data.bytes - 1]);
}

/* With `is_alone`, the reader reaches only Raft for a while. */
static void removed_file_outlasts_cut_link(bool is_alone)
{
    const struct slice data = pattern(1, 3 * CHUNK_BYTES);
    begin_case(data);
    struct opener o = open_on(2, OPEN_READ);
    OK(write_file(on(1), "closed", 0, data));
    struct inode closed;
    OK(path_lookup(on(1), "closed", &closed));
    cut_link(2, 3, true);
    cut_link(2, 1, is_alone);
    OK(path_remove(on(3), "file", false));
    OK(path_remove(on(3), "closed", false));
    pause_for(6 * PATIENCE);
    struct inode kept;
    OK(inode_read(on(1), o.file->id, &kept));
    value_drop(kept.value);
    if (!is_alone)
        EXPECT_ERROR(inode_read(on(1), closed.value->id, &(struct inode){0}), E_GONE);
    repair_links();
    expect_readable(&o, data);
    OK(opener_close(&o));
    value_drop(closed.value);
}

static uint64_t delay_answers_to_reader(uint32_t from, const struct envelope *e)
{
    return e->node == 2 && e->header.op == RPC_REPLY && e->header.store ? NS_PER_S : 0;
}

static bool is_opening;

static void open_task(struct fs *fs)
{
    struct opener o;
    const err_t err = opener_open(fs, "file", OPEN_READ, 0, NO_FENCE, &o);
    if (err != E_NO_ENTRY) {
        OK(err);
        pause_for(PATIENCE);
        expect_readable(&o, pattern(1, 3 * CHUNK_BYTES));
        OK(opener_close(&o));
    }
    is_opening = false;
}

/* The answers that show the file arrive only after the reaper has asked who has it open. */
static void open_races_with_removal(uint64_t head_start)
{
    begin_case(pattern(1, 3 * CHUNK_BYTES));
    OK(path_describe(on(2), "file", &(struct file_attributes){0}));
    pause_for(PATIENCE);
    world.delay_of = delay_answers_to_reader;
    is_opening = true;
    spawn(on(2), open_task);
    pause_for(head_start);
    OK(path_remove(on(3), "file", false));
    while (is_opening)
        pause_for(NS_PER_S);
    world.delay_of = NULL;
}

static void lost_lock_spares_others(void)
{
    const uint32_t holder_id = OWNER_ACCOUNT_FIRST, colleague_id = OWNER_ACCOUNT_FIRST + 1;
    begin_case(text("text"));
    struct opener holder = open_as(2, holder_id, OPEN_READ | OPEN_WRITE), successor = open_on(1, OPEN_WRITE);
    OK(lock_range(&holder, FILE_LOCK_EXCLUSIVE, 0, 9));
    revoke_grants("fcntl");
    OK(lock_range(&successor, FILE_LOCK_EXCLUSIVE, 0, 9));
    OK(opener_close(&successor));
    expect_file(on(2), "file", text("text"));

    struct opener child = open_as(2, holder_id, OPEN_WRITE); /* as the command of `flock` */
    OK(opener_write(&child, 0, text("late"), NO_ORIGIN));
    EXPECT_ERROR(opener_close(&child), E_STALE_FENCE);
    struct opener colleague = open_as(2, colleague_id, OPEN_WRITE);
    OK(opener_write(&colleague, 0, text("n"), NO_ORIGIN));
    OK(opener_close(&colleague));
    struct opener next = open_as(2, holder_id, OPEN_WRITE);
    OK(lock_range(&next, FILE_LOCK_EXCLUSIVE, 0, 9));
    OK(opener_write(&next, 2, text("a"), NO_ORIGIN));
    OK(opener_sync(&next));

    EXPECT_ERROR(opener_read(&holder, 0, (char[1]){0}, 1, &(uint32_t){0}), E_STALE_FENCE);
    EXPECT_ERROR(lock_range(&holder, FILE_LOCK_EXCLUSIVE, 20, 29), E_STALE_FENCE);
    OK(opener_write(&holder, 0, text("late"), NO_ORIGIN));
    OK(opener_write(&next, 3, text("r"), NO_ORIGIN));
    EXPECT_ERROR(opener_close(&holder), E_STALE_FENCE);
    OK(opener_close(&next));
    expect_file(on(3), "file", text("near"));
}

static bool is_removing;

static void keep_removing(struct fs *fs)
{
    while (is_removing) {
        OK(write_as(fs, OWNER_ACCOUNT_FIRST, "home/empty", 0, 0));
        OK(path_remove(fs, "home/empty", false));
    }
}

static void removed_files_make_room_on_other_nodes(void)
{
    const uint64_t bytes = 12 * CHUNK_BYTES;
    limit_first_account(bytes + CHUNK_BYTES);
    OK(path_create(on(1), "home", FILE_DIRECTORY, 0777, NO_BYTES, NULL));
    for (uint32_t round = 0; round < 6; round++) {
        OK(write_as(on(1 + round % NODES), OWNER_ACCOUNT_FIRST, "home/file", 0, bytes));
        EXPECT_ERROR(write_as(on(1 + round % NODES), OWNER_ACCOUNT_FIRST, "home/more", 0, bytes), E_QUOTA);
        OK(path_remove(on(1 + round % NODES), "home/more", false));
        OK(path_remove(on(1 + round % NODES), "home/file", false));
    }
    OK(write_as(on(1), OWNER_ACCOUNT_FIRST, "home/file", 0, bytes));
    struct opener reader;
    OK(opener_open(on(1), "home/file", OPEN_READ, 0, NO_FENCE, &reader));
    OK(path_remove(on(1), "home/file", false));
    pause_for(NS_PER_S);
    OK(opener_close(&reader));
    OK(write_as(on(2), OWNER_ACCOUNT_FIRST, "home/file", 0, bytes));

    is_removing = true;
    spawn(on(1), keep_removing);
    const uint64_t began_at = host_now();
    EXPECT_ERROR(write_as(on(2), OWNER_ACCOUNT_FIRST, "home/more", 0, bytes), E_QUOTA);
    EXPECT(host_now() - began_at < PATIENCE / 2); /* later removals are not awaited */
    is_removing = false;
    pause_for(PATIENCE);
    limit_first_account(0);
}

void scenario_values(void)
{
    start_cluster(NODES, 32 << 20, false);
    earlier_append_keeps_later_times();
    times_follow_only_the_date_back(NS_PER_S, false);
    times_follow_only_the_date_back(60 * NS_PER_S, true);
    write_replaces_time_in_the_future();
    appends_know_their_offsets(false);
    appends_know_their_offsets(true);
    world.delay_of = lose_verdicts;
    appends_know_their_offsets(true);
    world.delay_of = NULL;
    lone_appender_tells_without_a_commit();
    for (uint32_t accepts = 1; accepts < 10; accepts++)
        link_count_survives_lost_node(accepts);
    removed_file_outlasts_cut_link(false);
    removed_file_outlasts_cut_link(true);
    for (uint64_t head_start = NS_PER_S / 10; head_start < 3 * NS_PER_S; head_start += NS_PER_S / 2)
        open_races_with_removal(head_start);
    lost_lock_spares_others();
    removed_files_make_room_on_other_nodes();
    expect_no_garbage(on(1), 0);
}
