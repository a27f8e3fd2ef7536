/* The commands that list or ask all nodes, with 1,000 of them. */
#include "accounts/accounts.h"
#include "backup/backup_file.h"
#include "world.h"

#include <abi/roles.h>
#include <base/sha256.h>
#include <control/disk_health.h>
#include <control/node.h>
#include <control/processes.h>
#include <control/stacks.h>
#include <sched.h>
#include <time.h>
#include <wire/wire.h>

static void sets_are_read_and_written(void)
{
    char text[SCHED_NODE_RANGES_BYTES];
    struct node_set set = {0}, again = {0};
    world_begin(1000, 5);
    world.nodes[66].role = CLUSTER_MEMBERS_REMOVE;
    CHECK_EQUAL(control_node_set_parse(control(), "node3,63-67,999-5000", &set), E_OK);
    CHECK_STRING(control_nodes_text(&set, text), "nodes 3,63-65,67,999-1000");
    const char *const invalid[] = {"", "1,", "9-3", "66-66", "1-", "-3", "1-2-3", "1001"};
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        CHECK_EQUAL(control_node_set_parse(control(), invalid[i], &set), E_NOT_FOUND);
    set = (struct node_set){0};
    for (uint32_t node = 1; node <= 1000; node++)
        if (node % 3)
            node_set_add(&set, node);
    sched_node_ranges_write(&set, text);
    CHECK_EQUAL(control_node_set_parse(control(), text, &again), E_OK);
    CHECK(memcmp(&set, &again, sizeof set) == 0);
    CHECK_STRING(strstr(control_nodes_text(&set, text), ",133-"), ",133-134,136-137 and 575 more");
}

static void nodes_are_grouped_only_for_people(void)
{
    world_begin(1000, 5);
    world.nodes[70].is_down = true;
    world.nodes[500].role = CLUSTER_MEMBERS_DRAIN;
    CHECK_EQUAL(command(nodes_run, "nodes"), 0);
    CHECK_EQUAL(output_count(" node"), 1000 + 1);
    CHECK_EQUAL(command(nodes_run, "nodes --json"), 0);
    CHECK_EQUAL(output_count("0.7+00000001"), 999);
    world.is_terminal = true;
    CHECK_EQUAL(command(nodes_run, "nodes"), 0);
    CHECK_STRING(world.output,
                 "COUNT  STATE    ROLE     LOG       NODES\n"
                 "    1  up       leader   durable   1\n"
                 "    4  up       voter    durable   2-5\n"
                 "  993  up       learner  durable   6-69,71-499,501-1000\n"
                 "    1  down     learner  durable   70\n"
                 "    1  up       learner  durable   500: drained\n"
                 "up: 999 of 1000 nodes, with 3996 CPUs (50% busy), 1998 processes and 999.0 GiB of free memory\n"
                 "versions: 0.7+00000001 on nodes 1-69,71-1000\n");
    CHECK_EQUAL(command(nodes_run, "nodes --all"), 0);
    CHECK_OUTPUT("\n1000  node1000 ");
    CHECK_EQUAL(command(nodes_run, "nodes --all --json"), 2);
}

static void a_small_cluster_is_listed_in_full(void)
{
    world_begin(2, 2);
    world.nodes[1000] = world.nodes[2];
    world.is_terminal = true;
    CHECK_EQUAL(command(nodes_run, "nodes"), 0);
    CHECK_OUTPUT("\n1000  node1000 ");
    CHECK_OUTPUT("versions: 0.7+00000001 on nodes 1, 2, 1000\n");
}

static _Atomic uint32_t calls_ended, calls_in_flight;

/* The call to node 2 returns only after those to all other nodes. */
static void stall_node_2(uint32_t node)
{
    CHECK(++calls_in_flight <= CONTROL_ASKERS_MAX);
    while (node == 2 && calls_ended < 999)
        sched_yield();
    calls_in_flight--;
    calls_ended++;
}

static void a_silent_node_delays_no_other(void)
{
    world_begin(1000, 5);
    world.nodes[2].is_silent = true;
    world.nodes[65].ahead_ns = -20000000;
    world.nodes[1000].ahead_ns = 5 * SECOND_NS;
    world.on_call = stall_node_2;
    CHECK_EQUAL(command(clock_run, "clock --summary"), 0);
    CHECK_STRING(world.output, "COUNT  SOURCE               DIFFERENCE    NODES\n"
                               "    1  own                  under 10 ms   1\n"
                               "    1  no answer            -             2\n"
                               "  996  node 1               under 10 ms   3-64,66-999\n"
                               "    1  node 1               under 100 ms  65\n"
                               "    1  node 1               1 s or more   1000\n");
}

enum { SILENT_FIRST = 2, SILENT_COUNT = 200 };
static _Atomic uint32_t silent_calls;

/* The calls to the silent nodes return only once all of them are in flight, so they cost one timeout together. */
static void stall_silent_nodes(uint32_t node)
{
    if (!world.nodes[node].is_silent)
        return;
    for (silent_calls++; silent_calls < SILENT_COUNT; world.now_ns += SECOND_NS / 1000)
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
}

static void silence_many_nodes(void)
{
    world_begin(1000, 5);
    for (uint32_t node = SILENT_FIRST; node < SILENT_FIRST + SILENT_COUNT; node++)
        world.nodes[node].is_silent = true;
    world.on_call = stall_silent_nodes;
}

static void expect_next_process(const struct process_row *row, void *seen)
{
    uint32_t *count = seen;
    CHECK_EQUAL(row->id, PROCESS_ID(*count / 2 + 1, *count % 2 + 1));
    ++*count;
}

static void expect_next_silence(uint32_t node, const struct cluster_node *member, void *seen)
{
    uint32_t *count = seen;
    CHECK(node == *count / 2 + 1 && (world.nodes[node].is_silent || world.nodes[node].is_down));
    *count += 2;
}

static void processes_are_listed_in_order_after_one_timeout(void)
{
    uint32_t seen = 0;
    silence_many_nodes();
    world.nodes[700].is_down = true;
    const struct control_process_query query = {true, expect_next_process, expect_next_silence, &seen};
    CHECK_EQUAL(control_processes_each(control(), &query), E_OK);
    CHECK_EQUAL(seen, 2 * 1000);
    CHECK_EQUAL(world.nodes[700].asked, 0);
}

static void stack_readers_start_after_one_timeout(void)
{
    struct control_stack_reader *readers;
    uint32_t count;
    silence_many_nodes();
    CHECK_EQUAL(control_stack_readers_start(control(), &(struct job_row){0}, &(struct control_stack_query){0}, &readers,
                                            &count),
                E_OK);
    CHECK_EQUAL(count, 1000);
    for (uint32_t node = 1; node <= count; node++) {
        const bool is_silent = world.nodes[node].is_silent;
        CHECK_STRING(readers[node - 1].error, is_silent ? "the node does not answer" : "");
        CHECK_EQUAL(readers[node - 1].report, is_silent ? 0 : node);
    }
    free(readers);
}

static int list_disks(int argc, char **argv)
{
    struct node_set only = {0};
    CHECK(argc == 1 || !control_node_set_parse(control(), argv[1], &only));
    return control_disks_write(control(), &(struct json){.out = stdout}, argc > 1 ? &only : NULL);
}

static void disks_lines_and_holders_of_high_nodes_are_found(void)
{
    struct control_lines lines;
    world_begin(1000, 5);
    world.nodes[300].is_silent = world.nodes[999].is_down = true;
    CHECK_EQUAL(command(list_disks, "disks"), 0);
    CHECK_EQUAL(output_count("serial-"), 998);
    CHECK(strstr(world.output, "serial-998") < strstr(world.output, "serial-1000"));
    CHECK_EQUAL(command(list_disks, "disks 998-1000"), 0);
    CHECK_EQUAL(output_count("serial-"), 2);
    CHECK_EQUAL(control_lines_newest(control(), 999, &lines), E_OK);
    CHECK_STRING(lines.text, "kept by 1000");
    world.pages_read = 0;
    CHECK_STRING(holder_text(PROCESS_ID(1000, 7)), "1000.107");
    CHECK_STRING(holder_text(PROCESS_ID(999, 7)), "999.?");
    CHECK_EQUAL(world.pages_read, 2);
}

static void only_work_waits_long_for_a_process_server(void)
{
    handle_t service;
    world_begin(3, 3);
    const uint64_t back_ns = world.now_ns + 600 * SECOND_NS;
    world.nodes[2].restarts_until_ns = world.now_ns + SECOND_NS;
    world.nodes[3].restarts_until_ns = back_ns;
    CHECK_STRING(holder_text(PROCESS_ID(2, 7)), "2.107");
    CHECK_STRING(holder_text(PROCESS_ID(3, 7)), "3.?");
    CHECK(world.now_ns < back_ns);
    CHECK_EQUAL(node_processes(3, &service), E_OK);
}

static void status_groups_its_warnings(void)
{
    world_begin(1000, 5);
    for (uint32_t node = 100; node <= 999; node++)
        world.nodes[node].obstacle = "tasks with images";
    world.nodes[1000].obstacle = "anything";
    CHECK_EQUAL(command(status_run, "status"), 0);
    CHECK_OUTPUT(
        "WARNING     nodes 100-999 cannot start tasks with images\nWARNING     node 1000 cannot start anything\n");
    CHECK_EQUAL(command(status_run, "status --json"), 0);
    CHECK_EQUAL(output_count("\"detail\""), 901);
}

static void a_reboot_heeds_high_voters_and_stores_and_asks_no_others(void)
{
    world_begin(1000, 2);
    world.nodes[1000].has_store = world.nodes[1000].is_leaving = true;
    CHECK_EQUAL(command(reboot_run, "reboot 2"), 1);
    CHECK_OUTPUT("the store of node 1000 is away");
    world.nodes[4].votes = world.nodes[5].votes = false;
    world.nodes[65].votes = world.nodes[65].is_down = world.nodes[1000].votes = true;
    CHECK_EQUAL(command(reboot_run, "reboot 3"), 1);
    CHECK_OUTPUT("only 2 of 5 voters");
    CHECK_EQUAL(command(reboot_run, "reboot 700"), 0);
    CHECK_EQUAL(world.nodes[700].powered_off, 1);
    CHECK_EQUAL(world.nodes[699].asked, 0);
}

static void all_nodes_save_their_tasks_before_a_power_off(void)
{
    world_begin(1000, 5);
    world.nodes[70].is_down = true;
    world.nodes[1000].obstacle = "rank 0 cannot be saved";
    CHECK_EQUAL(command(poweroff_run, "poweroff --all"), 1);
    CHECK_OUTPUT("node 1000: rank 0 cannot be saved");
    for (uint32_t node = 1; node <= 1000; node++)
        CHECK(!world.nodes[node].evacuations && !world.nodes[node].powered_off);
    world.nodes[1000].obstacle = NULL;
    world.nodes[1000].busy_until_ns = world.now_ns + SECOND_NS;
    CHECK_EQUAL(command(poweroff_run, "poweroff --all"), 0);
    CHECK(world.now_ns >= world.nodes[1000].busy_until_ns);
    CHECK_STRING(world.output, "nodes 2-69,71-1000: powering off\nwarning: node 70: down or cut off, and not told\n"
                               "this node: powering off\n");
    for (uint32_t node = 1; node <= 1000; node++)
        CHECK_EQUAL(world.nodes[node].powered_off, node != 70);
}

static int end_work(int argc, char **argv)
{
    bool found;
    return account_end_work(control(), "alice", OWNER_ACCOUNT_FIRST, &found) || !found;
}

static void an_account_ends_on_every_node(void)
{
    world_begin(1000, 5);
    world.nodes[65].runs_account = world.nodes[1000].runs_account = true;
    world.nodes[70].is_down = world.nodes[71].is_silent = true;
    CHECK_EQUAL(command(end_work, "remove"), 0);
    CHECK_STRING(world.output, "killed the programs of alice on nodes 65,1000\nwarning: nodes 70-71 do not answer; "
                               "unless they reboot, run `access remove --stop alice` again later\n");
    for (uint32_t node = 1; node <= 1000; node++)
        CHECK_EQUAL(world.nodes[node].kills, node != 70 && node != 71);
}

static void put_record(struct wire_writer *w, const void *at, uint32_t bytes)
{
    wire_put_u32(w, bytes);
    wire_put_bytes(w, at, bytes);
}

static void a_backup_may_name_a_thousand_members(void)
{
    enum { PART_HEAD = 1, PART_END = 10, REVISION_AT = 29, HEAD_BYTES = 73 };
    static uint8_t file[32768], configuration[4 + 1008 * 20];
    const uint8_t head[HEAD_BYTES] = {PART_HEAD, [REVISION_AT] = 9};
    struct backup_header header = {.version = BACKUP_VERSION};
    struct wire_writer w = wire_writer(file + sizeof header, sizeof file - sizeof header);
    struct backup_summary summary;
    struct sha256 digest;
    put_record(&w, configuration, sizeof configuration);
    put_record(&w, head, sizeof head);
    put_record(&w, &(uint8_t){PART_END}, 1);
    memcpy(header.magic, BACKUP_MAGIC, sizeof header.magic);
    header.snapshot_bytes = w.used;
    memcpy(file, &header, sizeof header);
    sha256_begin(&digest);
    sha256_add(&digest, file, sizeof header + w.used);
    sha256_end(&digest, file + sizeof header + w.used);
    FILE *stream = fmemopen(file, sizeof header + w.used + SHA256_BYTES, "rb");
    CHECK(!backup_read(stream, NULL, NULL, &summary));
    CHECK_EQUAL(summary.revision, 9);
    fclose(stream);
}

int main(void)
{
    RUN_ALONE(sets_are_read_and_written);
    RUN_ALONE(nodes_are_grouped_only_for_people);
    RUN_ALONE(a_small_cluster_is_listed_in_full);
    RUN_ALONE(a_silent_node_delays_no_other);
    RUN_ALONE(processes_are_listed_in_order_after_one_timeout);
    RUN_ALONE(stack_readers_start_after_one_timeout);
    RUN_ALONE(disks_lines_and_holders_of_high_nodes_are_found);
    RUN_ALONE(only_work_waits_long_for_a_process_server);
    RUN_ALONE(status_groups_its_warnings);
    RUN_ALONE(a_reboot_heeds_high_voters_and_stores_and_asks_no_others);
    RUN_ALONE(all_nodes_save_their_tasks_before_a_power_off);
    RUN_ALONE(an_account_ends_on_every_node);
    RUN_ALONE(a_backup_may_name_a_thousand_members);
    return 0;
}
