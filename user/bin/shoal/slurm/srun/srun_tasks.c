/* Starts a step's tasks, signals them and waits for them. They are foreground programs that have joined the job's
 * tasks.
 *
 * A task is `task-start --step ... PROGRAM`. Agents start those of a step with several tasks or with labels. A single
 * task in the script's own job is a child of srun, so it has all of the script's descriptors and can be saved with it.
 * In a job whose members are saved together, an agent also starts a single task in another member.
 */
#include "srun.h"

#include <abi/monitor.h>
#include <abi/mounts.h>
#include <base/assert.h>
#include <cli/exec.h>
#include <errno.h>
#include <idl/process.h>
#include <images/start.h>
#include <shoal/mounts.h>
#include <shoal/spawn.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "slurm/submit/submit.h"

static bool (*signal_started)(int number, uint32_t position); /* which may be AGENT_ALL */
static handle_t single_task;
static pid_t child_target;  /* for kill() */
static uint32_t first_node; /* of the job */

/* ---- variables and the root ---- */

static void set_step_variables(void)
{
    FILE *out = collect_begin();
    slurm_counts_write(out, step.node_tasks, step.node_count);
    const char *counts = collect_end(out);
    set_variable("SLURM_STEP_ID", "%u", step.details.id);
    set_variable("SLURM_STEPID", "%u", step.details.id);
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
    if (step.details.world)
        set_variable("SHOAL_COUNT", "%u", step.tasks);
}

/* For the only task. The caller frees the vector. */
static char **prepare_single(char **program)
{
    const struct task_place place = {.node = step.nodes[0]};
    const struct agent_site site = steps_site(place.node, step.details.is_saved);
    const agent_ranks ranks = {(uint32_t[]){0}, 1, 1};
    char *head[] = {shoal_root() ? MOUNT_OUTSIDE TASK_START_PROGRAM : TASK_START_PROGRAM, NULL};
    files_empty(0, place.node, &ranks);
    task_set_node_variables(0, &site, &ranks);
    task_set_variables(&place);
    return task_words(&place, head, program);
}

/* Tasks on this node share the caller's writable layer, unless the job has another. The others find their node's with
 * `image run`. */
static void choose_root(uint32_t node, char **words)
{
    static image_hash hash;
    free(start_options.command);
    start_options.command = NULL;
    if ((node != slurm_own_node() || step.details.joins_layer) && (hash[0] || image_current(hash))) {
        start_options.command = image_command(hash, IMAGE_INHERITED, NULL, words);
        if (!start_options.command)
            slurm_die("out of memory");
    }
}

/* ---- signals ---- */

static bool signal_child(int number, uint32_t position)
{
    (void)kill(child_target, number);
    return true;
}

static bool signal_single(int number, uint32_t position)
{
    const err_t err = task_signal(single_task, number);
    return !err || err == E_BAD_HANDLE;
}

/* An agent that cannot be reached ends the step by itself. */
static bool signal_agents(int number, uint32_t position)
{
    if (position == AGENT_ALL)
        root_signal(number);
    else
        root_signal_position(number, position);
    return true;
}

bool tasks_signal(int number, enum step_signal_scope scope)
{
    if (scope != STEP_TASKS_OF_FIRST_NODE)
        return signal_started(number, AGENT_ALL);
    for (uint32_t position = 0; position < step.node_count; position++)
        if (step.nodes[position] == first_node)
            return signal_started(number, position);
    return true;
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

/* ---- running ---- */

/* Prints why a task has failed, and returns its status. */
static int tell_task_end(const struct group_end *task)
{
    const char *name = slurm_node_name(task->node);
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
    struct group_end ended = {.node = step.nodes[0]};
    char **words = prepare_single(program);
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
    signal_started = signal_child;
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
    const uint32_t node = step.nodes[0];
    char **words = prepare_single(program);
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
    single_task = process.control;
    signal_started = signal_single;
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

static int tell_lost_agent(const struct group_end *agent)
{
    const char *name = slurm_node_name(agent->node);
    const int status = agent->err ? 1 : (int)os_spawn_status(&agent->end);
    if (agent->err)
        slurm_error("Node failure on %s", name);
    else if (agent->end.cause == EXIT_MEMORY)
        slurm_error("%s: step-agent: Out Of Memory", name);
    else if (agent->end.cause != EXIT_EXITED)
        slurm_error("%s: step-agent: %s", name, strsignal(status - 128));
    else
        slurm_error("%s: step-agent: Exited with exit code %d", name, status);
    return status ? status : 1;
}

/* Returns the status that an event gives the step. */
static int tell_event(const struct agent_event *event, const char *program)
{
    const struct group_end ended = root_end_of(event);
    if (event->kind == AGENT_LOST)
        return tell_lost_agent(&ended);
    if (event->kind != AGENT_NOT_STARTED)
        return tell_task_end(&ended);
    if (step.details.is_saved)
        return tell_start(slurm_node_name(ended.node), program, ended.err);
    allocation_enter(ended.node);
    return tell_start(node_text(ended.node), program, ended.err);
}

/* After a fault the root has killed the other tasks, so their ends say nothing. */
static int run_with_agents(char **program)
{
    static image_hash hash;
    struct agent_event event;
    uint32_t succeeded = 0;
    int highest = 0;
    step.has_agents = true;
    step.details.image = image_current(hash) ? hash : NULL;
    if (step.details.is_saved)
        control_close(control()); /* a connection would keep the task from being saved */
    root_start(&step.layout, step.nodes, step.details, program);
    signal_started = signal_agents;
    forward_signals();
    entry_watch();
    for (bool is_killed = false; root_next(&event);) {
        if (event.kind == AGENT_DONE) /* SIGKILL can come before a task has started */
            return highest || succeeded == step.tasks ? highest : 128 + SIGKILL;
        if (event.kind == AGENT_NOTICE) {
            node_set_add(&step.nodes_with_causes, event.end.node);
            continue;
        }
        if (event.kind == AGENT_SUCCEEDED)
            succeeded += event.number;
        const struct group_end ended = root_end_of(&event);
        const bool is_fault = event.kind == AGENT_LOST || event.kind == AGENT_NOT_STARTED || ended.err;
        if (event.kind != AGENT_NOT_STARTED)
            entry_note_end(&ended);
        const int status = is_killed ? 0 : tell_event(&event, program[0]);
        if (status > highest)
            highest = status;
        if (!is_killed && (is_fault || (status && srun.kills_on_failure))) {
            is_killed = true;
            root_signal(SIGKILL);
        }
    }
    return 1;
}

bool tasks_leave_member(void)
{
    return slurm_members.count && (step.node_count > 1 || step.nodes[0] != slurm_own_node());
}

int tasks_run(char **program)
{
    uint32_t nodes[CLUSTER_NODES_MAX];
    (void)layout_job_nodes(nodes);
    first_node = srun_allocation() || slurm_members.count ? nodes[0] : step.nodes[0];
    start_options.contained = true;
    set_step_variables();
    if (tasks_leave_member() || step.tasks > 1 || srun.labels)
        return run_with_agents(program);
    if (srun_allocation())
        return run_one(program);
    return run_child(program);
}
