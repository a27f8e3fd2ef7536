/* srun: its options, and the job in which it runs a step. Outside a job, it first waits for an interactive allocation.
 */
#include "srun.h"

#include <abi/roles.h>
#include <errno.h>
#include <images/start.h>
#include <shoal/mounts.h>
#include <unistd.h>

#include "slurm/submit/submit.h"

#define STATUS_BAD_OPTION 255
#define HOLDER_VARIABLE   "SHOAL_STEP_HOLDS" /* the job in which an enclosing step holds CPUs */
#define NO_HOOKS          "call it from a script around the program"

struct srun_options srun;
struct srun_step step;

static bool read_kill(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    srun.kills_on_failure = !value || strcmp(value, "0") != 0;
    return true;
}

static const struct cli_option srun_options[] = {
    CLI_FLAG("label", 'l', &srun.labels),
    CLI_TEXT("mpi", 0, &srun.mpi),
    CLI_TEXT("jobid", 0, &srun.job),
    CLI_TEXT("relative", 'r', &srun.relative),
    CLI_TEXT("distribution", 'm', &srun.distribution),
    CLI_CALL("kill-on-bad-exit", 'K', CLI_OPTIONAL_VALUE, read_kill, NULL),
    CLI_TEXT("wait", 'W', &srun.wait),
    CLI_FLAG("multi-prog", 0, &srun.has_programs),
    CLI_FLAG("test-only", 0, &srun.only_tests),
    CLI_FLAG("preserve-env", 'E', &srun.preserves_variables),
    CLI_FLAG("exact", 0, &srun.is_exact),
    CLI_FLAG("whole", 0, &srun.is_whole),
    CLI_FLAG("overlap", 0, &srun.overlaps),
    CLI_FLAG("pty", 0, &srun.is_interactive), /* a single task has the caller's terminal anyway */
    IGNORED("unbuffered", 'u', CLI_NO_VALUE),
    CLI_FLAG("disable-status", 'X', &srun.hides_status),
    CLI_FLAG("quit-on-interrupt", 0, &srun.quits_on_interrupt),
    IGNORED("slurmd-debug", 0, CLI_VALUE),
    IGNORED("external-launcher", 0, CLI_NO_VALUE),
    IGNORED("accel-bind", 0, CLI_VALUE),
    IGNORED("bcast-exclude", 0, CLI_VALUE),
    IGNORED("compress", 0, CLI_OPTIONAL_VALUE),
    IGNORED("send-libs", 0, CLI_OPTIONAL_VALUE),
    IGNORED("msg-timeout", 0, CLI_VALUE),
    IGNORED("threads", 'T', CLI_VALUE),
    WARNED("resv-ports", 0, CLI_OPTIONAL_VALUE, "steps reserve no ports"),
    REFUSED("prolog", 0, CLI_VALUE, NO_HOOKS),
    REFUSED("epilog", 0, CLI_VALUE, NO_HOOKS),
    REFUSED("task-prolog", 0, CLI_VALUE, NO_HOOKS),
    REFUSED("task-epilog", 0, CLI_VALUE, NO_HOOKS),
    REFUSED("het-group", 0, CLI_VALUE, "Shoal has no heterogeneous jobs"),
    REFUSED("no-allocate", 'Z', CLI_NO_VALUE, "use `on NODE`"),
    REFUSED("bcast", 0, CLI_OPTIONAL_VALUE, "keep the program in /data"),
    REFUSED("x11", 0, CLI_OPTIONAL_VALUE, "Shoal forwards no X11"),
    CLI_MORE(sbatch_request_options),
};

uint32_t srun_number_in(const char *name)
{
    return getenv(name) && getenv(name)[0] ? number_of(name, getenv(name), 0, UINT32_MAX) : 0;
}

const struct control_allocation *srun_allocation(void)
{
    return step.details.is_saved ? NULL : allocation_current();
}

_Noreturn void srun_refuse(const char *cause)
{
    slurm_die("Unable to create step for job %s: %s", getenv("SLURM_JOB_ID"), cause);
}

static void choose_mpi(void)
{
    const char *kind = srun.mpi ? srun.mpi : getenv("SLURM_MPI_TYPE");
    if (kind && strcmp(kind, "list") == 0) {
        puts("MPI plugin types are...\n\tnone\n\tpmi2\n\tpmix");
        exit(0);
    }
    if (kind && !list_has("none,pmi2,pmi,pmix", kind) && strncmp(kind, "pmix_v", strlen("pmix_v")) != 0)
        slurm_die("--mpi=%s is not supported: see --mpi=list", kind);
    step.serves_pmi = !kind || strcmp(kind, "none") != 0;
}

static bool is_in_job(void)
{
    return getenv("SLURM_JOB_ID") && (getenv("SHOAL_JOB") || getenv(ALLOCATION_VARIABLE));
}

static char **parse(char **words)
{
    request_parse_variables("SLURM_", srun_options);
    slurm_parse_variables(
        "SLURM_",
        "BCAST=bcast,DISABLE_STATUS=disable-status,DISTRIBUTION=distribution,EPILOG=epilog,EXACT=exact,EXCLUSIVE="
        "exclusive,"
        "KILL_BAD_EXIT=kill-on-bad-exit,LABELIO=label,OPEN_MODE=open-mode,OVERLAP=overlap,"
        "PROLOG=prolog,REMOTE_CWD=chdir,RESV_PORTS=resv-ports,STDERRMODE=error,STDINMODE=input,"
        "STDOUTMODE=output,TASK_EPILOG=task-epilog,TASK_PROLOG=task-prolog,WAIT=wait,WORKING_DIR=chdir",
        srun_options);
    slurm_parse_variables("SRUN_", "CPUS_PER_TASK=cpus-per-task", srun_options);
    char **program = slurm_parse(words, srun_options, CLI_OPTIONS_FIRST, STATUS_BAD_OPTION);
    if (!request.node_list) {
        slurm_parse_variables("SLURM_", "HOSTFILE=nodefile", srun_options);
        if (request.node_list)
            srun.distribution = "arbitrary";
    }
    choose_mpi();
    request_refuse_gres();
    if (!program[0] && (!srun.only_tests || srun.has_programs))
        slurm_die("No command given to execute.");
    step.wait_s = srun.wait ? number_of("--wait", srun.wait, 0, UINT32_MAX) : 0;
    step.details.programs = srun.has_programs ? programs_read(program[0]) : NULL;
    const uint32_t tasks = srun.has_programs ? programs_parse(program[0], step.details.programs) : 0;
    if (tasks && !request.tasks && !request.tasks_per_node && !getenv("SLURM_NTASKS"))
        request.tasks = text_of("%u", tasks);
    layout_read_distribution();
    return program;
}

/* ---- the job ---- */

static void join_job(const char *word)
{
    uint32_t nodes[CLUSTER_NODES_MAX];
    struct slurm_selection job;
    if (!slurm_select(word, &job) || job.summary.row.state != JOB_RUNNING)
        slurm_die("Unable to confirm allocation for job %s: the job is not running", word);
    CONTROL_SPEC(stored);
    slurm_check(control_job_spec(control(), job.job, &stored));
    if (job.summary.row.count > 1 && !stored.spec.allocation)
        slurm_die("--jobid is not supported for arrays");
    if (cluster_user(job.summary.classes) != slurm_own_user())
        slurm_die("Unable to create step for job %s: Access/permission denied", word);
    image_hash own, its;
    step.details.joins_layer = image_current(own) && image_spec_hash(&stored.spec, its) && strcmp(own, its) == 0 &&
                               !sched_item_next(&stored.spec, SCHED_CALLER, NULL);
    step.job_cpus = (stored.spec.millicores + 999) / 1000;
    step.is_unlisted = !sched_spec_note(&stored.spec, SCHED_NOTE_SLURM) || stored.spec.movable;
    unsetenv(WANTS_SCRATCH_VARIABLE);
    set_variable(ALLOCATION_VARIABLE, "%llu", (unsigned long long)job.job);
    slurm_set_allocation_variables(job.job, nodes, layout_job_nodes(nodes));
}

/* A movable task can also start steps in another job. */
static void notice_movable_job(void)
{
    const char *own = getenv("SHOAL_JOB"), *allocation = getenv(ALLOCATION_VARIABLE);
    if (!own || !getenv(MOVABLE_VARIABLE) || (allocation && (strcmp(allocation, own) != 0 || !members_count())))
        return;
    if (members_own())
        srun_refuse("in a job with checkpoints, only the first node can start steps");
    step.details.is_saved = true;
    members_replace_nodes();
}

static int test_allocation(const char *name)
{
    static struct sched_draft draft;
    struct control_submission *s;
    CONTROL_FIT(fit);
    control_draft_init(&draft);
    request_translate(&draft, name, true);
    if (!sched_draft_add(&draft, SCHED_ARG, "true"))
        slurm_submission_fails(draft.error);
    if (control_submission_make(control(), &draft, ".", &s) ||
        control_spec_fit(control(), control_submission_spec(s), &fit))
        slurm_submission_fails(control()->error);
    const bool starts = fit.startable >= control_submission_spec(s)->count;
    control_submission_free(s);
    if (fit.refusal[0])
        slurm_submission_fails(fit.refusal);
    fail("the job is valid, and %s", starts ? "would start now" : "would wait for resources");
    return 0;
}

/* A step within one that holds CPUs would wait for its own parent, so it overlaps. */
static void limit_step(void)
{
    const char *job = getenv("SLURM_JOB_ID"), *holder = getenv(HOLDER_VARIABLE);
    uint64_t minutes = 0;
    if (request.time && (!slurm_read_limit(request.time, &minutes) || minutes > UINT32_MAX))
        slurm_die("Invalid --time specification");
    step.limit_minutes = (uint32_t)minutes;
    srun.is_exact |= request.is_exclusive;
    step.holds_cpus = !srun.overlaps && !(holder && job && strcmp(holder, job) == 0);
    if (step.holds_cpus)
        set_variable(HOLDER_VARIABLE, "%s", job);
}

/* ---- the step ---- */

static int status = 1;

static void end_step(void)
{
    entry_end(status);
}

static void describe_step(void)
{
    step.details.is_of_srun = true;
    step.details.appends = request_appends();
    if (step.serves_pmi && step.tasks > 1)
        step.details.world = steps_world_name("step");
    if (srun.labels)
        step.details.label_width = (uint32_t)snprintf(NULL, 0, "%u", step.tasks - 1);
}

int srun_run(int argc, char **argv)
{
    char **program = parse(argv + 1);
    const char *path = program[0] ? program[0] : "srun", *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    if (srun.job && !(is_in_job() && strcmp(srun.job, getenv("SLURM_JOB_ID")) == 0))
        join_job(srun.job);
    const bool is_whole_job = !is_in_job();
    if (!is_whole_job) {
        notice_movable_job();
        limit_step();
        mail_warn_of_options("mail is about whole jobs, and this is a step");
    } else if (srun.only_tests) {
        return test_allocation(name);
    } else {
        request_allocate(program[0], name);
        request.nodes = request.node_list = NULL; /* it uses all of its allocation */
    }
    step.details.has_scratch = (request.tmp || getenv(WANTS_SCRATCH_VARIABLE)) && !shoal_root();
    layout_choose_shape();
    if (srun.has_programs)
        programs_check();
    slurm_flush_warnings();
    if (srun.only_tests)
        return fail("the step is valid"), 0;
    request_export();
    if (request.chdir && (chdir(request.chdir) != 0 || unsetenv("PWD") != 0))
        slurm_die("couldn't chdir to `%s': %s", request.chdir, strerror(errno));
    entry_begin(request.name ? request.name : name,
                !getenv("SLURM_STEP_ID") && srun_number_in("SLURM_TASK_PID") == (uint32_t)getpid());
    atexit(end_step);
    if (slurm_is_verbose)
        fail("launching StepId=%s.%u on %s, %u tasks", getenv("SLURM_JOB_ID"), step.details.id,
             slurm_node_list(step.nodes, step.node_count), step.tasks);
    describe_step();
    files_open();
    status = tasks_run(program);
    if (causes_tell(status) && is_whole_job && !status) /* otherwise the kill may have been in another step */
        status = 1;
    return status;
}
