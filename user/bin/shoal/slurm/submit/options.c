/* The options and input variables that sbatch, salloc and srun share. */
#include "submit.h"

#include <base/saved_text.h>

#include "waiting.h"

#define NO_GPUS    "Shoal has no GPUs or other generic resources"
#define NO_SOCKETS "the scheduler counts CPUs, and not sockets or cores"
#define NO_SPECIAL "no CPUs are set aside for the system"
#define NO_POWER   "jobs do not control power or clock rates"

struct slurm_request request;
struct slurm_inheritance inheritance;

/* Only a count of 0 can be met. */
static bool asks_for_gres(const char *list)
{
    for (char **item = split_list(list, ","); *item; item++) {
        const char *count = strrchr(*item, ':');
        if (strcmp(count ? count + 1 : *item, "0") != 0 && strcasecmp(*item, "none") != 0)
            return true;
    }
    return false;
}

static bool read_gres(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (asks_for_gres(value))
        *(const char **)option->context = text_of("--%s=%s", option->name, value);
    return true;
}

static bool read_exclusive(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    request.is_exclusive = !value || !list_has("0,no,oversubscribe", value);
    return true;
}

/* The last of the two counts. */
static bool read_memory(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    request.mem = request.mem_per_cpu = NULL;
    *(const char **)option->context = value;
    return true;
}

/* Any white space separates the names, and `#` starts a comment. */
static const char *nodes_in_file(const char *path)
{
    static const char *known_path, *list; /* sbatch parses its options twice, and the file may be a pipe */
    if (path == known_path)
        return list;
    size_t bytes;
    const char *saved = slurm_read_file(fopen(path, "r"), path, &bytes);
    char *text = resize(NULL, 2 * bytes + 1);
    text[saved_to_utf8(saved, bytes, text)] = 0;
    FILE *out = collect_begin();
    for (char **line = split_list(text + saved_utf8_mark(text, strlen(text)), "\r\n"); *line; line++) {
        (*line)[strcspn(*line, "#")] = 0;
        for (char **name = split_list(*line, " \t,"); *name; name++)
            fprintf(out, ",%s", *name);
    }
    const char *names = collect_end(out);
    free(text);
    known_path = path;
    return list = names[0] ? text_of("%s", names + 1) : NULL;
}

static bool read_nodes(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    const char **list = option->context;
    *list = option->letter == 'F' || strchr(value, '/') ? nodes_in_file(value) : value;
    if (!*list && list == &request.node_list)
        slurm_die("%s names no node", value);
    return true;
}

static bool read_mail_type(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    request.mail_types = text_of("%s" MAIL_USE_SEPARATOR "%s", request.mail_types ? request.mail_types : "", value);
    return true;
}

static bool read_propagate(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    inheritance.limits = value;
    return true;
}

static bool read_user_env(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    inheritance.reads_login_files = !value || !strpbrk(value, "sS");
    return true;
}

static bool read_immediate(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (strcmp(command_name(), "sbatch") == 0)
        return cli_fail(p, "--immediate is an option of salloc and srun");
    request.immediate_s = value ? number_of("--immediate", value, 0, UINT32_MAX / 1000) : 1;
    return true;
}

static char **repeated;
static size_t repeated_count;

static bool repeat_option(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    repeated = resize(repeated, (repeated_count + 1) * sizeof *repeated);
    repeated[repeated_count++] = text_of("%s=%s", (const char *)option->context, value);
    return true;
}

void options_set_variables(void)
{
    for (size_t i = 0; i < repeated_count; i++)
        if (putenv(repeated[i]) != 0)
            slurm_die("out of memory");
}

/* clang-format off */
/* The option only sets a variable. */
#define REPEATED(n, l, variable) {.name = (n), .letter = (l), .value = CLI_VALUE, .read = repeat_option, .context = (variable)}
/* clang-format on */

static const char *wanted_gres;

static const struct cli_option without_effect[] = {
    IGNORED("acctg-freq", 0, CLI_VALUE),
    IGNORED("cpu-bind", 0, CLI_VALUE),
    IGNORED("cpu_bind", 0, CLI_VALUE),
    IGNORED("delay-boot", 0, CLI_VALUE),
    IGNORED("hint", 0, CLI_VALUE),
    IGNORED("mem-bind", 0, CLI_VALUE),
    IGNORED("oversubscribe", 's', CLI_NO_VALUE),
    IGNORED("switches", 0, CLI_VALUE),
    IGNORED("wait-all-nodes", 0, CLI_VALUE),
    REPEATED("distribution", 'm', "SLURM_DISTRIBUTION"),
    REPEATED("ntasks-per-core", 0, "SLURM_NTASKS_PER_CORE"),
    REPEATED("threads-per-core", 0, "SLURM_THREADS_PER_CORE"),
    WARNED("cores-per-socket", 0, CLI_VALUE, NO_SOCKETS),
    WARNED("extra-node-info", 'B', CLI_VALUE, NO_SOCKETS),
    WARNED("ntasks-per-socket", 0, CLI_VALUE, NO_SOCKETS),
    WARNED("sockets-per-node", 0, CLI_VALUE, NO_SOCKETS),
    WARNED("core-spec", 'S', CLI_VALUE, NO_SPECIAL),
    WARNED("thread-spec", 0, CLI_VALUE, NO_SPECIAL),
    WARNED("cpu-freq", 0, CLI_VALUE, NO_POWER),
    WARNED("power", 0, CLI_VALUE, NO_POWER),
    WARNED("reboot", 0, CLI_NO_VALUE, NO_POWER),
    WARNED("cluster-constraint", 0, CLI_VALUE, "there is only one cluster"),
    WARNED("network", 0, CLI_VALUE, "all jobs share one network"),
    WARNED("prefer", 0, CLI_VALUE, "use --constraint"),
    WARNED("profile", 0, CLI_VALUE, "sacct shows what a job has used"),
    WARNED("spread-job", 0, CLI_NO_VALUE, "--ntasks gets the fewest nodes that fit; use --nodes"),
    CLI_MORE(sbatch_waiting_options),
};

static const struct cli_option unavailable[] = {
    {.name = "gres", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus", .letter = 'G', .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus-per-node", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus-per-socket", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    {.name = "gpus-per-task", .value = CLI_VALUE, .read = read_gres, .context = &wanted_gres},
    REFUSED("cpus-per-gpu", 0, CLI_VALUE, NO_GPUS),
    REFUSED("gpu-bind", 0, CLI_VALUE, NO_GPUS),
    REFUSED("gpu-freq", 0, CLI_VALUE, NO_GPUS),
    REFUSED("gres-flags", 0, CLI_VALUE, NO_GPUS),
    REFUSED("mem-per-gpu", 0, CLI_VALUE, NO_GPUS),
    REFUSED("ntasks-per-gpu", 0, CLI_VALUE, NO_GPUS),
    REFUSED("bb", 0, CLI_VALUE, "Shoal has no burst buffers"),
    REFUSED("bbf", 0, CLI_VALUE, "Shoal has no burst buffers"),
    REFUSED("mcs-label", 0, CLI_VALUE, "use --exclusive"),
    REFUSED("container", 0, CLI_VALUE, "use `#SHOAL --image NAME`"),
    REFUSED("contiguous", 0, CLI_NO_VALUE, "name the nodes with --nodelist"),
    REFUSED("no-kill", 'k', CLI_OPTIONAL_VALUE, "an allocation ends when it loses a node"),
    REFUSED("reservation", 0, CLI_VALUE, "reservations are only for maintenance, and have no jobs"),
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
    CLI_CALL("exclude", 'x', CLI_VALUE, read_nodes, &request.exclude),
    CLI_CALL("exclusive", 0, CLI_OPTIONAL_VALUE, read_exclusive, NULL),
    CLI_TEXT("export", 0, &request.export),
    CLI_CALL("get-user-env", 0, CLI_OPTIONAL_VALUE, read_user_env, NULL),
    CLI_CALL("immediate", 'I', CLI_OPTIONAL_VALUE, read_immediate, NULL),
    CLI_TEXT("input", 'i', &request.input),
    CLI_TEXT("job-name", 'J', &request.name),
    CLI_TEXT("licenses", 'L', &request.licenses),
    CLI_CALL("mail-type", 0, CLI_VALUE, read_mail_type, NULL),
    CLI_TEXT("mail-user", 0, &request.mail_users),
    CLI_CALL("mem", 0, CLI_VALUE, read_memory, &request.mem),
    CLI_CALL("mem-per-cpu", 0, CLI_VALUE, read_memory, &request.mem_per_cpu),
    CLI_TEXT("mincpus", 0, &request.min_cpus),
    CLI_CALL("nodefile", 'F', CLI_VALUE, read_nodes, &request.node_list),
    CLI_CALL("nodelist", 'w', CLI_VALUE, read_nodes, &request.node_list),
    CLI_TEXT("nodes", 'N', &request.nodes),
    CLI_TEXT("ntasks", 'n', &request.tasks),
    CLI_TEXT("ntasks-per-node", 0, &request.tasks_per_node),
    CLI_TEXT("tasks-per-node", 0, &request.tasks_per_node),
    CLI_TEXT("open-mode", 0, &request.open_mode),
    CLI_TEXT("output", 'o', &request.output),
    CLI_FLAG("overcommit", 'O', &request.overcommits),
    CLI_TEXT("partition", 'p', &request.partition),
    CLI_CALL("propagate", 0, CLI_OPTIONAL_VALUE, read_propagate, NULL),
    CLI_TEXT("qos", 'q', &request.qos),
    CLI_FLAG("quiet", 'Q', &request.is_quiet),
    CLI_TEXT("signal", 0, &request.signal),
    CLI_TEXT("time", 't', &request.time),
    CLI_TEXT("tmp", 0, &request.tmp),
    CLI_FLAG("use-min-nodes", 0, &request.uses_min_nodes),
    CLI_TEXT("wckey", 0, &request.wckey),
    {.letter = 'h', .read = slurm_show_help},
    CLI_MORE(unavailable),
};

/* A profile from another cluster may set these for all jobs, so they refuse none. */
static void warn_of_variables(const char *prefix)
{
    for (char **name = split_list("GPUS,GPUS_PER_NODE,GPUS_PER_TASK,GRES", ","); *name; name++) {
        const char *value = getenv(brief_text("%s%s", prefix, *name));
        if (value && asks_for_gres(value) && !wanted_gres)
            slurm_warn("warning: %s%s has no effect: " NO_GPUS, prefix, *name);
    }
    const char *own = brief_text("%sCLUSTERS", prefix), *name = getenv(own) ? own : "SLURM_CLUSTERS";
    const char *clusters = getenv(name);
    if (clusters && clusters[0] && strcmp(clusters, "all") != 0 && !list_has(clusters, slurm_cluster_name()))
        slurm_warn("warning: %s has no effect: there is only one cluster", name);
}

void request_parse_variables(const char *prefix, const struct cli_option *options)
{
    static const char of_all[] =
        "ACCOUNT=account,BURST_BUFFER=bb,CONSTRAINT=constraint,CONTAINER=container,CORE_SPEC=core-spec,"
        "CPUS_PER_GPU=cpus-per-gpu,EXCLUSIVE=exclusive,GPU_BIND=gpu-bind,GPU_FREQ=gpu-freq,GRES_FLAGS=gres-flags,"
        "MEM_PER_CPU=mem-per-cpu,MEM_PER_GPU=mem-per-gpu,MEM_PER_NODE=mem,NETWORK=network,NO_KILL=no-kill,"
        "OVERCOMMIT=overcommit,PARTITION=partition,POWER=power,PROFILE=profile,QOS=qos,RESERVATION=reservation,"
        "SIGNAL=signal,SPREAD_JOB=spread-job,THREAD_SPEC=thread-spec,THREADS_PER_CORE=threads-per-core,"
        "TIMELIMIT=time,USE_MIN_NODES=use-min-nodes,WCKEY=wckey";
    static const char of_srun[] =
        "CPU_FREQ_REQ=cpu-freq,DEPENDENCY=dependency,JOB_NAME=job-name,NNODES=nodes,JOB_NUM_NODES=nodes,"
        "NPROCS=ntasks,NTASKS=ntasks,NTASKS_PER_NODE=ntasks-per-node";
    slurm_parse_variables(prefix, "DEBUG=verbose", options);
    if (strcmp(prefix, "SLURM_") == 0) {
        slurm_parse_variables(prefix, "EXPORT_ENV=export,IMMEDIATE=immediate", options);
        slurm_parse_variables("SRUN_", "CONTAINER=container,EXPORT_ENV=export", options);
        if (getenv("SLURM_JOB_ID")) /* the others describe that job */
            return;
        slurm_parse_variables(prefix, of_srun, options);
    }
    slurm_parse_variables(prefix, of_all, options);
    warn_of_variables(prefix);
}

void request_refuse_gres(void)
{
    if (!wanted_gres)
        return;
    slurm_error("Invalid generic resource (gres) specification");
    slurm_die("%s cannot be met: " NO_GPUS, wanted_gres);
}
