/* Jobs as Slurm sees them. A job with several tasks is an array, unless they start together as with `mpi` and `nodes`.
 *
 * An element's state comes from its row in the tables, or else from its last attempt in the history. The history can
 * lack successes and never failures, so an element that has begun and has neither has succeeded if the job's counters
 * leave no doubt. Otherwise the command fails: clients take a missing or completed job for a success. */
#include "fields.h"

#include <abi/loss.h>
#include <abi/move.h>
#include <abi/roles.h>
#include <jobs/ending.h>
#include <jobs/history.h>
#include <sched/ranks.h>
#include <sched/sched.h>

#define SIGNAL_OUT_OF_MEMORY 125 /* as Slurm reports it */

/* ---- states ---- */

static const char *const states[STATES][2] = {{"PENDING", "PD"},        {"RUNNING", "R"},    {"SUSPENDED", "S"},
                                              {"COMPLETING", "CG"},     {"COMPLETED", "CD"}, {"CANCELLED", "CA"},
                                              {"FAILED", "F"},          {"TIMEOUT", "TO"},   {"NODE_FAIL", "NF"},
                                              {"OUT_OF_MEMORY", "OOM"}, {"DEADLINE", "DL"},  {"PREEMPTED", "PR"}};

const char *slurm_state_name(enum slurm_state state)
{
    return states[state][0];
}

const char *slurm_state_code(enum slurm_state state)
{
    return states[state][1];
}

uint32_t slurm_read_states(const char *list)
{
    static const char never_reached[] = "BF,BOOT_FAIL,CF,CONFIGURING,RD,RESV_DEL_HOLD,RF,"
                                        "REQUEUE_FED,RH,REQUEUE_HOLD,RQ,REQUEUED,RS,RESIZING,RV,REVOKED,SI,SIGNALING,"
                                        "SE,SPECIAL_EXIT,SO,STAGE_OUT,ST,STOPPED";
    uint32_t mask = 0;
    for (char **word = split_list(list, ","); *word; word++) {
        uint32_t own = strcmp(strupr(*word), "ALL") == 0 ? STATES_ALL : 0;
        for (uint32_t state = 0; state < STATES; state++)
            if (strcmp(*word, states[state][0]) == 0 || strcmp(*word, states[state][1]) == 0)
                own = 1u << state;
        if (!own && !list_has(never_reached, *word))
            slurm_die("Invalid job state specified: %s", *word);
        mask |= own;
    }
    return mask;
}

static void set_outcome(struct slurm_row *row, const struct task_row *task)
{
    static_assert(STATE_COMPLETED + OUTCOME_STATES == STATES, "the final states are the outcomes");
    const struct sched_outcome outcome =
        sched_outcome_of(task, control_task_status(task), row->job->summary.row.state == JOB_STOPPED);
    row->end = (struct control_end){.node = task->node, .cause = task->cause, .code = task->code};
    row->state = (enum slurm_state)(STATE_COMPLETED + outcome.state);
    row->status = outcome.status;
    row->signal = outcome.state == OUTCOME_OUT_OF_MEMORY ? SIGNAL_OUT_OF_MEMORY : outcome.signal;
}

static void set_from_task(struct slurm_row *row, const struct task_row *task, const struct task_usage *usage)
{
    row->restarts = task->attempt - (task->attempt && task->state != TASK_WAITING);
    row->state = task->stop ? STATE_COMPLETING : STATE_RUNNING;
    row->node_count = 0;
    if (task->state == TASK_WAITING) {
        row->state = task->cause == TASK_MOVED ? STATE_SUSPENDED : STATE_PENDING;
        if (row->restarts && task->cause == TASK_MOVED)
            row->restarts--;
        if (row->state == STATE_SUSPENDED && usage->started_ms)
            row->start_s = usage->started_ms / 1000;
        return;
    }
    if (task->state == TASK_ENDED)
        set_outcome(row, task);
    else if (task->flags & TASK_FROZEN && !task->stop)
        row->state = STATE_SUSPENDED;
    row->nodes = slurm_single_node(task->node);
    row->node_count = task->node != 0;
    if (usage->started_ms) {
        row->start_s = usage->started_ms / 1000;
        row->end_s = task->state == TASK_ENDED ? usage->ended_ms / 1000 : 0;
        row->cpu_ms = usage->cpu_ms;
        row->peak_bytes = usage->peak_bytes;
    }
}

/* For a row that the scheduler has cancelled before its start. */
static void note_deadline(struct slurm_row *row)
{
    if (row->job->brief.spec.missed_deadline_s) {
        row->state = STATE_DEADLINE;
        row->status = 1;
    }
}

/* ---- one job ---- */

struct walk {
    const struct slurm_query *query;
    slurm_row_visit *visit;
    void *context;
    const char *selected;  /* the indices of the present job; NULL: all */
    struct node_set nodes; /* of query->nodes */
    struct slurm_job job;
    struct task_usage_row *tasks; /* by rank */
    uint32_t task_count;
    struct task_attempt *attempts; /* the last one of each rank that has begun */
};

static bool is_in_partitions(const struct slurm_row *row, const char *wanted)
{
    for (char *rest = (char *)brief_text("%s", get_partition(row)); rest;)
        if (list_has(wanted, strsep(&rest, ",")))
            return true;
    return false;
}

static void offer(const struct walk *w, const struct slurm_row *row)
{
    const struct slurm_query *q = w->query;
    bool has_node = node_set_is_empty(&w->nodes);
    for (uint32_t i = 0; i < row->node_count; i++)
        has_node |= node_set_has(&w->nodes, row->nodes[i]);
    if (q->states >> row->state & 1 && has_node && (!row->end_s || row->end_s >= q->since_s) &&
        (!q->partitions || is_in_partitions(row, q->partitions)))
        w->visit(row, w->context);
}

static void keep_task(const struct task_usage_row *task, void *context)
{
    struct walk *w = context;
    const uint32_t step = 64;
    if (w->task_count && w->tasks[w->task_count - 1].row.rank == task->row.rank) /* a service's replacement */
        return;
    if (w->task_count % step == 0)
        w->tasks = resize(w->tasks, (w->task_count + step) * sizeof *w->tasks);
    w->tasks[w->task_count++] = *task;
}

static void keep_past_task(const struct task_row *task, void *context)
{
    keep_task(&(struct task_usage_row){.row = *task}, context);
}

static void keep_last_attempt(const struct task_attempt *attempt, void *context)
{
    struct walk *w = context;
    if (attempt->rank < w->task_count && attempt->allocation > w->tasks[attempt->rank].row.allocation)
        w->tasks[attempt->rank] = (struct task_usage_row){.row = control_attempt_row(attempt), .usage = attempt->usage};
}

/* The tables keep few rows of a large job that has finished. Without the history, some of its nodes are not shown. */
static void add_shed_ranks(struct walk *w)
{
    const struct task_usage_row *known = w->tasks, *end = known + w->task_count;
    struct task_usage_row *const old = w->tasks;
    w->task_count = w->job.summary.row.count;
    w->tasks = memset(resize(NULL, w->task_count * sizeof *w->tasks), 0, w->task_count * sizeof *w->tasks);
    (void)control_attempts_each(control(), &w->job.summary, CONTROL_ALL_RANKS, keep_last_attempt, w);
    for (; known < end; known++)
        if (known->row.rank < w->task_count && known->row.allocation > w->tasks[known->row.rank].row.allocation)
            w->tasks[known->row.rank] = *known;
    free(old);
    const uint32_t ranks = w->task_count;
    w->task_count = 0;
    for (uint32_t rank = 0; rank < ranks; rank++)
        if (w->tasks[rank].row.allocation)
            w->tasks[w->task_count++] = w->tasks[rank];
}

static void read_tasks(struct walk *w)
{
    const struct job_summary *job = &w->job.summary;
    err_t err = E_NOT_FOUND;
    if (job->in_tables)
        err = control_task_usages_each(control(), job->row.id, keep_task, w);
    if (err == E_NOT_FOUND) {
        if (w->job.is_array)
            err = E_OK;
        else
            err = control_tasks_each(control(), job->row.id, keep_past_task, w);
    }
    slurm_check(err);
    if (w->job.brief.spec.mpi && job->row.finished_s && job->row.count > SCHED_SMALL_JOB &&
        w->task_count < job->row.count)
        add_shed_ranks(w);
}

/* Of ranks that run together, the one that tells the most: the first that has met a limit or ended the others. */
static const struct task_usage_row *deciding_task(const struct walk *w)
{
    for (const struct task_usage_row *task = w->tasks; task < w->tasks + w->task_count; task++)
        if (task->row.state == TASK_ENDED && task->row.code & ENDING_HAS_LIMIT &&
            (task->row.cause > EXIT_FAULT || !task->row.stop))
            return task;
    for (const struct task_usage_row *task = w->tasks; task < w->tasks + w->task_count; task++)
        if (task->row.state == TASK_ENDED && control_task_status(&task->row) &&
            (task->row.stop != TASK_STOP_GANG || task->row.cause == EXIT_NODE_LOST))
            return task;
    return w->task_count ? w->tasks : NULL;
}

static enum slurm_state state_of_job(const struct job_row *job)
{
    static const enum slurm_state of[] = {[JOB_PENDING] = STATE_PENDING,     [JOB_RUNNING] = STATE_RUNNING,
                                          [JOB_STOPPING] = STATE_COMPLETING, [JOB_SUCCEEDED] = STATE_COMPLETED,
                                          [JOB_FAILED] = STATE_FAILED,       [JOB_STOPPED] = STATE_CANCELLED};
    const bool has_lost_dependency = job->state == JOB_FAILED && !job->failed;
    return has_lost_dependency || job->state > JOB_STOPPED ? STATE_CANCELLED : of[job->state];
}

static void add_nodes(const struct walk *w, struct slurm_row *row)
{
    static uint32_t nodes[CLUSTER_NODES_MAX];
    struct node_set seen = {0};
    row->nodes = nodes;
    row->node_count = 0;
    for (const struct task_usage_row *task = w->tasks; task < w->tasks + w->task_count; task++) {
        if (node_number_is_valid(task->row.node) && task->row.state != TASK_WAITING &&
            !node_set_has(&seen, task->row.node)) {
            node_set_add(&seen, task->row.node);
            nodes[row->node_count++] = task->row.node;
        }
    }
}

static void walk_single(struct walk *w)
{
    const struct job_summary *job = &w->job.summary;
    const enum slurm_state state = state_of_job(&job->row);
    struct slurm_row row = {.job = &w->job, .start_s = job->started_s};
    if (job->started_s && !(state == STATE_COMPLETED && w->query->skips_details))
        read_tasks(w);
    const struct task_usage_row *task = deciding_task(w);
    if (task)
        set_from_task(&row, &task->row, &task->usage);
    const bool tells_more = task && ((state == STATE_FAILED && row.state > STATE_CANCELLED) ||
                                     (state <= STATE_RUNNING && row.state == STATE_SUSPENDED) ||
                                     (state == STATE_RUNNING && row.state == STATE_COMPLETING));
    if (!tells_more) {
        row.state = state;
        row.status = row.signal = 0;
    }
    if (state == STATE_CANCELLED && job->row.state == JOB_FAILED)
        note_deadline(&row);
    if (row.state == STATE_PENDING)
        row.start_s = 0;
    else
        add_nodes(w, &row);
    if (w->job.brief.spec.movable && row.start_s) /* a move starts the task's clock again */
        row.start_s = job->started_s;
    row.end_s = job->row.finished_s;
    if (job->cpu_ms > row.cpu_ms)
        row.cpu_ms = job->cpu_ms;
    if (job->peak_bytes > row.peak_bytes)
        row.peak_bytes = job->peak_bytes;
    offer(w, &row);
}

/* ---- an array ---- */

/* A task that has continued from a saved state counts from its first start. `last` already does. */
static struct task_usage whole_usage(const struct walk *w, const struct task_attempt *last, uint32_t allocation,
                                     struct task_usage usage)
{
    const bool was_interrupted =
        last->cause == EXIT_NODE_LOST || last->cause == TASK_NOT_SAVED || last->stop == TASK_STOP_PREEMPT;
    if (!last->usage.started_ms)
        return usage;
    if (last->allocation == allocation)
        return last->usage;
    if (last->cause == TASK_MOVED || (was_interrupted && w->job.brief.spec.checkpoint_ms)) {
        usage.started_ms = last->usage.started_ms;
        usage.cpu_ms += last->usage.cpu_ms;
        if (usage.peak_bytes <= last->usage.peak_bytes)
            usage.peak_bytes = last->usage.peak_bytes;
    }
    return usage;
}

static void keep_attempt(const struct task_attempt *attempt, void *context)
{
    struct walk *w = context;
    if (attempt->rank >= w->job.summary.ranks_begun || attempt->allocation < w->attempts[attempt->rank].allocation)
        return;
    struct task_attempt *last = &w->attempts[attempt->rank];
    const struct task_usage usage = whole_usage(w, last, attempt->allocation, attempt->usage);
    *last = *attempt;
    last->usage = usage;
}

static void read_attempts(struct walk *w, bool wants_ended)
{
    const struct job_summary *job = &w->job.summary;
    const size_t bytes = job->ranks_begun * sizeof *w->attempts;
    uint32_t known = 0, unknown = 0;
    w->attempts = memset(resize(w->attempts, bytes + 1), 0, bytes);
    if (!job->ranks_begun)
        return;
    const err_t err = control_attempts_each(control(), job, CONTROL_ALL_RANKS, keep_attempt, w);
    for (uint32_t rank = 0, i = 0; err && rank < job->ranks_begun; rank++) {
        while (i < w->task_count && w->tasks[i].row.rank < rank)
            i++;
        const struct task_row *task = i < w->task_count && w->tasks[i].row.rank == rank ? &w->tasks[i].row : NULL;
        if (task) {
            if (task->state == TASK_ENDED && !task->stop && !control_task_status(task))
                known++;
        } else if (w->attempts[rank].allocation) {
            if (w->attempts[rank].outcome == ATTEMPT_SUCCEEDED)
                known++;
        } else {
            unknown++;
        }
    }
    if (err && wants_ended && (err != E_IO || known + unknown > job->row.succeeded))
        slurm_check(err);
}

/* Of a rank that has begun. */
static void set_from_history(const struct walk *w, struct slurm_row *row)
{
    const struct task_attempt *attempt = &w->attempts[row->rank];
    const struct task_row task = control_attempt_row(attempt);
    row->state = STATE_COMPLETED;
    if (attempt->allocation)
        set_from_task(row, &task, &attempt->usage);
    if (attempt->allocation && attempt->outcome >= ATTEMPT_REPEATED) /* it was waiting to run again */
        row->state = w->job.summary.row.state >= JOB_STOPPING ? STATE_CANCELLED : STATE_COMPLETED;
}

/* Elements that have not started and have the same settings. They share a row, which comes last. */
struct group {
    struct group *next;
    struct sched_spec spec;
    uint32_t first_rank;
    struct slurm_ranges ranges;
    char *indices;
    size_t bytes;
};

static bool have_same_settings(const struct sched_spec *a, const struct sched_spec *b)
{
    return a->hold == b->hold && a->begin_s == b->begin_s && a->timeout_ms == b->timeout_ms &&
           a->memory_bytes == b->memory_bytes;
}

static struct group *group_of(struct sched_rank_walk *settings, struct group **link, uint32_t rank)
{
    const struct sched_spec own = sched_rank_walk_to(settings, rank);
    for (; *link; link = &(*link)->next)
        if (have_same_settings(&(*link)->spec, &own))
            return *link;
    struct group *group = resize(NULL, sizeof *group);
    *group = (struct group){.spec = own, .first_rank = rank};
    group->ranges.out = open_memstream(&group->indices, &group->bytes);
    if (!group->ranges.out)
        slurm_die("out of memory");
    return *link = group;
}

static struct slurm_row unstarted_row(const struct walk *w, uint32_t rank)
{
    const struct job_row *job = &w->job.summary.row;
    struct slurm_row row = {.job = &w->job,
                            .state = job->cancelled ? STATE_CANCELLED : STATE_PENDING,
                            .rank = rank,
                            .end_s = job->finished_s};
    note_deadline(&row);
    return row;
}

/* Frees them. */
static void offer_groups(const struct walk *w, struct group *group)
{
    for (struct group *next; group; group = next) {
        struct slurm_row row = unstarted_row(w, group->first_rank);
        slurm_ranges_end(&group->ranges);
        if (fclose(group->ranges.out) != 0)
            slurm_die("out of memory");
        row.indices = group->indices;
        offer(w, &row);
        next = group->next;
        free(group->indices);
        free(group);
    }
}

static void walk_array(struct walk *w)
{
    const struct job_summary *job = &w->job.summary;
    const bool wants_ended = w->query->states & ~STATES_ACTIVE;
    const bool may_have_resumed = w->job.brief.spec.movable && job->allocations > job->ranks_begun;
    const bool has_history = wants_ended || (may_have_resumed && !w->query->splits_parts); /* changes need no times */
    const bool is_uniform = !sched_item_next(&w->job.brief.spec, SCHED_RANKS, NULL);
    struct sched_rank_walk settings = sched_rank_walk(&w->job.brief.spec);
    struct group *groups = NULL;
    read_tasks(w);
    if (has_history)
        read_attempts(w, wants_ended);
    for (uint32_t rank = 0, i = 0; rank < job->row.count; rank++) {
        while (i < w->task_count && w->tasks[i].row.rank < rank)
            i++;
        const struct task_usage_row *task = i < w->task_count && w->tasks[i].row.rank == rank ? &w->tasks[i] : NULL;
        const bool has_begun = rank < job->ranks_begun;
        const uint32_t index = sched_rank_index(w->job.indices, rank);
        if ((!task && has_begun && !wants_ended) || !slurm_indices_have(w->selected, index))
            continue;
        if (!task && !has_begun && !w->query->splits_arrays && !(w->query->splits_parts && w->job.is_part)) {
            slurm_ranges_add(&(groups && is_uniform ? groups : group_of(&settings, &groups, rank))->ranges, index);
            continue;
        }
        struct slurm_row row =
            task || has_begun ? (struct slurm_row){.job = &w->job, .rank = rank} : unstarted_row(w, rank);
        if (has_begun && wants_ended && (!task || task->row.state == TASK_ENDED))
            set_from_history(w, &row);
        if (task) {
            const struct task_usage usage = has_begun && has_history
                                                ? whole_usage(w, &w->attempts[rank], task->row.allocation, task->usage)
                                                : task->usage;
            set_from_task(&row, &task->row, &usage);
        }
        if (row.state >= STATE_COMPLETED && !row.end_s)
            row.end_s = job->row.finished_s;
        offer(w, &row);
    }
    offer_groups(w, groups);
}

/* ---- many jobs ---- */

static void walk_with_brief(const struct job_summary *summary, const struct sched_spec *brief, void *context)
{
    static struct control_briefs briefs;
    struct walk *w = context;
    const struct slurm_query *q = w->query;
    struct sched_spec *spec = &w->job.brief.spec;
    const struct slurm_row whole = {.job = &w->job};
    if (!slurm_users_have(q->users, cluster_user(summary->classes)) ||
        (q->until_s && summary->row.submitted_s > q->until_s) ||
        (control_job_is_finished(&summary->row) && !(q->states & ~STATES_ACTIVE)))
        return;
    w->job.summary = *summary;
    control_spec_free(&w->job.brief);
    err_t err = E_OK;
    if (!brief)
        err = control_job_brief(control(), &briefs, summary, &w->job.brief);
    if (brief)
        *spec = *brief;
    else if (err == E_NO_RIGHT || err == E_NOT_FOUND || err == E_BAD_MESSAGE)
        *spec = (struct sched_spec){.items = "", .count = summary->row.count};
    else
        slurm_check(err);
    w->job.indices = sched_item_next(spec, SCHED_INDICES, NULL);
    w->job.is_array = w->job.indices || (summary->row.count > 1 && !spec->mpi);
    w->job.is_part = w->job.is_array && (w->selected || !node_set_is_empty(&w->nodes) ||
                                         (q->partitions && strchr(slurm_partition_of(spec), ',')) ||
                                         (q->states & STATES_ACTIVE) != STATES_ACTIVE);
    w->task_count = 0;
    if ((q->names && !list_has(q->names, get_name(&whole))) ||
        (q->partitions && !is_in_partitions(&whole, q->partitions)) || (q->qos && !list_has(q->qos, get_qos(&whole))) ||
        (q->accounts && !list_has(q->accounts, get_account(&whole))))
        return;
    if (q->spares_services && (summary->row.restart == JOB_RESTART_ALWAYS || sched_item_next(spec, SCHED_CRON, NULL)))
        return;
    if (w->job.is_array)
        walk_array(w);
    else if (!w->selected)
        walk_single(w);
}

static void walk_job(const struct job_summary *summary, void *context)
{
    walk_with_brief(summary, NULL, context);
}

/* Splits at the commas outside brackets. */
static char *next_job(char **list)
{
    char *word = *list + strspn(*list, ", "), *end = word;
    for (bool is_inside = false; *end && (is_inside || (*end != ',' && *end != ' ')); end++)
        is_inside = *end == '[' || (is_inside && *end != ']');
    *list = end + (*end != 0);
    *end = 0;
    return *word ? word : NULL;
}

static int by_job(const void *a, const void *b)
{
    const uint64_t x = ((const struct slurm_selection *)a)->job, y = ((const struct slurm_selection *)b)->job;
    return (x > y) - (x < y);
}

/* Each job is walked once, however many of its elements are named. */
static uint32_t walk_selected(struct walk *w)
{
    struct slurm_selection *found = NULL;
    uint32_t count = 0, missing = 0;
    for (char *list = text_of("%s", w->query->jobs);;) {
        char *word = next_job(&list);
        if (!word)
            break;
        found = resize(found, (count + 1) * sizeof *found);
        const bool exists = slurm_select(word, &found[count]);
        if (!exists)
            missing++;
        if (exists && (!found[count].step || w->query->has_steps || strcmp(found[count].step, "batch") == 0))
            count++;
    }
    if (count)
        qsort(found, count, sizeof *found, by_job);
    for (uint32_t i = 0, end; i < count; i = end) {
        bool is_whole = false, has_step = false;
        FILE *out = collect_begin();
        for (end = i; end < count && found[end].job == found[i].job; end++) {
            has_step |= found[end].step != NULL;
            is_whole |= !found[end].indices;
            fprintf(out, "%s%s", end > i ? "," : "", found[end].indices ? found[end].indices : "");
        }
        const char *indices = text_of("%s", collect_end(out));
        w->selected = is_whole ? NULL : indices;
        w->job.named = &found[i];
        w->job.named_count = has_step ? end - i : 0;
        walk_job(&found[i].summary, w);
    }
    free(found);
    return missing;
}

uint32_t slurm_rows_each(const struct slurm_query *query, slurm_row_visit *visit, void *context)
{
    struct walk w = {.query = query, .visit = visit, .context = context};
    struct control_job_filter filter = {.since_s = query->since_s, .until_s = query->until_s};
    uint32_t missing = 0;
    w.nodes = slurm_read_node_set(query->nodes);
    filter.users = slurm_read_users(query->users, &filter.user_count); /* refuses an unknown one, also without jobs */
    history_remember_files();
    if (query->jobs)
        missing = walk_selected(&w);
    else if (query->states & ~STATES_ACTIVE)
        slurm_check(control_jobs_query(control(), &filter, walk_job, &w));
    else
        slurm_check(control_queue_each(control(), walk_with_brief, &w));
    control_spec_free(&w.job.brief);
    free(w.tasks);
    free(w.attempts);
    return missing;
}
