/* An admin's licenses, maintenance windows and partitions, and what must hold for them:
 *
 *   1. Every scheduler has the plans that the admin has made, and counts the licenses that tasks hold.
 *   2. No start raises the use of a license above its count.
 *   3. No task starts or arrives where it could run into a window, unless it can leave and the lead time has not begun.
 *   4. In the lead time and the window, a movable batch task without a time limit is asked to leave.
 *   5. Backfill gives no job a reservation at a time at which its node is in a window.
 *   6. No task begins in a partition that is down; queueing.c checks that. */
#include "job_model.h"

#include <sched/licenses.h>

#define PLANS 2u

static const char *const names[PLANS] = {"x", "y"};

static struct plans {
    uint64_t counts[PLANS];
    struct window {
        uint64_t start_s, end_s, lead_s;
        struct node_set nodes;
    } windows[PLANS];
} given;
static uint64_t last_used[PLANS];

static void set_license(uint32_t i, uint32_t count, bool removes)
{
    trace("    license %s: count %u, removed %d", names[i], count, removes);
    sched_set_license(s, names[i], count, removes, world.refusal);
    if (!world.refusal[0])
        given.counts[i] = removes ? 0 : count;
}

static struct window window_of(const struct job_window_row *row)
{
    struct window window = {row->start_s, row->end_s ? row->end_s : UINT64_MAX, row->lead_s,
                            row->nodes.is_listed ? (struct node_set){0} : world.nodes};
    for (uint32_t i = 0; i < row->nodes.count; i++)
        node_set_add(&window.nodes, row->nodes.numbers[i]);
    return window;
}

static void set_window(uint32_t i, struct job_window_row *row, bool removes)
{
    row->name[0] = names[i][0];
    sched_set_window(s, row, removes, world.refusal);
    if (!world.refusal[0])
        given.windows[i] = removes ? (struct window){0} : window_of(row);
}

static void draw_nodes(struct job_node_list *list)
{
    *list = (struct job_node_list){.is_listed = draw(6) != 0};
    while (list->is_listed && (!list->count || draw(3) == 0)) {
        list->numbers[list->count++] = (uint16_t)draw_node();
        trace("    node %u", list->numbers[list->count - 1]);
    }
}

/* ---- commands ---- */

void scheduler_set_license(struct sched_job *unused)
{
    const uint32_t i = draw(PLANS);
    const uint32_t count = draw(6);
    set_license(i, count, draw(8) == 0);
}

void scheduler_set_window(struct sched_job *unused)
{
    static const uint32_t delays_s[] = {0, 8, 20, 615, 700, 3000}, durations_s[] = {5, 30, 7200};
    struct job_window_row row = {.start_s = s->now_s + delays_s[draw(COUNT(delays_s))]};
    const bool removes = draw(2);
    row.end_s = draw(6) ? row.start_s + durations_s[draw(COUNT(durations_s))] : 0;
    row.lead_s = 5 * draw(3);
    trace("    starts in %" PRIu64 " s, lead %u s, removed %d", row.start_s - s->now_s, row.lead_s, removes);
    draw_nodes(&row.nodes);
    set_window(draw(PLANS), &row, removes);
}

void plans_change_partition(void)
{
    struct job_partition_plan partition;
    if (!sched_partition_plan(s, draw(4), &partition))
        return;
    partition.state = draw(2) ? JOB_PARTITION_UP : draw(JOB_PARTITION_INACTIVE + 1);
    trace("    %s gets state %u", partition.row.name, partition.state);
    draw_nodes(&partition.nodes);
    sched_set_partition_plan(s, &partition, false, world.refusal);
}

/* The group has no members, so the partition is closed to all but admins. */
void scheduler_set_partition_groups(struct sched_job *unused)
{
    struct job_partition_plan partition;
    const struct job_partition_groups groups = {.count = !draw(4), .ids = {1}};
    if (!sched_partition_plan(s, draw(4), &partition))
        return;
    trace("    %s gets %u groups", partition.row.name, groups.count);
    sched_set_partition_groups(s, &partition, &groups, world.refusal);
}

void plans_relax(void)
{
    struct job_partition_plan partition;
    for (uint32_t i = 0; sched_partition_plan(s, i, &partition); i++)
        sched_set_partition_plan(s, &(struct job_partition_plan){.row = partition.row}, false, world.refusal);
    for (uint32_t i = 0; i < PLANS; i++) {
        set_license(i, 3, false);
        if (given.windows[i].end_s > s->now_s + 60) /* the others end by themselves */
            set_window(i, &(struct job_window_row){0}, true);
    }
}

void plans_reset(void)
{
    given = (struct plans){0};
    memset(last_used, 0, sizeof last_used);
    plans_relax();
}

/* ---- rules ---- */

static uint64_t use_of(const char *name)
{
    uint64_t used = 0;
    for (uint32_t i = 0; i < s->queue_count; i++) {
        const struct sched_job *job = s->queue[i];
        for (const struct sched_task *task = job->tasks; task; task = task->next) {
            if (task->row.state != TASK_PLACED && task->row.state != TASK_RUNNING)
                continue;
            used += sched_licenses_need(
                sched_item_next(&sched_version(job, task->row.version)->spec, SCHED_LICENSES, NULL), name);
            if (job->spec.mpi)
                break;
        }
    }
    return used;
}

void compare_plans(bool is_committed)
{
    struct plans stored = {0};
    struct job_license_row licenses[JOB_LICENSES_MAX];
    struct job_window_row row;
    for (uint32_t i = sched_licenses(s, licenses); i--;) {
        stored.counts[licenses[i].name[0] - 'x'] = licenses[i].count;
        if (licenses[i].used != use_of(licenses[i].name))
            violated("the scheduler miscounts the license %s", licenses[i].name);
    }
    for (uint32_t i = 0; sched_window(s, i, &row); i++)
        stored.windows[row.name[0] - 'x'] = window_of(&row);
    for (uint32_t i = 0; i < PLANS; i++)
        if (given.windows[i].end_s <= s->now_s)
            given.windows[i] = (struct window){0};
    if (is_committed && memcmp(&given, &stored, sizeof stored) != 0)
        violated("the scheduler has other plans than the admin has made");
    given = stored;
}

static bool covers(const struct window *window, uint32_t node)
{
    return s->now_s < window->end_s && node_set_has(&window->nodes, node);
}

bool has_imminent_window(uint32_t node)
{
    for (const struct window *window = given.windows; window < given.windows + PLANS; window++)
        if (covers(window, node) && s->now_s + window->lead_s >= window->start_s)
            return true;
    return false;
}

static void check_task(const struct window *window, const struct sched_task *task)
{
    const struct sched_spec *spec = &sched_version(task->job, task->row.version)->spec;
    const bool is_service = spec->restart == JOB_RESTART_ALWAYS;
    const bool is_imminent = s->now_s + window->lead_s >= window->start_s;
    const uint64_t limit_ms = is_service ? 0 : time_limit_of(&task->row);
    const uint64_t end_s = s->now_s + (limit_ms + (spec->grace_ms ? spec->grace_ms : SCHED_GRACE_MS)) / 1000;
    const bool is_new = !model_of(task->row.job)->attempts[task->row.allocation].is_seen;
    if (is_new && (!limit_ms || end_s > window->start_s) && (is_imminent || !(is_service || spec->movable)))
        violated("job %" PRIu64 " rank %u starts although it could run into a window", task->row.job, task->row.rank);
    if (is_imminent && task->move && !is_service && !limit_ms && !task->row.stop && !(task->row.flags & TASK_LEAVING))
        violated("job %" PRIu64 " rank %u is not asked to leave for a window", task->row.job, task->row.rank);
}

static void check_window(const struct window *window, uint32_t node)
{
    const struct sched_reservations *r = &s->reservations;
    if (!covers(window, node))
        return;
    for (const struct sched_task *task = s->on_node[node - 1]; task; task = task->next_on_node)
        check_task(window, task);
    if (!node_set_is_empty(&r->whole) || !node_set_has(&r->nodes.all, node)) /* then its time is unknown */
        return;
    const uint64_t start_s = s->now_s + (r->until_ms[node - 1] - s->now_ms) / 1000;
    if (start_s >= window->start_s && start_s < window->end_s)
        violated("node %u is reserved for a start within a window", node);
}

void check_plans(void)
{
    for (uint32_t i = 0; i < PLANS; i++) {
        const uint64_t used = use_of(names[i]);
        if (used > given.counts[i] && used > last_used[i])
            violated("tasks hold %" PRIu64 " of the %" PRIu64 " licenses %s", used, given.counts[i], names[i]);
        last_used[i] = used;
        EACH_NODE_OF (node, &world.nodes)
            check_window(&given.windows[i], node);
    }
    EACH_INDEX_OF (i, &world.nodes)
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            model_of(task->row.job)->attempts[task->row.allocation].is_seen = true;
}
