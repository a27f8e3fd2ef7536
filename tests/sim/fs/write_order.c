/* Writes that nobody syncs take effect in the order in which programs made them, on whichever nodes. */
#include "sim.h"

#define NODES      4u
#define FILE_BYTES (3 * CHUNK_BYTES)
#define STEPS      300u

static struct opener openers[NODES + 1];
static uint32_t requests, recalls;
static uint64_t stalled_until; /* node 2's requests to stores arrive no sooner */
static uint64_t answer_delay, permit_call;

static uint64_t delay_of(uint32_t from, const struct envelope *e)
{
    if (e->header.op == RPC_PERMIT && e->header.call) {
        requests++;
        permit_call = e->header.call;
    }
    if (from == 2 && e->header.op >= RPC_READ && host_now() < stalled_until)
        return stalled_until - host_now();
    if (e->header.op == RPC_RECALL_PERMITS)
        recalls++;
    if (e->header.op != RPC_REPLY || e->header.call != permit_call)
        return 0;
    const uint64_t delay = answer_delay;
    answer_delay = 0;
    return delay;
}

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static void open_on(uint32_t node, uint32_t flags)
{
    OK(opener_open(on(node), "file", OPEN_READ | OPEN_WRITE | flags, 0644, NO_FENCE, &openers[node]));
}

/* Node 1 creates the file, and so is its arbiter. */
static void begin_case(void)
{
    path_remove(on(1), "file", false);
    for (uint32_t node = 1; node <= NODES; node++)
        open_on(node, OPEN_CREATE);
    await_health(on(1));
    requests = recalls = 0;
}

static void end_case(struct slice expected)
{
    const uint32_t first = (uint32_t)below(NODES);
    for (uint32_t i = 0; i < NODES; i++)
        OK(opener_close(&openers[1 + (first + i) % NODES]));
    expect_file(on(2), "file", expected);
}

static void write_on(uint32_t node, uint64_t offset, const char *string)
{
    OK(opener_write(&openers[node], offset, text(string), NO_ORIGIN));
}

static void step_read(struct opener *o, const struct array *model, uint64_t offset, uint32_t bytes)
{
    struct slice expected = slice_from(array_slice(model), offset);
    uint8_t *found = allocate(bytes);
    uint32_t count;
    expected.bytes = smaller(expected.bytes, bytes);
    OK(opener_read(o, offset, found, bytes, &count));
    EXPECT(slices_equal((struct slice){found, count}, expected));
    release(found);
}

static void step_write(struct opener *o, struct array *model, uint64_t offset, uint32_t bytes)
{
    const bool uses_position = below(2);
    array_grow(model, offset + bytes);
    const struct slice data = {memset((uint8_t *)model->at + offset, 1 + (int)below(UINT8_MAX), bytes), bytes};
    if (uses_position)
        OK(opener_seek(o, (int64_t)offset, SEEK_SET));
    OK(opener_write(o, uses_position ? FILE_OFFSET_OWN : offset, data, NO_ORIGIN));
}

static void step_size(struct opener *o, const struct array *model)
{
    struct file_attributes attributes;
    if (below(2)) {
        OK(opener_attributes(o, &attributes));
        EXPECT(attributes.bytes == model->bytes);
    } else {
        OK(opener_seek(o, 0, SEEK_END));
        EXPECT(o->position == model->bytes);
    }
}

/* The appends of different nodes have no order, so another call on another node follows. */
static void step_append(uint32_t node, struct array *model, uint32_t bytes)
{
    struct opener *o = &openers[node], *other = &openers[1 + (node + below(NODES - 1)) % NODES];
    const size_t offset = model->bytes;
    array_grow(model, offset + bytes);
    const struct slice data = {memset((uint8_t *)model->at + offset, 1 + (int)below(UINT8_MAX), bytes), bytes};
    o->flags |= OPEN_APPEND;
    OK(opener_write(o, FILE_OFFSET_OWN, data, NO_ORIGIN));
    o->flags &= ~OPEN_APPEND;
    if (below(2))
        step_write(other, model, below(model->bytes + 100), 100);
    else
        step_size(other, model);
}

static void step_punch(struct opener *o, struct array *model, uint64_t offset, uint32_t bytes)
{
    OK(allocate_range(o, ALLOCATE_PUNCH, offset, bytes));
    if (offset < model->bytes)
        memset((uint8_t *)model->at + offset, 0, smaller(bytes, model->bytes - offset));
}

static void take_step(uint32_t node, struct array *model)
{
    struct opener *o = &openers[node];
    const uint64_t offset = below(below(2) ? 2000 : FILE_BYTES), choice = below(100);
    const uint32_t bytes = 1 + (uint32_t)below(below(8) ? 500 : 2 * CHUNK_BYTES);
    if (choice < 6) {
        step_append(node, model, bytes);
    } else if (choice < 50) {
        step_write(o, model, offset, bytes);
    } else if (choice < 75) {
        step_read(o, model, offset, bytes);
    } else if (choice < 83) {
        step_size(o, model);
    } else if (choice < 87) {
        OK(opener_truncate(o, offset, NO_ORIGIN));
        array_grow(model, offset);
        model->bytes = offset;
    } else if (choice < 90) {
        step_punch(o, model, offset, bytes);
    } else if (choice < 94) {
        OK(opener_sync(o));
    } else if (choice < 97) {
        OK(opener_close(o));
        open_on(node, 0);
    } else {
        pause_for(below(2 * SILENCE));
    }
}

/* One program whose calls are made on changing nodes. */
static void compare_with_one_machine(void)
{
    struct array model = {0};
    begin_case();
    for (uint32_t step = 0, node = 1; step < STEPS; step++) {
        if (below(2))
            node = 1 + (uint32_t)below(NODES);
        take_step(node, &model);
    }
    end_case(array_slice(&model));
    array_free(&model);
}

static void lone_writer_asks_once(void)
{
    begin_case();
    for (uint64_t offset = 0; offset < 5; offset++)
        write_on(2, offset, "x");
    EXPECT(requests == 1 && !recalls && openers[2].file->commit_at);
    end_case(text("xxxxx"));
}

static void separate_parts_stay_buffered(void)
{
    begin_case();
    for (uint64_t offset = 0; offset < 20; offset++)
        write_on(2 + offset % 2, offset, offset % 2 ? "b" : "a");
    EXPECT(recalls == 1); /* of the first permit, which was for the whole file */
    end_case(text("abababababababababab"));
}

static void appends_stay_buffered(void)
{
    begin_case();
    for (uint32_t i = 0; i < 10; i++) {
        openers[2 + i % 2].flags |= OPEN_APPEND;
        write_on(2 + i % 2, FILE_OFFSET_OWN, "x");
    }
    EXPECT(requests == 2 && !recalls);
    end_case(text("xxxxxxxxxx"));
}

static void close_commits_for_others(void)
{
    begin_case();
    write_on(2, 0, "one");
    write_on(3, 3, "two");
    write_on(2, 6, "!");
    OK(opener_close(&openers[4]));
    expect_file(on(4), "file", text("onetwo!"));
    open_on(4, 0);
    end_case(text("onetwo!"));
}

/* A program's close is a sync. Its next calls can overtake the end of the opener. */
static void reader_overtakes_close(void)
{
    struct file_attributes attributes;
    struct opener reader;
    char found[10];
    uint32_t count;
    begin_case();
    write_on(2, 0, "one");
    write_on(3, 3, "two");
    write_on(2, 0, "one");
    OK(opener_sync_and_refresh(&openers[2]));
    OK(path_describe(on(2), "file", &attributes));
    EXPECT(attributes.bytes == 6);
    write_on(3, 6, "!");
    OK(opener_open(on(2), "file", OPEN_READ, 0, NO_FENCE, &reader));
    OK(opener_read(&reader, 0, found, sizeof found, &count));
    EXPECT(slices_equal((struct slice){found, count}, text("onetwo!")));
    OK(opener_close(&reader));
    end_case(text("onetwo!"));
}

static err_t set_time(struct opener *o)
{
    const struct file_attributes attributes = {.modified_ns = NS_PER_S};
    return opener_change(o, CHANGE_MODIFIED, &attributes, (struct writer){0}, NULL);
}

static void time_outlasts_earlier_write(void)
{
    struct file_attributes attributes;
    begin_case();
    write_on(2, 0, "older");
    OK(set_time(&openers[3]));
    end_case(text("older"));
    OK(path_describe(on(1), "file", &attributes));
    EXPECT(attributes.modified_ns == NS_PER_S);
}

static uint32_t pollers;
static bool is_polled;

static void poll_task(struct fs *fs)
{
    struct file_attributes attributes;
    while (is_polled) {
        OK(opener_attributes(&openers[machine_of(fs->node)], &attributes));
        pause_for(NS_PER_MS / 10);
    }
    pollers--;
}

static void pollers_leave_writes_buffered(void)
{
    enum { WRITES = 500 };
    char expected[WRITES + 1] = "";
    begin_case();
    is_polled = true;
    for (pollers = 0; pollers < 2; pollers++)
        spawn(on(3 + pollers), poll_task);
    const uint32_t batches = openers[2].file->batches;
    for (uint32_t i = 0; i < WRITES; i++) {
        write_on(2, i, "x");
        expected[i] = 'x';
        pause_for(NS_PER_MS / 10);
    }
    EXPECT(openers[2].file->batches - batches < WRITES / 5); /* about 30, and 460 if readers do not rest */
    is_polled = false;
    while (pollers)
        pause_for(NS_PER_S);
    end_case(text(expected));
}

static void write_older_task(struct fs *fs)
{
    write_on(2, 0, "older");
    openers[2].position = 1;
}

/* Node 2's permit is recalled before it arrives. */
static void recall_overtakes_permit(void)
{
    begin_case();
    answer_delay = NS_PER_S / 2;
    spawn(on(2), write_older_task);
    while (!permit_call || answer_delay)
        pause_for(NS_PER_MS);
    write_on(3, 0, "other");
    while (!openers[2].position)
        pause_for(NS_PER_MS);
    write_on(3, 0, "newer");
    OK(opener_sync(&openers[3]));
    end_case(text("newer"));
}

static void busy_task(struct fs *fs)
{
    mutex_lock(&openers[2].file->mutex);
    pause_for(PATIENCE * 3 / 4);
    mutex_unlock(&openers[2].file->mutex);
}

/* Node 2 is busy for long, or reaches no majority for just less time than would have it given up. */
static void arbiter_is_lost(bool returns_at_once, bool is_busy)
{
    begin_case();
    write_on(2, 0, "older");
    if (is_busy)
        spawn(on(2), busy_task);
    else
        stalled_until = host_now() + (returns_at_once ? SILENCE : 2 * SILENCE) - NS_PER_S;
    power_off(1);
    if (returns_at_once)
        power_on(1);
    write_on(3, 0, "newer");
    EXPECT(!openers[2].file->commit_at);
    write_on(2, 0, "older");
    write_on(4, 0, "later");
    OK(opener_sync(&openers[4]));
    if (!returns_at_once)
        power_on(1);
    await_health(on(2));
    open_on(1, 0);
    end_case(text("later"));
}

static void writer_is_lost(void)
{
    begin_case();
    write_on(2, 0, "older");
    power_off(2);
    const uint64_t began_at = host_now();
    write_on(3, 0, "newer");
    EXPECT(host_now() - began_at < PATIENCE);
    power_on(2);
    await_health(on(1));
    open_on(2, 0);
    end_case(text("newer"));
}

/* Node 2 answers no recall while its commit waits for the stores. In a long stall, it cannot reach Raft either. */
static void writer_is_slow(uint64_t stall)
{
    begin_case();
    write_on(2, 0, "older");
    stalled_until = host_now() + stall;
    world.nodes[2].lacks_raft = stall > SILENCE;
    write_on(3, 0, "newer");
    world.nodes[2].lacks_raft = false;
    const err_t err = opener_sync(&openers[2]);
    EXPECT(!err || (err == E_IO && stall > SILENCE));
    end_case(text("newer"));
}

static err_t describe_by_path(struct opener *o)
{
    struct file_attributes attributes;
    return path_describe(o->file->fs, "file", &attributes);
}

/* After the call, node 2's earlier write has taken effect, or never will. */
static void call_needs_slow_writer(err_t (*call)(struct opener *o))
{
    struct array seen = {0};
    begin_case();
    write_on(2, 0, "older");
    stalled_until = host_now() + 3 * PATIENCE;
    world.nodes[2].lacks_raft = true;
    OK(call(&openers[3]));
    world.nodes[2].lacks_raft = false;
    OK(read_file(on(1), "file", &seen));
    while (host_now() < stalled_until)
        pause_for(NS_PER_S);
    EXPECT(opener_sync(&openers[2]) == E_IO || seen.bytes);
    await_health(on(1));
    expect_file(on(1), "file", array_slice(&seen));
    array_free(&seen);
    write_on(3, 0, "later");
    end_case(text("later"));
}

static uint64_t delay_with_cut(uint32_t from, const struct envelope *e)
{
    if (from == 3 && e->header.op == RPC_PERMIT && openers[3].file->permits.arbiter == number_of(1))
        return 2 * PATIENCE;
    return delay_of(from, e);
}

/* Node 1 lives, and serves node 2, but node 3's requests reach it only after node 3 has replaced it. */
static void arbiter_is_out_of_reach(void)
{
    begin_case();
    write_on(2, 0, "older");
    world.delay_of = delay_with_cut;
    write_on(3, 0, "newer");
    write_on(2, 0, "older");
    write_on(1, 0, "other");
    write_on(3, 0, "later");
    world.delay_of = delay_of;
    pause_for(2 * PATIENCE);
    end_case(text("later"));
}

/* It has no arbiter until a node writes it. */
static void file_of_release_0_6(void)
{
    struct inode inode;
    OK(write_file(on(1), "file", 0, text("first")));
    OK(path_lookup(on(1), "file", &inode));
    inode.arbiter = NO_BYTES;
    OK(inode_swap(on(1), &inode, UNSEEN, NULL));
    value_drop(inode.value);
    pause_for(PERMIT_TIME);
    for (uint32_t node = 1; node <= NODES; node++)
        open_on(node, 0);
    EXPECT(!openers[2].file->inode.arbiter.bytes);
    write_on(2, 0, "older");
    write_on(3, 0, "newer");
    OK(opener_sync(&openers[3]));
    end_case(text("newer"));
}

void scenario_write_order(void)
{
    start_cluster(NODES, 16 << 20, false);
    world.delay_of = delay_of;
    file_of_release_0_6();
    compare_with_one_machine();
    lone_writer_asks_once();
    separate_parts_stay_buffered();
    appends_stay_buffered();
    close_commits_for_others();
    reader_overtakes_close();
    time_outlasts_earlier_write();
    pollers_leave_writes_buffered();
    recall_overtakes_permit();
    pause_for(4 * PATIENCE); /* a table outlasts its last recall, until a later request has it tidied */
    for (uint32_t node = 1; node <= NODES; node++) {
        OK(write_file(on(node), "own", 0, text("x")));
        OK(path_remove(on(node), "own", false));
    }
    pause_for(NS_PER_S); /* for the last closes to arrive */
    for (uint32_t node = 1; node <= NODES; node++)
        EXPECT(!on(node)->order->permit_tables.count);
    for (uint32_t i = 0; i < 4; i++)
        arbiter_is_lost(i & 1, i & 2);
    writer_is_lost();
    writer_is_slow(SILENCE - NS_PER_S / 2);
    writer_is_slow(PATIENCE * 3 / 4);
    call_needs_slow_writer(set_time);
    call_needs_slow_writer(describe_by_path);
    arbiter_is_out_of_reach();
    expect_no_garbage(on(1), 0);
}
