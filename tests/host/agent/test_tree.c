/* What tests/sim/steps leaves out: the input, signals for one node, mixed rounds, and the format of the frames. */
#include <abi/signal.h>
#include <agent/world.h>
#include <test/check.h>

#define NODES 70u /* the root's children have children */

static struct agent *root, *agents[NODES];

/* True: some bytes have moved. */
static bool connect_children(struct agent *parent)
{
    char block[4096];
    bool has_moved = false;
    for (uint32_t link = 0; link < agent_children(parent); link++) {
        struct agent *child = agents[agent_child_site(parent, link)->node - 1];
        const size_t down = agent_take_output(parent, link, block, sizeof block);
        CHECK(agent_receive(child, AGENT_PARENT, block, down));
        const size_t up = agent_take_output(child, AGENT_PARENT, block, sizeof block);
        CHECK(agent_receive(parent, link, block, up));
        has_moved |= down || up;
    }
    return has_moved;
}

static void settle(void)
{
    for (bool has_moved = true; has_moved;) {
        has_moved = connect_children(root);
        for (uint32_t i = 0; i < NODES; i++)
            has_moved |= connect_children(agents[i]);
    }
}

/* 0: there is none. */
static enum agent_kind next_kind(struct agent *a)
{
    struct agent_event event;
    return agent_next(a, &event) ? event.kind : 0;
}

static void begin(void)
{
    struct agent_site sites[NODES];
    struct agent_plan plan = {.branches = AGENT_BRANCHES, .count = NODES, .sites = sites};
    for (uint32_t i = 0; i < NODES; i++) {
        sites[i] = (struct agent_site){.node = i + 1};
        agent_layout_add(&plan.layout, i, 2);
        agents[i] = agent_new();
    }
    root = agent_new_root(&plan);
    agent_layout_free(&plan.layout);
    settle();
    for (uint32_t i = 0; i < NODES; i++)
        CHECK(next_kind(agents[i]) == AGENT_PLAN && agent_plan(agents[i])->first == i);
}

static void end(void)
{
    for (uint32_t i = 0; i < NODES; i++)
        agent_free(agents[i]);
    agent_free(root);
}

static void test_a_signal_for_one_node_reaches_only_that(void)
{
    begin();
    for (uint32_t target = 0; target < NODES; target++) {
        agent_signal(root, 30, target);
        settle();
        for (uint32_t i = 0; i < NODES; i++)
            CHECK_EQUAL(next_kind(agents[i]), i == target ? AGENT_SIGNAL : 0);
    }
    end();
}

static void test_the_root_stops_once_for_all_ranks(void)
{
    begin();
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < NODES; i++)
            agent_report_stop(agents[i], SIGNAL_TTIN);
        settle();
        CHECK_EQUAL(next_kind(root), AGENT_STOPPED);
        if (round)
            CHECK_EQUAL(next_kind(root), 0);
        agent_report_stop(agents[NODES - 1], SIGNAL_TTIN);
        agent_signal(root, SIGNAL_CONT, AGENT_ALL);
        settle();
        CHECK_EQUAL(next_kind(root), 0);
    }
    end();
}

static void test_the_input_follows_the_fastest_and_the_slowest_reader(void)
{
    begin();
    for (uint32_t i = 0; i < NODES - 2; i++)
        agent_report_demand(agents[i], (struct agent_demand){.slowest = AGENT_NO_READER});
    agent_report_demand(agents[NODES - 2], (struct agent_demand){.at = 50, .bytes = 900, .slowest = 20});
    agent_report_demand(agents[NODES - 1], (struct agent_demand){.at = 60, .bytes = 10, .slowest = 60});
    settle();
    const struct agent_demand demand = agent_demand(root);
    CHECK(demand.at == 60 && demand.bytes == 10 && demand.slowest == 20);
    agent_supply_input(root, "x", 1);
    settle();
    for (uint32_t i = 0; i < NODES; i++)
        CHECK_EQUAL(next_kind(agents[i]), i < NODES - 2 ? 0 : AGENT_INPUT);
    agent_finish(agents[NODES - 2]);
    settle();
    CHECK_EQUAL(agent_demand(root).slowest, 60);
    end();
}

static void test_a_round_keeps_the_order_of_the_nodes(void)
{
    struct agent_event event;
    begin();
    for (uint32_t i = NODES; i--; settle())
        CHECK(!next_kind(agents[NODES - 1]) && agent_enter_round(agents[i], AGENT_FOR_PMIX, &i, sizeof i));
    for (uint32_t i = 0; i < NODES; i++)
        CHECK(agent_next(agents[NODES - 1], &event) && event.bytes == sizeof i && !memcmp(event.data, &i, sizeof i));
    CHECK(agent_next(agents[NODES - 1], &event) && event.kind == AGENT_ROUND && event.number == AGENT_FOR_PMIX);
    end();
}

static void test_ranks_with_different_interfaces_do_not_hang(void)
{
    struct agent_pmi_answer answer;
    struct agent_event event;
    struct agent_world w;
    char why[200];
    begin();
    agent_world_init(&w, agents[NODES - 1], "w");
    for (uint32_t index = 0; index < 2; index++)
        agent_pmi_serve(&w, index, "cmd=barrier_in", &answer);
    for (uint32_t i = 0; i < NODES - 1; i++)
        CHECK(agent_enter_round(agents[i], AGENT_FOR_PMIX, NULL, 0));
    settle();
    while (agent_next(w.agent, &event))
        CHECK(!agent_world_notice(&w, &event));
    CHECK(agent_world_is_stranded(&w, 1, why, sizeof why));
    CHECK_STRING(why, "rank 139 cannot finish, since some ranks use PMI-1 and others PMIx");
    agent_world_free(&w);
    end();
}

/* Agents of later releases must still understand these bytes. */
static void test_the_frames_keep_their_format(void)
{
    static const char plan[] = "\x41\0\0\0\1\0\0\0"
                               "\1\0\0\0\x20\0\0\0\3\0\0\0\1\0\0\0\0\0\0\0\1\0\0\0\1\0\0\0"
                               "\0\0\0\0\1\0\0\0\3\0\0\0"
                               "\7\0\0\0\2\0\0\0\x09\0\0\0\0\0\0\0d";
    static const char report[] = "\x11\0\0\0\x09\0\0\0\1\0\0\0\2\0\0\0x"
                                 "\x08\0\0\0\x0f\0\0\0";
    char block[100];
    struct agent *a = agent_new();
    CHECK(agent_receive(a, AGENT_PARENT, plan, sizeof plan - 1));
    const struct agent_plan *p = agent_plan(a);
    CHECK(p->layout.ranks == 3 && p->sites->node == 7 && p->sites->task == 9 && p->details_bytes == 1);
    agent_report_output(a, 2, 1, "x", 1);
    agent_finish(a);
    const size_t bytes = agent_take_output(a, AGENT_PARENT, block, sizeof block), output = 17, done = 8;
    CHECK(memcmp(block, report, output) == 0 && memcmp(block + bytes - done, report + output, done) == 0);
    CHECK(agent_may_exit(a) && !agent_receive(a, AGENT_PARENT, plan, sizeof plan - 1));
    agent_free(a);
}

int main(void)
{
    RUN(test_a_signal_for_one_node_reaches_only_that);
    RUN(test_the_root_stops_once_for_all_ranks);
    RUN(test_the_input_follows_the_fastest_and_the_slowest_reader);
    RUN(test_a_round_keeps_the_order_of_the_nodes);
    RUN(test_ranks_with_different_interfaces_do_not_hang);
    RUN(test_the_frames_keep_their_format);
    return 0;
}
