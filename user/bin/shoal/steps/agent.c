/* step-agent -- PROGRAM [ARG...]: runs the ranks of one step on one node, and starts the agents below it in the tree.
 * Its parent gives it the link as descriptors, and the step's variables as its own.
 *
 * It blocks all signals, since those for a job are meant for the ranks. This file has its link to the parent, and the
 * main thread, which starts the ranks and then takes the events. */
#include "input.h"
#include "node.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "../slurm/srun/srun.h"

struct agent_world world;

static bool are_files_ready;

/* ---- the link. Without it the agent ends, and its parent or the loss of that says why. ---- */

static void receive_once(void)
{
    static char block[LINK_BYTES];
    const ssize_t bytes = read(LINK_DOWN_FD, block, sizeof block);
    if (bytes < 0 && errno == EINTR)
        return;
    if (bytes <= 0)
        _exit(1);
    member_lock();
    if (!agent_receive(member.agent, AGENT_PARENT, block, (size_t)bytes))
        slurm_die("the step's agent does not understand its parent; see `upgrade status`");
    member_unlock();
}

static void *receive_thread(void *unused)
{
    for (;;)
        receive_once();
    return NULL;
}

static void *send_thread(void *unused)
{
    static char block[LINK_BYTES];
    for (bool may_exit = false; !may_exit;) {
        member_lock();
        member_await(NEEDS_UPLINK_OUTPUT);
        const size_t bytes = agent_take_output(member.agent, AGENT_PARENT, block, sizeof block);
        may_exit = agent_may_exit(member.agent);
        member_unlock();
        if (!steps_write(LINK_UP_FD, block, bytes))
            _exit(1);
    }
    _exit(0);
}

/* ---- events ---- */

static void report_demand(struct agent_demand demand)
{
    member_lock();
    agent_report_demand(member.agent, demand);
    member_unlock();
}

static void stop_reader(uint32_t index)
{
    member_lock();
    ranks_stop(index, 1, "task %u cannot read the standard input", world.numbers.at[index]);
    member_unlock();
}

static void notice_progress(const struct agent_event *event)
{
    member_lock();
    if (agent_world_notice(&world, event))
        pmi_release_barrier();
    pmix_notice(event);
    if (event->kind != AGENT_PART)
        ranks_stop_stranded();
    member_unlock();
}

static void handle(const struct agent_event *event)
{
    if (event->kind == AGENT_SIGNAL)
        ranks_signal((int)event->number);
    else if (event->kind == AGENT_INPUT)
        input_readers.supply(event->data, event->bytes);
    else if (event->kind == AGENT_INPUT_END)
        input_readers.end(event->number);
    else if (event->kind == AGENT_INPUT_LATE)
        input_readers.leave_late_readers();
    else if (event->kind == AGENT_ROUND && event->number == AGENT_FOR_FILES)
        are_files_ready = true;
    else if (member.details.world)
        notice_progress(event);
}

/* `is_over` runs with the lock. */
static void handle_events_until(bool (*is_over)(void))
{
    for (;;) {
        struct agent_event event;
        member_lock();
        if (!is_over())
            member_await(NEEDS_EVENT);
        const bool stops = is_over(), has_event = !stops && agent_next(member.agent, &event);
        member_unlock();
        if (stops)
            return;
        if (has_event)
            handle(&event);
    }
}

static bool lacks_event(void)
{
    return !agent_has_event(member.agent);
}

void node_handle_events(void)
{
    handle_events_until(lacks_event);
}

/* ---- starting ---- */

static void await_plan(void)
{
    struct agent_event plan;
    member.agent = agent_new();
    while (!agent_next(member.agent, &plan))
        receive_once();
    if (!details_decode(agent_plan(member.agent), &member.details))
        slurm_die("the step's agent does not understand its plan; see `upgrade status`");
    command_act_as(member.details.is_of_srun ? "srun" : "run");
    agent_world_init(&world, member.agent, member.details.world);
}

static bool may_start_ranks(void)
{
    return are_files_ready || agent_is_killed(member.agent);
}

/* An open can block for any time, so it must not keep the main thread from seeing that the step is killed. */
static void *files_thread(void *unused)
{
    const struct agent_plan *plan = agent_plan(member.agent);
    files_empty(plan->first, plan->sites->node, &world.numbers);
    member_lock();
    (void)agent_enter_round(member.agent, AGENT_FOR_FILES, NULL, 0);
    member_unlock();
    return NULL;
}

/* Two patterns can name one file on different nodes, so no rank starts until every agent has emptied its files.
 * False: the step was killed first. */
static bool prepare_for_srun(void)
{
    srun_adopt(&member.details, agent_plan(member.agent)->layout.ranks);
    if (!files_differ_by_task())
        return true;
    steps_start_thread(files_thread, NULL);
    handle_events_until(may_start_ranks);
    return are_files_ready;
}

int step_agent_run(int argc, char **argv)
{
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    if (argc < 3 || strcmp(argv[1], "--") != 0 || fcntl(LINK_DOWN_FD, F_SETFD, FD_CLOEXEC) != 0 ||
        fcntl(LINK_UP_FD, F_SETFD, FD_CLOEXEC) != 0)
        return fail("only `srun` and `run --mpi` start this program"), STATUS_USAGE;
    await_plan();
    steps_allow_many_descriptors();
    const struct rank_source *source = member.details.is_of_job ? &job_ranks : &own_ranks;
    ranks_init(source);
    children_start(argv + 2, NULL);
    steps_start_thread(receive_thread, NULL);
    steps_start_thread(send_thread, NULL);
    if (member.details.input == STEP_INPUT_FILE || member.details.input == STEP_INPUT_STREAM)
        input_readers_start(&member.details, &world.numbers, report_demand, stop_reader);
    const bool starts = !member.details.is_of_srun || prepare_for_srun();
    if (starts)
        source->start(argv + 2);
    input_readers_begin();
    handle_events_until(ranks_have_ended);
    const bool has_causes = starts && member.details.is_of_srun && causes_exist(agent_plan(member.agent)->sites);
    member_lock();
    if (has_causes)
        agent_report_notice(member.agent);
    pmix_finish();
    agent_finish(member.agent);
    for (;;) /* send_thread() ends the process */
        member_sleep(&(struct os_cond){0});
}
