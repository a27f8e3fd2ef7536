/* One pass of the planner. It depends only on the current state, so no event can be missed.
 *
 * It takes the jobs in the order of shares.c. One that finds no capacity preempts, or else tries to get a reservation
 * from backfill.c.
 *
 *   - A node's reservations are the sum of task_spec() over its allocations and arrivals, and no start exceeds its
 * size.
 *   - Only a node's report, or the end of its registration, ends an allocation. A pass can only ask a task to stop.
 *   - A job that is stopped or suspended gets no allocation. One that is held gets them only for tasks that move. */
#include "../private.h"

#define BACKFILL_DEPTH   128u   /* blocked jobs of one owner that a pass tries node by node */
#define CLOSED_OUT_DEPTH 1024u  /* further ones, which wait for a maintenance window to end */
#define RETRY_REST_MS    60000u /* for the remaining messages of one `job retry` */

/* An upper bound of what is free, which rules out most of a long queue at once. */
struct supply {
    uint64_t millicores, memory_bytes;           /* on all nodes */
    uint64_t most_millicores, most_memory_bytes; /* on one */
};

struct pass {
    struct shares shares;
    struct sched_job **line_end;
    bool has_supply, has_unclaimed_node;
    struct supply now, beyond; /* for any task, and for one that outlasts all reservations */
};

/* A registration ends only after its node's lease, and by then the node has stopped the tasks. */
static void end_lost_tasks(struct sched *s, uint32_t node)
{
    for (struct sched_task *task = s->on_node[node - 1], *next; task; task = next) {
        next = task->next_on_node;
        if (task->row.fence != s->fences[node - 1])
            task_ended(s, task, EXIT_NODE_LOST, 0);
    }
}

/* ---- jobs that cannot fit ---- */

static uint64_t left_of(uint64_t size, uint64_t reserved, uint64_t reserved_later)
{
    const uint64_t taken = reserved > reserved_later ? reserved : reserved_later;
    return size > taken ? size - taken : 0;
}

static void supply_add(struct supply *supply, const struct sched_node *node, const struct sched_node *later)
{
    const uint64_t millicores = left_of(node->millicores, node->millicores_reserved, later->millicores_reserved);
    const uint64_t bytes = left_of(node->memory_bytes, node->memory_reserved, later->memory_reserved);
    supply->millicores += millicores;
    supply->memory_bytes += bytes;
    if (millicores > supply->most_millicores)
        supply->most_millicores = millicores;
    if (bytes > supply->most_memory_bytes)
        supply->most_memory_bytes = bytes;
}

static void measure_supply(const struct sched *s, struct pass *pass)
{
    const struct sched_reservations *r = &s->reservations;
    pass->now = pass->beyond = (struct supply){0};
    pass->has_supply = true;
    pass->has_unclaimed_node = false;
    EACH_INDEX_OF (i, &s->known) {
        const struct sched_node *node = &s->nodes[i];
        if (!node->up || node->drained)
            continue;
        pass->has_unclaimed_node |= !node_set_has(&r->claimed, i + 1);
        supply_add(&pass->now, node, node);
        if (!node_set_has(&r->whole, i + 1))
            supply_add(&pass->beyond, node, node_set_has(&r->nodes.all, i + 1) ? &r->later[i] : node);
    }
}

static bool exceeds(const struct sched_job *job, const struct supply *supply)
{
    const struct sched_spec *spec = job_next_spec(job);
    return spec->millicores > supply->most_millicores || spec->memory_bytes > supply->most_memory_bytes ||
           (uint64_t)spec->millicores * job_width(job) > supply->millicores ||
           spec->memory_bytes * job_width(job) > supply->memory_bytes;
}

static bool same_constraints(const struct sched_spec *a, const struct sched_spec *b)
{
    for (const char *x = NULL, *y = NULL;;) {
        x = sched_item_next(a, SCHED_REQUIRE, x);
        y = sched_item_next(b, SCHED_REQUIRE, y);
        if (!x || !y || strcmp(x, y) != 0)
            return !x;
    }
}

/* True if `job` cannot fit because the job `blocked` does not. This keeps a long queue of similar jobs cheap. */
static bool is_blocked_like(const struct sched *s, const struct sched_job *job, const struct sched_job *blocked)
{
    return blocked && !s->avoiding && !blocked->spec.per_node && !blocked->has_ports && !job->kept &&
           !job->has_own_specs && !blocked->has_own_specs && same_reservation(&job->spec, &blocked->spec) &&
           (!(blocked->behind || s->has_windows) || latest_end(&job->spec, 0) >= latest_end(&blocked->spec, 0)) &&
           (!s->has_windows || spec_can_leave(&job->spec) == spec_can_leave(&blocked->spec)) &&
           (!blocked->partition || (job->partition && strcmp(job->partition, blocked->partition) == 0)) &&
           (!blocked->constrained || same_constraints(&blocked->spec, &job->spec));
}

/* True only for a job that can neither start nor preempt, and that gets no reservation. */
static bool exceeds_supply(const struct sched *s, struct pass *pass, const struct sched_job *job)
{
    if (node_set_is_empty(&s->reservations.claimed) || job->spec.priority > pass->shares.lowest_running ||
        job->allocated)
        return false;
    if (!pass->has_supply)
        measure_supply(s, pass);
    const bool outlasts = latest_end(job_next_spec(job), s->now_ms) > s->reservations.last_ms;
    return !pass->has_unclaimed_node && exceeds(job, outlasts ? &pass->beyond : &pass->now);
}

/* ---- one job ---- */

static void join_line(struct pass *pass, struct sched_job *job)
{
    job->next_in_line = NULL;
    *pass->line_end = job;
    pass->line_end = &job->next_in_line;
}

static bool depends_on_experience(const struct sched_demand *demand)
{
    return !node_set_is_empty(&demand->set_aside) || !node_set_is_empty(&demand->memory_in_use) ||
           !node_set_is_empty(&demand->cpu_in_use);
}

static void make_capacity(struct sched *s, struct pass *pass, struct sched_share *share, struct sched_demand *demand,
                          uint32_t unplaced)
{
    struct sched_job *job = share->job;
    struct node_set held = {0};
    if (!depends_on_experience(demand) && !job->spec.mpi && !job_saved_count(job))
        share->last_blocked = job;
    demand->memory_in_use = demand->cpu_in_use = (struct node_set){0}; /* only reservations preempt */
    if (pass->shares.lowest_running < job->spec.priority)
        held = preempt_for(s, job, demand, unplaced);
    growing_set_add(&s->held, &held);
    const bool preempts = !node_set_is_empty(&held);
    if (!preempts)
        backfill_reserve(s, job, demand);
    pass->has_supply &= !job->is_first;
    demand->limited = demand->held = (struct node_set){0};
    job->is_idle = !preempts && !job->allocated && !fits_eventually(s, demand, job_width(job));
    if (!job->is_idle)
        share_age(s, share);
    if (job->licenses && !job->is_idle && !job->allocated)
        licenses_claim(s, job);
    if (job->is_idle && !node_set_is_empty(&demand->closed) && share->closed_out < CLOSED_OUT_DEPTH)
        share->closed_out++;
    else
        share->blocked++;
    join_line(pass, job);
}

/* An owner's later jobs must not keep it at its limits, if the end of its batch tasks would let this one start. */
static bool may_start(const struct sched *s, struct sched_share *share)
{
    struct sched_job *job = share->job;
    const enum job_wait_cause gate = job_gate(s, job);
    const bool has_work = !job->suspended && job_pending(job);
    job->is_behind_limit = share->is_at_limit && !gate;
    if (has_work && gate == JOB_WAIT_ACCOUNT_LIMIT && !share->is_at_limit && job->owner->running_batch)
        share->is_at_limit = owner_admits(s, job_next_spec(job), (char[JOB_TEXT_MAX + 1]){0});
    return has_work && !gate && !job->is_behind_limit;
}

/* Such a job gets no reservation on nodes, so jobs that need no license pass it. */
static bool waits_for_licenses(struct sched *s, struct sched_share *share)
{
    struct sched_job *job = share->job;
    if (!job->licenses || licenses_allow(s, job))
        return false;
    job->lacks_licenses = true;
    job->is_idle = !licenses_await(s, job);
    if (!job->is_idle)
        share_age(s, share);
    return true;
}

/* This keeps a long queue cheap. */
static bool is_ruled_out(const struct sched *s, struct pass *pass, const struct sched_share *share)
{
    struct sched_job *job = share->job;
    if (ranges_may_shorten(job))
        return share->blocked == BACKFILL_DEPTH;
    const bool is_like = is_blocked_like(s, job, share->last_blocked);
    job->is_idle = is_like && share->last_blocked->is_idle;
    return is_like || share->blocked == BACKFILL_DEPTH || (share->has_aging && exceeds_supply(s, pass, job));
}

static uint32_t tasks_allowed(const struct sched *s, const struct sched_job *job)
{
    const uint32_t by_owner = owner_allows(s, job, &(enum job_limit){0});
    const uint32_t by_job = job->spec.max_running ? job->spec.max_running - job->allocated : UINT32_MAX;
    const uint32_t by_limits = by_owner < by_job ? by_owner : by_job;
    const uint32_t by_licenses = job->licenses ? licenses_allow(s, job) : UINT32_MAX;
    return by_limits < by_licenses ? by_limits : by_licenses;
}

/* Starts up to `turn` tasks of an owner's first job. True: it may have more. */
static bool plan_job(struct sched *s, struct pass *pass, struct sched_share *share, uint32_t turn)
{
    struct sched_job *job = share->job;
    struct sched_demand demand;
    job->held = s->held.count;
    job->behind = s->reservations.nodes.count;
    job->expected_ms = 0;
    job->is_first = job->is_idle = job->is_forecast = job->lacks_licenses = false;
    if (!may_start(s, share)) {
        job->is_aging = job->keeps_turn = false;
        return false;
    }
    if (waits_for_licenses(s, share))
        return false;
    if (is_ruled_out(s, pass, share)) {
        join_line(pass, job);
        return false;
    }
    const uint32_t before = job->allocated, allowed = tasks_allowed(s, job);
    uint32_t limit = turn < allowed ? turn : allowed;
    ranges_choose(s, job, allowed);
    const struct sched_spec planned = *job_next_spec(job);
    demand_of(s, &planned, job, &demand);
    const uint32_t unplaced = job->spec.mpi ? gang_start(s, job, &demand) : start_tasks(s, job, &demand, &limit);
    const uint32_t started = job->allocated - before;
    ASSERT(job->allocated >= before && (job->spec.mpi || started <= allowed));
    shares_add_started(s, &pass->shares, job, demand.spec, started);
    if (job->licenses)
        licenses_add_started(s, job, demand.spec, started);
    pass->has_supply &= !started;
    s->has_lasting &= !started || !job_is_service(job);
    job_finish_if_done(s, job); /* its last ranks may have been stopped */
    job->is_idle = !started && !unplaced;
    if (!unplaced || job->finished || started >= allowed) {
        ranks_review(s, job);
        return started && (!limit || !same_demand(&planned, job_next_spec(job)));
    }
    make_capacity(s, pass, share, &demand, unplaced < allowed - started ? unplaced : allowed - started);
    return false;
}

static void plan_jobs(struct sched *s)
{
    struct pass pass = {.line_end = &s->line};
    struct sched_reservations *r = &s->reservations;
    bool alone;
    r->claimed = r->whole = (struct node_set){0};
    r->last_ms = 0;
    growing_set_clear(&r->nodes);
    growing_set_clear(&s->held);
    s->has_forecast = s->has_lasting = false;
    s->line = NULL;
    for (uint32_t i = 0; i < s->queue_count; i++)
        ranks_review(s, s->queue[i]);
    if (s->has_licenses)
        licenses_begin_pass(s);
    shares_begin(s, &pass.shares);
    for (;;) {
        struct sched_share *share = shares_next(&pass.shares, &alone);
        if (!share)
            break;
        const uint32_t before = share->job->allocated;
        const bool may_have_more = plan_job(s, &pass, share, alone ? UINT32_MAX : 1);
        share_advance(s, share, share->job->allocated != before, may_have_more);
    }
    s->has_backlog = !node_set_is_empty(&r->claimed);
}

/* Backwards, because a job may leave the queue or move in it. */
static void review_jobs(struct sched *s)
{
    for (uint32_t i = s->queue_count; i--;) {
        struct sched_job *job = s->queue[i];
        kept_review(s, job);
        if (job->spec.mail_types)
            mail_review(s, job);
        s->dependency_news |= job->delayed_until_s && job->delayed_until_s <= s->now_s;
        if (job->has_own_specs)
            freeze_review(s, job);
        if (job->spec.movable) {
            moves_review(s, job);
            overdue_review(s, job);
        }
        if (job->members)
            members_review(s, job);
        if (job->spec.mpi)
            gang_review(s, job);
        else if (job->previous || job->successor)
            service_review(s, job);
        else if (job->retried && !job->allocated && s->now_ms - job->progress_ms >= RETRY_REST_MS)
            job_finish_if_done(s, job); /* a retry of only some ranks can leave it at --max-fails */
        ranges_review(s, job);
        deadline_review(s, job);
    }
}

err_t sched_plan(struct sched *s)
{
    const struct node_set closing = windows_review(s);
    s->due_ms = UINT64_MAX;
    EACH_NODE_OF (node, &s->known)
        end_lost_tasks(s, node);
    periodic_run(s);
    loads_derive(s);
    review_jobs(s);
    sched_collect(s, SCHED_HISTORY_MAX);
    places_keep(s);
    EACH_NODE_OF (node, &s->known)
        if (s->nodes[node - 1].drained || node_set_has(&closing, node))
            services_drain(s, node);
    plan_jobs(s);
    places_release(s);
    moves_balance(s);
    cuts_grant_turns(s);
    return sched_commit(s);
}
