/* Model nodes. Each acts on the rows that it has last read, and repeats a report until it is committed.
 * tests/host/sched/test_moves.c covers lost and late answers within a move. */
#include "job_model.h"

#define TASKS_MAX 128u

struct task {
    struct task_row row, arrival; /* `arrival.node` is 0 unless it is being sent */
    struct program program;
    uint64_t limit_ms;
    bool is_movable, has_journal, is_service, is_member, runs;
    uint32_t cause, code; /* once it has ended */
};

static struct node {
    struct task tasks[TASKS_MAX];
    uint32_t count;
    uint64_t position;
} nodes[CLUSTER_NODES_MAX + 1];
static uint64_t last_fence, last_checkpoint;

static struct node_set choose_numbers(uint32_t count, uint64_t variant)
{
    static const uint32_t sparse[][NODES] = {{1, 65, 256}, {1, 256, 1000}, {64, 65, 1000}, {256, 257, 512}};
    const bool is_sparse = !count && variant % 5 != 0;
    struct node_set numbers = {0};
    for (uint32_t i = 0; i < (count ? count : NODES); i++)
        node_set_add(&numbers, is_sparse ? sparse[variant % COUNT(sparse)][i] : i + 1);
    return numbers;
}

void nodes_reset(uint32_t count, uint64_t variant)
{
    const struct node_set numbers = choose_numbers(count, variant);
    world_use_nodes(&numbers);
    EACH_NODE_OF (n, &numbers) {
        nodes[n].position = nodes[n].count = 0;
        last_fence = n;
    }
    last_checkpoint = 0;
    world.cpu_features[last_fence] = draw(3) == 0;
}

bool node_is_idle(uint32_t node)
{
    return !nodes[node].count && !s->on_node[node - 1];
}

/* Most nodes of a large cluster are idle, so it usually passes those. */
uint32_t draw_node(void)
{
    const uint32_t count = node_set_count(&world.nodes);
    uint32_t node = 0;
    for (uint32_t skip = 1 + draw(count); skip; skip--)
        node = node_set_next(&world.nodes, node);
    if (count == NODES || draw(4) == 0)
        return node;
    for (uint32_t other = node; other; other = node_set_next(&world.nodes, other))
        if (!node_is_idle(other))
            return other;
    return node;
}

void node_boot(uint32_t node)
{
    trace("node %u boots", node);
    world.fences[node] = ++last_fence;
}

void node_lose(uint32_t node)
{
    trace("node %u is lost", node);
    for (const struct sched_task *task = s->on_node[node - 1]; task; task = task->next_on_node)
        note_end(&task->row, EXIT_NODE_LOST, 0);
    world.fences[node] = nodes[node].count = 0;
}

static void say(const struct task *task, const char *what)
{
    const struct task_row *row = &task->row;
    trace("job %" PRIu64 " rank %u %s (allocation %u on node %u, version %u, stop %u, flags %u, cause %u, code %u)",
          row->job, row->rank, what, row->allocation, row->node, row->version, row->stop, row->flags, task->cause,
          task->code);
}

/* ---- the exchange with the scheduler ---- */

static struct program program_of(const struct task_row *row, const struct sched_spec *spec)
{
    static const char tags[] = {SCHED_ARG, SCHED_ENV, SCHED_FILE, SCHED_IMAGE, SCHED_STDOUT, SCHED_GIVEN_DIRECTORY};
    struct program program = {spec->memory_bytes, spec->millicores, spec->undo, row->count, ""};
    for (uint32_t i = 0, used = 0; i < COUNT(tags); i++) {
        const char *item = sched_item_next(spec, tags[i], NULL);
        if (item && strlen(item) > SCHED_HASH_CHARS)
            item += SCHED_HASH_CHARS;
        used += (uint32_t)snprintf(program.text + used, sizeof program.text - used, "%s;", item ? item : "");
    }
    return program;
}

static struct task *accept(const struct task_row *row)
{
    struct node *node = &nodes[row->node];
    const struct sched_job *job = sched_find(s, row->job);
    struct task *task = node->tasks;
    while (task < node->tasks + node->count && (task->row.job != row->job || task->row.allocation != row->allocation))
        task++;
    if (task == node->tasks + node->count) {
        const struct sched_spec own = sched_rank_spec(&sched_version(job, row->version)->spec, row->rank), *spec = &own;
        CHECK(node->count++ < TASKS_MAX);
        *task = (struct task){.row = *row,
                              .program = program_of(row, spec),
                              .limit_ms = spec->timeout_ms,
                              .is_movable = spec->movable,
                              .has_journal = spec->checkpoint_ms,
                              .is_service = spec->restart == JOB_RESTART_ALWAYS,
                              .is_member = sched_has_members(spec)};
        if (task->is_member)
            member_accept(row, spec);
        if (!row->stop)
            check_dependencies(row, spec);
    }
    if (row->flags & TASK_AMENDED || row->version != task->row.version)
        task->limit_ms = sched_rank_spec(&job->spec, row->rank).timeout_ms;
    task->row = *row;
    if (task->is_member)
        member_wake(row);
    return task;
}

static void report(const struct task *task)
{
    const struct task_row *row = &task->row;
    const struct task_news news = {.report = {row->job, 1, row->allocation, task->code, task->cause, 0}, .healthy = 1};
    sched_news(s, row->node, row->fence, &news);
}

static void check_tasks(const struct node *node)
{
    uint64_t memory_bytes = 0, millicores = 0;
    for (const struct task *task = node->tasks; task < node->tasks + node->count; task++) {
        const struct sched_node *size = &s->nodes[task->row.node - 1];
        memory_bytes += task->program.memory_bytes;
        millicores += task->row.flags & TASK_FROZEN ? 0 : task->program.millicores;
        if (memory_bytes > size->memory_bytes || millicores > size->millicores)
            violated("node %u is overcommitted", task->row.node);
        if (memory_bytes > size->memory_reserved || millicores > size->millicores_reserved)
            violated("the tasks on node %u have more than is reserved", task->row.node);
        if (!task->is_service && task->limit_ms != time_limit_of(&task->row))
            violated("job %" PRIu64 " rank %u has an old time limit", task->row.job, task->row.rank);
    }
}

void node_synchronize(uint32_t n)
{
    struct node *node = &nodes[n];
    struct task_row rows[TASKS_MAX];
    for (const struct task *task = node->tasks; task < node->tasks + node->count; task++)
        if (task->cause)
            note_end(&task->row, task->cause, task->code);
    do {
        for (const struct task *task = node->tasks; task < node->tasks + node->count; task++)
            if (task->runs || task->cause)
                report(task);
    } while (!settle());
    for (uint32_t i = node->count; i--;)
        if (node->tasks[i].cause)
            node->tasks[i] = node->tasks[--node->count];
    const uint32_t count = sched_changes(s, n, world.fences[n], &node->position, rows, TASKS_MAX);
    for (uint32_t i = 0; i < count; i++)
        accept(&rows[i]);
    check_tasks(node);
}

/* ---- tasks ---- */

static void end(struct task *task, uint32_t cause, uint32_t code)
{
    task->cause = cause;
    task->code = code;
    say(task, "ends");
}

static bool commit_step(const struct task *task, enum move_event event, uint64_t checkpoint, struct move_row *move)
{
    const struct task_row *row = &task->row;
    err_t err;
    do
        err = sched_move_step(s, row->node, row->fence, row->job, row->allocation, event, checkpoint, "", move);
    while (!settle());
    return !err;
}

static bool commit_direct(const struct task_row *row, enum direct_event event, struct direct_answer *answer)
{
    const struct direct_report direct = {
        .fence = row->fence, .job = row->job, .node = row->node, .allocation = row->allocation, .event = event};
    err_t err;
    do
        err = sched_direct_step(s, &direct, answer);
    while (!settle());
    return !err;
}

/* As the witness does. False: the allocation has ended. */
static bool commit_deeds(const struct task_row *row, uint32_t deeds)
{
    err_t err;
    do
        err = sched_reach(s, row->node, row->fence, row->job, row->allocation, 0, deeds, &(uint32_t){0});
    while (!settle());
    return !err;
}

static void change_files(struct task *task)
{
    const bool is_journaled = task->row.flags & TASK_WATCHED && draw(3);
    if (task->row.flags & TASK_WATCHED)
        CHECK(commit_deeds(&task->row, 1u << REACH_DATA | (is_journaled ? 0 : 1u << REACH_UNJOURNALED)));
    say(task, "changes files");
    rank_of(&task->row)->changed = task->row.allocation;
    rank_of(&task->row)->lacks_journal |= !is_journaled;
}

static void undo(struct task *task)
{
    struct model_rank *rank = rank_of(&task->row);
    if (rank->lacks_journal)
        violated("job %" PRIu64 " rank %u is to be undone without a journal", task->row.job, task->row.rank);
    if (has_faults && draw(4) == 0) {
        end(task, draw(2) ? TASK_NOT_RESTORED : TASK_UNRESTORABLE, LOSS_INEXACT);
        return;
    }
    rank->changed = 0;
    CHECK(commit_deeds(&task->row, 0));
}

static void start(struct task *task)
{
    struct move_row move = {0};
    if (task->row.stop) {
        end(task, task->is_movable && task->row.stop == TASK_STOP_PREEMPT ? TASK_MOVED : EXIT_KILLED, 0);
    } else if (!task->is_movable && task->row.flags & TASK_OWES_UNDO) {
        undo(task);
    } else if (task->row.flags & TASK_RESUMING) {
        if (has_faults && draw(10) == 0)
            end(task, TASK_NOT_RESTORED, 0);
        else if (!commit_step(task, MOVE_QUERY, 0, &move) || !commit_step(task, MOVE_RESUMED, move.checkpoint, &move))
            end(task, TASK_MOVED, 0);
    }
    if (task->cause)
        return;
    task->runs = true;
    say(task, move.checkpoint ? "continues" : "begins");
    if (move.checkpoint)
        check_continuation(&task->row, &task->program);
    else
        check_beginning(&task->row, &task->program);
    rank_of(&task->row)->checkpoint = task->has_journal ? move.checkpoint : 0;
}

static void save(struct task *task, enum move_event event)
{
    struct move_row move;
    if (!commit_step(task, event, ++last_checkpoint, &move))
        return;
    say(task, "is saved");
    rank_of(&task->row)->checkpoint = last_checkpoint;
    if (event == MOVE_LEFT)
        end(task, TASK_MOVED, 0);
}

static void leave(struct task *task)
{
    struct move_row move;
    struct direct_answer answer;
    if (has_faults && draw(8) == 0) {
        say(task, "cannot be saved");
        commit_step(task, MOVE_REFUSED, 0, &move);
        if (task->row.stop)
            end(task, TASK_NOT_SAVED, 0);
    } else if (!task->row.stop && draw(2) && commit_direct(&task->row, DIRECT_BEGIN, &answer) && answer.arrival.node) {
        task->arrival = answer.arrival;
    } else {
        save(task, MOVE_LEFT);
    }
}

/* True: the task is on its new node. */
static bool arrive(struct task *task)
{
    struct direct_answer answer;
    const struct task_row arrival = task->arrival;
    task->arrival.node = 0;
    if (arrival.fence != world.fences[arrival.node] || !commit_direct(&arrival, DIRECT_ARRIVE, &answer)) {
        CHECK(commit_direct(&task->row, DIRECT_STAY, &answer));
        return false;
    }
    struct task *copy = accept(&arrival);
    copy->runs = true;
    say(copy, "arrives");
    check_continuation(&arrival, &copy->program);
    return true;
}

static void run(struct task *task)
{
    const struct task_row *row = &task->row;
    const bool is_short = row->count > SCHED_SMALL_JOB;
    if (row->stop && !(task->is_movable && row->stop == TASK_STOP_PREEMPT)) {
        end(task, EXIT_KILLED, 0);
    } else if (!has_faults || draw(is_short ? 2 : 12) == 0) {
        end(task, EXIT_EXITED, has_faults && draw(3) == 0);
    } else if (!task->is_movable) {
        if (draw(4) == 0)
            change_files(task);
    } else if (row->stop || row->flags & TASK_LEAVING) {
        leave(task);
    } else if (task->has_journal && draw(3) == 0) {
        CHECK(!sched_reach(s, row->node, row->fence, row->job, row->allocation, last_checkpoint, draw(2),
                           &(uint32_t){0}));
        save(task, MOVE_SAVED);
    }
}

void node_work_on_members(uint32_t n)
{
    for (struct task *task = nodes[n].tasks; task < nodes[n].tasks + nodes[n].count; task++) {
        uint32_t code = 0;
        if (!task->is_member || task->cause)
            continue;
        const uint32_t cause = member_work(&task->row, &task->program, &task->runs, &code);
        if (cause)
            end(task, cause, code);
    }
}

void node_work(uint32_t n)
{
    struct node *node = &nodes[n];
    node_work_on_members(n);
    for (uint32_t i = node->count; i--;) {
        struct task *task = &node->tasks[i];
        if (task->cause || task->is_member || (task->runs && task->row.flags & TASK_FROZEN && !task->row.stop))
            continue;
        if (!task->runs)
            start(task);
        else if (!task->arrival.node)
            run(task);
        else if (arrive(task))
            *task = node->tasks[--node->count];
    }
}
