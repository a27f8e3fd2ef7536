/* A seeded simulation of 64 nodes of 128 cores: lib/sched against a plain implementation of EASY backfill.
 *
 * Both get the same jobs, which arrive faster than they can run, and ask for up to four times the time that they take.
 * Use is the work done until the last job arrives, as a part of the cluster. The arguments are the number of seeds, the
 * number of jobs, and the first seed. */
#include "world.h"

#define CORES     128u
#define ALL_CORES (NODES_MAX * CORES)
#define JOBS_MAX  4000u
#define LOAD      1.2
#define CHANCE    0.005 /* by how much the two can differ over a few short runs */
#define GRACE_S   (SCHED_GRACE_MS / 1000)
#define NEVER     UINT64_MAX

/* RANKS: the ranks of an MPI job go anywhere. WHOLE_NODES: a job takes a part of one node, or some whole ones. */
enum mix { RANKS, WHOLE_NODES };

static struct sim_job {
    uint32_t ranks, cores;
    uint64_t arrival_s, run_s, limit_s;
    uint64_t start_s, promised_s;
    bool is_running;
    uint8_t cores_on[NODES_MAX]; /* under EASY */
} jobs[JOBS_MAX];
static uint32_t job_count, passed;
static uint64_t random_state;

static uint32_t below(uint32_t limit)
{
    random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(random_state >> 33) % limit;
}

/* From 1 to 2^bits, about evenly over the powers of two, of which half are exact. */
static uint32_t width(uint32_t bits)
{
    const uint32_t power = 1u << below(bits + 1);
    return below(2) ? power : power - below(power / 2 + 1) / 2;
}

static void make_jobs(enum mix mix, uint32_t seed)
{
    double work = 0;
    random_state = seed;
    for (struct sim_job *j = jobs; j < jobs + job_count; j++) {
        *j = (struct sim_job){.ranks = 1, .cores = width(7), .run_s = 60 * width(8) + below(60)};
        j->limit_s = j->run_s + below(3 * (uint32_t)j->run_s);
        if (below(2)) {
            j->cores = mix == RANKS ? 16 : CORES;
            j->ranks = width(mix == RANKS ? 9 : 6);
        }
        work += (double)j->ranks * j->cores * (double)j->run_s;
    }
    const uint32_t gap_s = (uint32_t)(work / ALL_CORES / LOAD / job_count);
    for (uint32_t i = 1; i < job_count; i++)
        jobs[i].arrival_s = jobs[i - 1].arrival_s + below(2 * gap_s + 1);
}

/* Calls `step` at each arrival and each end, and returns the use. */
static double simulate(void (*step)(uint64_t now_s))
{
    const uint64_t end_s = jobs[job_count - 1].arrival_s;
    double work = 0;
    for (struct sim_job *j = jobs; j < jobs + job_count; j++) {
        j->start_s = j->promised_s = NEVER;
        j->is_running = false;
    }
    for (uint64_t now_s = 0, next_s; now_s < end_s; now_s = next_s) {
        uint32_t busy = 0;
        step(now_s);
        next_s = end_s;
        for (const struct sim_job *j = jobs; j < jobs + job_count; j++) {
            const uint64_t event_s = j->is_running ? j->start_s + j->run_s : j->arrival_s;
            if (event_s > now_s && event_s < next_s)
                next_s = event_s;
            busy += j->is_running ? j->ranks * j->cores : 0;
        }
        CHECK(busy <= ALL_CORES);
        work += (double)busy * (double)(next_s - now_s);
    }
    return work / ALL_CORES / (double)end_s;
}

static bool is_due(const struct sim_job *j, uint64_t now_s)
{
    return j->is_running && j->start_s + j->run_s == now_s;
}

/* ---- EASY, with each rank on the fullest node that has space for it ---- */

static uint32_t free_cores[NODES_MAX];

static uint64_t latest_end_s(const struct sim_job *j)
{
    return j->start_s + j->limit_s + GRACE_S;
}

static bool fits(const struct sim_job *j, const uint32_t *cores)
{
    uint32_t ranks = 0;
    for (uint32_t n = 0; n < NODES_MAX; n++)
        ranks += cores[n] / j->cores;
    return ranks >= j->ranks;
}

static void give_back(const struct sim_job *j, uint32_t *cores)
{
    for (uint32_t n = 0; n < NODES_MAX; n++)
        cores[n] += j->cores_on[n];
}

static void place(struct sim_job *j)
{
    memset(j->cores_on, 0, sizeof j->cores_on);
    for (uint32_t rank = 0; rank < j->ranks; rank++) {
        uint32_t best = NODES_MAX;
        for (uint32_t n = 0; n < NODES_MAX; n++)
            if (free_cores[n] >= j->cores && (best == NODES_MAX || free_cores[n] < free_cores[best]))
                best = n;
        free_cores[best] -= j->cores;
        j->cores_on[best] += (uint8_t)j->cores;
    }
}

/* The time at which the first waiting job fits, and what is free then. */
static uint64_t shadow_time(const struct sim_job *first, uint32_t later[NODES_MAX])
{
    uint64_t time_s = 0;
    memcpy(later, free_cores, sizeof free_cores);
    while (!fits(first, later)) {
        uint64_t next_s = NEVER;
        for (const struct sim_job *j = jobs; j < jobs + job_count; j++)
            if (j->is_running && latest_end_s(j) > time_s && latest_end_s(j) < next_s)
                next_s = latest_end_s(j);
        time_s = next_s;
        for (const struct sim_job *j = jobs; j < jobs + job_count; j++)
            if (j->is_running && latest_end_s(j) == time_s)
                give_back(j, later);
    }
    return time_s;
}

static void easy_step(uint64_t now_s)
{
    const struct sim_job *first = NULL;
    uint32_t later[NODES_MAX], rest[NODES_MAX];
    uint64_t shadow_s = NEVER;
    for (struct sim_job *j = jobs; j < jobs + job_count; j++) {
        if (is_due(j, now_s)) {
            give_back(j, free_cores);
            j->is_running = false;
        }
    }
    for (struct sim_job *j = jobs; j < jobs + job_count && j->arrival_s <= now_s; j++) {
        if (j->start_s != NEVER)
            continue;
        if (!fits(j, free_cores)) {
            if (!first)
                shadow_s = shadow_time(j, later);
            if (!first)
                first = j;
            continue;
        }
        place(j);
        if (first && now_s + j->limit_s + GRACE_S > shadow_s) {
            for (uint32_t n = 0; n < NODES_MAX; n++)
                rest[n] = later[n] - j->cores_on[n];
            if (!fits(first, rest)) {
                give_back(j, free_cores);
                continue;
            }
            memcpy(later, rest, sizeof rest);
        }
        j->start_s = now_s;
        j->is_running = true;
    }
}

static double easy_use(void)
{
    for (uint32_t n = 0; n < NODES_MAX; n++)
        free_cores[n] = CORES;
    return simulate(easy_step);
}

/* ---- lib/sched; a job's id is its index plus 1 ---- */

static err_t discard(void *context, const struct sched_record *records, uint32_t count)
{
    return E_OK;
}

static void sched_step(uint64_t now_s)
{
    bool is_first = true;
    s->now_s = now_s;
    s->now_ms = now_s * 1000;
    for (uint32_t i = 0; i < job_count && jobs[i].arrival_s <= now_s; i++) {
        struct sim_job *j = &jobs[i];
        char options[96];
        if (is_due(j, now_s)) {
            for (const struct sched_task *task = sched_find(s, i + 1)->tasks; task; task = task->next)
                tell(task, (struct task_news){.report.cause = EXIT_EXITED});
            j->is_running = false;
        }
        if (j->arrival_s != now_s)
            continue;
        snprintf(options, sizeof options, "count=%u;cpu=%u;timeout=%llus;mpi=%s", j->ranks, j->cores,
                 (unsigned long long)j->limit_s, j->ranks > 1 ? "yes" : "no");
        CHECK_EQUAL(sched_submit(s, spec_of(options), world.refusal), i + 1);
    }
    CHECK(sched_plan(s) == E_OK);
    for (uint32_t i = 0; i < job_count && jobs[i].arrival_s <= now_s; i++) {
        struct sim_job *j = &jobs[i];
        if (j->start_s != NEVER)
            continue;
        CHECK(now_s <= j->promised_s);
        if (sched_find(s, i + 1)->allocated) {
            j->start_s = now_s;
            j->is_running = true;
            if (!is_first)
                passed++;
        } else if (is_first) { /* its expected start may only come closer, so no job that has passed it delays it */
            const uint64_t expected_s = wait_row(i + 1).start_s;
            CHECK(expected_s > now_s && expected_s <= j->promised_s);
            j->promised_s = expected_s;
            is_first = false;
        }
    }
}

static double sched_use(void)
{
    s->host = (struct sched_host){.allocate = malloc, .release = free, .commit = discard};
    sched_clear(s);
    s->level = TABLES_LEVEL_NOW;
    for (uint32_t n = 1; n <= NODES_MAX; n++) {
        sched_add_node(s, n)->node = n;
        s->nodes[n - 1].up = true;
        sched_register(s, n, n, 512ull << 30, CORES);
    }
    return simulate(sched_step);
}

int main(int argc, char **argv)
{
    const uint32_t seeds = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 2;
    const uint32_t first_seed = argc > 3 ? (uint32_t)strtoul(argv[3], NULL, 10) : 1;
    bool is_met = true;
    job_count = argc > 2 ? (uint32_t)strtoul(argv[2], NULL, 10) : 300;
    CHECK(seeds && job_count > 1 && job_count <= JOBS_MAX);
    for (enum mix mix = RANKS; mix <= WHOLE_NODES; mix++) {
        double own = 0, easy = 0;
        uint32_t behind = 0;
        passed = 0;
        for (uint32_t seed = first_seed; seed < first_seed + seeds; seed++) {
            make_jobs(mix, seed);
            const double theirs = easy_use(), ours = sched_use();
            own += ours / seeds;
            easy += theirs / seeds;
            if (ours < theirs)
                behind++;
        }
        printf("%s: use %.2f %%, EASY %.2f %%; lower with %u of %u seeds; %u jobs backfilled\n",
               mix == RANKS ? "ranks" : "whole nodes", 100 * own, 100 * easy, behind, seeds, passed);
        is_met &= passed && own >= easy - (argc > 1 ? 0 : CHANCE);
    }
    return !is_met;
}
