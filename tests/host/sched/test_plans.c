/* Licenses, maintenance windows, and the node lists, states and groups of partitions. */
#include "world.h"

#include <sched/licenses.h>

#define ANN     (OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT)
#define HOUR_S  3600ull
#define GRACE_S (SCHED_GRACE_MS / 1000)
#define LEAD_S  300u
#define ALL     0u

static void begin(void)
{
    world_with_history();
    s->now_s = 1800000000;
}

static void pass_s(uint64_t seconds)
{
    s->now_s += seconds;
    pass_time(seconds * 1000);
}

static bool license(const char *name, uint32_t count, bool removes)
{
    sched_set_license(s, name, count, removes, world.refusal);
    return plan() && !world.refusal[0];
}

static struct job_node_list list_of(uint16_t node)
{
    return (struct job_node_list){node != ALL, node != ALL, {node}};
}

/* It lasts an hour. */
static bool window(const char *name, uint16_t node, uint64_t delay_s)
{
    struct job_window_row row = {s->now_s + delay_s, s->now_s + delay_s + HOUR_S, LEAD_S, 0, "", list_of(node)};
    snprintf(row.name, sizeof row.name, "%s", name);
    sched_set_window(s, &row, false, world.refusal);
    return plan() && !world.refusal[0];
}

static bool partition(uint16_t node, enum job_partition_state state)
{
    const struct job_partition_plan row = {.row.name = "p", .state = state, .nodes = list_of(node)};
    sched_set_partition_plan(s, &row, false, world.refusal);
    return plan() && !world.refusal[0];
}

static bool is_refused(const char *text)
{
    return strstr(world.refusal, text);
}

/* ---- licenses ---- */

static void test_lists_of_licenses(void)
{
    static const char *const invalid[] = {"",
                                          "a,",
                                          ",a",
                                          "a:",
                                          "a:0",
                                          "a:-1",
                                          "a:1x",
                                          "a b",
                                          "a:99999999999999999999",
                                          "a:1000000000,a",
                                          "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q"};
    struct sched_license_list list;
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        CHECK(!sched_licenses_read(invalid[i], &list));
    CHECK(sched_licenses_need("a@db:2,a,a@db", "a@db") == 3 && !sched_licenses_need("ab", "a"));
}

static void test_each_task_holds_licenses_and_an_mpi_job_holds_them_once(void)
{
    begin();
    CHECK(!submit("licenses=a") && is_refused("no license a") && license("a", 5, false));
    CHECK(!submit("licenses=a:6") && is_refused("the cluster has 5"));
    const uint64_t mpi = submit("count=3;mpi=yes;licenses=a:2"), array = submit("count=9;licenses=a");
    failover();
    CHECK(job(mpi).running == 3 && job(array).running == 3 && wait_row(array).cause == JOB_WAIT_LICENSES);
    CHECK_STRING(job(array).reason, "waiting for the license a: it needs 1, and 0 of 5 are free");
    CHECK(job(submit("")).running && exit_on(1, mpi, 0) && job(array).running == 3);
    CHECK(exit_all(mpi, 0) && job(array).running == 5);
}

static void test_a_silent_node_holds_its_licenses_until_its_lease_ends(void)
{
    begin();
    CHECK(license("a", 1, false) && submit("licenses=a;node=n1"));
    const uint64_t next = submit("licenses=a");
    s->nodes[0].up = false;
    CHECK(!sched_plan(s) && !job(next).running);
    world.fences[1] = 0;
    CHECK(plan() && job(next).running);
}

static void test_small_jobs_do_not_starve_one_that_needs_many_licenses(void)
{
    begin();
    CHECK(license("a", 6, false) && submit("licenses=a;timeout=1m") && submit("licenses=a;timeout=9h"));
    const uint64_t running = submit("licenses=a:2;timeout=1h"), large = submit("licenses=a:4");
    CHECK_EQUAL(wait_row(large).start_s - s->now_s, HOUR_S + GRACE_S);
    world.classes = ANN;
    const uint64_t slow = submit("count=9;licenses=a;timeout=2h");
    CHECK(job(slow).running == 1 && strstr(job(slow).reason, "reserved for job 4"));
    CHECK_EQUAL(exit_all(submit("licenses=a;timeout=59m"), 0), 1);
    CHECK(exit_all(1, 0) && exit_all(running, 0) && job(large).running);
}

static void test_a_job_keeps_its_claim_while_it_waits_for_nodes(void)
{
    begin();
    CHECK(license("a", 2, false));
    const uint64_t running = submit("cpu=1;node=n1"), first = submit("cpu=1;node=n1;licenses=a");
    CHECK(job(submit("count=9;licenses=a")).running == 1 && exit_all(running, 0) && job(first).running);
}

static void test_a_job_that_cannot_start_claims_nothing(void)
{
    begin();
    CHECK(license("a", 4, false) && submit("licenses=a;restart=always") && submit("licenses=a") &&
          window("w", 3, HOUR_S));
    CHECK(submit("licenses=a:4") && submit("licenses=a:3;node=n3") && job(submit("licenses=a")).running);
}

static void test_a_service_keeps_its_licenses_through_restarts_and_updates(void)
{
    begin();
    CHECK(license("a", 1, false));
    const uint64_t service = submit("licenses=a;restart=always"), batch = submit("licenses=a;priority=9");
    CHECK(exit_all(service, 1) && !job(batch).running);
    pass_s(1);
    tell(sched_find(s, service)->tasks, (struct task_news){.report.cause = EXIT_RUNNING});
    sched_update(s, sched_find(s, service), spec_of("licenses=a;restart=always;env=A=1"), world.refusal);
    CHECK(plan() && !sched_find(s, service)->successor && obey_stops() == 1);
    CHECK(job(service).running && !job(batch).running);
}

static void test_changes_of_a_license_in_use(void)
{
    begin();
    CHECK(license("a", 2, false));
    const uint64_t running = submit("licenses=a:2"), waiting = submit("licenses=a:2");
    CHECK(license("a", 1, false) && !obey_stops());
    sched_amend(s, sched_find(s, running), spec_of("licenses=a"), true, world.refusal);
    CHECK(is_refused("cannot change") && exit_all(running, 1) && !job(waiting).running);
    CHECK(!license("a", 0, true) && is_refused("job 2 needs it"));
    sched_amend(s, sched_find(s, waiting), spec_of(""), true, world.refusal);
    CHECK(license("a", 0, true) && job(waiting).running);
    CHECK(!sched_retry(s, sched_find(s, running), 0, (uint8_t[JOB_RETRY_RANKS / 8]){1}, world.refusal));
    CHECK(is_refused("no license a"));
}

static void test_a_damaged_license_counts_again_once_it_is_defined(void)
{
    begin();
    CHECK(license("a", 2, false));
    const uint64_t array = submit("count=9;licenses=a");
    overwrite("c/000000000001", "?");
    failover();
    CHECK(world.skipped == 1 && job(array).running == 2 && license("a", 3, false) && job(array).running == 3);
}

/* ---- windows ---- */

static void test_only_jobs_that_end_in_time_or_can_leave_start_before_a_window(void)
{
    struct job_window_row row;
    begin();
    const uint64_t earlier = submit("");
    CHECK(window("w", ALL, HOUR_S));
    failover();
    const uint64_t endless = submit(""), slow = submit("timeout=3596s");
    CHECK(!job(slow).running && job(submit("timeout=59m")).running);
    CHECK(job(submit("movable=yes")).running && job(submit("restart=always")).running);
    CHECK(wait_row(slow).cause == JOB_WAIT_MAINTENANCE && wait_row(slow).start_s == s->now_s + 2 * HOUR_S);
    CHECK_STRING(job(endless).reason,
                 "without a time limit it could run into the maintenance window w at 2027-01-15 09:00 UTC");
    CHECK(sched_window(s, 0, &row) && row.overrunning == 1);
    pass_s(HOUR_S);
    CHECK(!obey_stops() && job(earlier).running && !job(submit("timeout=1s;movable=yes")).running);
    pass_s(HOUR_S);
    CHECK(job(endless).running && job(slow).running && !sched_window(s, 0, &row));
    s->now_s -= 2 * HOUR_S; /* the clock was wrong */
    CHECK(!job(submit("")).running);
}

static void test_tasks_leave_in_the_lead_time(void)
{
    begin();
    world.drained[2] = world.drained[3] = true;
    const struct sched_task *endless = sched_find(s, submit("movable=yes"))->tasks;
    const struct sched_task *timely = sched_find(s, submit("movable=yes;timeout=59m"))->tasks;
    const uint64_t service = submit("restart=always");
    tell(sched_find(s, service)->tasks, (struct task_news){.report.cause = EXIT_RUNNING});
    world.drained[2] = false;
    CHECK(window("w", 1, HOUR_S));
    pass_s(HOUR_S - LEAD_S - 1);
    CHECK(!(endless->row.flags & TASK_LEAVING) && !tasks_on(2, service));
    pass_s(1);
    CHECK(endless->row.flags & TASK_LEAVING && !(timely->row.flags & TASK_LEAVING) && tasks_on(2, service));
    tell(sched_find(s, service)->successor, (struct task_news){.report.cause = EXIT_RUNNING});
    pass_s(3);
    CHECK(obey_stops() == 1 && !tasks_on(1, service));
    CHECK(window("w", 1, HOUR_S) && !(endless->row.flags & TASK_LEAVING));
}

static void test_backfill_reserves_no_time_that_a_window_makes_useless(void)
{
    begin();
    CHECK(window("w", ALL, 3 * HOUR_S) && submit("cpu=1;timeout=1h"));
    const uint64_t wide = submit("count=3;cpu=1;mpi=yes;timeout=150m");
    CHECK_EQUAL(wait_row(wide).start_s - s->now_s, 4 * HOUR_S);
    CHECK(job(submit("cpu=1;timeout=2h")).running);
}

static void test_a_short_job_passes_many_that_wait_for_a_window(void)
{
    begin();
    CHECK(window("w", ALL, HOUR_S));
    for (uint32_t i = 0; i < 150; i++)
        CHECK(submit(i % 2 ? "mem=8M" : "mem=9M"));
    CHECK(job(submit("timeout=1m")).running);
}

/* ---- partitions, and all plans ---- */

static void test_nodes_and_states_of_a_partition(void)
{
    begin();
    CHECK(partition(2, JOB_PARTITION_DOWN) && !submit("partition=p;nodes=2") && !submit("partition=p;node=n1"));
    const uint64_t waiting = submit("partition=p;count=3");
    failover();
    CHECK(wait_row(waiting).cause == JOB_WAIT_PARTITION_DOWN && !submit("partition=p;node=n1"));
    CHECK(partition(2, JOB_PARTITION_DRAIN) && tasks_on(2, waiting) == 3);
    CHECK(!submit("partition=p") && is_refused("accepts no new jobs"));
    sched_amend(s, sched_find(s, waiting), spec_of("partition=p;count=3;timeout=1h"), false, world.refusal);
    CHECK_STRING(world.refusal, "");
}

static uint32_t anns_group;

static bool has_member(uint32_t group, uint32_t user)
{
    return group == anns_group && user == OWNER_ACCOUNT_FIRST;
}

static bool allow(const struct job_partition_groups *groups)
{
    const struct job_partition_plan row = {
        .row = {.name = "p", .account_count = 1, .accounts = {OWNER_ACCOUNT_FIRST + 1}}};
    sched_set_partition_groups(s, &row, groups, world.refusal);
    return plan() && !world.refusal[0];
}

static void test_groups_of_a_partition(void)
{
    struct job_partition_groups groups = {.count = JOB_PARTITION_GROUPS};
    groups.ids[JOB_PARTITION_GROUPS - 1] = anns_group = 2010000007;
    begin();
    s->host.has_member = has_member;
    CHECK(!allow(&(struct job_partition_groups){.count = JOB_PARTITION_GROUPS + 1}) && is_refused("at most 64 groups"));
    CHECK(allow(&groups));
    failover();
    world.classes = (OWNER_ACCOUNT_FIRST + 2) << ACCOUNT_SHIFT;
    CHECK(!submit("partition=p") && is_refused("not open to you"));
    world.classes = (OWNER_ACCOUNT_FIRST + 1) << ACCOUNT_SHIFT;
    CHECK(submit("partition=p") && partition(1, JOB_PARTITION_UP)); /* this drops the account, and keeps the groups */
    failover();
    CHECK(!submit("partition=p") && is_refused("not open to you"));
    world.classes = ANN;
    CHECK(submit("partition=p"));
    anns_group++;
    CHECK(!submit("partition=p") && is_refused("not open to you"));
}

static void test_a_new_node_does_not_inherit_the_plans_for_its_number(void)
{
    begin();
    CHECK(partition(2, JOB_PARTITION_UP) && window("w", 2, 0));
    s->nodes[1].node = 0;
    sched_forget_removed(s);
    CHECK(plan());
    failover();
    CHECK(job(submit("node=n2")).running && !submit("partition=p") && is_refused("has no nodes"));
}

static void test_limits_and_levels(void)
{
    char name[16];
    begin();
    CHECK(!license("", 1, false) && !license("a:1", 1, false) && !license("none", 1, false));
    CHECK(!window("a b", 1, 0) && !window("w", NODES + 1, 0) && !window("w", UINT16_MAX, 0) &&
          !window("w", 1, 1ull << 62));
    for (uint32_t i = 0; i <= JOB_WINDOWS_MAX; i++) {
        snprintf(name, sizeof name, "n%u", i);
        CHECK(window(name, 1, 0) == (i < JOB_WINDOWS_MAX) && license(name, 1, false) == (i < JOB_LICENSES_MAX));
    }
    pass_s(HOUR_S);
    CHECK(window(name, 1, 0));
}

int main(void)
{
    RUN(test_lists_of_licenses);
    RUN(test_each_task_holds_licenses_and_an_mpi_job_holds_them_once);
    RUN(test_a_silent_node_holds_its_licenses_until_its_lease_ends);
    RUN(test_small_jobs_do_not_starve_one_that_needs_many_licenses);
    RUN(test_a_job_keeps_its_claim_while_it_waits_for_nodes);
    RUN(test_a_job_that_cannot_start_claims_nothing);
    RUN(test_a_service_keeps_its_licenses_through_restarts_and_updates);
    RUN(test_changes_of_a_license_in_use);
    RUN(test_a_damaged_license_counts_again_once_it_is_defined);
    RUN(test_only_jobs_that_end_in_time_or_can_leave_start_before_a_window);
    RUN(test_tasks_leave_in_the_lead_time);
    RUN(test_backfill_reserves_no_time_that_a_window_makes_useless);
    RUN(test_a_short_job_passes_many_that_wait_for_a_window);
    RUN(test_nodes_and_states_of_a_partition);
    RUN(test_groups_of_a_partition);
    RUN(test_a_new_node_does_not_inherit_the_plans_for_its_number);
    RUN(test_limits_and_levels);
    return 0;
}
