/* --members N: one job with a member on each of N nodes. It is saved, loses a node, and goes back. */
#include "job_model.h"

#include <time.h>

#define COMMITS_OF_A_CUT 3u

static struct barrier_report reports[CLUSTER_NODES_MAX];
static uint32_t count, passes;

static void read_allocations(const struct sched_job *job)
{
    CHECK_EQUAL(job->allocated, count);
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        reports[task->row.rank] = (struct barrier_report){
            .fence = task->row.fence, .job = job->id, .node = task->row.node, .allocation = task->row.allocation};
}

static struct barrier_answer answer_to(uint32_t rank)
{
    struct barrier_answer answer;
    CHECK(!sched_barrier_answer(s, &reports[rank], &answer));
    return answer;
}

/* The members arrive in a random rotation. Returns the answer that all of them get. */
static struct barrier_answer pass_barrier(enum barrier barrier, uint64_t cut)
{
    const uint32_t first = draw(count);
    for (uint32_t i = 0; i < count; i++) {
        struct barrier_report *report = &reports[(first + i) % count];
        CHECK(i == 0 || answer_to(first).verdict == VERDICT_WAITING);
        report->barrier = (uint8_t)barrier;
        report->cut = cut;
        if (sched_barrier_report(s, report)) {
            CHECK(plan());
            passes++;
        }
    }
    const struct barrier_answer answer = answer_to(first);
    for (uint32_t rank = 0; rank < count; rank++)
        CHECK(answer_to(rank).verdict == VERDICT_PASSED && answer_to(rank).checkpoint == answer.checkpoint);
    return answer;
}

/* Returns the checkpoint from which they run. */
static uint64_t start(uint64_t id)
{
    struct barrier_answer answer;
    read_allocations(sched_find(s, id));
    for (enum barrier barrier = BARRIER_PLACED; barrier <= BARRIER_RESUMED; barrier++)
        answer = pass_barrier(barrier, 0);
    return answer.checkpoint;
}

static uint64_t save(void)
{
    const uint32_t commits = world.commits;
    const uint64_t position = s->position;
    const clock_t began = clock();
    passes = 1;
    pass_time(60000);
    for (uint32_t rank = 0; rank < count; rank++) {
        struct task_row row;
        CHECK_EQUAL(sched_changes(s, reports[rank].node, reports[rank].fence, &(uint64_t){position}, &row, 1), 1);
    }
    const uint64_t cut = answer_to(0).cut;
    for (enum barrier barrier = BARRIER_COPIED; barrier <= BARRIER_SAVED; barrier++)
        (void)pass_barrier(barrier, cut);
    printf("a cut of %u members: %u commits, %u passes, %.1f ms of CPU time\n", count, world.commits - commits, passes,
           (double)(clock() - began) * 1000 / CLOCKS_PER_SEC);
    CHECK_EQUAL(world.commits - commits, COMMITS_OF_A_CUT);
    CHECK_EQUAL(answer_to(0).checkpoint, cut);
    return cut;
}

/* Each of these steps takes many commits, of which one fails. */
static void plan_with_failover(void)
{
    world.fail_at = world.commits + 1 + draw(1 + count / 20);
    world.applied = draw(2);
    (void)plan();
    world.fail_at = 0;
}

static void stop_survivors(uint64_t id)
{
    for (const struct sched_task *task = sched_find(s, id)->tasks; task; task = task->next)
        if (task->row.state == TASK_PLACED && task->row.stop)
            tell(task, (struct task_news){.report = {.cause = EXIT_KILLED}});
    CHECK(!sched_commit(s));
}

void run_large_cut(uint32_t members)
{
    struct node_set nodes = {0};
    count = members;
    for (uint32_t node = 1; node <= count; node++)
        node_set_add(&nodes, node);
    world_with_history();
    world_use_nodes(&nodes);
    s->level = TABLES_LEVEL_NOW;
    struct sched_spec spec = *spec_of("nodes=2;checkpoint=1m");
    spec.count = count; /* beyond what users may submit */
    const uint64_t id = sched_submit(s, &spec, world.refusal);
    CHECK(id && plan() && !start(id));
    const uint64_t checkpoint = save();

    world.fences[1 + draw(count)] += count; /* it has rebooted */
    plan_with_failover();
    stop_survivors(id);
    plan_with_failover();
    stop_survivors(id); /* those of a placement that the failover has cut short */
    CHECK(plan());
    CHECK_EQUAL(start(id), checkpoint);
    CHECK_EQUAL(sched_find(s, id)->last_task->row.attempt, 1);

    CHECK_EQUAL(exit_on(reports[0].node, id, 0), 1);
    stop_survivors(id);
    plan_with_failover();
    CHECK_EQUAL(job(id).state, JOB_SUCCEEDED);
}
