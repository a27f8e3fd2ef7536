/* sbatch. An option on the command line overrides its SBATCH_ variable, which overrides the script's directives. */
#include "submit.h"

#include <abi/file.h>
#include <abi/mounts.h>
#include <sched/indices.h>
#include <unistd.h>

#include "jobs/inherited.h"
#include "jobs/settings.h"

#define STATUS_BAD_OPTION 255

static struct {
    const char *array, *wrap;
    const char *requeues; /* "yes", "no" or NULL */
    bool is_parsable, waits, only_tests, ignores_pbs;
} batch;

static bool read_requeue(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    batch.requeues = option->name[0] == 'n' ? "no" : "yes";
    return true;
}

static const struct cli_option sbatch_options[] = {
    CLI_TEXT("array", 'a', &batch.array),
    CLI_TEXT("wrap", 0, &batch.wrap),
    CLI_FLAG("parsable", 0, &batch.is_parsable),
    CLI_FLAG("wait", 'W', &batch.waits),
    CLI_FLAG("test-only", 0, &batch.only_tests),
    CLI_CALL("requeue", 0, CLI_NO_VALUE, read_requeue, NULL),
    CLI_CALL("no-requeue", 0, CLI_NO_VALUE, read_requeue, NULL),
    CLI_FLAG("ignore-pbs", 0, &batch.ignores_pbs),
    CLI_TEXT("export-file", 0, &inheritance.file),
    REFUSED("batch", 0, CLI_VALUE, "use --constraint"),
    CLI_MORE(sbatch_request_options),
};

static char **parse(char **words)
{
    return slurm_parse(words, sbatch_options, CLI_OPTIONS_FIRST, STATUS_BAD_OPTION);
}

static void refuse_operands(char **operands)
{
    if (!operands[0])
        return;
    if (strcasecmp(operands[0], "hetjob") == 0 || strcasecmp(operands[0], "packjob") == 0)
        slurm_die("heterogeneous jobs are not supported");
    slurm_error("Invalid directive found in batch script: %s", operands[0]);
    exit(STATUS_BAD_OPTION);
}

static void parse_variables(void)
{
    static const char names[] =
        "ARRAY_INX=array,BATCH=batch,DISTRIBUTION=distribution,ERROR=error,EXPORT=export,GET_USER_ENV=get-user-env,"
        "GRES=gres,IGNORE_PBS=ignore-pbs,INPUT=input,JOB_NAME=job-name,NO_REQUEUE=no-requeue,OPEN_MODE=open-mode,"
        "OUTPUT=output,REQUEUE=requeue,WAIT=wait";
    slurm_parse_variables("SBATCH_", names, sbatch_options);
    request_parse_variables("SBATCH_", sbatch_options);
}

static void read_shoal_lines(struct run_flags *flags, const struct script *script)
{
    char **rest = flags_read(flags, script_directives(script, "#SHOAL"));
    if (!rest)
        exit(STATUS_BAD_OPTION);
    refuse_operands(rest);
    if (flags->json || flags->wait || flags->label || flags->caller_net || flags->draft.spec.mpi ||
        sched_draft_has(&flags->draft, "count") || sched_draft_has(&flags->draft, "indices"))
        slurm_die("#SHOAL takes the options of a job file, except count, indices, mpi and nodes");
}

/* ---- the job ---- */

static void add_array(struct sched_draft *draft)
{
    uint32_t limit;
    FILE *out = collect_begin();
    const bool is_valid = slurm_read_array(batch.array, out, &limit);
    const char *list = collect_end(out);
    if (!is_valid || !sched_indices_count(list))
        slurm_submission_fails("Invalid job array specification");
    draft_set(draft, "indices", "%s", list);
    if (limit)
        draft_set(draft, "max-running", "%u", limit);
}

static void set_array_variables(const char *list)
{
    const uint32_t count = sched_indices_count(list), min = sched_rank_index(list, 0);
    const uint32_t max = sched_rank_index(list, count - 1), step = count > 1 ? sched_rank_index(list, 1) - min : 1;
    set_variable("SLURM_ARRAY_TASK_COUNT", "%u", count);
    set_variable("SLURM_ARRAY_TASK_MIN", "%u", min);
    set_variable("SLURM_ARRAY_TASK_MAX", "%u", max);
    set_variable("SLURM_ARRAY_TASK_STEP", "%u", (uint64_t)step * (count - 1) == max - min ? step : 1);
}

/* A #SHOAL line overrides such a default. */
static void set_default(struct sched_draft *draft, const char *key, const char *value)
{
    if (!sched_draft_has(draft, key))
        draft_set(draft, key, "%s", value);
}

static void add_stream(struct sched_draft *draft, const char *key, const char *pattern)
{
    if (pattern && pattern[0])
        draft_set(draft, key, "%s", strcasecmp(pattern, "none") == 0 ? "/dev/null" : pattern);
}

static void add_files(struct sched_draft *draft)
{
    if (request.chdir) /* `scratch` would not be a path */
        draft_set(draft, "directory", "%s%s", strcmp(request.chdir, SCHED_SCRATCH) == 0 ? "./" : "", request.chdir);
    set_default(draft, "directory", ".");
    add_stream(draft, "input", request.input);
    add_stream(draft, "output", request.output);
    add_stream(draft, "error", request.error);
    set_default(draft, "output", batch.array || sched_draft_has(draft, "each") ? "slurm-%A_%a.out" : "slurm-%j.out");
    if (request_appends())
        set_default(draft, "append", "yes");
}

static const char *default_name(const struct script *script)
{
    if (!script->path)
        return batch.wrap ? "wrap" : "sbatch";
    return strrchr(script->path, '/') ? strrchr(script->path, '/') + 1 : script->path;
}

/* A job with checkpoints has a fixed number of nodes, so a range must not grow if its minimum would get them. */
static bool would_lose_protection(const struct sched_draft *draft)
{
    struct protection protection;
    uint32_t min, max;
    request_node_range(&min, &max);
    if (max <= min || batch.requeues || !protection_applies(draft, &protection))
        return false;
    return min == 1 || (protection.covers_several_nodes && min <= SCHED_MEMBERS_MAX);
}

/* A scheduler of release 0.8 would repeat a job with SCHED_RERUN_FRESH on its partial files. */
static void choose_requeueing(struct sched_draft *draft)
{
    if (sched_draft_has(draft, "rerun-lost"))
        return;
    if (batch.requeues)
        draft_set(draft, "rerun-lost", "%s", batch.requeues);
    else if (control_format_level(control()) >= LEVEL_FRESH_STARTS)
        draft->spec.rerun_lost = SCHED_RERUN_FRESH;
    else
        draft_set(draft, "note", SCHED_NOTE_PROTECTED "=yes");
}

static void translate(struct sched_draft *draft, const struct script *script)
{
    if (batch.array)
        add_array(draft);
    request_export();
    slurm_forget_enclosing_job();
    mode_t mask;
    if (inherited_read_umask(getenv(UMASK_VARIABLE), &mask) && !inherited_add_umask(draft, mask))
        slurm_submission_fails(draft->error);
    request.uses_min_nodes |= would_lose_protection(draft);
    request_translate(draft, default_name(script), false);
    if (batch.array)
        set_array_variables(sched_item_next(&draft->spec, SCHED_INDICES, NULL));
    add_files(draft);
    script_add(draft, script);
    set_default(draft, "inherit-env", "yes");
    set_default(draft, "grace", brief_text("%us", KILL_WAIT_S));
    bool is_too_large = false;
    if (!batch.requeues && !protection_add(draft, &is_too_large))
        slurm_submission_fails(draft->error);
    if (is_too_large)
        slurm_warn("warning: the job gets no checkpoints, which need a fixed number of at most %u nodes",
                   SCHED_MEMBERS_MAX);
    choose_requeueing(draft);
}

static void keep_worst_status(const struct slurm_row *row, void *context)
{
    int *worst = context;
    const int status = row->status || row->state == STATE_COMPLETED ? (int)row->status : 1;
    if (status > *worst)
        *worst = status;
}

static int await_status(uint64_t id)
{
    const struct slurm_query query = {.states = STATES_ALL, .jobs = text_of("%llu", (unsigned long long)id)};
    struct job_row job = {.id = id};
    int worst = 0;
    slurm_check(await_finish(&job, false));
    if (job.state == JOB_SUCCEEDED)
        return 0;
    slurm_rows_each(&query, keep_worst_status, &worst);
    return worst ? worst : 1;
}

/* A job gets a new layer over the caller's image. If it ran elsewhere, as in Slurm, its results would end with that
 * layer. Every layer has /tmp and /etc, and another image or a volume may have any directory. */
static void refuse_private_directory(const struct sched_spec *asked, const struct sched_spec *resolved)
{
    struct stat s;
    const char *path = sched_item_next(resolved, SCHED_GIVEN_DIRECTORY, NULL);
    if (!path || path[0] != '/' || sched_item_next(asked, SCHED_IMAGE, NULL) ||
        sched_item_next(asked, SCHED_VOLUME, NULL))
        return;
    char *real = realpath(path, NULL);
    const bool is_private = real && strcmp(real, "/tmp") != 0 && strcmp(real, "/etc") != 0 && stat(real, &s) == 0 &&
                            s.st_dev == FILE_DEVICE_IMAGE && s.st_ino >= LAYER_NEW_INODES;
    free(real);
    if (is_private)
        slurm_submission_fails(
            text_of("jobs cannot see the directory %s, which exists only in your environment on this node; "
                    "submit from a directory in " MOUNT_DATA ", or name one with --chdir",
                    path));
}

static void test_submission(const struct control_submission *s)
{
    CONTROL_FIT(fit);
    slurm_check(control_spec_fit(control(), control_submission_spec(s), &fit));
    if (fit.refusal[0])
        slurm_submission_fails(fit.refusal);
    fail("the job is valid, and %s", fit.startable ? "would start now" : "would wait for resources");
}

static bool streams_share_pipe(void)
{
    struct stat output, errors;
    return fstat(STDOUT_FILENO, &output) == 0 && fstat(STDERR_FILENO, &errors) == 0 && S_ISFIFO(output.st_mode) &&
           output.st_dev == errors.st_dev && output.st_ino == errors.st_ino;
}

/* Workflow tools read both streams from one pipe. They take the id from the first line, from the last word or, with
 * --parsable, from the whole text. */
static void tell_submitted(unsigned long long id)
{
    if (batch.is_parsable || !request.is_quiet)
        printf("%s%llu\n", batch.is_parsable ? "" : "Submitted batch job ", id);
    fflush(stdout);
    if (slurm_is_verbose)
        slurm_warn("jobid %llu: name `%s', partition %s", id, getenv("SLURM_JOB_NAME"), getenv("SLURM_JOB_PARTITION"));
    if (streams_share_pipe())
        slurm_end_warnings(batch.is_parsable ? NULL : brief_text(" - job %llu", id));
    else
        slurm_flush_warnings();
}

static struct control_submission *submission;

static void remove_temporary_files(void)
{
    control_submission_free(submission);
    submission = NULL;
}

int sbatch_run(int argc, char **argv)
{
    static struct run_flags flags;
    uint64_t id;
    char **operands = parse(argv + 1);
    const struct script script = script_load(operands, batch.wrap);
    refuse_operands(parse(script_directives(&script, "#SBATCH")));
    parse_variables();
    parse(argv + 1);
    if (!batch.ignores_pbs)
        other_schedulers_read(&script, &batch.array);
    control_draft_init(&flags.draft);
    read_shoal_lines(&flags, &script);
    translate(&flags.draft, &script);
    atexit(remove_temporary_files);
    const err_t err = control_submission_make(control(), &flags.draft, ".", &submission);
    if (err)
        slurm_submission_fails(text_of("%s%s", err == E_NOT_FOUND ? "Job dependency problem: " : "", control()->error));
    refuse_private_directory(&flags.draft.spec, control_submission_spec(submission));
    if (batch.only_tests)
        return test_submission(submission), 0;
    if (control_submit(control(), submission, &id))
        slurm_submission_fails(control()->error);
    remove_temporary_files();
    tell_submitted(id);
    return batch.waits ? await_status(id) : 0;
}
