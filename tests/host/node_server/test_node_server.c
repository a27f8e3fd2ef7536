#include "cluster.h"

#define ALL         CLUSTER_NODES_MAX
#define DEADLINE_NS (70 * NS_PER_S)

static void test_a_walk_wraps_around(void)
{
    struct members m = {.position = 991};
    struct cluster_node row;
    uint32_t count = 0;
    mock_start(ALL);
    mock.nodes[500].row.node = 0;
    CHECK(member_read(1000, &row) && row.node == 1000 && !member_read(500, &row) && !member_read(0, &row));
    CHECK_EQUAL(mock.pages, 3);
    for (const struct cluster_node *n = members_next_around(&m, 990); n; n = members_next_around(&m, 990)) {
        CHECK(n->node != 990 && (count > 10 || n->node == (990 + count) % ALL + 1));
        count++;
    }
    CHECK_EQUAL(count, ALL - 2);
}

/* ---- events ---- */

static uint32_t review(uint64_t term)
{
    mock.event_count = mock.puts = 0;
    observe_members(&(struct cluster_status){.node = 1000, .term = term, .nodes_known = ALL});
    return mock.event_count;
}

static bool is_last_event(uint32_t node, const char *text)
{
    const struct mock_event *last = &mock.events[mock.event_count - 1];
    return last->node == node && strcmp(last->text, text) == 0;
}

static void test_members_are_recorded_across_elections(void)
{
    mock_start(ALL);
    CHECK_EQUAL(review(1), 1 + 8 + 1);
    CHECK(is_last_event(0, "also joined: nodes 9-1000") && mock.puts == 16);
    CHECK(review(1) == 0 && mock.puts == 0);
    mock.nodes[999].row.state = CLUSTER_NODE_UNHEARD;
    CHECK(review(1) == 1 && is_last_event(999, "node999 is down or cut off") && mock.puts == 1);
    mock.nodes[65].row.boot_id[0] = 2;
    CHECK(review(2) == 2 && is_last_event(65, "node65 has booted and joined again"));

    mock.cannot_commit = true;
    for (uint32_t node = 300; node < 400; node++)
        mock.nodes[node].row.state = CLUSTER_NODE_UNHEARD;
    CHECK(review(2) == 9 && is_last_event(0, "also down or cut off: nodes 308-399") && mock.puts == 0);
    CHECK_EQUAL(review(2), 0);
    mock.cannot_commit = false;
    CHECK_EQUAL(review(3), 1 + 9); /* the next leader repeats what was not stored */
}

/* ---- clocks ---- */

static void set_clocks(enum clock_source source, uint64_t generation)
{
    for (uint32_t node = 1; node <= ALL; node++)
        mock.nodes[node].clock = (struct control_clock){.time_ns = node, .source = source, .generation = generation};
}

static void test_a_periodic_survey_asks_few_nodes(void)
{
    const struct control_clock own = {.source = CLOCK_SOURCE_OWN};
    uint32_t surveys = 0;
    mock_start(ALL);
    set_clocks(CLOCK_SOURCE_NODE, 0);
    mock.nodes[900].clock.source = CLOCK_SOURCE_NTP;
    while (clock_survey(&own, 1, 0).best_node != 900)
        CHECK(mock_nodes_called() == 63 && ++surveys < 16);
    CHECK_EQUAL(clock_survey(&own, 1, 0).best_node, 900);
}

static void test_a_missing_date_is_sought_everywhere(void)
{
    const struct control_clock own = {.source = CLOCK_SOURCE_OWN}, cold = {.source = CLOCK_SOURCE_HARDWARE};
    mock_start(ALL);
    set_clocks(CLOCK_SOURCE_NODE, 0);
    mock.nodes[800].clock.generation = 7;
    CHECK_EQUAL(clock_survey(&own, 1, 7).best_node, 800);
    set_clocks(CLOCK_SOURCE_HARDWARE, 0);
    mock.nodes[799].clock.source = CLOCK_SOURCE_NODE;
    CHECK_EQUAL(clock_survey(&cold, 1, 0).best_node, 799);
}

static void test_cold_clocks_give_their_median(void)
{
    const struct control_clock dead_battery = {.source = CLOCK_SOURCE_HARDWARE};
    mock_start(3);
    set_clocks(CLOCK_SOURCE_HARDWARE, 0);
    struct survey s = clock_survey(&dead_battery, 1, 0);
    CHECK(s.best.time_ns == 2 && !s.lacks_members);
    mock.nodes[3].row.state = CLUSTER_NODE_UNHEARD;
    CHECK(clock_survey(&dead_battery, 1, 0).lacks_members);
    mock_start(ALL);
    set_clocks(CLOCK_SOURCE_HARDWARE, 0);
    mock.nodes[3].row.state = CLUSTER_NODE_UNHEARD;
    s = clock_survey(&dead_battery, 1, 0);
    CHECK(s.best.time_ns > 0 && !s.lacks_members);
}

/* ---- last lines ---- */

static void keep(uint32_t node, uint64_t boot, const char *text)
{
    static struct request r = {.badge = BADGE_SERVER, .remote = true};
    const struct node_keep_lines_in in = {5000 + node, boot, text, (uint32_t)strlen(text) + 1};
    r.sender_node = node;
    CHECK_EQUAL(kept_handle_keep(&r, &in, NULL), E_OK);
}

static const char *kept(uint32_t node)
{
    struct node_last_lines_out out;
    return kept_handle_read(NULL, &(struct node_last_lines_in){node, 5000 + node}, &out) ? "" : out.text;
}

static void test_lines_are_stored_when_a_boot_is_over(void)
{
    mock_start(ALL);
    keep(1000, 1, "early");
    keep(1000, 1, "late");
    keep(999, 1, "lost");
    kept_lines_review();
    CHECK(mock.puts == 0 && strcmp(kept(1000), "late") == 0);
    keep(1000, 2, "booted");
    keep(1000, 2, "runs");
    mock.nodes[999].row.state = CLUSTER_NODE_UNHEARD;
    kept_lines_review();
    kept_lines_review();
    CHECK(mock.puts == 2 && strcmp(kept(1000), "runs") == 0);
    CHECK(strcmp(mock.nodes[1000].stored_lines, "late") == 0 && strcmp(mock.nodes[999].stored_lines, "lost") == 0);
}

static void test_only_the_newest_lines_are_held(void)
{
    uint32_t held = 0;
    for (uint32_t node = 1; node <= ALL; node++)
        keep(node, 1, "text");
    for (uint32_t node = 1; node <= ALL; node++)
        if (kept(node)[0] != 0)
            held++;
    CHECK(held == 128 && kept(1000)[0] && !kept(1)[0]);
}

/* ---- a shutdown of all nodes ---- */

static void test_the_lowest_node_waits_for_all(void)
{
    mock_start(ALL);
    mock.nodes[1].is_silent = mock.nodes[2].is_of_earlier_release = true;
    mock.nodes[2].stops_at_ns = 90 * NS_PER_S;
    mock.nodes[1000].stops_at_ns = 100 * NS_PER_S;
    mock.nodes[500].is_staying = true;
    CHECK(!barrier_is_passed());
    barrier_await(3, DEADLINE_NS);
    CHECK(barrier_is_passed() && mock_nodes_called() == ALL - 1);
    CHECK(mock.now_ns > 102 * NS_PER_S && mock.now_ns < 103 * NS_PER_S); /* node 1000 asks every 1.6 s */
}

static void test_the_others_ask_only_that_node(void)
{
    mock_start(ALL);
    mock.nodes[1].row.state = CLUSTER_NODE_UNHEARD;
    mock.nodes[2].all_stopped_at_ns = 100 * NS_PER_S;
    barrier_await(1000, DEADLINE_NS);
    CHECK(mock.now_ns > 100 * NS_PER_S && mock.nodes[2].calls < 70 && mock_nodes_called() == 1);

    mock_start(ALL);
    mock.nodes[1].is_staying = true;
    barrier_await(1000, DEADLINE_NS);
    CHECK(mock.now_ns > DEADLINE_NS && mock_nodes_called() == 2);
}

int main(void)
{
    RUN(test_a_walk_wraps_around);
    RUN(test_members_are_recorded_across_elections);
    RUN(test_a_periodic_survey_asks_few_nodes);
    RUN(test_a_missing_date_is_sought_everywhere);
    RUN(test_cold_clocks_give_their_median);
    RUN(test_lines_are_stored_when_a_boot_is_over);
    RUN(test_only_the_newest_lines_are_held);
    RUN(test_the_lowest_node_waits_for_all);
    RUN(test_the_others_ask_only_that_node);
    return 0;
}
