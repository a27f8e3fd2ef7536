/* Maintenance windows. A window *closes* its nodes to a task from the time at which the task could no longer end
 * before the window, up to the window's end.
 *
 *   - Movable tasks and services can leave, so the nodes stay open to them until the lead time before the window.
 *     From then on they leave as from a drained node, unless they will end in time.
 *   - A window stops no other task.
 *   - A window that has ended keeps its record until another needs the slot, so a wrong clock deletes no plan. */
#include "../spec/calendar.h"
#include "../state/stored.h"

#define WINDOW_BYTES (22u + JOB_WINDOW_NAME_MAX + NODE_LIST_BYTES)
#define TIME_MAX_S   (1ull << 33) /* in the year 2242 */
#define NEVER_S      UINT64_MAX

#define EACH_WINDOW(w, s) for (const struct sched_window *w = (s)->windows; w < (s)->windows + (s)->window_slots; w++)

static uint64_t end_of(const struct sched_window *window)
{
    return window->end_s ? window->end_s : NEVER_S;
}

static bool is_planned(const struct sched_window *window, uint64_t at_s)
{
    return window->name[0] && at_s < end_of(window);
}

static uint64_t before_start(const struct sched_window *window, uint64_t span_s)
{
    return window->start_s > span_s ? window->start_s - span_s : 0;
}

static bool has_node(const struct sched_window *window, uint32_t node)
{
    return !window->nodes.is_listed || node_set_has(&window->nodes.listed, node);
}

/* ---- starts ---- */

bool spec_can_leave(const struct sched_spec *spec)
{
    return spec->movable || spec->restart == JOB_RESTART_ALWAYS;
}

static uint64_t closing_time(const struct sched_window *window, const struct sched_spec *spec)
{
    const uint64_t run_s = (latest_end(spec, 0) - 1) / 1000 + 1;
    return before_start(window, spec_can_leave(spec) && window->lead_s < run_s ? window->lead_s : run_s);
}

static bool closes(const struct sched_window *window, const struct sched_spec *spec, uint64_t at_s)
{
    return is_planned(window, at_s) && at_s >= closing_time(window, spec);
}

struct node_set windows_closed(const struct sched *s, const struct sched_spec *spec, uint64_t at_s)
{
    struct node_set nodes = {0};
    EACH_WINDOW(window, s)
    {
        if (closes(window, spec, at_s))
            node_set_unite(&nodes, node_list_members(s, &window->nodes));
    }
    return nodes;
}

/* The next time at which windows_closed() can change. */
static uint64_t next_change(const struct sched *s, const struct sched_spec *spec, uint64_t after_s)
{
    uint64_t next_s = NEVER_S;
    EACH_WINDOW(window, s)
    {
        const uint64_t own_s = closes(window, spec, after_s) ? end_of(window) : closing_time(window, spec);
        if (is_planned(window, after_s) && own_s < next_s)
            next_s = own_s;
    }
    return next_s;
}

bool windows_await(const struct sched *s, struct timeline *t, struct sched_demand *demand, uint32_t count)
{
    const struct node_set closed = demand->closed;
    uint64_t last_end_ms = t->now_ms;
    uint64_t at_s = s->now_s + (t->now_ms - s->now_ms) / 1000;
    while (at_s != NEVER_S) { /* each pass covers a stretch in which the same nodes are closed */
        const uint32_t endings = t->count;
        demand->closed = windows_closed(s, demand->spec, at_s);
        at_s = next_change(s, demand->spec, at_s);
        t->horizon_ms = at_s == NEVER_S ? NEVER_MS : s->now_ms + (at_s - s->now_s) * 1000;
        if (timeline_await(t, demand, count))
            return true;
        if (t->count < endings)
            last_end_ms = t->now_ms;
        t->now_ms = t->horizon_ms;
    }
    demand->closed = closed;
    t->now_ms = last_end_ms;
    return false;
}

/* ---- running tasks ---- */

static bool may_overrun(const struct sched *s, const struct sched_window *window, const struct sched_task *task)
{
    return s->now_s + (task_latest_end(s, task) - s->now_ms) / 1000 > window->start_s;
}

static bool is_imminent(const struct sched *s, const struct sched_window *window)
{
    return is_planned(window, s->now_s) && s->now_s >= before_start(window, window->lead_s);
}

struct node_set windows_review(struct sched *s)
{
    struct node_set nodes = {0};
    s->has_windows = false;
    EACH_WINDOW(window, s)
    {
        s->has_windows |= is_planned(window, s->now_s);
        if (is_imminent(s, window))
            node_set_unite(&nodes, node_list_members(s, &window->nodes));
    }
    return nodes;
}

bool task_must_leave(const struct sched *s, const struct sched_task *task)
{
    EACH_WINDOW(window, s)
    {
        if (is_imminent(s, window) && has_node(window, task->row.node) && may_overrun(s, window, task))
            return true;
    }
    return s->nodes[task->row.node - 1].drained;
}

/* ---- reasons ---- */

/* The earliest window that closes a node on which the job could otherwise run. NULL: there is none. */
static const struct sched_window *obstacle_of(const struct sched *s, const struct sched_demand *demand)
{
    const struct sched_window *first = NULL;
    struct node_set nodes = {0};
    EACH_NODE_OF (n, &demand->closed)
        if (sched_is_member(s, n) && sched_fit(&s->nodes[n - 1], demand) == SCHED_MAINTENANCE)
            node_set_add(&nodes, n);
    EACH_WINDOW(window, s)
    {
        if (node_set_overlaps(&nodes, node_list_members(s, &window->nodes)) && closes(window, demand->spec, s->now_s) &&
            (!first || window->start_s < first->start_s))
            first = window;
    }
    return first;
}

bool windows_keep_out(struct sched *s, const struct sched_job *job, uint64_t *until_s)
{
    struct sched_demand demand;
    demand_init(s, job_next_spec(job), job, &demand);
    if (!obstacle_of(s, &demand) || fits_eventually(s, &demand, job_width(job)))
        return false;
    *until_s = 0;
    for (uint64_t at_s = s->now_s; !*until_s;) {
        at_s = next_change(s, demand.spec, at_s);
        if (at_s == NEVER_S)
            break;
        demand.closed = windows_closed(s, demand.spec, at_s);
        *until_s = fits_eventually(s, &demand, job_width(job)) ? at_s : 0;
    }
    return true;
}

bool windows_reason(const struct sched *s, const struct sched_demand *demand, uint32_t count, char *to,
                    uint32_t capacity)
{
    const struct sched_window *window = obstacle_of(s, demand);
    if (!window || sched_total_room(s->nodes, demand) >= count)
        return false;
    const struct date date = date_of(window->start_s / 60 / DAY_MINUTES);
    const uint32_t minute = (uint32_t)(window->start_s / 60 % DAY_MINUTES);
    if (window->start_s <= s->now_s)
        base_format(to, capacity, "waiting for the end of the maintenance window %s; see `job windows`", window->name);
    else
        base_format(to, capacity, "%s the maintenance window %s at %04u-%02u-%02u %02u:%02u UTC",
                    demand->spec->timeout_ms ? "its time limit reaches into" : "without a time limit it could run into",
                    window->name, date.year, date.month, date.day, minute / 60, minute % 60);
    return true;
}

/* ---- definitions ---- */

static bool is_valid(const struct sched_window *window, char refusal[JOB_TEXT_MAX + 1])
{
    const char *name = window->name;
    if (name[JOB_WINDOW_NAME_MAX] || !name[0] || name[sched_name_span(name)])
        REFUSE(refusal, "a window's name has up to %u letters, digits, '.', '_' or '-'", JOB_WINDOW_NAME_MAX);
    else if (window->start_s > TIME_MAX_S || window->end_s > TIME_MAX_S)
        REFUSE(refusal, "its start or end is too far in the future");
    else if (end_of(window) <= window->start_s)
        REFUSE(refusal, "its end must be after its start");
    return !refusal[0];
}

static void define(struct sched *s, uint32_t slot, const struct sched_window *window)
{
    s->windows[slot] = *window;
    if (slot >= s->window_slots)
        s->window_slots = slot + 1;
    (void)windows_review(s);
}

static void store_window(struct sched *s, uint32_t slot)
{
    const struct sched_window *window = &s->windows[slot];
    uint8_t value[WINDOW_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    wire_put_u8(&w, RECORD_VERSION);
    wire_put_u64(&w, window->start_s);
    wire_put_u64(&w, window->end_s);
    wire_put_u32(&w, window->lead_s);
    wire_put_bytes(&w, window->name, sizeof window->name);
    node_list_put(&w, &window->nodes);
    ASSERT(!w.failed);
    store_policy(s, 'w', slot + 1, value, window->name[0] ? (uint32_t)w.used : 0);
}

bool window_load(struct sched *s, uint64_t id, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    struct sched_window window = {0};
    const uint32_t version = wire_get_u8(&r);
    window.start_s = wire_get_u64(&r);
    window.end_s = wire_get_u64(&r);
    window.lead_s = wire_get_u32(&r);
    wire_get_bytes(&r, window.name, sizeof window.name);
    if (version != RECORD_VERSION || !node_list_get(&r, &window.nodes) || !wire_done(&r) || id > JOB_WINDOWS_MAX ||
        !is_valid(&window, (char[JOB_TEXT_MAX + 1]){0}))
        return false;
    define(s, (uint32_t)id - 1, &window);
    return true;
}

/* JOB_WINDOWS_MAX: there is none. */
static uint32_t slot_for(const struct sched *s, const char *name)
{
    uint32_t unused = JOB_WINDOWS_MAX;
    for (uint32_t slot = JOB_WINDOWS_MAX; slot--;) {
        if (strcmp(s->windows[slot].name, name) == 0)
            return slot;
        if (!is_planned(&s->windows[slot], s->now_s))
            unused = slot;
    }
    return unused;
}

void sched_set_window(struct sched *s, const struct job_window_row *row, bool removes, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_window window = {.start_s = row->start_s, .end_s = row->end_s, .lead_s = row->lead_s};
    memcpy(window.name, row->name, sizeof window.name);
    refusal[0] = 0;
    if (!is_valid(&window, refusal) || (!removes && !node_list_from_message(s, &row->nodes, &window.nodes, refusal)))
        return;
    const uint32_t slot = slot_for(s, window.name);
    if (!removes && slot == JOB_WINDOWS_MAX)
        REFUSE(refusal, "there can be at most %u maintenance windows", JOB_WINDOWS_MAX);
    else if (!removes && !is_planned(&window, s->now_s))
        REFUSE(refusal, "its end is in the past");
    if (refusal[0] || slot == JOB_WINDOWS_MAX)
        return;
    define(s, slot, removes ? &(struct sched_window){0} : &window);
    store_window(s, slot);
}

void windows_forget_removed(struct sched *s)
{
    for (uint32_t slot = 0; slot < s->window_slots; slot++)
        if (node_list_forget_removed(s, &s->windows[slot].nodes))
            store_window(s, slot);
}

static uint32_t overrunning_tasks(const struct sched *s, const struct sched_window *window)
{
    uint32_t count = 0;
    EACH_NODE_OF (n, &s->known)
        for (const struct sched_task *t = has_node(window, n) ? s->on_node[n - 1] : NULL; t; t = t->next_on_node)
            if (window->start_s <= s->now_s || (!spec_can_leave(&t->job->spec) && may_overrun(s, window, t)))
                count++;
    return count;
}

bool sched_window(const struct sched *s, uint32_t index, struct job_window_row *row)
{
    EACH_WINDOW(window, s)
    {
        if (!is_planned(window, s->now_s) || index--)
            continue;
        *row = (struct job_window_row){.start_s = window->start_s,
                                       .end_s = window->end_s,
                                       .lead_s = window->lead_s,
                                       .overrunning = overrunning_tasks(s, window)};
        memcpy(row->name, window->name, sizeof row->name);
        node_list_to_message(&window->nodes, &row->nodes);
        return true;
    }
    return false;
}
