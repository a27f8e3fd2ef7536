/* One case for each rule of files/order/terms.h. No node loses its lease unless a case says so, as with a long one. */
#include "sim.h"

#define NODES 4u

static struct opener openers[NODES + 1];
static uint64_t stalled_until;
static uint64_t answer_delay, delayed_call; /* of the next permit for node 2 */
static uint64_t probe_delay;                /* to node 2, which meanwhile gets no recall */

static uint64_t delay_of(uint32_t from, const struct envelope *e)
{
    if (e->node == 2 && e->header.op == RPC_RECALL_PERMITS && probe_delay)
        return e->header.epoch == RECALL_PROBE ? probe_delay : DEADLINE_NEVER;
    if (from == 2 && e->header.op >= RPC_READ && host_now() < stalled_until)
        return stalled_until - host_now();
    if (from == 2 && e->header.op == RPC_PERMIT && answer_delay && !delayed_call)
        delayed_call = e->header.call;
    return e->header.op == RPC_REPLY && delayed_call && e->header.call == delayed_call ? answer_delay : 0;
}

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static void open_on(uint32_t node)
{
    OK(opener_open(on(node), "file", OPEN_READ | OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &openers[node]));
}

static void write_on(uint32_t node, uint64_t offset, const char *string)
{
    OK(opener_write(&openers[node], offset, text(string), NO_ORIGIN));
}

static void sync_on(uint32_t node, uint64_t offset, const char *string)
{
    write_on(node, offset, string);
    OK(opener_sync(&openers[node]));
}

static void begin_case(uint32_t arbiter)
{
    path_remove(on(1), "file", false);
    open_on(arbiter);
    for (uint32_t node = 1; node <= NODES; node++)
        if (node != arbiter)
            open_on(node);
    await_health(on(1));
}

static void end_case(const char *expected)
{
    repair_links();
    pause_for(larger(world.nodes[2].resumes_at, host_now()) - host_now());
    await_health(on(1));
    for (uint32_t node = 1; node <= NODES; node++)
        OK(opener_close(&openers[node]));
    expect_file(on(1), "file", text(expected));
}

static void restart(uint32_t node)
{
    power_off(node);
    power_on(node);
    pause_for(NS_PER_S);
    open_on(node);
}

static uint32_t term_now(void)
{
    struct inode inode;
    OK(path_lookup(on(3), "file", &inode));
    const uint32_t term = arbitration_of(&inode).term;
    value_drop(inode.value);
    return term;
}

/* The others notice that at once. */
static void pause_writer(uint64_t duration)
{
    pause_node(2, duration);
    for (uint32_t node = 1; node <= NODES; node++)
        cut_link(node, 2, node != 2);
}

static void resume_writer(void)
{
    pause_for(world.nodes[2].resumes_at - host_now());
    repair_links();
}

static void cut_link_loses_nothing(uint32_t arbiter)
{
    begin_case(arbiter);
    cut_link(2, 3, true);
    for (uint32_t round = 0; round < 3; round++) {
        write_on(2, 0, "older, and longer");
        sync_on(3, 0, "newer");
        OK(opener_sync(&openers[2]));
        expect_file(on(1), "file", text("newer, and longer"));
    }
    end_case("newer, and longer");
}

static err_t call_write(struct opener *o)
{
    return opener_write(o, 9, text("gap"), NO_ORIGIN);
}

static err_t call_truncate(struct opener *o)
{
    return opener_truncate(o, 9, NO_ORIGIN);
}

static err_t call_allocate(struct opener *o)
{
    return allocate_range(o, ALLOCATE_PUNCH, 0, 1);
}

static err_t call_read(struct opener *o)
{
    char found[1];
    uint32_t count;
    return opener_read(o, 0, found, sizeof found, &count);
}

static err_t call_stat(struct opener *o)
{
    return opener_attributes(o, &(struct file_attributes){0});
}

static err_t call_seek(struct opener *o)
{
    return opener_seek(o, 0, SEEK_CUR);
}

static err_t call_chmod(struct opener *o)
{
    return opener_change(o, CHANGE_MODE, &(struct file_attributes){.mode = 0600}, (struct writer){0}, NULL);
}

static err_t call_lock(struct opener *o)
{
    return lock_range(o, FILE_LOCK_EXCLUSIVE, 0, 0);
}

static void paused_writer_is_fenced(uint32_t arbiter, err_t (*next_call)(struct opener *))
{
    begin_case(arbiter);
    write_on(2, 0, "older");
    pause_writer(2 * PATIENCE);
    sync_on(3, 0, "new");
    resume_writer();
    expect_file(on(2), "file", text("new"));
    EXPECT_ERROR(next_call(&openers[2]), E_IO);
    EXPECT_ERROR(opener_sync(&openers[2]), E_IO);
    sync_on(2, 3, "!");
    end_case("new!");
}

/* The second write cannot join the first, whose commit then fails. */
static void write_learns_of_loss_that_it_causes(void)
{
    begin_case(1);
    OK(opener_write(&openers[3], 0, text("new"), (struct origin){.fence = {9, 6}}));
    OK(opener_sync(&openers[3]));
    OK(opener_write(&openers[2], 0, text("older"), (struct origin){.fence = {9, 5}}));
    EXPECT_ERROR(call_write(&openers[2]), E_STALE_FENCE);
    EXPECT_ERROR(opener_sync(&openers[2]), E_STALE_FENCE);
    end_case("new");
}

static void write_task(struct fs *fs)
{
    write_on(2, 0, "late");
    openers[2].position = 1;
}

/* The old arbiter's answer arrives in the next term. Nothing was buffered, so nothing is lost. */
static void late_permit_loses_no_write(void)
{
    begin_case(1);
    answer_delay = PATIENCE - NS_PER_S;
    spawn(on(2), write_task);
    pause_for(NS_PER_S);
    cut_link(1, 3, true);
    sync_on(3, 0, "other");
    EXPECT(!openers[2].position);
    while (!openers[2].position)
        pause_for(NS_PER_S);
    end_case("later");
}

static void silent_arbiter_is_awaited_once(void)
{
    begin_case(2);
    OK(write_file(on(2), "second", 0, text("x")));
    pause_writer(3 * PATIENCE);
    sync_on(3, 0, "new");
    const uint64_t began_at = host_now();
    OK(write_file(on(3), "second", 0, text("y")));
    EXPECT(host_now() - began_at < SILENCE);
    end_case("new");
}

static void busy_task(struct fs *fs)
{
    mutex_lock(&openers[2].file->mutex);
    pause_for(PATIENCE * 3 / 4);
    mutex_unlock(&openers[2].file->mutex);
}

/* Another call holds the file, as one does that waits for a quota's count. */
static void busy_writer_is_awaited(void)
{
    begin_case(1);
    write_on(2, 0, "older");
    spawn(on(2), busy_task);
    sync_on(3, 0, "new");
    end_case("newer");
}

/* A server that is overdue gets only a moment for each probe. */
static void late_probe_ends_suspicion(void)
{
    struct call recall;
    struct event answered = {0};
    begin_case(1);
    const uint64_t id = openers[2].file->id;
    probe_delay = DEADLINE_NEVER;
    rpc_start(on(1), &recall, &answered, number_of(2), (struct rpc_header){.op = RPC_RECALL_PERMITS, .object = id},
              NULL);
    while (probes_await(on(1), &recall, id) != SERVER_LOST)
        continue;
    probe_delay = 3 * NS_PER_S / 2;
    const uint64_t deadline = host_now() + 3 * SILENCE;
    while (probes_await(on(1), &recall, id) != SERVER_WORKS)
        EXPECT(host_now() < deadline);
    rpc_end(on(1), &recall);
    probe_delay = 0;
    end_case("");
}

/* Node 2's permit is for a range that nobody else wants. */
static void writer_of_other_bytes_is_spared(void)
{
    begin_case(1);
    write_on(3, 0, "a");
    write_on(2, 1, "b");
    pause_writer(2 * PATIENCE);
    pause_for(2 * SILENCE);
    sync_on(3, 0, "c");
    resume_writer();
    OK(opener_sync(&openers[2]));
    end_case("cb");
}

/* Node 4 can be reached, so it commits before node 2 is fenced. */
static void term_spares_other_writers(void)
{
    begin_case(1);
    write_on(3, 0, "a");
    write_on(2, 0, "b");
    pause_writer(2 * PATIENCE);
    pause_for(SILENCE);
    write_on(4, 1, "d");
    sync_on(3, 0, "c");
    OK(opener_sync(&openers[4]));
    resume_writer();
    EXPECT_ERROR(opener_sync(&openers[2]), E_IO);
    end_case("cd");
}

/* Node 1 tidies its tables meanwhile, and perhaps restarts. */
static void long_pause_is_not_forgotten(bool restarts)
{
    begin_case(1);
    write_on(2, 0, "older");
    pause_writer(20 * PATIENCE);
    if (restarts)
        restart(1);
    for (uint32_t i = 0; i < 3; i++) {
        pause_for(4 * PATIENCE);
        OK(write_file(on(1), "other", 0, text("x")));
    }
    sync_on(3, 0, "new");
    resume_writer();
    EXPECT_ERROR(opener_sync(&openers[2]), E_IO);
    end_case("new");
}

static void idle_writer_is_tidied(void)
{
    begin_case(1);
    sync_on(2, 0, "idle");
    pause_for(4 * PATIENCE);
    OK(write_file(on(1), "other", 0, text("x")));
    pause_for(NS_PER_S);
    EXPECT(!on(1)->order->permit_tables.count);
    end_case("idle");
}

/* Node 2 has not heard the recall of its permit, and its clock says that it still has it. */
static void keep_old_permit(void)
{
    sync_on(2, 0, "first");
    const struct permits before = openers[2].file->permits;
    pause_writer(2 * SILENCE);
    write_on(3, 0, "2nd");
    resume_writer();
    write_on(3, 0, "second");
    openers[2].file->permits = before;
    openers[2].file->permits.whole_until = host_now() + PERMIT_TIME;
}

static void old_permit_misleads_no_call(void)
{
    struct file_attributes attributes = {.modified_ns = NS_PER_S};
    begin_case(1);
    keep_old_permit();
    OK(opener_truncate(&openers[2], 2, NO_ORIGIN));
    end_case("se");
    begin_case(1);
    keep_old_permit();
    OK(opener_change(&openers[2], CHANGE_MODIFIED, &attributes, (struct writer){0}, NULL));
    end_case("second");
    OK(path_describe(on(1), "file", &attributes));
    EXPECT(attributes.modified_ns == NS_PER_S);
    for (uint32_t by_path = 0; by_path < 2; by_path++) {
        begin_case(1);
        keep_old_permit();
        OK(by_path ? path_describe(on(2), "file", &attributes) : opener_attributes(&openers[2], &attributes));
        EXPECT(attributes.bytes == strlen("second"));
        end_case("second");
    }
}

/* Only the first file needs a new term. Node 2 may be lost without knowing it. */
static void restart_continues_terms(bool loses_writer)
{
    struct file_attributes attributes;
    begin_case(1);
    OK(write_file(on(1), "other", 0, text("x")));
    if (loses_writer) {
        sync_on(2, 0, "old");
        write_on(2, 0, "older");
        pause_writer(3 * PATIENCE);
        world.nodes[2].unaware = true;
        revoke_lease(2);
    }
    restart(1);
    pause_for(PATIENCE);
    OK(write_file(on(3), "other", 0, text("y")));
    pause_for(NS_PER_S);
    OK(opener_attributes(&openers[3], &attributes));
    EXPECT(term_now() == FIRST_TERM);
    if (loses_writer) {
        resume_writer();
        EXPECT_ERROR(opener_sync(&openers[2]), E_IO);
        world.nodes[2].unaware = false;
    }
    sync_on(3, 0, "new");
    end_case("new");
}

/* Node 2 answers the restarted arbiter, but cannot commit yet. It is busy, or reaches no majority for less time than
 * would have it given up. */
static void restart_awaits_slow_writer(bool is_busy)
{
    begin_case(1);
    OK(write_file(on(1), "other", 0, text("x")));
    write_on(2, 0, "older");
    if (is_busy)
        spawn(on(2), busy_task);
    else
        stalled_until = host_now() + SILENCE;
    restart(1);
    OK(write_file(on(3), "other", 0, text("y")));
    pause_for(NS_PER_S);
    sync_on(3, 0, "new");
    end_case("newer");
}

void scenario_terms(void)
{
    static err_t (*const calls[])(struct opener *) = {call_write, call_truncate, call_allocate, call_read,
                                                      call_stat,  call_seek,     call_chmod,    call_lock};
    start_cluster(NODES, 16 << 20, false);
    world.delay_of = delay_of;
    for (uint32_t arbiter = 1; arbiter <= 3; arbiter++)
        cut_link_loses_nothing(arbiter);
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        paused_writer_is_fenced(1 + (uint32_t)below(3), calls[i]);
    write_learns_of_loss_that_it_causes();
    late_permit_loses_no_write();
    busy_writer_is_awaited();
    silent_arbiter_is_awaited_once();
    late_probe_ends_suspicion();
    writer_of_other_bytes_is_spared();
    term_spares_other_writers();
    long_pause_is_not_forgotten(false);
    long_pause_is_not_forgotten(true);
    idle_writer_is_tidied();
    old_permit_misleads_no_call();
    restart_continues_terms(false);
    restart_continues_terms(true);
    restart_awaits_slow_writer(false);
    restart_awaits_slow_writer(true);
    expect_no_garbage(on(1), 0);
}
