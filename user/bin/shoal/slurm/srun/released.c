/* A step of several tasks in a cluster below LEVEL_STEP_AGENTS, where some nodes may have no agent.
 *
 * srun itself starts, signals and awaits every task. A task is `[mpi-rank --on-demand] task-start --step ... PROGRAM`.
 * SIGURG tells mpi-rank that another task has ended. */
#include "srun.h"

#include <abi/mounts.h>
#include <images/start.h>
#include <os/sync.h>
#include <pthread.h>
#include <shoal/mounts.h>
#include <signal.h>
#include <unistd.h>

#include "steps/input.h"

#define STARTERS_MAX 64u /* threads */
#define STACK_BYTES  65536u
#define REMINDER_S   1u

static struct task {
    handle_t control;
    uint32_t position;
} *tasks; /* by rank */

/* A node that has not answered is not asked for its other tasks. */
static bool signal_tasks(int number, uint32_t position)
{
    struct node_set silent = {0};
    for (const struct task *task = tasks; task < tasks + step.tasks; task++) {
        const uint32_t node = step.nodes[task->position];
        if (node_set_has(&silent, node) || (position != AGENT_ALL && position != task->position))
            continue;
        const err_t err = task_signal(task->control, number);
        if (err && err != E_BAD_HANDLE)
            node_set_add(&silent, node);
    }
    return node_set_is_empty(&silent);
}

/* A task that was still starting has missed the signal. */
static void *remind_thread(void *unused)
{
    for (unsigned seconds = REMINDER_S;; seconds *= 2) {
        for (unsigned left = seconds; left;)
            left = sleep(left);
        (void)signal_tasks(SIGURG, AGENT_ALL);
    }
    return NULL;
}

/* ---- starting: threads take one node at a time, so that the nodes work in parallel ---- */

static struct {
    struct os_mutex lock; /* for this process's variables and start_options, which differ by task */
    char **program;
    _Atomic uint32_t next_position;
    _Atomic int status; /* of the first failure, after which no thread starts another task */
} starting;

static err_t start_task(const struct task_place *place, const agent_ranks *ranks, handle_t service)
{
    char *plain[] = {shoal_root() ? MOUNT_OUTSIDE TASK_START_PROGRAM : TASK_START_PROGRAM, NULL};
    char *with_pmi[] = {shoal_root() ? MOUNT_OUTSIDE MPI_PROGRAM : MPI_PROGRAM, "--on-demand", plain[0], NULL};
    const int width = (int)step.details.label_width;
    struct group_launch l = {.position = place->rank, .node = place->node, .service = service};
    os_mutex_lock(&starting.lock);
    const struct agent_site site = steps_site(place->node, false);
    task_set_node_variables(place->position, &site, ranks);
    task_set_variables(place);
    const handle_t input = start_options.input = input_readers_open(place->rank);
    char **words = task_words(place, step.details.world ? with_pmi : plain, starting.program);
    tasks_choose_root(place->node, words);
    allocation_enter(place->node);
    group_prepare(&l, width ? brief_text("%*u", width, place->rank) : "", words);
    os_mutex_unlock(&starting.lock);
    free(words);
    tasks[place->rank].position = place->position;
    const err_t err = group_launch(&l, &tasks[place->rank].control);
    os_handle_close(input);
    return err;
}

static void start_on_node(uint32_t position)
{
    const uint32_t node = step.nodes[position];
    handle_t service = HANDLE_NONE;
    agent_ranks ranks = {0};
    agent_layout_ranks_on(&step.layout, position, &ranks);
    err_t err = node_processes(node, &service);
    for (uint32_t local = 0; local < ranks.count && !err && !starting.status; local++)
        err = start_task(&(struct task_place){ranks.at[local], local, position, node}, &ranks, service);
    os_handle_close(service);
    free(ranks.at);
    os_mutex_lock(&starting.lock);
    if (err && !starting.status)
        starting.status = tell_start(node_text(node), starting.program[0], err);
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
static int start_all(char **program)
{
    pthread_t threads[STARTERS_MAX];
    pthread_attr_t attributes;
    uint32_t count = 0; /* beside this one */
    starting.program = program;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    while (count + 1 < step.node_count && count + 1 < STARTERS_MAX &&
           pthread_create(&threads[count], &attributes, start_on_nodes, NULL) == 0)
        count++;
    start_on_nodes(NULL);
    for (uint32_t i = 0; i < count; i++)
        pthread_join(threads[i], NULL);
    return starting.status;
}

static void prepare(void)
{
    static agent_ranks all;
    const struct step_details *d = &step.details;
    tasks = resize(NULL, step.tasks * sizeof *tasks);
    for (uint32_t position = 0; position < step.node_count; position++) {
        all.count = 0;
        agent_layout_ranks_on(&step.layout, position, &all);
        files_empty(position, step.nodes[position], &all);
    }
    all = (agent_ranks){resize(all.at, step.tasks * sizeof *all.at), step.tasks, step.tasks};
    for (uint32_t rank = 0; rank < step.tasks; rank++)
        all.at[rank] = rank;
    if (d->input == STEP_INPUT_FILE || d->input == STEP_INPUT_STREAM)
        input_readers_start(d, &all, input_source_note, NULL);
    if (d->world)
        set_variable("SHOAL_MPI_WORLD", "%s", d->world);
    if (d->world && d->input != STEP_INPUT_FIRST)
        set_variable("SHOAL_MPI_OWN_INPUT", "1");
}

/* ---- running ---- */

int released_run(char **program)
{
    prepare();
    int highest = start_all(program);
    if (highest)
        return highest;
    input_readers_begin();
    if (step.details.input == STEP_INPUT_STREAM)
        input_source_start(&input_readers);
    ASSERT(group_running() == step.tasks);
    tasks_watch(signal_tasks);
    for (bool is_killed = false, has_told = false; group_running();) {
        struct group_end ended;
        const bool has_output = group_await(group_next_closed(), &ended, true);
        entry_note_end(&ended);
        const int status = is_killed ? 0 : tasks_tell_end(&ended);
        if (status > highest)
            highest = status;
        if (!has_output)
            return 1;
        if (!is_killed && (ended.err || (status && srun.kills_on_failure))) {
            is_killed = true;
            (void)signal_tasks(SIGKILL, AGENT_ALL);
        } else if (step.details.world && !has_told && !group_has_closed()) { /* ended ranks need no message */
            has_told = true;
            (void)signal_tasks(SIGURG, AGENT_ALL);
            steps_start_thread(remind_thread, NULL);
        }
    }
    return highest;
}
