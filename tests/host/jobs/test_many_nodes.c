/* The scheduler's server in a cluster of 1,000 nodes. */
#include "machine.h"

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

int main(void)
{
    TEST(test_the_reports_of_many_nodes_share_commits);
    TEST(test_a_reboot_makes_the_scheduler_read_one_registration);
    TEST(test_each_connection_begins_with_an_announcement);
    return any_failed;
}
