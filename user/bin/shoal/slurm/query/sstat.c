/* sstat. Use is measured for a job on each node, so a step shows that of the whole job on the step's nodes. */
#include "fields.h"

#include <base/vector.h>
#include <control/job_samples.h>
#include <control/nodes.h>

#define DEFAULT_FORMAT "JobID,MaxRSS,MaxRSSNode,AveRSS,AveCPU,NTasks"

static struct slurm_report report_format = {.delimiter = "|"};
static bool shows_all_steps, has_failed;
static uint32_t lines, job_lines;
static struct slurm_row script; /* waits to be shown if the job has no other step */

struct use {
    struct slurm_row row;
    uint64_t memory_bytes;
    uint32_t fullest_node;
};

/* What one node says about one task. */
struct reading {
    uint64_t job;
    uint32_t rank, node;
    err_t err;
    uint64_t cpu_us, memory_bytes, peak_bytes;
};

struct readings {
    struct node_set nodes; /* of the step */
    VECTOR(struct reading) tasks;
};

static void add_task(const struct task_row *task, void *context)
{
    struct readings *all = context;
    if (task->state != TASK_RUNNING || !node_set_has(&all->nodes, task->node))
        return;
    struct reading *r = VECTOR_ADD(&all->tasks, realloc);
    if (!r)
        slurm_die("out of memory");
    *r = (struct reading){.job = task->job, .rank = task->rank, .node = task->node};
}

static err_t take_reading(struct control *c, uint32_t index, void *all)
{
    struct reading *r = (struct reading *)all + index;
    struct usage_series series;
    r->err = control_samples_live(c, r->job, r->rank, r->node, &series);
    if (!r->err) {
        r->cpu_us = series.cpu_us;
        r->memory_bytes = series.memory_bytes;
        r->peak_bytes = series.peak_bytes;
    } else if (r->err != E_NOT_FOUND) {
        control_warn(c, "%s", c->error);
    }
    return E_OK;
}

static void print_error(void *unused, const char *text)
{
    slurm_error("%s", text);
    has_failed = true;
}

static void add_reading(struct use *use, const struct reading *r)
{
    use->row.cpu_ms += r->cpu_us / 1000;
    use->memory_bytes += r->memory_bytes;
    if (r->peak_bytes >= use->row.peak_bytes) {
        use->row.peak_bytes = r->peak_bytes;
        use->fullest_node = r->node;
    }
}

static struct use measure(const struct slurm_row *row)
{
    const uint64_t job = row->job->summary.row.id;
    struct readings all = {0};
    struct use use = {.row = *row};
    struct control asker;
    for (uint32_t i = 0; i < row->node_count; i++)
        node_set_add(&all.nodes, row->nodes[i]);
    if (row->job->is_array)
        add_task(&(struct task_row){.job = job, .rank = row->rank, .node = row->nodes[0], .state = TASK_RUNNING}, &all);
    else
        slurm_check(control_tasks_each(control(), job, add_task, &all));
    control_open(&asker, control()->cluster, control()->deadline);
    asker.warn = print_error;
    (void)control_ask_each(&asker, (uint32_t)all.tasks.count, take_reading, all.tasks.at);
    control_close(&asker);
    use.row.cpu_ms = use.row.peak_bytes = 0;
    for (size_t i = 0; i < all.tasks.count; i++)
        if (!all.tasks.at[i].err)
            add_reading(&use, &all.tasks.at[i]);
    free(all.tasks.at);
    return use;
}

static const char *value_of(const struct report_field *field, const struct use *use)
{
    const uint32_t tasks = use->row.step && use->row.step->tasks ? use->row.step->tasks : 1;
    if (strcmp(field->name, "AveRSS") == 0)
        return brief_text("%sK", number_text(use->memory_bytes / tasks >> 10));
    if (strcmp(field->name, "AveCPU") == 0)
        return slurm_duration(use->row.cpu_ms / 1000 / tasks, true);
    if (strcmp(field->name, "MaxRSSNode") == 0)
        return control_node_name_text(control(), use->fullest_node);
    return sacct_value(field, &use->row);
}

static void print_line(const struct slurm_row *row)
{
    const struct use use = measure(row);
    for (size_t i = 0; i < report_format.count; i++)
        report_cell(&report_format, i, value_of(report_format.columns[i].field, &use));
    lines++;
    job_lines++;
}

static void visit_step(const struct slurm_row *row, void *context)
{
    const bool is_wanted = shows_all_steps || row->job->named_count;
    if (!is_wanted && row->step->id == STEP_BATCH)
        script = *row;
    else if (is_wanted || !job_lines)
        print_line(row);
}

static void visit_job(const struct slurm_row *row, void *context)
{
    script = *row;
    job_lines = 0;
    slurm_step_rows_each(row, true, visit_step);
    if (!job_lines && slurm_row_is_named(row))
        print_line(&script);
}

int sstat_run(int argc, char **argv)
{
    struct slurm_query query = {.states = STATES_ACTIVE & ~(1u << STATE_PENDING), .has_steps = true};
    const char *format = NULL;
    const struct cli_option sstat_options[] = {
        CLI_FLAG("allsteps", 'a', &shows_all_steps),
        CLI_CALL("fields", 0, CLI_VALUE, read_list, &format),
        CLI_CALL("format", 'o', CLI_VALUE, read_list, &format),
        CLI_CALL("helpformat", 'e', CLI_NO_VALUE, sacct_list_fields, NULL),
        CLI_CALL("jobs", 'j', CLI_VALUE, read_list, &query.jobs),
        CLI_FLAG("noconvert", 0, &slurm_keeps_mib),
        CLI_FLAG("noheader", 'n', &report_format.has_no_heading),
        CLI_FLAG("parsable", 'p', &report_format.is_parsable),
        CLI_FLAG("parsable2", 'P', &report_format.is_parsable2),
        REFUSED("pidformat", 'i', CLI_NO_VALUE, "use `ps`"),
        {.letter = 'h', .read = report_help},
        CLI_MORE(slurm_common),
    };
    for (char **operand = slurm_parse(argv + 1, sstat_options, 0, 1); *operand; operand++)
        query.jobs = query.jobs ? text_of("%s,%s", query.jobs, *operand) : *operand;
    if (!query.jobs)
        slurm_die("name a job or a step with --jobs");
    report_read_columns(&report_format, format ? format : DEFAULT_FORMAT, sacct_fields, sizeof *sacct_fields);
    report_heading(&report_format);
    const uint32_t missing = slurm_rows_each(&query, visit_job, NULL);
    if (missing)
        slurm_die("Invalid job id specified");
    if (!lines)
        slurm_error("no steps running for job %s", query.jobs);
    return has_failed;
}
