/* What sbatch and srun make of a request on 1,000 nodes of 128 CPUs, and which requests they refuse. */
#include "slurm/srun/srun.h"
#include "slurm/submit/waiting.h"

#include <abi/roles.h>
#include <agent/host.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <test/check.h>
#include <unistd.h>

enum { NODES = 1000, CPUS = 128, RANKS = NODES * CPUS };

struct slurm_request request;
struct srun_options srun;
struct srun_step step;

static struct job_node_row rows[NODES + 1];
static struct task_row tasks[NODES];
static struct sched_draft draft;
static uint64_t names_compared;
static const char *refusal; /* that the test expects */

/* ---- the cluster. The caller is an account, and its job has the nodes in falling order. ---- */

int fail(const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    CHECK_STRING(text, refusal ? refusal : "");
    _exit(0);
}

const struct control_allocation *allocation_current(void)
{
    static const struct control_allocation allocation = {.count = NODES, .ranks = tasks};
    return &allocation;
}

err_t control_job_nodes(struct control *c, enum job_intent intent, struct control_job_nodes *nodes)
{
    *nodes = (struct control_job_nodes){.rows = rows + 1, .count = NODES};
    return E_OK;
}

// clang-format off
const char *control_node_name_text(struct control *c, uint32_t node) { names_compared++; return rows[node].name; }
const struct job_node_row *control_job_node(const struct control_job_nodes *nodes, uint32_t node) { return &rows[node]; }
err_t os_handle_info(handle_t handle, struct handle_info *info) { info->badge = BADGE_USER_ROLE; return E_OK; }
bool cluster_status_read(struct cluster_status *status) { status->node = NODES; return true; }
handle_t os_startup_handle(enum startup_handle slot) { return 1; }
struct control *control(void) { return NULL; }
const char *command_name(void) { return "sbatch"; }
void srun_refuse(const char *cause) { slurm_die("%s", cause); }
uint32_t srun_number_in(const char *name) { return getenv(name) ? number_of(name, getenv(name), 0, UINT32_MAX) : 0; }
void *resize(void *block, size_t bytes) { return realloc(block, bytes); }
void *agent_host_resize(void *block, size_t bytes) { return realloc(block, bytes); }
// clang-format on

/* The commands keep state in static variables, and free nothing. So each test has a process. */
static void run_alone(void (*test)(void), const char *expected_refusal)
{
    int status;
    if (!fork()) {
        refusal = expected_refusal;
        test();
        CHECK(!refusal);
        _exit(0);
    }
    CHECK(wait(&status) > 0);
    CHECK_EQUAL(status, 0);
}

/* ---- sbatch ---- */

static struct slurm_shape shape_of(struct slurm_request wanted)
{
    request = wanted;
    sched_draft_init(&draft);
    return shape_choose(&draft, *slurm_nodes());
}

static void full_nodes(void)
{
    const struct slurm_shape shape = shape_of((struct slurm_request){.nodes = "1000", .tasks_per_node = "128"});
    CHECK(shape.nodes == NODES && shape.tasks == RANKS && shape.node_cpus == CPUS);
    CHECK_STRING(slurm_task_counts(shape.tasks, shape.nodes), "128(x1000)");
}

static void overcommitted_tasks_get_enough_nodes(void)
{
    CHECK_EQUAL(shape_of((struct slurm_request){.tasks = "6112", .overcommits = true}).nodes, 1);
    CHECK_EQUAL(shape_of((struct slurm_request){.tasks = "6113", .overcommits = true}).nodes, 2);
    CHECK_EQUAL(shape_of((struct slurm_request){.tasks = "1000000", .overcommits = true}).nodes, 164);
}

static void a_range_ends_at_the_largest_job(void)
{
    const struct slurm_request wanted = {.nodes = "1-1000", .tasks_per_node = "4000", .overcommits = true};
    CHECK_EQUAL(shape_of(wanted).max_nodes, 250);
}

static void job_with_too_many_tasks(void)
{
    shape_of((struct slurm_request){.nodes = "1000", .tasks_per_node = "1001", .overcommits = true});
}

/* Its script may run smaller steps. */
static void job_with_too_many_on_a_node(void)
{
    CHECK_EQUAL(shape_of((struct slurm_request){.nodes = "2", .tasks = "9763", .overcommits = true}).nodes, 2);
}

/* ---- srun ---- */

static void lay_out(void)
{
    static const uint32_t held[NODES];
    uint16_t own[NODES];
    struct step_record record = {0};
    step.job_cpus = CPUS;
    step.holds_cpus = true;
    layout_read_distribution();
    layout_choose_shape();
    CHECK(layout_choose_nodes(held, own, &record));
    const struct node_set nodes = step_record_nodes(&record);
    CHECK(step.tasks == RANKS && record.cpus == RANKS && node_set_count(&nodes) == NODES);
    for (uint32_t position = 0; position < NODES; position++)
        CHECK(step.node_tasks[position] == CPUS && own[position] == CPUS);
}

static void a_step_takes_the_size_of_its_job(void)
{
    set_variable("SLURM_NTASKS_PER_NODE", "%u", CPUS);
    set_variable("SLURM_NTASKS", "%u", RANKS);
    lay_out();
    CHECK(step.layout.blocks.count == 1 && step.nodes[0] == NODES && step.nodes[NODES - 1] == 1);
}

static void a_host_file_names_each_rank(void)
{
    FILE *out = collect_begin();
    for (uint32_t rank = 0; rank < RANKS; rank++)
        fprintf(out, "node%u,", rank % NODES + 1);
    request.node_list = text_of("%s", collect_end(out));
    srun.distribution = "arbitrary";
    lay_out();
    CHECK(step.layout.blocks.count == CPUS && step.nodes[0] == 1 && step.nodes[NODES - 1] == NODES);
    CHECK(names_compared < 3 * RANKS);
}

static void step_with_too_many_tasks(void)
{
    request.tasks_per_node = "1001";
    layout_choose_shape();
}

static void step_with_too_many_on_a_node(void)
{
    request.node_list = "node1,node2*6113";
    srun.distribution = "arbitrary";
    layout_read_distribution();
    layout_choose_shape();
}

static void programs_for_each_rank(void)
{
    FILE *out = collect_begin();
    for (uint32_t rank = RANKS - 1; rank > 2; rank--)
        fprintf(out, "%u solve %%t\n", rank);
    fputs("0-2,1 lead\n", out);
    step.tasks = programs_parse("file", collect_end(out));
    CHECK_EQUAL(step.tasks, RANKS);
    programs_check();
    CHECK_STRING(programs_words(77777, (char *[]){NULL})[1], "77777");
}

static void programs_with_a_gap(void)
{
    step.tasks = programs_parse("file", "70001-127999 a\n0-69999,5 b\n");
    programs_check();
}

int main(void)
{
    for (uint32_t node = 1; node <= NODES; node++) {
        rows[node] = (struct job_node_row){.node = node, .up = true, .millicores = CPUS * 1000};
        snprintf(rows[node].name, sizeof rows[node].name, "node%u", node);
        tasks[NODES - node].node = node;
    }
#define SUBMISSION "error: Batch job submission failed: "
#define IN_ALL     "1001000 tasks are too many: a job has at most 1000000"
#define ON_A_NODE  "6113 tasks on one node are too many: your share of its processes allows 6112"
    run_alone(full_nodes, NULL);
    run_alone(overcommitted_tasks_get_enough_nodes, NULL);
    run_alone(a_range_ends_at_the_largest_job, NULL);
    run_alone(job_with_too_many_tasks, SUBMISSION IN_ALL);
    run_alone(job_with_too_many_on_a_node, NULL);
    run_alone(a_step_takes_the_size_of_its_job, NULL);
    run_alone(a_host_file_names_each_rank, NULL);
    run_alone(step_with_too_many_tasks, "error: " IN_ALL);
    run_alone(step_with_too_many_on_a_node, "error: " ON_A_NODE);
    run_alone(programs_for_each_rank, NULL);
    run_alone(programs_with_a_gap, "error: the file of --multi-prog has no program for task 70000");
    return 0;
}
