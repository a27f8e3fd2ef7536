/* The translation of a request for resources into the options of a job. */
#define _GNU_SOURCE
#include "submit.h"

#include <stdarg.h>
#include <unistd.h>

#include "slurm/change/planning.h"
#include "waiting.h"

#define WARNING_DEFAULT_S 60u

/* ---- single values ---- */

void slurm_submission_fails(const char *cause)
{
    const char *start = "Unable to allocate resources";
    if (strcmp(command_name(), "sbatch") == 0)
        start = "Batch job submission failed";
    else if (strcmp(command_name(), "salloc") == 0)
        start = "Job submit/allocate failed";
    slurm_die("%s: %s", start, cause);
}

void draft_set(struct sched_draft *draft, const char *key, const char *format, ...)
{
    char *value;
    va_list arguments;
    va_start(arguments, format);
    const int length = vasprintf(&value, format, arguments);
    va_end(arguments);
    if (length < 0 || !sched_draft_option(draft, key, value))
        slurm_die("%s", length < 0 ? "out of memory" : draft->error);
    free(value);
}

void request_node_range(uint32_t *min_out, uint32_t *max_out)
{
    *min_out = *max_out = 0;
    if (!request.nodes)
        return;
    const char *dash = strchr(request.nodes, '-');
    *min_out = number_of("--nodes", brief_text("%.*s", (int)strcspn(request.nodes, "-"), request.nodes), 1, UINT16_MAX);
    *max_out = dash ? number_of("--nodes", dash + 1, *min_out, UINT16_MAX) : *min_out;
}

bool request_appends(void)
{
    const char *mode = request.open_mode ? request.open_mode : "truncate";
    if (!mode[0] || !strchr("aAtT", mode[0]))
        slurm_die("Invalid --open-mode specification");
    return mode[0] == 'a' || mode[0] == 'A';
}

/* [R:][B:]SIGNAL[@SECONDS] */
static void add_signal(struct sched_draft *draft, const char *text)
{
    const char *colon = strrchr(text, ':'), *name = colon ? colon + 1 : text, *at = strchr(name, '@');
    const bool is_for_script = colon && memchr(text, 'B', (size_t)(colon - text));
    const uint32_t seconds = at ? number_of("--signal", at + 1, 0, UINT16_MAX) : WARNING_DEFAULT_S;
    const uint32_t number = slurm_signal_number(brief_text("%.*s", (int)strcspn(name, "@"), name));
    if (!number)
        slurm_die("Invalid --signal specification");
    if (seconds)
        draft_set(draft, "warn", "%s@%us:%s", sched_signal_name(number), seconds, is_for_script ? "first" : "children");
}

static void add_time(struct sched_draft *draft, const char *text)
{
    uint64_t minutes;
    if (!slurm_read_limit(text, &minutes))
        slurm_die("Invalid --time specification");
    if (minutes)
        draft_set(draft, "timeout", "%llum", (unsigned long long)minutes);
}

static void add_note(struct sched_draft *draft, const char *key, const char *value)
{
    if (value && value[0])
        draft_set(draft, "note", "%s=%s", key, value);
}

/* ---- the whole request ---- */

static void add_shape(struct sched_draft *draft, const struct slurm_shape *shape, bool is_interactive)
{
    if (shape->nodes > 1 && sched_draft_has(draft, "indices"))
        slurm_die("--array with several nodes for each element is not supported");
    if (shape->max_nodes)
        draft_set(draft, "nodes", "%u-%u", shape->nodes, shape->max_nodes);
    else if (shape->nodes > 1 || is_interactive)
        draft_set(draft, "nodes", "%u", shape->nodes);
    if (request.is_exclusive && !draft->spec.exclusive)
        draft_set(draft, "exclusive", "yes");
    if (!draft->spec.exclusive && !sched_draft_has(draft, "cpu"))
        draft_set(draft, "cpu", "%u", shape->node_cpus);
    if (shape->node_mib)
        draft_set(draft, "mem", "%lluM", (unsigned long long)shape->node_mib);
    if (shape->tasks != shape->nodes)
        add_note(draft, "tasks", brief_text("%u", shape->tasks));
    if (shape->cpus_per_task > 1)
        add_note(draft, "cpus-per-task", brief_text("%u", shape->cpus_per_task));
}

void request_translate(struct sched_draft *draft, const char *default_name, bool is_interactive)
{
    const char *name = request.name && request.name[0] ? request.name : default_name;
    request_refuse_gres();
    draft_set(draft, "title", "%s", name);
    add_note(draft, SCHED_NOTE_SLURM, command_name());
    add_note(draft, "account", request.account);
    add_note(draft, "comment", request.comment);
    add_note(draft, "qos", request.qos);
    add_note(draft, "wckey", request.wckey);
    if (request.time)
        add_time(draft, request.time);
    if (request.licenses)
        request_add_licenses(draft, request.licenses);
    if (request.signal)
        add_signal(draft, request.signal);
    waiting_translate(draft);
    mail_translate(draft);
    const struct slurm_shape shape = shape_choose(draft, slurm_partition_choose(draft, request.partition));
    add_shape(draft, &shape, is_interactive);
    slurm_set_request_variables(&shape, name, slurm_partition_of(&draft->spec), draft->spec.exclusive);
    if (request.tmp && !sched_draft_has(draft, "image"))
        set_variable(WANTS_SCRATCH_VARIABLE, "1");
    else
        unsetenv(WANTS_SCRATCH_VARIABLE);
}

static bool has_waited;

static uint64_t immediate_deadline;

/* A job that has its nodes at the deadline may take longer to start. */
static void give_up_if_pending(uint64_t id)
{
    static struct control_allocation allocation;
    struct job_row job = {.id = id};
    if (control_allocation_await(control(), id, immediate_deadline, &allocation) != E_TIMED_OUT ||
        control_job_refresh(control(), &job, 0) || job.state != JOB_PENDING)
        return;
    slurm_check(control_job_stop(control(), &job));
    slurm_error("Unable to allocate resources: Requested nodes are busy");
    exit(slurm_exit_status("SLURM_EXIT_IMMEDIATE"));
}

static void tell_waiting(uint64_t job)
{
    has_waited = true;
    if (!request.is_quiet && strcmp(command_name(), "salloc") == 0)
        fail("Pending job allocation %llu", (unsigned long long)job);
    if (!request.is_quiet)
        fail("job %llu queued and waiting for resources", (unsigned long long)job);
    if (request.immediate_s)
        give_up_if_pending(job);
}

void request_allocate(const char *program, const char *default_name)
{
    struct sched_draft draft;
    uint32_t nodes[CLUSTER_NODES_MAX];
    control_draft_init(&draft);
    slurm_forget_enclosing_job();
    request_translate(&draft, default_name, true);
    immediate_deadline = os_deadline_ms(request.immediate_s * 1000);
    slurm_flush_warnings();
    if (allocation_acquire(&draft, program, tell_waiting))
        slurm_submission_fails(control()->error);
    const struct control_allocation *allocation = allocation_current();
    if (has_waited && !request.is_quiet)
        fail("job %llu has been allocated resources", (unsigned long long)allocation->job);
    for (uint32_t rank = 0; rank < allocation->count; rank++)
        nodes[rank] = allocation->ranks[rank].node;
    slurm_set_allocation_variables(allocation->job, nodes, allocation->count);
    set_variable("SLURM_JOB_PARTITION", "%s", slurm_partition_on(slurm_partition_of(&draft.spec), nodes[0]));
    if (slurm_is_verbose)
        fail("jobid %llu: nodes(%u):`%s', cpu counts: %s", (unsigned long long)allocation->job, allocation->count,
             getenv("SLURM_JOB_NODELIST"), getenv("SLURM_JOB_CPUS_PER_NODE"));
}
