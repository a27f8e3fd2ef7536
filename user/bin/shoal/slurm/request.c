/* The options with which sbatch, salloc and srun ask for resources, and their translation into a job's. */
#define _GNU_SOURCE
#include "slurm.h"

#include <stdarg.h>
#include <unistd.h>

#include "waiting.h"

#define WARNING_DEFAULT_S 60u
#define NO_GPUS           "Shoal has no GPUs or other generic resources"

struct slurm_request request;

/* ---- options ---- */

/* Only a count of 0 can be met. */
static bool read_gres(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    for (char **item = split_list(value, ","); *item; item++) {
        const char *count = strrchr(*item, ':');
        if (strcmp(count ? count + 1 : *item, "0") != 0 && strcasecmp(*item, "none") != 0)
            *(const char **)option->context = text_of("--%s=%s", option->name, value);
    }
    return true;
}

static bool warn_of_mail(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (strcasecmp(value, "none") != 0)
        slurm_warn("warning: --mail-type and --mail-user have no effect: Shoal sends no mail");
    return true;
}

static bool read_exclusive(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    return request.is_exclusive = true;
}

/* The last of the two counts. */
static bool read_memory(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    request.mem = request.mem_per_cpu = NULL;
    *(const char **)option->context = value;
    return true;
}

static const char *wanted_gres;

static const struct cli_option without_effect[] = {
    IGNORED("acctg-freq", 0, CLI_VALUE),
    IGNORED("cores-per-socket", 0, CLI_VALUE),
    IGNORED("cpu-bind", 0, CLI_VALUE),
    IGNORED("cpu_bind", 0, CLI_VALUE),
    IGNORED("distribution", 'm', CLI_VALUE),
    IGNORED("get-user-env", 0, CLI_OPTIONAL_VALUE),
    IGNORED("hint", 0, CLI_VALUE),
    IGNORED("mem-bind", 0, CLI_VALUE),
    IGNORED("ntasks-per-core", 0, CLI_VALUE),
    IGNORED("ntasks-per-socket", 0, CLI_VALUE),
    IGNORED("oversubscribe", 's', CLI_NO_VALUE),
    IGNORED("prefer", 0, CLI_VALUE),
    IGNORED("profile", 0, CLI_VALUE),
    IGNORED("propagate", 0, CLI_OPTIONAL_VALUE),
    IGNORED("sockets-per-node", 0, CLI_VALUE),
    IGNORED("spread-job", 0, CLI_NO_VALUE),
    IGNORED("switches", 0, CLI_VALUE),
    IGNORED("threads-per-core", 0, CLI_VALUE),
    IGNORED("use-min-nodes", 0, CLI_NO_VALUE),
    IGNORED("wait-all-nodes", 0, CLI_VALUE),
    {.name = "mail-type", .value = CLI_VALUE, .read = warn_of_mail},
    {.name = "mail-user", .value = CLI_VALUE, .read = warn_of_mail},
    CLI_MORE(waiting_options),
};

static const struct cli_option unavailable[] = {
    {.name = "gres", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus", .letter = 'G', .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus-per-node", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus-per-socket", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus-per-task", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    REFUSED("cpus-per-gpu", 0, CLI_VALUE, NO_GPUS),
    REFUSED("gpu-bind", 0, CLI_VALUE, NO_GPUS),
    REFUSED("gres-flags", 0, CLI_VALUE, NO_GPUS),
    REFUSED("mem-per-gpu", 0, CLI_VALUE, NO_GPUS),
    REFUSED("ntasks-per-gpu", 0, CLI_VALUE, NO_GPUS),
    REFUSED("licenses", 'L', CLI_VALUE, "Shoal counts no licenses"),
    REFUSED("bb", 0, CLI_VALUE, "Shoal has no burst buffers"),
    REFUSED("container", 0, CLI_VALUE, "use `#SHOAL --image NAME`"),
    REFUSED("contiguous", 0, CLI_NO_VALUE, "name the nodes with --nodelist"),
    REFUSED("export-file", 0, CLI_VALUE, "use `#SHOAL --env-file PATH`"),
    REFUSED("nodefile", 'F', CLI_VALUE, "use --nodelist"),
    REFUSED("no-kill", 'k', CLI_OPTIONAL_VALUE, "an allocation ends when it loses a node"),
    REFUSED("reservation", 0, CLI_VALUE, "Shoal has no advance reservations"),
    REFUSED("tmp", 0, CLI_VALUE, "/tmp is in memory; add its size to --mem"),
    REFUSED("uid", 0, CLI_VALUE, "a job runs as its submitter"),
    REFUSED("gid", 0, CLI_VALUE, "a job runs as its submitter"),
    CLI_MORE(without_effect),
};

const struct cli_option sbatch_request_options[] = {
    CLI_TEXT("account", 'A', &request.account),
    CLI_TEXT("chdir", 'D', &request.chdir),
    CLI_TEXT("comment", 0, &request.comment),
    CLI_TEXT("constraint", 'C', &request.constraint),
    CLI_TEXT("cpus-per-task", 'c', &request.cpus_per_task),
    CLI_TEXT("error", 'e', &request.error),
    CLI_TEXT("exclude", 'x', &request.exclude),
    CLI_CALL("exclusive", 0, CLI_OPTIONAL_VALUE, read_exclusive, NULL),
    CLI_TEXT("export", 0, &request.export),
    CLI_TEXT("input", 'i', &request.input),
    CLI_TEXT("job-name", 'J', &request.name),
    CLI_CALL("mem", 0, CLI_VALUE, read_memory, &request.mem),
    CLI_CALL("mem-per-cpu", 0, CLI_VALUE, read_memory, &request.mem_per_cpu),
    CLI_TEXT("mincpus", 0, &request.min_cpus),
    CLI_TEXT("nodelist", 'w', &request.node_list),
    CLI_TEXT("nodes", 'N', &request.nodes),
    CLI_TEXT("ntasks", 'n', &request.tasks),
    CLI_TEXT("ntasks-per-node", 0, &request.tasks_per_node),
    CLI_TEXT("tasks-per-node", 0, &request.tasks_per_node),
    CLI_TEXT("open-mode", 0, &request.open_mode),
    CLI_TEXT("output", 'o', &request.output),
    CLI_FLAG("overcommit", 'O', &request.overcommits),
    CLI_TEXT("partition", 'p', &request.partition),
    CLI_TEXT("qos", 'q', &request.qos),
    CLI_FLAG("quiet", 'Q', &request.is_quiet),
    CLI_TEXT("signal", 0, &request.signal),
    CLI_TEXT("time", 't', &request.time),
    CLI_TEXT("wckey", 0, &request.wckey),
    CLI_MORE(unavailable),
};

void request_parse_variables(const char *prefix, const struct cli_option *options)
{
    slurm_parse_variables(prefix, "ACCOUNT=account,CONSTRAINT=constraint,PARTITION=partition,QOS=qos,TIMELIMIT=time", options);
}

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

void request_refuse_gres(void)
{
    if (!wanted_gres)
        return;
    slurm_error("Invalid generic resource (gres) specification");
    slurm_die("%s cannot be met: " NO_GPUS, wanted_gres);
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

/* Shoal's own variables stay: this process needs them, and no job inherits them. */
void request_export(void)
{
    char **items = split_list(request.export ? request.export : "ALL", ","), **kept;
    size_t count = 0;
    bool has_all = false;
    for (char **item = items; *item; item++) {
        const bool is_keyword = strcasecmp(*item, "NONE") == 0 || strcasecmp(*item, "NIL") == 0;
        has_all |= strcasecmp(*item, "ALL") == 0;
        if (!is_keyword && strchr(*item, '=') && putenv(text_of("%s", *item)) != 0)
            slurm_die("Invalid --export specification: %s", *item);
        (*item)[strcspn(*item, "=")] = 0;
    }
    if (has_all)
        return;
    while (environ[count])
        count++;
    kept = memcpy(resize(NULL, (count + 1) * sizeof *kept), environ, (count + 1) * sizeof *kept);
    for (; *kept; kept++) {
        const char *name = brief_text("%.*s", (int)strcspn(*kept, "="), *kept);
        bool stays = strncmp(name, "SHOAL_", strlen("SHOAL_")) == 0 || strncmp(name, "SLURM", strlen("SLURM")) == 0;
        for (char **item = items; *item; item++)
            stays |= strcmp(*item, name) == 0;
        if (!stays)
            unsetenv(name);
    }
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
    if (shape->nodes > 1 && draft->spec.movable)
        slurm_die("a job on several nodes cannot have --movable or --checkpoint");
    if (shape->nodes > 1 || is_interactive)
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
    if (request.signal)
        add_signal(draft, request.signal);
    waiting_translate(draft);
    const struct slurm_shape shape = shape_choose(draft, slurm_partition_choose(draft, request.partition));
    add_shape(draft, &shape, is_interactive);
    slurm_set_request_variables(&shape, name, slurm_partition_of(&draft->spec), draft->spec.exclusive);
}

static bool has_waited;

static void tell_waiting(uint64_t job)
{
    has_waited = true;
    if (!request.is_quiet && strcmp(command_name(), "salloc") == 0)
        fail("Pending job allocation %llu", (unsigned long long)job);
    if (!request.is_quiet)
        fail("job %llu queued and waiting for resources", (unsigned long long)job);
}

void request_allocate(const char *program, const char *default_name)
{
    struct sched_draft draft;
    uint32_t nodes[NODES_MAX];
    sched_draft_init(&draft);
    request_translate(&draft, default_name, true);
    slurm_flush_warnings();
    if (allocation_acquire(&draft, program, tell_waiting))
        slurm_submission_fails(control()->error);
    const struct control_allocation *allocation = allocation_current();
    if (has_waited && !request.is_quiet)
        fail("job %llu has been allocated resources", (unsigned long long)allocation->job);
    for (uint32_t rank = 0; rank < allocation->count; rank++)
        nodes[rank] = allocation->ranks[rank].node;
    slurm_set_allocation_variables(allocation->job, nodes, allocation->count);
}
