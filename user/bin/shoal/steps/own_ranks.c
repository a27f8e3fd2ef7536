/* The ranks of srun and of a foreground `run --mpi`. Their agent starts them, and passes on their output and signals.
 *
 * Each rank is a contained process tree within the agent's, so it has its own usage and leaves no process behind. */
#include "input.h"
#include "node.h"

#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <images/start.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <signal.h>
#include <unistd.h>

#include "../slurm/srun/srun.h"

#define LINE_BYTES 600u
#define SIGNALS    32
#define RUN_WORDS  3u /* task-start, "--" and the final NULL */

static struct {
    handle_t *controls;            /* by index; HANDLE_NONE until the rank has started */
    uint32_t started;              /* this and the next: for the main thread */
    uint32_t missed_from[SIGNALS]; /* by signal: one more than the first index that has missed it, or 0 */
    _Atomic uint32_t idle_reapers;
    handle_t stops, no_input;
} ranks;

/* ---- ending ---- */

static void stop(uint32_t index, uint32_t status, const char *why)
{
    char line[LINE_BYTES];
    snprintf(line, sizeof line, "%s: %s\n", command_name(), why);
    agent_report_output(member.agent, world.numbers.at[index], STDERR_FILENO, line, strlen(line));
    (void)task_signal(ranks.controls[index], SIGKILL);
}

static bool conclude(uint32_t index, bool has_succeeded)
{
    return member.details.world != NULL;
}

/* A rank can close its streams long before it ends. So another thread is always ready for the next one. */
static void *reap_thread(void *unused)
{
    for (;; ranks.idle_reapers++) {
        struct group_end ended;
        void *closed = group_next_closed();
        if (--ranks.idle_reapers == 0) {
            ranks.idle_reapers++;
            steps_start_thread(reap_thread, NULL);
        }
        if (!group_await(closed, &ended, true))
            _exit(1); /* the group has said which file has failed */
        const struct agent_end end = member_end_of(&ended);
        member_lock();
        ranks_note_end(agent_world_index_of(&world, end.rank), &end);
        member_unlock();
    }
    return NULL;
}

/* ---- signals ---- */

static void note_missed(int number, uint32_t first)
{
    if (number < SIGNALS && !ranks.missed_from[number])
        ranks.missed_from[number] = first + 1;
}

static void signal_from(uint32_t first, int number)
{
    for (uint32_t index = first; index < ranks.started; index++)
        (void)task_signal(ranks.controls[index], number);
}

static void signal_all(int number)
{
    signal_from(0, number);
    note_missed(number, ranks.started);
    if (number == SIGCONT)
        ranks.missed_from[SIGSTOP] = ranks.missed_from[SIGTSTP] = ranks.missed_from[SIGTTIN] =
            ranks.missed_from[SIGTTOU] = 0;
}

/* A signal for the whole job has reached only the ranks that existed. The last one may or may not have it. */
static void note_job_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    sigset_t pending;
    sigpending(&pending);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (sigismember(&pending, numbers[i]))
            note_missed(numbers[i], ranks.started ? ranks.started - 1 : 0);
}

/* A signal that would end any rank that starts now, or 0. */
static int ending_signal(void)
{
    static const int numbers[] = {SIGKILL, SIGTERM, SIGINT, SIGHUP, SIGQUIT};
    node_handle_events();
    note_job_signals();
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (ranks.missed_from[numbers[i]])
            return numbers[i];
    return 0;
}

/* On the root's node, the terminal stops the root together with the ranks. */
static void *stops_thread(void *unused)
{
    for (;;) {
        uint64_t bits;
        if (os_wait(ranks.stops, UINT64_MAX, DEADLINE_NEVER, &bits) != E_OK)
            continue;
        member_lock();
        agent_report_stop(member.agent, (uint32_t)__builtin_ctzll(bits));
        member_unlock();
    }
    return NULL;
}

/* ---- starting ---- */

static void take_output(uint32_t rank, int fd, const char *bytes, size_t count)
{
    member_lock();
    member_await(NEEDS_NO_CONGESTION);
    agent_report_output(member.agent, rank, (uint32_t)fd, bytes, count);
    member_unlock();
}

/* The caller frees the vector. */
static char **words_of_run(uint32_t rank, char **command)
{
    size_t count = 0;
    while (command[count])
        count++;
    char **words = resize(NULL, (count + RUN_WORDS) * sizeof *words);
    words[0] = TASK_START_PROGRAM;
    words[1] = "--";
    memcpy(words + 2, command, (count + 1) * sizeof *words);
    set_variable("SHOAL_RANK", "%u", rank);
    return words;
}

static char **words_of(uint32_t index, char **program)
{
    const struct agent_plan *plan = agent_plan(member.agent);
    const struct task_place place = {world.numbers.at[index], index, plan->first, plan->sites->node};
    if (!member.details.is_of_srun)
        return words_of_run(place.rank, program);
    task_set_variables(&place);
    return task_words(&place, (char *[]){TASK_START_PROGRAM, NULL}, program);
}

/* The rank counts as running before it can close its streams or ask for anything. */
static err_t launch(uint32_t index, struct group_launch *l)
{
    handle_t control;
    member_lock();
    ranks_expect(index);
    ranks_note_start(index);
    member_unlock();
    const err_t err = group_launch(l, &control);
    if (!err && ranks.stops)
        (void)control_stops(control, DEADLINE_NEVER, ranks.stops);
    member_lock();
    ranks.controls[index] = control;
    if (err)
        ranks_note_no_start(index);
    else if (!ranks_is_running(index)) /* it may have been stopped meanwhile */
        (void)task_signal(control, SIGKILL);
    member_unlock();
    return err;
}

static err_t start_rank(uint32_t index, handle_t service, char **program)
{
    const struct step_details *d = &member.details;
    const uint32_t number = world.numbers.at[index];
    struct group_launch l = {.position = number, .node = agent_plan(member.agent)->sites->node, .service = service};
    const int socket = d->world ? pmi_open(index) : -1;
    if (d->world && !mpi_set_rank_variables(number, socket, PMI_FD))
        slurm_die("cannot set the variables of MPI: %s", strerror(errno));
    const handle_t copy = input_readers_open(index);
    start_options.input = d->input == STEP_INPUT_FIRST && number ? ranks.no_input : copy;
    start_options.command = words_of(index, program);
    group_prepare(&l, d->label_width ? brief_text("%*u", (int)d->label_width, number) : "", start_options.command);
    free(start_options.command);
    l.launch.spawn.handles[STARTUP_ROOT] = shoal_root();
    if (d->is_saved) /* the task may be suspended meanwhile */
        l.launch.spawn.deadline = DEADLINE_NEVER;
    if (d->world)
        os_spawn_fd(&l.launch.spawn, PMI_FD, shoal_fd_handle(socket));
    const err_t err = launch(index, &l);
    os_handle_close(copy);
    if (d->world)
        close(socket);
    return err;
}

static void prepare_node(char **program)
{
    const struct step_details *d = &member.details;
    const struct agent_plan *plan = agent_plan(member.agent);
    const size_t bytes = world.numbers.count * sizeof *ranks.controls;
    ranks.controls = memset(resize(NULL, bytes), 0, bytes);
    start_options =
        (struct start_options){.contained = true, .memory_bytes = d->memory_bytes, .cpu_millis = d->cpu_millis};
    if (d->is_of_srun)
        task_set_node_variables(plan->first, plan->sites, &world.numbers);
    else
        set_variable("SHOAL_NODE", "%u", plan->sites->node);
    if (d->input == STEP_INPUT_FIRST)
        ranks.no_input = shoal_fd_handle(open("/dev/null", O_RDONLY | O_CLOEXEC));
    if (d->input == STEP_INPUT_FIRST && !ranks.no_input)
        slurm_die("/dev/null: %s", strerror(errno));
    if (d->world && !mpi_set_world_variables(pmi_start(program), program))
        slurm_die("cannot set the variables of MPI: %s", strerror(errno));
    if (d->has_terminal && !d->is_saved && plan->sites->node != d->root_node &&
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &ranks.stops) == E_OK)
        steps_start_thread(stops_thread, NULL);
    group_divert(take_output);
    if (d->is_saved)
        group_use_pipes();
    ranks.idle_reapers = 1;
    steps_start_thread(reap_thread, NULL);
}

static void end_unstarted(uint32_t index, int number)
{
    const struct agent_end end = {.rank = world.numbers.at[index],
                                  .node = agent_plan(member.agent)->sites->node,
                                  .cause = EXIT_KILLED,
                                  .code = (uint32_t)number};
    ranks_expect(index);
    ranks_note_start(index);
    ranks_note_end(index, &end);
}

/* It gives up at a signal that ends the step, and at a rank that cannot be started. */
static void start(char **program)
{
    handle_t service;
    prepare_node(program);
    err_t err = os_spawn_service(soon(), &service);
    int ending = ending_signal();
    while (!err && !ending && ranks.started < world.numbers.count) {
        err = start_rank(ranks.started, service, program);
        if (!err)
            ranks.started++;
        ending = ending_signal();
    }
    member_lock();
    if (err)
        agent_report_not_started(member.agent, err);
    for (uint32_t index = ranks.started; !err && index < world.numbers.count; index++)
        end_unstarted(index, ending);
    pmix_allow_server();
    member_unlock();
    for (int number = 1; number < SIGNALS; number++)
        if (ranks.missed_from[number])
            signal_from(ranks.missed_from[number] - 1, number);
}

const struct rank_source own_ranks = {start, signal_all, stop, conclude};
