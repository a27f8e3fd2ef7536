/* The ranks of one node: an agent starts them, passes on their output and signals, and judges how they have ended.
 *
 * Each rank is a contained process tree within the agent's, so it has its own usage and leaves no process behind. */
#include "input.h"
#include "node.h"

#include <abi/signal.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <images/start.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <signal.h>
#include <stdarg.h>
#include <unistd.h>

#include "../slurm/srun/srun.h"

#define MESSAGE_BYTES 512u
#define RUN_WORDS     3u /* task-start, "--" and the final NULL */

enum rank_state { RANK_UNSTARTED, RANK_RUNNING, RANK_ENDED, RANK_REPORTED };

struct rank {
    enum rank_state state;
    handle_t control;
    uint32_t verdict; /* not 0: the agent has ended it, and this is its status */
    bool is_relayed;
    struct agent_end end;
};

static struct {
    struct rank *all;
    uint32_t unreported;    /* of those that were started */
    uint64_t early_signals; /* that came before the ranks; for the main thread */
    _Atomic bool were_told_to_end;
    _Atomic uint32_t idle_reapers;
    handle_t stops, no_input;
} ranks;

/* ---- ending ---- */

static void tell(uint32_t index, const char *text)
{
    char line[MESSAGE_BYTES + 16];
    const int length = snprintf(line, sizeof line, "%s: %s\n", command_name(), text);
    agent_report_output(member.agent, world.numbers.at[index], STDERR_FILENO, line, (size_t)length);
}

/* A signal for the whole job reaches the ranks without the agent's help, and stays pending here. */
static bool were_told_to_end(void)
{
    sigset_t pending;
    sigpending(&pending);
    return ranks.were_told_to_end || sigismember(&pending, SIGHUP) || sigismember(&pending, SIGINT) ||
           sigismember(&pending, SIGQUIT) || sigismember(&pending, SIGTERM);
}

static void judge(uint32_t index, struct rank *rank)
{
    char text[MESSAGE_BYTES];
    struct agent_end *end = &rank->end;
    const bool has_succeeded = !end->err && end->cause == EXIT_EXITED && !end->code;
    const bool was_killed = !end->err && end->cause == EXIT_KILLED && end->code == SIGKILL;
    if (!rank->verdict && has_succeeded && world.ranks[index].is_in_program && !were_told_to_end()) {
        snprintf(text, sizeof text, "rank %u ended without MPI_Finalize", world.numbers.at[index]);
        tell(index, text);
        rank->verdict = 1;
    }
    if (rank->verdict && (has_succeeded || was_killed)) {
        end->cause = EXIT_EXITED;
        end->code = rank->verdict;
    }
}

static void report_if_final(uint32_t index)
{
    struct rank *rank = &ranks.all[index];
    const bool may_yet_finalize = rank->is_relayed && world.ranks[index].is_in_program && !rank->verdict &&
                                  rank->end.cause == EXIT_EXITED && !agent_is_killed(member.agent);
    if (rank->state != RANK_ENDED || may_yet_finalize)
        return;
    judge(index, rank);
    rank->state = RANK_REPORTED;
    agent_report_end(member.agent, &rank->end);
    if (member.details.world)
        agent_world_end(&world, index);
    ASSERT(ranks.unreported);
    if (--ranks.unreported == 0)
        member_interrupt(NEEDS_EVENT);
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
        const uint32_t index = agent_world_index_of(&world, ended.position);
        member_lock();
        pmi_close(index);
        ranks.all[index].state = RANK_ENDED;
        ranks.all[index].end = member_end_of(&ended);
        report_if_final(index);
        member_unlock();
    }
    return NULL;
}

bool ranks_have_ended(void)
{
    return !ranks.unreported;
}

bool ranks_is_running(uint32_t index)
{
    return ranks.all[index].state == RANK_RUNNING && !ranks.all[index].verdict;
}

void ranks_set_relayed(uint32_t index, bool is_relayed)
{
    ranks.all[index].is_relayed = is_relayed;
    report_if_final(index);
}

void ranks_stop(uint32_t index, uint32_t status, const char *format, ...)
{
    struct rank *rank = &ranks.all[index];
    char text[MESSAGE_BYTES];
    va_list arguments;
    ASSERT(status);
    if (rank->verdict || rank->state == RANK_UNSTARTED || rank->state == RANK_REPORTED)
        return;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    tell(index, text);
    rank->verdict = status;
    (void)task_signal(rank->control, SIGKILL);
    report_if_final(index);
}

static void stop_if_stranded(uint32_t index)
{
    char why[MESSAGE_BYTES];
    if (!agent_is_killed(member.agent) && agent_world_is_stranded(&world, index, why, sizeof why))
        ranks_stop(index, 1, "%s", why);
}

void ranks_stop_stranded(void)
{
    for (uint32_t index = 0; index < world.numbers.count; index++)
        stop_if_stranded(index);
}

void ranks_stop_if_stranded(uint32_t index)
{
    if (world.is_mixed) /* this rank may just have stranded the others */
        ranks_stop_stranded();
    else
        stop_if_stranded(index);
}

/* ---- signals ---- */

void ranks_signal(int number)
{
    if (number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM)
        ranks.were_told_to_end = true;
    if (!ranks.all) {
        ranks.early_signals |= SIGNAL_BIT(number);
        return;
    }
    for (uint32_t index = 0; index < world.numbers.count; index++)
        if (ranks.all[index].control)
            (void)task_signal(ranks.all[index].control, number);
    member_lock();
    for (uint32_t index = 0; number == SIGKILL && index < world.numbers.count; index++)
        report_if_final(index);
    member_unlock();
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
    struct rank *rank = &ranks.all[index];
    handle_t control;
    member_lock();
    rank->state = RANK_RUNNING;
    ranks.unreported++;
    member_unlock();
    const err_t err = group_launch(l, &control);
    if (!err && ranks.stops)
        (void)control_stops(control, DEADLINE_NEVER, ranks.stops);
    member_lock();
    rank->control = control;
    if (err) {
        rank->state = RANK_UNSTARTED;
        ranks.unreported--;
    } else if (rank->verdict) {
        (void)task_signal(control, SIGKILL);
    }
    member_unlock();
    return err;
}

static err_t start_rank(uint32_t index, handle_t service, char **program)
{
    const struct step_details *d = &member.details;
    const uint32_t number = world.numbers.at[index];
    struct group_launch l = {.position = number, .node = agent_plan(member.agent)->sites->node, .service = service};
    const int socket = d->world ? pmi_open(index) : -1;
    if (d->world && socket < 0)
        slurm_die("%s: no PMI socket for task %u: %s", slurm_own_node_name(), number, strerror(errno));
    const handle_t copy = input_readers_open(index);
    start_options.input = d->input == STEP_INPUT_FIRST && number ? ranks.no_input : copy;
    start_options.command = words_of(index, program);
    group_prepare(&l, d->label_width ? brief_text("%*u", (int)d->label_width, number) : "", start_options.command);
    free(start_options.command);
    l.launch.spawn.handles[STARTUP_ROOT] = shoal_root();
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
    const size_t bytes = world.numbers.count * sizeof *ranks.all;
    ranks.all = memset(resize(NULL, bytes), 0, bytes);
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
    if (d->world)
        pmi_start(program);
    if (d->has_terminal && plan->sites->node != d->root_node &&
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &ranks.stops) == E_OK)
        steps_start_thread(stops_thread, NULL);
    group_divert(take_output);
    ranks.idle_reapers = 1;
    steps_start_thread(reap_thread, NULL);
}

static bool is_killed(void)
{
    member_lock();
    const bool killed = agent_is_killed(member.agent);
    member_unlock();
    return killed;
}

void ranks_start(char **program)
{
    handle_t service;
    prepare_node(program);
    err_t err = os_spawn_service(soon(), &service);
    for (uint32_t index = 0; !err && index < world.numbers.count && !is_killed(); index++)
        err = start_rank(index, service, program);
    member_lock();
    if (err)
        agent_report_not_started(member.agent, err);
    pmix_allow_server();
    member_unlock();
    for (uint64_t early = ranks.early_signals; early; early &= early - 1)
        ranks_signal(__builtin_ctzll(early));
}
