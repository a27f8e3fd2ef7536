/* Seeded runs in which schedulers fail at any commit, answers are lost, and nodes die. Model nodes record what they
 * execute: no allocation starts twice, no rank runs twice at once, no node is overcommitted, and every rank succeeds.
 */
#include "world.h"

#define JOBS      6u
#define RANKS_MAX 100u
#define HELD_MAX  64u

static const struct {
    const char *options;
    uint32_t count, mib;
} kinds[JOBS + 1] = {{0},
                     {"", 100, 4},
                     {"mem=40M;priority=1", 12, 40},
                     {"cpu=0.5;priority=2", 20, 4},
                     {"after=2", 70, 4},
                     {"per-node=2", 30, 4},
                     {"mem=90M;priority=3;after=3", 4, 90}};

static struct {
    struct {
        struct task_row rows[HELD_MAX]; /* `cause` is set once a task has ended */
        uint32_t count;
        uint64_t position;
    } nodes[NODES + 1];
    bool started[JOBS + 1][4096], succeeded[JOBS + 1][RANKS_MAX];
    uint64_t random, last_fence;
} model;

static uint32_t draw(uint32_t bound)
{
    model.random = model.random * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(model.random >> 33) % bound;
}

static void accept(uint32_t node, struct task_row row)
{
    uint32_t mib = kinds[row.job].mib;
    for (uint32_t n = 1; n <= NODES; n++) {
        for (struct task_row *held = model.nodes[n].rows; held < model.nodes[n].rows + model.nodes[n].count; held++) {
            if (n == node && held->job == row.job && held->allocation == row.allocation) {
                held->stop = row.stop;
                return;
            }
            CHECK(held->cause || held->job != row.job || held->rank != row.rank);
            mib += n == node && !held->cause ? kinds[held->job].mib : 0;
        }
    }
    CHECK(mib <= 96 && !model.started[row.job][row.allocation] && row.rank < kinds[row.job].count);
    CHECK(row.job != 4 || !memchr(model.succeeded[2], false, kinds[2].count));
    model.started[row.job][row.allocation] = true;
    row.cause = 0;
    model.nodes[node].rows[model.nodes[node].count++] = row;
}

static void synchronize(uint32_t n, bool faults)
{
    struct task_row *held = model.nodes[n].rows, rows[HELD_MAX];
    for (struct task_row *row = held; row < held + model.nodes[n].count; row++) {
        if (!row->cause && draw(2)) {
            row->cause = EXIT_EXITED;
            row->code = row->stop || draw(8) == 0;
            model.succeeded[row->job][row->rank] |= !row->code;
        }
        sched_news(s, n, row->fence,
                   &(struct task_news){.report = {row->job, 1, row->allocation, row->code, row->cause, 0}});
    }
    if (!plan() || (faults && draw(6) == 0)) {
        model.nodes[n].position = 0;
        return;
    }
    for (uint32_t i = model.nodes[n].count; i--;)
        if (held[i].cause)
            held[i] = held[--model.nodes[n].count];
    uint32_t count = sched_changes(s, n, world.fences[n], &model.nodes[n].position, rows, HELD_MAX);
    for (uint32_t i = 0; i < count; i++)
        accept(n, rows[i]);
}

static void step(bool faults)
{
    char options[128];
    uint32_t n = 1 + draw(NODES);
    s->now_ms += draw(500);
    if (sched_keeps_history(s) && draw(8) == 0)
        archive();
    if (faults && draw(5) == 0) {
        world.fail_at = world.commits + 1 + draw(3);
        world.applied = draw(2);
    }
    if (s->last_id < JOBS && draw(3) == 0) {
        snprintf(options, sizeof options, "restart=on-failure;retries=1000;count=%u;%s", kinds[s->last_id + 1].count,
                 kinds[s->last_id + 1].options);
        submit(options);
    }
    if (!world.fences[n] || (faults && draw(12) == 0)) {
        world.fences[n] = draw(2) ? ++model.last_fence : 0;
        model.nodes[n].count = 0;
        plan();
    } else {
        synchronize(n, faults);
    }
}

int main(int argc, char **argv)
{
    for (uint64_t seed = 1; seed <= (argc > 1 ? strtoull(argv[1], NULL, 10) : 200); seed++) {
        printf("seed %" PRIu64 "\n", seed);
        (seed % 2 ? world_reset : world_with_history)();
        memset(&model, 0, sizeof model);
        model.random = seed;
        model.last_fence = NODES;
        for (uint32_t i = 0; i < 5000 && (s->last_id < JOBS || s->queue_count); i++)
            step(i < 150);
        failover();
        for (uint32_t id = 1; id <= JOBS; id++) {
            CHECK(job(id).state == JOB_SUCCEEDED && job(id).succeeded == kinds[id].count);
            CHECK(!memchr(model.succeeded[id], false, kinds[id].count));
        }
    }
    return 0;
}
