/* Starts a step's tasks, signals them and waits for them. They are foreground programs that have joined the job's
 * tasks.
 *
 * A task is `[mpi-rank --on-demand] task-start --step ... PROGRAM`. A single task in the script's own job is a child of
 * srun, so it has all of the script's descriptors and can be saved with it. */
#include "srun.h"

#include <abi/monitor.h>
#include <abi/mounts.h>
#include <base/assert.h>
#include <cli/exec.h>
#include <errno.h>
#include <idl/control.h>
#include <idl/process.h>
#include <images/start.h>
#include <os/sync.h>
#include <shoal/mounts.h>
#include <shoal/spawn.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "slurm/submit/submit.h"

#define SIGNAL_MS     3000u
#define STARTERS_MAX  64u /* threads */
#define WRAPPER_WORDS (6u + FILE_WORDS_MAX)

static handle_t *controls; /* by rank */
static _Atomic uint32_t started;
static pid_t child_target;  /* for kill(); 0: the tasks are no children */
static uint32_t first_node; /* of the job */

/* ---- a task's variables and command ---- */

static void set_step_variables(void)
{
    FILE *out = collect_begin();
    slurm_counts_write(out, step.node_tasks, step.node_count);
    const char *counts = collect_end(out);
    set_variable("SLURM_STEP_ID", "%u", step.id);
    set_variable("SLURM_STEPID", "%u", step.id);
    set_variable("SLURM_STEP_TASKS_PER_NODE", "%s", counts);
    set_variable("SLURM_STEP_NODELIST", "%s", slurm_node_list(step.nodes, step.node_count));
    set_variable("SLURM_STEP_NUM_NODES", "%u", step.node_count);
    set_variable("SLURM_STEP_NUM_TASKS", "%u", step.tasks);
    set_variable("SLURM_SRUN_COMM_HOST", "%s", slurm_own_node_name());
    if (!srun.preserves_variables) {
        set_variable("SLURM_TASKS_PER_NODE", "%s", counts);
        set_variable("SLURM_NNODES", "%u", step.node_count);
        set_variable("SLURM_NTASKS", "%u", step.tasks);
        set_variable("SLURM_NPROCS", "%u", step.tasks);
    }
    if (request.cpus_per_task)
        set_variable("SLURM_CPUS_PER_TASK", "%s", request.cpus_per_task);
    if (step.tasks == 1 && !exec_prepare_single_task())
        slurm_die("LD_PRELOAD: %s", strerror(errno));
    if (step.tasks == 1 || !step.serves_pmi)
        return;
    set_variable("SHOAL_COUNT", "%u", step.tasks);
    set_variable("SHOAL_MPI_WORLD", "step-%llx-%llx", (unsigned long long)os_startup()->process_id,
                 (unsigned long long)os_clock(CLOCK_ID_REALTIME_NS));
}

static const char *ranks_on(uint32_t position)
{
    static const char **lists;
    if (!lists)
        lists = memset(resize(NULL, step.node_count * sizeof *lists), 0, step.node_count * sizeof *lists);
    if (lists[position])
        return lists[position];
    FILE *out = collect_begin();
    for (uint32_t rank = 0; rank < step.tasks; rank++)
        if (step.places[rank].position == position)
            fprintf(out, "%s%u", step.places[rank].local ? "," : "", rank);
    return lists[position] = text_of("%s", collect_end(out));
}

/* A scratch directory is only in its own node's name space. */
static void choose_scratch(uint32_t node)
{
    const struct control_allocation *allocation = allocation_current();
    const char *scratch =
        allocation ? slurm_scratch_of(control_allocation_rank(allocation, node), false) : getenv("SHOAL_SCRATCH");
    err_t err = E_OK;
    if (allocation)
        err = slurm_names_of(node, &start_options.names);
    if (err)
        slurm_die("cannot reach the scratch directory on %s: %s", node_text(node), os_error_text(err));
    if (scratch)
        slurm_use_scratch(scratch);
}

/* Returns the task's node. */
static uint32_t set_task_variables(uint32_t rank)
{
    ASSERT(rank < step.tasks && step.places[rank].position < step.node_count);
    const uint32_t position = step.places[rank].position, node = step.nodes[position];
    set_variable("SLURM_GTIDS", "%s", ranks_on(position));
    set_variable("SLURM_PROCID", "%u", rank);
    set_variable("SLURM_LOCALID", "%u", step.places[rank].local);
    set_variable("SLURM_NODEID", "%u", position);
    set_variable("SLURMD_NODENAME", "%s", control_node_name_text(control(), node));
    set_variable("SLURM_TOPOLOGY_ADDR", "%s", getenv("SLURMD_NODENAME"));
    set_variable("SHOAL_NODE", "%u", node);
    if (getenv("SHOAL_MPI_WORLD"))
        set_variable("SHOAL_RANK", "%u", rank);
    if (step.has_scratch)
        choose_scratch(node);
    return node;
}

/* The caller frees the vector. */
static char **task_words(uint32_t rank, char **program)
{
    size_t count = 0;
    if (srun.has_programs)
        program = programs_words(rank, program + 1);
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
    at = files_add_options(at, rank);
    *at++ = "--";
    ASSERT(at <= words + WRAPPER_WORDS);
    memcpy(at, program, (count + 1) * sizeof *at);
    return words;
}

/* Tasks on this node share the caller's writable layer, unless the job has another. The others find their node's with
 * `image run`. */
static void choose_root(uint32_t node, char **words)
{
    static image_hash hash;
    free(start_options.command);
    start_options.command = NULL;
    if ((node != slurm_own_node() || step.joins_layer) && (hash[0] || image_current(hash))) {
        start_options.command = image_command(hash, IMAGE_INHERITED, NULL, words);
        if (!start_options.command)
            slurm_die("out of memory");
    }
}

/* ---- signals ---- */

/* A task that stops in another way than by control.signal stops srun too. */
static err_t signal_task(handle_t task, int number)
{
    const uint64_t deadline = os_deadline_ms(SIGNAL_MS);
    if (number == SIGKILL)
        return control_kill(task, deadline, SIGKILL);
    if (number == SIGSTOP || number == SIGTSTP || number == SIGCONT || number == SIGURG)
        return control_signal(task, deadline, (uint32_t)number);
    return control_signal_tree(task, deadline, (uint32_t)number, true, true);
}

/* A node that has not answered is not asked for its other tasks. */
bool tasks_signal(int number, enum step_signal_scope scope)
{
    struct node_set silent = {0};
    ASSERT(started <= step.tasks && !(child_target && started));
    if (child_target)
        (void)kill(child_target, number);
    for (uint32_t rank = 0; rank < started; rank++) {
        const uint32_t node = step.nodes[step.places[rank].position];
        if (node_set_has(&silent, node) || (scope == STEP_TASKS_OF_FIRST_NODE && node != first_node))
            continue;
        const err_t err = signal_task(controls[rank], number);
        if (err && err != E_BAD_HANDLE)
            node_set_add(&silent, node);
    }
    return node_set_is_empty(&silent);
}

/* A signal for the whole job has no sender, and reaches the tasks by itself. */
static void forward(int number, siginfo_t *info, void *context)
{
    const bool is_for_job = !info->si_pid && number != SIGINT && number != SIGHUP && number != SIGQUIT;
    if (!is_for_job && !tasks_signal(number, STEP_ALL_TASKS))
        _exit(128 + number);
}

static void forward_unless_typed(int number, siginfo_t *info, void *context)
{
    if (info->si_pid)
        forward(number, info, context);
}

static void forward_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        sigaction(numbers[i], &(struct sigaction){.sa_sigaction = forward, .sa_flags = SA_SIGINFO | SA_RESTART}, NULL);
}

static void forward_to_child(int number, siginfo_t *info, void *context)
{
    const int error = errno;
    if (info->si_pid && info->si_pid != getpid())
        (void)kill(child_target, number);
    errno = error;
}

static void forward_all_to_child(void)
{
    for (int number = 1; number < NSIG; number++)
        if (number != SIGCHLD && number != SIGSEGV && number != SIGBUS && number != SIGILL && number != SIGFPE)
            sigaction(number,
                      &(struct sigaction){.sa_sigaction = forward_to_child, .sa_flags = SA_SIGINFO | SA_RESTART}, NULL);
}

/* ---- starting several: threads take one node at a time, so that the nodes work in parallel ---- */

static struct {
    struct os_mutex lock; /* for this process's variables and start_options, which differ by task */
    char **program;
    _Atomic uint32_t next_position;
    _Atomic int status; /* of the first failure, after which no thread starts another task */
} starting;

static err_t start_task(uint32_t rank, handle_t service)
{
    const int width = snprintf(NULL, 0, "%u", step.tasks - 1);
    os_mutex_lock(&starting.lock);
    struct group_launch l = {.position = rank, .node = set_task_variables(rank), .service = service};
    const handle_t input = start_options.input = input_of_task(rank);
    char **words = task_words(rank, starting.program);
    choose_root(l.node, words);
    group_prepare(&l, srun.labels ? brief_text("%*u", width, rank) : "", words);
    os_mutex_unlock(&starting.lock);
    free(words);
    const err_t err = group_launch(&l, &controls[rank]);
    os_handle_close(input);
    return err;
}

static void start_on_node(uint32_t position)
{
    handle_t service = HANDLE_NONE;
    ASSERT(position < step.node_count);
    err_t err = node_processes(step.nodes[position], &service);
    for (uint32_t rank = 0; rank < step.tasks && !err && !starting.status; rank++)
        if (step.places[rank].position == position)
            err = start_task(rank, service);
    os_handle_close(service);
    os_mutex_lock(&starting.lock);
    if (err && !starting.status)
        starting.status = tell_start(node_text(step.nodes[position]), starting.program[0], err);
    os_mutex_unlock(&starting.lock);
}

static void *start_on_nodes(void *unused)
{
    while (!starting.status) {
        const uint32_t position = starting.next_position++;
        if (position >= step.node_count)
            break;
        start_on_node(position);
    }
    return NULL;
}

/* Returns srun's exit status, or 0 if all have started. */
static int start_several(char **program)
{
    pthread_t threads[STARTERS_MAX];
    uint32_t count = 0; /* beside this one */
    starting.program = program;
    while (count + 1 < step.node_count && count + 1 < STARTERS_MAX)
        threads[count++] = srun_start_thread(start_on_nodes);
    start_on_nodes(NULL);
    for (uint32_t i = 0; i < count; i++)
        pthread_join(threads[i], NULL);
    return starting.status;
}

/* ---- running ---- */

static int tell_task_end(const struct group_end *task)
{
    const char *name = control_node_name_text(control(), task->node);
    const struct spawn_end *end = &task->end;
    const uint32_t rank = task->position;
    const int status = task->err ? 1 : (int)os_spawn_status(end);
    if (task->err)
        slurm_error("Node failure on %s", name);
    else if (end->cause == EXIT_MEMORY)
        slurm_error("%s: task %u: Out Of Memory", name, rank);
    else if (end->cause != EXIT_EXITED)
        slurm_error("%s: task %u: %s", name, rank, strsignal(status - 128));
    else if (status)
        slurm_error("%s: task %u: Exited with exit code %d", name, rank, status);
    return status;
}

static _Noreturn void become_task(char **words, bool leads_group, const sigset_t *mask)
{
    entry_close();
    if (leads_group)
        (void)setpgid(0, 0);
    (void)process_option(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, OPTION_ORPHAN_GROUP, true, 1, NULL);
    (void)process_option(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, OPTION_ORPHAN_SIGNAL, true, SIGKILL, NULL);
    sigprocmask(SIG_SETMASK, mask, NULL);
    exec_command(words);
    slurm_error("%s: %s", words[0], strerror(errno));
    _exit(1);
}

static void await_child(pid_t child, struct group_end *ended)
{
    struct rusage used;
    int status;
    while (wait4(child, &status, 0, &used) < 0)
        if (errno != EINTR)
            slurm_die("cannot wait for the task: %s", strerror(errno));
    ended->end = (struct spawn_end){.cause = EXIT_EXITED, .code = (uint32_t)WEXITSTATUS(status)};
    if (WIFSIGNALED(status))
        ended->end = (struct spawn_end){.cause = WEXITCAUSE(status) == EXIT_MEMORY ? EXIT_MEMORY : EXIT_KILLED,
                                        .code = (uint32_t)WTERMSIG(status)};
    ended->peak_bytes = (uint64_t)used.ru_maxrss << 10;
    ended->cpu_ns = (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000000000 +
                    (uint64_t)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) * 1000;
}

/* In a process group of its own, it could not read a terminal. */
static int run_child(char **program)
{
    struct group_end ended = {.node = set_task_variables(0)};
    char **words = task_words(0, program);
    const bool leads_group = !isatty(STDIN_FILENO);
    sigset_t mask;
    control_close(control());
    signal(SIGCHLD, SIG_DFL);
    sigfillset(&mask);
    sigprocmask(SIG_SETMASK, &mask, &mask);
    const pid_t child = fork();
    if (child < 0)
        slurm_die("cannot start %s: %s", program[0], exec_fork_failure(errno));
    if (child == 0)
        become_task(words, leads_group, &mask);
    free(words);
    if (leads_group)
        (void)setpgid(child, child);
    child_target = leads_group ? -child : child;
    forward_all_to_child();
    sigemptyset(&mask);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    entry_watch();
    await_child(child, &ended);
    entry_note_end(&ended);
    return tell_task_end(&ended);
}

static int run_one(char **program)
{
    const uint32_t node = set_task_variables(0);
    char **words = task_words(0, program);
    struct spawned process;
    struct group_end ended = {.node = node};
    handle_t service;
    choose_root(node, words);
    allocation_enter(node);
    err_t err = node_processes(node, &service);
    if (!err)
        err = start_program(service, words, HANDLE_NONE, &process);
    if (err)
        return tell_start(node_text(node), program[0], err);
    controls[started++] = process.control;
    if (node == slurm_own_node()) { /* otherwise start_program() has arranged it */
        forward_signals();
        const struct sigaction action = {.sa_sigaction = forward_unless_typed, .sa_flags = SA_SIGINFO | SA_RESTART};
        sigaction(SIGINT, &action, NULL); /* the terminal sends these to the task too */
        sigaction(SIGQUIT, &action, NULL);
    }
    entry_watch();
    group_measure(&process, &ended);
    entry_note_end(&ended);
    return tell_task_end(&ended);
}

static int run_several(char **program)
{
    int highest = start_several(program);
    if (highest)
        return highest;
    started = step.tasks;
    input_begin();
    ASSERT(group_running() == step.tasks);
    forward_signals();
    entry_watch();
    for (bool is_killed = false, has_told = false; group_running();) {
        struct group_end ended;
        const bool has_output = group_await(&ended, true);
        entry_note_end(&ended);
        const int status = is_killed ? 0 : tell_task_end(&ended);
        if (status > highest)
            highest = status;
        if (!has_output)
            return 1;
        if (!is_killed && (ended.err || (status && srun.kills_on_failure))) {
            is_killed = true;
            (void)tasks_signal(SIGKILL, STEP_ALL_TASKS);
        } else if (step.serves_pmi && !has_told && !group_has_closed()) { /* ended ranks need no message */
            has_told = true;
            (void)tasks_signal(SIGURG, STEP_ALL_TASKS);
        }
    }
    return highest;
}

int tasks_run(char **program)
{
    first_node = allocation_current() ? allocation_current()->ranks[0].node : step.nodes[0];
    controls = resize(NULL, step.tasks * sizeof *controls);
    start_options.contained = true;
    set_step_variables();
    if (step.tasks > 1 || srun.labels)
        return run_several(program);
    if (allocation_current())
        return run_one(program);
    return run_child(program);
}
