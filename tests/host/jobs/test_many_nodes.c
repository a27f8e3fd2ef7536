/* The scheduler's server in a cluster of 1,000 nodes. */
#include "machine.h"

#include <control/allocation.h>
#include <control/running_nodes.h>
#include <pthread.h>

#define QUICK   "command = task 0 0 0"
#define SERVER  CLUSTER_MAY_ALL
#define RUNNERS 12u

static void boot_all(void)
{
    cluster->level = TABLES_LEVEL_NOW;
    for (uint32_t node = 2; node <= CLUSTER_NODES_MAX; node++)
        cluster_register(node);
    finish(submit(QUICK "\nnode = 1"), JOB_SUCCEEDED);
}

static void test_a_reboot_makes_the_scheduler_read_one_registration(void)
{
    boot_all();
    const uint64_t job = submit(QUICK "\nnode = 1000");
    CHECK_EQUAL(first_task(job).node, 1000);
    cluster->registration_reads = 0;
    cluster_register(1000);
    CHECK_EQUAL(finish(job, JOB_FAILED).lost, 1);
    CHECK_EQUAL(cluster->registration_reads, 1);
}

static void test_each_connection_begins_with_an_announcement(void)
{
    uint64_t seen = 0;
    boot_all();
    CHECK_EQUAL(scheduler_announcement(connect_as(ACCOUNT(1)), DEADLINE_NEVER, 0, &seen), E_NO_RIGHT);
    CHECK(!scheduler_announcement(connect_as(SERVER), DEADLINE_NEVER, 0, &seen) && seen);
}

static void test_clients_read_all_nodes(void)
{
    struct control_job_nodes nodes = {0};
    CONTROL_FIT(fit);
    boot_all();
    CHECK(!control_job_nodes(&admin, JOB_INTENT_QUERY, &nodes) && nodes.count == CLUSTER_NODES_MAX);
    CHECK_STRING(control_job_node(&nodes, 1000)->name, "node1000");
    CHECK(!control_job_node(&nodes, 1001)->node);
    CHECK_STRING(control_node_name_text(&admin, 256), "node256");
    free(nodes.rows);
    const uint64_t job = submit(QUICK "\ncount = 2000\nper-node = 1\nhold = yes");
    CHECK(!control_job_fit(&admin, job, &fit) && fit.count == CLUSTER_NODES_MAX && fit.startable == CLUSTER_NODES_MAX);
    for (uint32_t i = 0; i < fit.count; i++)
        CHECK_EQUAL(fit.rows[i].node, i + 1);
}

/* Released clients use the numbers as indices of arrays. */
static void test_released_messages_end_at_node_64(void)
{
    struct job_node_row nodes[SCHEDULER_NODES_ROWS_MAX / sizeof(struct job_node_row)];
    uint32_t bytes;
    boot_all();
    const handle_t s = connect_as(ADMIN_CLASSES);
    CHECK(!scheduler_nodes(s, DEADLINE_NEVER, 62, nodes, sizeof nodes, &bytes) && bytes == 2 * sizeof *nodes);
}

static void test_a_partition_names_all_its_members(void)
{
    struct job_partition_plan plan = {.row.name = "far", .nodes = {true, 2, {2, 1000}}};
    struct node_set members;
    struct job_partition_groups groups;
    char refusal[JOB_TEXT_MAX + 1];
    boot_all();
    const handle_t s = connect_as(ADMIN_CLASSES);
    CHECK(!scheduler_set_partition_plan(s, DEADLINE_NEVER, &plan, sizeof plan, false, refusal) && !refusal[0]);
    CHECK(!scheduler_partition_members(s, DEADLINE_NEVER, 0, &plan, sizeof plan, NULL, &members, sizeof members, NULL,
                                       &groups, sizeof groups, NULL));
    CHECK(!groups.count && plan.row.nodes == 2 && node_set_count(&members) == 2 && node_set_has(&members, 1000));
}

static void test_foreground_programs_alternate_between_high_nodes(void)
{
    struct node_set nodes = {0};
    uint32_t node;
    boot_all();
    CHECK_EQUAL(jobs_balance_among(jobs_endpoint(), DEADLINE_NEVER, &nodes, sizeof nodes, &node), E_INVALID);
    node_set_add(&nodes, 65);
    node_set_add(&nodes, 1000);
    for (uint32_t i = 0; i < 4; i++)
        CHECK(!jobs_balance_among(jobs_endpoint(), DEADLINE_NEVER, &nodes, sizeof nodes, &node) &&
              node == (i % 2 ? 1000 : 65));
}

static struct task_row tasks[RUNNERS];

static void keep_task(const struct task_row *task, void *context)
{
    CHECK(task->rank < RUNNERS);
    tasks[task->rank] = *task;
}

/* Reports the end of a task, as the runner of its node would. */
static void *report_end(void *context)
{
    const struct task_row *task = context;
    const struct task_news news = {.report = {.job = task->job, .allocation = task->allocation, .cause = EXIT_EXITED}};
    uint8_t rows[SCHEDULER_NEWS_ROWS_MAX], spec[SCHEDULER_NEWS_SPEC_MAX];
    CHECK(!scheduler_news(connect_as(SERVER), DEADLINE_NEVER, task->node, task->fence, 0, 0, false, &news, sizeof news,
                          NULL, NULL, rows, sizeof rows, NULL, spec, sizeof spec, NULL));
    return NULL;
}

static void test_the_reports_of_many_nodes_share_commits(void)
{
    pthread_t runners[RUNNERS];
    boot_all();
    const uint64_t job = submit(QUICK "\ncount = 12\nrequire = node!=1");
    CHECK(!control_tasks_each(&admin, job, keep_task, NULL));
    cluster->commits = 0;
    for (uint32_t i = 0; i < RUNNERS; i++)
        CHECK(!pthread_create(&runners[i], NULL, report_end, &tasks[i]));
    CHECK_EQUAL(finish(job, JOB_SUCCEEDED).succeeded, RUNNERS);
    CHECK(cluster->commits <= RUNNERS / 2);
}

static void report_start(const struct task_row *task, void *context)
{
    const struct task_news news = {.report = {.job = task->job, .process_id = 1, .allocation = task->allocation}};
    uint8_t rows[SCHEDULER_NEWS_ROWS_MAX], spec[SCHEDULER_NEWS_SPEC_MAX];
    CHECK(!scheduler_news(*(handle_t *)context, DEADLINE_NEVER, task->node, task->fence, 0, 0, false, &news,
                          sizeof news, NULL, NULL, rows, sizeof rows, NULL, spec, sizeof spec, NULL));
}

static uint64_t start(const char *options)
{
    handle_t runner = connect_as(SERVER);
    const uint64_t job = submit(options);
    CHECK(!control_tasks_each(&admin, job, report_start, &runner));
    os_handle_close(runner);
    return job;
}

static void test_clients_see_all_nodes_of_a_large_allocation(void)
{
    struct control_allocation allocation = {0};
    struct task_row first;
    boot_all();
    struct job_row job = {.id = start(QUICK "\nnodes = 100\nrequire = node=@2,902-1000")};
    CHECK(!control_allocation_await(&admin, job.id, DEADLINE_NEVER, &allocation) && allocation.count == 100);
    CHECK(control_allocation_rank(&allocation, 1000) && !control_allocation_rank(&allocation, 901));
    CHECK(!control_allocation_first(&admin, job.id, &first) && first.node == allocation.ranks[0].node);
    free(allocation.ranks);
    CHECK(!control_job_refresh(&admin, &job, 0) && job.nodes == 2);
    const struct node_set nodes = control_running_nodes(&admin, &(struct control_running_nodes){0}, &job);
    CHECK(node_set_count(&nodes) == 100 && node_set_has(&nodes, 2) && node_set_has(&nodes, 1000));
}

static void test_a_list_of_jobs_has_the_high_node_of_each(void)
{
    struct control_running_nodes known = {0};
    struct job_row jobs[40] = {0};
    char options[64];
    boot_all();
    for (uint32_t i = 0; i < 40; i++) {
        snprintf(options, sizeof options, QUICK "\nnode = %u", 60 + i);
        jobs[i].id = start(options);
    }
    for (uint32_t i = 0; i < 40; i++) {
        CHECK(!control_job_refresh(&admin, &jobs[i], 0));
        const struct node_set nodes = control_running_nodes(&admin, &known, &jobs[i]);
        CHECK(!known.err && node_set_count(&nodes) == 1 && node_set_has(&nodes, 60 + i));
    }
}

static void test_a_name_stands_for_each_of_its_nodes_in_turn(void)
{
    struct node_set firsts = {0};
    uint32_t nodes[NODES_MAX], bytes;
    boot_all();
    const handle_t s = connect_as(ADMIN_CLASSES);
    (void)start(QUICK "\nname = web\ncount = 70\nper-node = 1\nrequire = node=@64-133");
    CHECK(!scheduler_resolve(s, DEADLINE_NEVER, "web", nodes, sizeof nodes, &bytes) && bytes == 4 && nodes[0] == 64);
    for (uint32_t i = 0; i < 70; i++) {
        CHECK(!scheduler_resolve_any(s, DEADLINE_NEVER, "web", nodes, sizeof nodes, &bytes) && bytes == sizeof nodes);
        CHECK_EQUAL(nodes[63], 64 + (nodes[0] - 64 + 63) % 70);
        node_set_add(&firsts, nodes[0]);
    }
    CHECK_EQUAL(node_set_count(&firsts), 70);
}

int main(void)
{
    TEST(test_clients_see_all_nodes_of_a_large_allocation);
    TEST(test_a_list_of_jobs_has_the_high_node_of_each);
    TEST(test_a_name_stands_for_each_of_its_nodes_in_turn);
    TEST(test_the_reports_of_many_nodes_share_commits);
    TEST(test_a_reboot_makes_the_scheduler_read_one_registration);
    TEST(test_each_connection_begins_with_an_announcement);
    TEST(test_clients_read_all_nodes);
    TEST(test_released_messages_end_at_node_64);
    TEST(test_a_partition_names_all_its_members);
    TEST(test_foreground_programs_alternate_between_high_nodes);
    return any_failed;
}
