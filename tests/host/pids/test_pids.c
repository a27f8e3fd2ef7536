/* The pids of all nodes, as today's and released programs compute them, and the process server's serials. */
#include "process.h"

#include <abi/cluster.h>
#include <abi/traced.h>
#include <idl/cluster.h>
#include <os/nodes.h>
#include <os/pids.h>
#include <os/startup.h>
#include <test/check.h>

#define CLUSTER 7u
#define LAST    (PID_SLICE_SERIALS - 1)

struct process_server_state server_state;

static const struct cluster_node members[] = {
    {.node = 2, .state = 1}, {.node = 66, .state = 2}, {.node = 130, .state = 3}, {.node = 1000, .state = 1}};
static err_t listing_error;
static struct startup startup;

err_t os_nodes_page(handle_t cluster, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out)
{
    uint32_t count = 0;
    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        if (members[i].node >= position)
            ((struct cluster_node *)rows_out)[count++] = members[i];
    *rows_length_out = count * (uint32_t)sizeof *members;
    return listing_error;
}

handle_t os_startup_handle(enum startup_handle slot)
{
    return CLUSTER;
}

const struct startup *os_startup(void)
{
    return &startup;
}

err_t cluster_status(handle_t cluster, uint64_t deadline, void *status_out, uint32_t room, uint32_t *length_out)
{
    return E_GONE;
}

/* What fork and posix_spawn of releases 0.2 to 0.6 put into the child's startup block. */
static uint64_t released_startup(uint32_t pid)
{
    return PROCESS_ID(PID_NODE(pid), PID_SERIAL(pid));
}

static void nodes_have_separate_ranges(void)
{
    static bool is_taken[LATER_THREAD_IDS / PID_SLICE_SERIALS];
    for (uint32_t node = 0; node <= CLUSTER_NODES_MAX; node++) {
        const uint32_t first = pid_of_process(PROCESS_ID(node, 0)), last = pid_of_process(PROCESS_ID(node, LAST));
        CHECK(last < LATER_THREAD_IDS && first % PID_SLICE_SERIALS == 0 && last - first == LAST);
        CHECK(!is_taken[first / PID_SLICE_SERIALS]);
        is_taken[first / PID_SLICE_SERIALS] = true;
    }
    CHECK(pid_of_process(PROCESS_ID(2, 117)) == 20000117);
    CHECK(pid_of_process(PROCESS_ID(65, 117)) == 10625117);
    CHECK(pid_of_process(PROCESS_ID(1000, 117)) == 409375117);
    CHECK(pid_node(LATER_THREAD_IDS) > CLUSTER_NODES_MAX && pid_node(INT32_MAX) > CLUSTER_NODES_MAX);
}

static void every_release_agrees(uint32_t node, uint32_t serial)
{
    const process_id_t id = PROCESS_ID(node, serial);
    const uint32_t pid = pid_of_process(id);
    CHECK(pid_process(pid) == id);
    CHECK(PID_OF(process_id_for_startup(id)) == pid && PROCESS_ID_NODE(process_id_for_startup(id)) == node);
    CHECK(PID_OF(released_startup(pid)) == pid);
    CHECK(node > NODES_MAX || (pid == PID_OF(id) && process_id_for_startup(id) == id));
}

static void the_server_finds_only_its_own(uint32_t node, uint32_t serial)
{
    const process_id_t id = PROCESS_ID(node, serial);
    const uint32_t pid = pid_of_process(id), neighbour = node > NODES_MAX ? node - NODES_MAX : node + NODES_MAX;
    struct child *c = server_state.children;
    *c = (struct child){.state = CHILD_RUNNING, .serial = serial, .pid = pid};
    server_state.end = 1;
    server_state.node = node;
    CHECK(child_by_pid(NULL, pid) == c && child_by_id(id) == c && child_by_id(process_id_for_startup(id)) == c);
    CHECK(!child_by_pid(NULL, pid_of_process(PROCESS_ID(neighbour, serial))));
    CHECK(!child_by_id(PROCESS_ID(neighbour, serial)));
}

/* Release 0.6 gave process 2.1000117 the pid that is now that of process 66.375117. */
static void a_moved_task_keeps_a_large_serial(void)
{
    struct child *moved = server_state.children, *native = moved + 1;
    *moved = (struct child){.state = CHILD_RUNNING, .serial = 200, .home = 200, .pid = 21000117};
    *native = (struct child){.state = CHILD_RUNNING, .serial = 375117, .pid = 21000117};
    server_state.end = 2;
    server_state.node = 66;
    CHECK(child_by_pid(moved, 21000117) == moved);
    CHECK(child_by_pid(native, 21000117) == native && child_by_pid(NULL, 21000117) == native);
    CHECK(child_by_pid(NULL, 20625200) == moved);
}

static void a_slice_without_a_member_belongs_to_its_block(void)
{
    CHECK(os_pid_process(CLUSTER, 0, 409375117) == PROCESS_ID(1000, 117));
    CHECK(os_pid_process(CLUSTER, 0, 20625117) == PROCESS_ID(66, 117));    /* it is down */
    CHECK(os_pid_process(CLUSTER, 0, 21250117) == PROCESS_ID(2, 1250117)); /* node 130 was removed */
    CHECK(os_pid_process(CLUSTER, 0, 31000117) == PROCESS_ID(3, 1000117));
    CHECK(os_pid_process(CLUSTER, 0, 649999999) == PROCESS_ID(64, 9999999));
    CHECK(os_pid_process(CLUSTER, 0, 1000117) == PROCESS_ID(0, 1000117));
    CHECK(pid_of_process(PROCESS_ID(3, 1000117)) == 31000117);
    listing_error = E_NO_RIGHT;
    CHECK(os_pid_process(CLUSTER, 0, 409375117) == PROCESS_ID(1000, 117));
}

static void a_startup_block_names_the_node(void)
{
    startup.process_id = released_startup(409375117);
    CHECK(os_pid_for_startup(409375117) == process_id_for_startup(PROCESS_ID(1000, 117)));
    startup.process_id = PROCESS_ID(2, 117); /* it has moved since */
    CHECK(os_pid_for_startup(20625117) == process_id_for_startup(PROCESS_ID(66, 117)));
    startup.process_id = PROCESS_ID(3, 624999); /* on a node of release 0.6 */
    CHECK(os_pid_for_startup(30625000) == PROCESS_ID(3, 625000));
}

static void serials_wrap_around_those_in_use(void)
{
    server_state.children[0] = (struct child){.state = CHILD_RUNNING,
                                              .serial = 100,
                                              .group = pid_of_process(PROCESS_ID(1000, 101)),
                                              .session = pid_of_process(PROCESS_ID(1000, 103))};
    server_state.end = 1;
    serials_start(0);
    for (uint32_t serial = PROCESS_SERIAL_FIRST; serial <= LAST; serial++)
        CHECK(serial_take() == serial);
    for (uint32_t round = 0; round < 2; round++) {
        CHECK(serial_take() == 102);
        for (uint32_t serial = 104; serial <= LAST; serial++)
            CHECK(serial_take() == serial);
    }
    CHECK(serial_last() == LAST);
}

static void a_restarted_server_begins_elsewhere(void)
{
    static bool has_begun[PID_SLICE_SERIALS];
    server_state.end = 0;
    for (uint32_t restarts = 0; restarts < 100000; restarts++) {
        serials_start(restarts);
        const uint32_t first = serial_take();
        CHECK(first >= PROCESS_SERIAL_FIRST && first <= LAST && !has_begun[first]);
        has_begun[first] = true;
    }
    serials_start(1);
    const uint32_t survivor = serial_take();
    server_state.children[0] = (struct child){.state = CHILD_RUNNING, .serial = survivor};
    server_state.end = 1;
    serials_start(1);
    CHECK(serial_take() == survivor + 1);
}

int main(void)
{
    static const uint32_t serials[] = {1, PROCESS_SERIAL_FIRST, 312500, LAST};
    nodes_have_separate_ranges();
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++) {
        for (size_t i = 0; i < sizeof serials / sizeof *serials; i++) {
            every_release_agrees(node, serials[i]);
            the_server_finds_only_its_own(node, serials[i]);
        }
    }
    a_moved_task_keeps_a_large_serial();
    a_startup_block_names_the_node();
    a_slice_without_a_member_belongs_to_its_block();
    serials_wrap_around_those_in_use();
    a_restarted_server_begins_elsewhere();
    return 0;
}
