/* sbatch. An option on the command line overrides its SBATCH_ variable, which overrides the script's directives. */
#include "slurm.h"

#include <errno.h>
#include <sched/indices.h>
#include <shoal/mounts.h>
#include <unistd.h>

#define STATUS_BAD_OPTION 255
#define SCRIPT_MAX        (4u << 20)
#define SCRIPT_NAME       "slurm_script"

static struct {
    const char *array, *wrap;
    bool is_parsable, waits, only_tests, never_requeues;
} batch;

struct script {
    char *text;
    size_t bytes;
    const char *path; /* NULL: it is no file */
    char **arguments;
};

static bool read_requeue(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    batch.never_requeues = option->name[0] == 'n';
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
    IGNORED("ignore-pbs", 0, CLI_NO_VALUE),
    CLI_MORE(sbatch_request_options),
};

static char **parse(char **words)
{
    return slurm_parse(words, sbatch_options, CLI_OPTIONS_FIRST, STATUS_BAD_OPTION);
}

/* ---- the script ---- */

static void read_text(struct script *script)
{
    const bool is_piped = !script->path || strcmp(script->path, "/dev/stdin") == 0;
    FILE *file = is_piped ? stdin : fopen(script->path, "r");
    if (!file)
        slurm_die("Unable to open file %s", script->path);
    for (size_t capacity = 0; !feof(file);) {
        script->text = resize(script->text, capacity += capacity + 4096);
        script->bytes += fread(script->text + script->bytes, 1, capacity - script->bytes, file);
        if (ferror(file))
            slurm_die("Unable to read %s: %s", is_piped ? "the script" : script->path, strerror(errno));
        if (script->bytes > SCRIPT_MAX)
            slurm_submission_fails("the script is larger than 4 MiB");
    }
}

static void check_text(const struct script *script)
{
    if (!script->bytes)
        slurm_die("Batch script is empty!");
    if (script->bytes < 2 || memcmp(script->text, "#!", 2) != 0) {
        slurm_error("This does not look like a batch script.  The first");
        slurm_error("line must start with #! followed by the path to an interpreter.");
        slurm_die("For instance: #!/bin/sh");
    }
    if (memchr(script->text, 0, script->bytes))
        slurm_die("The Slurm controller does not allow scripts that contain a NULL character '\\0'.");
    for (size_t i = 1; i < script->bytes; i++) {
        if (script->text[i] == '\n' && script->text[i - 1] == '\r') {
            slurm_error("Batch script contains DOS line breaks (\\r\\n)");
            slurm_die("instead of expected UNIX line breaks (\\n).");
        }
    }
}

static struct script load_script(char **operands)
{
    struct script script = {.path = operands[0], .arguments = operands + (operands[0] != NULL)};
    if (batch.wrap && operands[0])
        slurm_die("Script arguments not permitted with --wrap option");
    if (batch.wrap) {
        script.text = text_of("#!/bin/sh\n# This script was created by sbatch --wrap.\n\n%s\n", batch.wrap);
        script.bytes = strlen(script.text);
        return script;
    }
    read_text(&script);
    check_text(&script);
    return script;
}

static char **directives_of(const struct script *script, const char *mark)
{
    uint32_t line;
    char **words = slurm_directives(script->text, batch.wrap ? 0 : script->bytes, mark, &line);
    if (!words && line)
        slurm_die("line %u: Unmatched quote in a %s line", line, mark);
    if (!words)
        slurm_die("out of memory");
    return words;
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
    static const char *const options[][2] = {
        {"ACCOUNT", "account"},  {"ARRAY_INX", "array"}, {"CONSTRAINT", "constraint"}, {"ERROR", "error"},
        {"EXPORT", "export"},    {"GRES", "gres"},       {"JOB_NAME", "job-name"},     {"MEM_PER_CPU", "mem-per-cpu"},
        {"MEM_PER_NODE", "mem"}, {"OUTPUT", "output"},   {"PARTITION", "partition"},   {"QOS", "qos"},
        {"SIGNAL", "signal"},    {"TIMELIMIT", "time"},  {"OPEN_MODE", "open-mode"},   {"RESERVATION", "reservation"}};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const char *value = getenv(brief_text("SBATCH_%s", options[i][0]));
        if (value && value[0])
            parse((char *[]){text_of("--%s=%s", options[i][1], value), NULL});
    }
}

static void read_shoal_lines(struct run_flags *flags, const struct script *script)
{
    char **rest = flags_read(flags, directives_of(script, "#SHOAL"));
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

static void add_script(struct sched_draft *draft, const struct script *script)
{
    char directory[1024];
    draft->script = script->text;
    draft->script_bytes = script->bytes;
    bool fits = sched_draft_add(draft, SCHED_ARG, SCRIPT_NAME);
    for (char **argument = script->arguments; fits && *argument; argument++)
        fits = sched_draft_add(draft, SCHED_ARG, *argument);
    if (!fits)
        slurm_submission_fails(draft->error);
    if (script->path && script->path[0] == '/')
        draft_set(draft, "note", "script=%s", script->path);
    else if (script->path)
        draft_set(draft, "note", "script=%s/%s", shoal_directory_name(directory), script->path);
}

static const char *default_name(const struct script *script)
{
    if (!script->path)
        return batch.wrap ? "wrap" : "sbatch";
    return strrchr(script->path, '/') ? strrchr(script->path, '/') + 1 : script->path;
}

static void translate(struct sched_draft *draft, const struct script *script)
{
    if (batch.array)
        add_array(draft);
    request_export();
    request_translate(draft, default_name(script), false);
    if (batch.array)
        set_array_variables(sched_item_next(&draft->spec, SCHED_INDICES, NULL));
    add_files(draft);
    add_script(draft, script);
    set_default(draft, "inherit-env", "yes");
    set_default(draft, "grace", brief_text("%us", KILL_WAIT_S));
    set_default(draft, "rerun-lost", batch.never_requeues ? "no" : "yes");
}

static void keep_worst_status(const struct slurm_row *row, void *context)
{
    int *worst = context;
    const int status = row->status || row->state == STATE_COMPLETED ? (int)row->status : 1;
    *worst = status > *worst ? status : *worst;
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

static void test_submission(const struct control_submission *s)
{
    struct control_fit fit;
    slurm_check(control_spec_fit(control(), control_submission_spec(s), &fit));
    if (fit.refusal[0])
        slurm_submission_fails(fit.refusal);
    fail("the job is valid, and %s", fit.startable ? "would start now" : "would wait for resources");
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
    const struct script script = load_script(parse(argv + 1));
    refuse_operands(parse(directives_of(&script, "#SBATCH")));
    parse_variables();
    parse(argv + 1);
    sched_draft_init(&flags.draft);
    read_shoal_lines(&flags, &script);
    translate(&flags.draft, &script);
    atexit(remove_temporary_files);
    const err_t err = control_submission_make(control(), &flags.draft, ".", &submission);
    if (err)
        slurm_submission_fails(text_of("%s%s", err == E_NOT_FOUND ? "Job dependency problem: " : "", control()->error));
    if (batch.only_tests)
        return test_submission(submission), 0;
    if (control_submit(control(), submission, &id))
        slurm_submission_fails(control()->error);
    remove_temporary_files();
    if (batch.is_parsable || !request.is_quiet)
        printf("%s%llu\n", batch.is_parsable ? "" : "Submitted batch job ", (unsigned long long)id);
    fflush(stdout);
    slurm_flush_warnings();
    return batch.waits ? await_status(id) : 0;
}
