/* Nodes that an operator takes away, with and without room for their data. */
#include "sim.h"

#define DISK_BYTES (16u << 20)
#define FILE_BYTES (256u << 10)

static uint64_t kept_boots[CLUSTER_NODES_MAX + 1]; /* by number. 0: no mark */

err_t host_keep_get(struct fs *fs, uint32_t node, uint64_t *boot)
{
    TRY(reach_raft(fs));
    *boot = kept_boots[node];
    return *boot ? E_OK : E_NOT_FOUND;
}

err_t host_keep_put(struct fs *fs, uint32_t node, uint64_t boot)
{
    TRY(reach_raft(fs));
    kept_boots[node] = boot;
    return E_OK;
}

err_t host_keep_delete(struct fs *fs, uint32_t node)
{
    return host_keep_put(fs, node, 0);
}

static struct name file_name(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%u", number);
    return name;
}

static void expect_files(uint32_t count)
{
    for (uint32_t number = 0; number < count; number++)
        expect_file(on(1), file_name(number).text, pattern(number, FILE_BYTES));
}

/* Adds files until that share of the space is used. Returns how many there are. */
static uint32_t fill_to(uint32_t count, uint64_t percent)
{
    struct fs_store_row sum;
    for (;; count++) {
        struct fs_status status = status_of(on(1), &sum);
        if (100 * status.free_bytes <= (100 - percent) * status.total_bytes)
            return count;
        OK(write_file(on(1), file_name(count).text, 0, pattern(count, FILE_BYTES)));
    }
}

static struct departure ask(uint32_t node, enum fs_depart how)
{
    struct departure d;
    OK(departure_ask(on(1), number_of(node), how, &d));
    return d;
}

static void expect_refusal(uint32_t node, enum fs_depart how, const char *reason)
{
    struct departure d = ask(node, how);
    if (d.verdict != FS_DEPARTURE_REFUSED || !strstr(d.words, reason))
        fail("node %u: verdict %u (%s) instead of '%s'", node, d.verdict, d.words, reason);
}

/* As `nodes drain --wait`. The node's disk is then lost at once. */
static void drain_and_wipe(uint32_t node)
{
    EXPECT(ask(node, FS_DEPART_DRAIN).verdict != FS_DEPARTURE_REFUSED);
    world.nodes[node].drained = true;
    for (int polls = 0; ask(node, FS_DEPART_DRAIN).verdict != FS_DEPARTURE_READY; polls++) {
        EXPECT(polls < 2000);
        pause_for(NS_PER_S / 4);
    }
    power_off(node);
    blank_disk(node);
}

static bool is_in_target(uint32_t node)
{
    OK(roster_refresh(on(1)));
    return members_on_node(&on(1)->roster->target, number_of(node)) != NULL;
}

static void reboot_without_moving_data(uint32_t node)
{
    uint32_t epoch = on(1)->roster->epoch;
    ask(node, FS_DEPART_KEEP_DATA);
    world.nodes[node].drained = true;
    pause_for(10 * NS_PER_S);
    power_off(node);
    pause_for(300 * NS_PER_S);
    power_on(node);
    await_health(on(1));
    world.nodes[node].drained = false;
    EXPECT(on(1)->roster->epoch == epoch);
}

void scenario_departure(void)
{
    start_cluster(5, DISK_BYTES, false);
    OK(volume_open(on(1)));
    await_health(on(1));
    uint32_t count = fill_to(0, 30);
    reboot_without_moving_data(4);
    drain_and_wipe(4);
    drain_and_wipe(5);
    drain_and_wipe(3); /* which stays in the roster */
    expect_files(count);
    char reason[32];
    snprintf(reason, sizeof reason, "node %u ", number_of(3));
    expect_refusal(2, FS_DEPART_REMOVE, reason);
    EXPECT(ask(3, FS_DEPART_REMOVE).verdict == FS_DEPARTURE_READY);
    power_off(2);
    expect_refusal(2, FS_DEPART_REMOVE, "no quorum");
}

void scenario_crowded_departure(void)
{
    start_cluster(4, DISK_BYTES, false);
    OK(volume_open(on(1)));
    await_health(on(1));
    uint32_t count = fill_to(0, 79);
    expect_refusal(4, FS_DEPART_DRAIN, "lack about");
    expect_refusal(4, FS_DEPART_REMOVE, "lack about");
    world.nodes[4].drained = true; /* by a program that does not ask */
    pause_for(30 * NS_PER_S);
    EXPECT(is_in_target(4));
    power_off(4);
    pause_for(200 * NS_PER_S);
    EXPECT(is_in_target(4));
    OK(write_file(on(1), "late", 0, pattern(1, FILE_BYTES)));
    expect_files(count);
    for (; count > 8; count--)
        OK(path_remove(on(1), file_name(count - 1).text, false));
    await_health(on(1));
    EXPECT(!is_in_target(4));
    expect_files(count);
}
