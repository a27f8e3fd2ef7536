/* srun. A step's tasks are foreground programs that have joined the job's tasks. Outside a job, srun first waits for an
 * interactive allocation.
 *
 * A task is `[mpi-rank --on-demand] task-start --step ... PROGRAM`. A single task in the script's own job replaces
 * srun, so it gets the script's signals and can be saved with it. */
#include "slurm.h"

#include <abi/mounts.h>
#include <cli/exec.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <images/start.h>
#include <jobs/store.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <signal.h>
#include <unistd.h>

#define STATUS_BAD_OPTION 255
#define SIGNAL_MS         3000u
#define WRAPPER_WORDS     12u

static struct {
    const char *mpi, *job, *relative, *distribution;
    bool labels, kills_on_failure;
} options;

static struct {
    uint32_t id, tasks;
    uint32_t nodes[NODES_MAX], node_count;
    bool serves_pmi, is_cyclic;
    handle_t *controls; /* of the tasks */
    _Atomic uint32_t started;
} step;

static bool read_kill(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    options.kills_on_failure = !value || strcmp(value, "0") != 0;
    return true;
}

static const struct cli_option srun_options[] = {
    CLI_FLAG("label", 'l', &options.labels),
    CLI_TEXT("mpi", 0, &options.mpi),
    CLI_TEXT("jobid", 0, &options.job),
    CLI_TEXT("relative", 'r', &options.relative),
    CLI_TEXT("distribution", 'm', &options.distribution),
    CLI_CALL("kill-on-bad-exit", 'K', CLI_OPTIONAL_VALUE, read_kill, NULL),
    IGNORED("pty", 0, CLI_NO_VALUE), /* a single task has the caller's terminal anyway */
    IGNORED("unbuffered", 'u', CLI_NO_VALUE),
    IGNORED("overlap", 0, CLI_NO_VALUE),
    IGNORED("exact", 0, CLI_NO_VALUE),
    IGNORED("whole", 0, CLI_NO_VALUE),
    IGNORED("preserve-env", 'E', CLI_NO_VALUE),
    IGNORED("disable-status", 'X', CLI_NO_VALUE),
    IGNORED("quit-on-interrupt", 0, CLI_NO_VALUE),
    IGNORED("slurmd-debug", 0, CLI_VALUE),
    IGNORED("external-launcher", 0, CLI_NO_VALUE),
    REFUSED("wait", 'W', CLI_VALUE, "use --kill-on-bad-exit"),
    REFUSED("immediate", 'I', CLI_OPTIONAL_VALUE, "use `timeout TIME srun`"),
    REFUSED("multi-prog", 0, CLI_NO_VALUE, "start a script that looks at $SLURM_PROCID"),
    REFUSED("bcast", 0, CLI_OPTIONAL_VALUE, "keep the program in /data"),
    REFUSED("x11", 0, CLI_OPTIONAL_VALUE, "Shoal forwards no X11"),
    CLI_MORE(sbatch_request_options),
};

static uint32_t number_in(const char *name)
{
    return getenv(name) ? number_of(name, getenv(name), 0, UINT32_MAX) : 0;
}

static _Noreturn void refuse_step(const char *cause)
{
    slurm_die("Unable to create step for job %s: %s", getenv("SLURM_JOB_ID"), cause);
}

/* ---- the step's shape ---- */

/* A file in the scratch directory of the job's first task has a byte for each step. */
static uint32_t take_step_id(void)
{
    const char *scratch = getenv("SHOAL_SCRATCH");
    uint32_t id = 0;
    if (!scratch || options.job)
        return number_in("SLURM_STEP_ID") + (getenv("SLURM_STEP_ID") != NULL);
    const int fd = open(brief_text("%s/.steps", scratch), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd >= 0 && write(fd, "", 1) == 1)
        id = (uint32_t)lseek(fd, 0, SEEK_CUR) - 1;
    if (fd >= 0)
        close(fd);
    return id;
}

static uint32_t nodes_of_job(uint32_t nodes[NODES_MAX])
{
    const struct control_allocation *allocation = allocation_current();
    nodes[0] = slurm_own_node();
    for (uint32_t rank = 0; allocation && rank < allocation->count; rank++)
        nodes[rank] = allocation->ranks[rank].node;
    return allocation ? allocation->count : 1;
}

static bool has_node(const uint32_t *nodes, uint32_t count, uint32_t node)
{
    while (count && nodes[count - 1] != node)
        count--;
    return count != 0;
}

/* Those of --nodelist come first. Without it, steps begin at different nodes, so that parallel ones spread. */
static uint32_t order_nodes(uint32_t *named_out, bool rotates)
{
    uint32_t all[NODES_MAX], excluded[NODES_MAX];
    const uint32_t count = nodes_of_job(all),
                   excluded_count = request.exclude ? slurm_read_nodes(request.exclude, excluded) : 0;
    uint32_t first = rotates ? step.id : 0;
    uint32_t used = *named_out = request.node_list ? slurm_read_nodes(request.node_list, step.nodes) : 0;
    if (options.relative)
        first = number_of("--relative", options.relative, 0, count - 1);
    for (uint32_t i = 0; i < used; i++)
        if (!has_node(all, count, step.nodes[i]))
            refuse_step("Requested node configuration is not available");
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t node = all[(first + i) % count];
        if (!has_node(step.nodes, used, node) && !has_node(excluded, excluded_count, node))
            step.nodes[used++] = node;
    }
    return used;
}

static void choose_shape(void)
{
    uint32_t min, max, named;
    const uint32_t usable = order_nodes(&named, false);
    const uint32_t cpus =
        request.cpus_per_task ? number_of("--cpus-per-task", request.cpus_per_task, 1, UINT16_MAX) : 1;
    const uint32_t per_node =
        request.tasks_per_node ? number_of("--ntasks-per-node", request.tasks_per_node, 1, UINT16_MAX) : 0;
    request_node_range(&min, &max);
    if (min > usable || !usable)
        slurm_die("Only allocated %u nodes asked for %u", usable, min ? min : 1);
    step.node_count = named ? named : usable;
    if (max)
        step.node_count = max < usable ? max : usable;
    if (request.tasks)
        step.tasks = number_of("--ntasks", request.tasks, 1, JOB_TASKS_MAX);
    else if (per_node || number_in("SLURM_NTASKS_PER_NODE"))
        step.tasks = step.node_count * (per_node ? per_node : number_in("SLURM_NTASKS_PER_NODE"));
    else
        step.tasks = number_in("SLURM_NTASKS") ? number_in("SLURM_NTASKS") : step.node_count;
    if (!request.tasks && !per_node && number_in("SLURM_NTASKS") && step.tasks > number_in("SLURM_NTASKS"))
        step.tasks = number_in("SLURM_NTASKS");
    if (per_node && !min && !named && (step.tasks - 1) / per_node + 1 < step.node_count)
        step.node_count = (step.tasks - 1) / per_node + 1;
    if (step.tasks < step.node_count)
        step.node_count = step.tasks;
    const uint32_t most = tasks_on_node(step.tasks, step.node_count, 0), node_cpus = number_in("SLURM_CPUS_ON_NODE");
    const bool is_limited = node_cpus && !request.overcommits && !getenv("SLURM_OVERCOMMIT");
    if ((per_node && most > per_node) || (is_limited && (uint64_t)most * cpus > node_cpus))
        refuse_step("More processors requested than permitted");
    if (step.node_count < usable)
        order_nodes(&named, true);
}

static void choose_mpi(void)
{
    const char *kind = options.mpi ? options.mpi : getenv("SLURM_MPI_TYPE");
    if (kind && strcmp(kind, "list") == 0) {
        puts("MPI plugin types are...\n\tnone\n\tpmi2");
        exit(0);
    }
    if (kind && !list_has("none,pmi2,pmi", kind))
        slurm_die("--mpi=%s is not supported: srun serves PMI-1, for MPICH. Start Open MPI's programs with mpirun",
                  kind);
    step.serves_pmi = !kind || strcmp(kind, "none") != 0;
    step.is_cyclic = options.distribution && strncmp(options.distribution, "cyclic", strlen("cyclic")) == 0;
}

/* The position of a task's node in the step, and that of the task on its node. */
static uint32_t place_of(uint32_t rank, uint32_t *local_out)
{
    uint32_t position = 0;
    if (step.is_cyclic) {
        *local_out = rank / step.node_count;
        return rank % step.node_count;
    }
    for (; rank >= tasks_on_node(step.tasks, step.node_count, position); position++)
        rank -= tasks_on_node(step.tasks, step.node_count, position);
    *local_out = rank;
    return position;
}

/* ---- variables and files ---- */

static void set_step_variables(void)
{
    const char *counts = slurm_task_counts(step.tasks, step.node_count);
    set_variable("SLURM_STEP_ID", "%u", step.id);
    set_variable("SLURM_STEPID", "%u", step.id);
    set_variable("SLURM_STEP_TASKS_PER_NODE", "%s", counts);
    set_variable("SLURM_TASKS_PER_NODE", "%s", counts);
    set_variable("SLURM_STEP_NODELIST", "%s", slurm_node_list(step.nodes, step.node_count));
    set_variable("SLURM_STEP_NUM_NODES", "%u", step.node_count);
    set_variable("SLURM_NNODES", "%u", step.node_count);
    set_variable("SLURM_STEP_NUM_TASKS", "%u", step.tasks);
    set_variable("SLURM_NTASKS", "%u", step.tasks);
    set_variable("SLURM_NPROCS", "%u", step.tasks);
    if (request.cpus_per_task)
        set_variable("SLURM_CPUS_PER_TASK", "%s", request.cpus_per_task);
    unsetenv("SLURM_TASK_PID");
    if (step.tasks == 1 || !step.serves_pmi)
        return;
    set_variable("SHOAL_COUNT", "%u", step.tasks);
    set_variable("SHOAL_MPI_WORLD", "step-%llx-%llx", (unsigned long long)os_startup()->process_id,
                 (unsigned long long)os_clock(CLOCK_ID_REALTIME_NS));
}

/* Returns the task's node. */
static uint32_t set_task_variables(uint32_t rank)
{
    uint32_t local;
    const uint32_t position = place_of(rank, &local), node = step.nodes[position];
    FILE *out = collect_begin();
    for (uint32_t i = 0; i < tasks_on_node(step.tasks, step.node_count, position); i++)
        fprintf(out, "%s%u", i ? "," : "", step.is_cyclic ? position + i * step.node_count : rank - local + i);
    set_variable("SLURM_GTIDS", "%s", collect_end(out));
    set_variable("SLURM_PROCID", "%u", rank);
    set_variable("SLURM_LOCALID", "%u", local);
    set_variable("SLURM_NODEID", "%u", position);
    set_variable("SLURMD_NODENAME", "%s", control_node_name_text(control(), node));
    set_variable("SHOAL_NODE", "%u", node);
    if (getenv("SHOAL_MPI_WORLD"))
        set_variable("SHOAL_RANK", "%u", rank);
    return node;
}

static bool differs_by_task(const char *pattern)
{
    return pattern && pattern_uses(pattern, "tnN");
}

static const char *path_for(const char *pattern, uint32_t rank)
{
    char path[STORE_PATH_MAX];
    uint32_t local;
    const uint32_t position = place_of(rank, &local);
    const struct pattern_values values = {
        .id = number_in("SLURM_JOB_ID"),
        .job = number_in(getenv("SLURM_ARRAY_JOB_ID") ? "SLURM_ARRAY_JOB_ID" : "SLURM_JOB_ID"),
        .index = number_in("SLURM_ARRAY_TASK_ID"),
        .rank = rank,
        .node_position = position,
        .name = getenv("SLURM_JOB_NAME") ? getenv("SLURM_JOB_NAME") : "",
        .owner = slurm_user_name(slurm_own_user()),
        .node = control_node_name_text(control(), step.nodes[position]),
        .step = brief_text("%u", step.id)};
    if (!pattern_expand(strcasecmp(pattern, "none") == 0 ? "/dev/null" : pattern, &values, path, sizeof path))
        slurm_die("%s: %s", pattern, strerror(ENAMETOOLONG));
    return brief_text("%s", path);
}

static int open_file(const char *path, int flags)
{
    const int fd = open(path, flags | O_CLOEXEC, 0666);
    if (fd < 0)
        slurm_die("Could not open %s: %s", path, strerror(errno));
    return fd;
}

/* All files are emptied before any task appends. One that all tasks share becomes srun's own stream. */
static void open_files(void)
{
    const char *patterns[] = {request.input, request.output, request.error ? request.error : request.output};
    const int writing = O_WRONLY | O_CREAT | O_APPEND | (request_appends() ? 0 : O_TRUNC);
    for (int target = STDIN_FILENO; target <= STDERR_FILENO; target++) {
        const char *pattern = patterns[target];
        if (!pattern || strcasecmp(pattern, "all") == 0 || (target == STDIN_FILENO && strcmp(pattern, "0") == 0))
            continue;
        for (uint32_t rank = 0; rank < (differs_by_task(pattern) ? step.tasks : 1); rank++) {
            const int fd = open_file(path_for(pattern, rank), target == STDIN_FILENO ? O_RDONLY : writing);
            if (!differs_by_task(pattern) && dup2(fd, target) != target)
                slurm_die("%s: %s", pattern, strerror(errno));
            close(fd);
        }
        os_startup_set(STARTUP_STDIN + (uint32_t)target, shoal_fd_handle(target)); /* which tasks inherit */
    }
}

static char **add_file(char **at, char *option, const char *pattern, uint32_t rank)
{
    char quoted[2 * STORE_PATH_MAX];
    if (!differs_by_task(pattern))
        return at;
    (void)pattern_quote(path_for(pattern, rank), quoted, sizeof quoted);
    *at++ = option;
    *at++ = (char *)brief_text("%s", quoted);
    return at;
}

/* The caller frees the vector. */
static char **task_words(uint32_t rank, char **program)
{
    size_t count = 0;
    while (program[count])
        count++;
    char **words = resize(NULL, (count + 1 + WRAPPER_WORDS) * sizeof *words), **at = words;
    if (step.tasks > 1 && step.serves_pmi) {
        *at++ = shoal_root() ? MOUNT_OUTSIDE MPI_PROGRAM : MPI_PROGRAM;
        *at++ = "--on-demand";
    }
    *at++ = shoal_root() ? MOUNT_OUTSIDE TASK_START_PROGRAM : TASK_START_PROGRAM;
    *at++ = "--step";
    *at++ = "--append";
    at = add_file(at, "--input", request.input, rank);
    at = add_file(at, "--output", request.output, rank);
    at = add_file(at, "--error", request.error, rank);
    *at++ = "--";
    memcpy(at, program, (count + 1) * sizeof *at);
    return words;
}

/* ---- running ---- */

/* Tasks on this node share the caller's writable layer. */
static void choose_root(uint32_t node, char **words)
{
    static image_hash hash;
    free(start_options.command);
    start_options.command = NULL;
    if (node != slurm_own_node() && (hash[0] || image_current(hash)) &&
        !(start_options.command = image_command(hash, IMAGE_INHERITED, NULL, words)))
        slurm_die("out of memory");
}

/* False: some task could not be reached. */
static bool signal_tasks(int number)
{
    bool is_sent = true;
    for (uint32_t rank = 0; rank < step.started; rank++) {
        const uint64_t deadline = os_deadline_ms(SIGNAL_MS);
        const err_t err = number == SIGKILL ? control_kill(step.controls[rank], deadline, SIGKILL)
                                            : control_signal(step.controls[rank], deadline, (uint32_t)number);
        is_sent &= !err || err == E_BAD_HANDLE;
    }
    return is_sent;
}

/* A signal for the whole job has no sender, and reaches the tasks by itself. A second Ctrl-C ends them. */
static void forward(int number, siginfo_t *info, void *context)
{
    static bool was_interrupted;
    const bool is_for_job = !info->si_pid && number != SIGINT && number != SIGHUP && number != SIGQUIT;
    if ((number == SIGINT && was_interrupted) || (!is_for_job && !signal_tasks(number)))
        _exit(128 + number);
    was_interrupted |= number == SIGINT;
}

static void forward_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        sigaction(numbers[i], &(struct sigaction){.sa_sigaction = forward, .sa_flags = SA_SIGINFO | SA_RESTART}, NULL);
}

static int tell_task_end(uint32_t rank, uint32_t node, err_t err, const struct spawn_end *end)
{
    const char *name = control_node_name_text(control(), node);
    const int status = err ? 1 : (int)os_spawn_status(end);
    if (err)
        slurm_error("Node failure on %s", name);
    else if (end->cause == EXIT_MEMORY)
        slurm_error("%s: task %u: Out Of Memory", name, rank);
    else if (end->cause != EXIT_EXITED)
        slurm_error("%s: task %u: %s", name, rank, strsignal(status - 128));
    else if (status)
        slurm_error("%s: task %u: Exited with exit code %d", name, rank, status);
    return status;
}

static int run_one(char **program)
{
    const uint32_t node = set_task_variables(0);
    char **words = task_words(0, program);
    struct spawned process;
    struct spawn_end end = {0};
    handle_t service;
    if (!allocation_current()) {
        control_close(control());
        exec_command(words);
        slurm_die("%s: %s", words[0], strerror(errno));
    }
    choose_root(node, words);
    allocation_enter(node);
    err_t err = node_processes(node, &service);
    if (err || (err = start_program(service, words, HANDLE_NONE, &process)))
        return tell_start(node_text(node), program[0], err);
    if (node == slurm_own_node()) { /* otherwise start_program() has arranged it */
        step.controls[step.started++] = process.control;
        forward_signals();
        signal(SIGINT, SIG_IGN); /* the terminal sends these to the task too */
        signal(SIGQUIT, SIG_IGN);
    }
    err = os_spawn_wait(&process, DEADLINE_NEVER, &end);
    return tell_task_end(0, node, err, &end);
}

static int run_several(char **program)
{
    const int width = snprintf(NULL, 0, "%u", step.tasks - 1);
    int highest = 0;
    for (uint32_t rank = 0; rank < step.tasks; rank++) {
        const uint32_t node = set_task_variables(rank);
        char **words = task_words(rank, program);
        choose_root(node, words);
        const err_t err = group_start(node, options.labels ? brief_text("%*u", width, rank) : "", words);
        free(words);
        if (err)
            return tell_start(node_text(node), program[0], err);
        step.controls[step.started++] = group_newest();
    }
    forward_signals();
    for (bool is_killed = false; group_running();) {
        struct group_end ended;
        const bool has_output = group_await(&ended);
        const int status = is_killed ? 0 : tell_task_end(ended.position, ended.node, ended.err, &ended.end);
        highest = status > highest ? status : highest;
        if (!has_output)
            return 1;
        if (!is_killed && (ended.err || (status && options.kills_on_failure))) {
            is_killed = true;
            (void)signal_tasks(SIGKILL);
        } else if (step.serves_pmi && step.tasks > 1 && group_running() == step.tasks - 1) {
            (void)signal_tasks(SIGURG);
        }
    }
    return highest;
}

/* ---- the job ---- */

static void join_job(const char *word)
{
    uint32_t nodes[NODES_MAX];
    struct slurm_selection job;
    if (!slurm_select(word, &job) || job.summary.row.state != JOB_RUNNING)
        slurm_die("Unable to confirm allocation for job %s: the job is not running", word);
    struct control_spec stored;
    slurm_check(control_job_spec(control(), job.job, &stored));
    if (job.summary.row.count > 1 && !stored.spec.allocation)
        slurm_die("--jobid is not supported for arrays");
    set_variable(ALLOCATION_VARIABLE, "%llu", (unsigned long long)job.job);
    slurm_set_allocation_variables(job.job, nodes, nodes_of_job(nodes));
}

static bool is_in_job(void)
{
    return getenv("SLURM_JOB_ID") && (getenv("SHOAL_JOB") || getenv(ALLOCATION_VARIABLE));
}

int srun_run(int argc, char **argv)
{
    char **program = slurm_parse(argv + 1, srun_options, CLI_OPTIONS_FIRST, STATUS_BAD_OPTION);
    choose_mpi();
    request_refuse_gres();
    if (!program[0])
        slurm_die("No command given to execute.");
    if (options.job && !(is_in_job() && strcmp(options.job, getenv("SLURM_JOB_ID")) == 0))
        join_job(options.job);
    const bool has_job = is_in_job();
    if (!has_job)
        request_allocate(program[0], strrchr(program[0], '/') ? strrchr(program[0], '/') + 1 : program[0]);
    else if (request.time)
        slurm_warn("warning: --time has no effect on a step; the job's limit applies");
    step.id = has_job ? take_step_id() : 0;
    if (!has_job) /* it uses all of its allocation */
        request.nodes = request.node_list = NULL;
    choose_shape();
    step.controls = resize(NULL, step.tasks * sizeof *step.controls);
    slurm_flush_warnings();
    request_export();
    if (request.chdir && (chdir(request.chdir) != 0 || unsetenv("PWD") != 0))
        slurm_die("couldn't chdir to `%s': %s", request.chdir, strerror(errno));
    set_step_variables();
    open_files();
    start_options.contained = true;
    return step.tasks == 1 && !options.labels ? run_one(program) : run_several(program);
}
