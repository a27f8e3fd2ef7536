/* What each message of the scheduler does in the model. The table is made from abi/idl/scheduler.msg and moves.msg, so
 * this file does not compile while it lacks one. */
#include "job_model.h"

#define UNFINISHED_MAX 5u
#define LAST_ID        24u

static uint32_t draw_rank(const struct sched_job *job)
{
    const uint32_t rank = draw(job->count + 1);
    trace("    rank %u", rank);
    return rank;
}

static void scheduler_submit(struct sched_job *unused)
{
    const struct sched_spec *spec = s->queue_count < UNFINISHED_MAX && s->last_id < LAST_ID ? draw_submission() : NULL;
    if (spec)
        trace("submitted as job %" PRIu64, sched_submit(s, spec, world.refusal));
}

static void scheduler_stop(struct sched_job *job)
{
    if (draw(4))
        return;
    trace("    stopped");
    model_of(job->id)->was_stopped = true;
    sched_stop(s, job);
}

static void scheduler_stop_rank(struct sched_job *job)
{
    const uint32_t rank = draw_rank(job);
    sched_stop_rank(s, job, rank, world.refusal);
    if (!world.refusal[0])
        forfeit(job, rank);
}

/* Only with `only_pending` does it differ from stop_rank. A rank that runs forfeits nothing. */
static void scheduler_stop_ranks(struct sched_job *job)
{
    const uint32_t rank = draw_rank(job);
    bool runs = false;
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        runs |= task->row.rank == rank && task->row.state == TASK_RUNNING;
    sched_stop_pending_rank(s, job, rank, world.refusal);
    if (!world.refusal[0] && !runs)
        forfeit(job, rank);
}

static void scheduler_scale(struct sched_job *job)
{
    const uint32_t count = job->count > SCHED_SMALL_JOB ? SCHED_SMALL_JOB + draw(4) : draw(7);
    trace("    to %u", count);
    sched_scale(s, job, count, world.refusal);
    for (uint32_t rank = count; rank < RANKS_MAX && !world.refusal[0]; rank++)
        forfeit(job, rank);
}

static void scheduler_retry(struct sched_job *job)
{
    uint8_t bits[JOB_RETRY_RANKS / 8] = {0};
    struct model_job *model = model_of(job->id);
    for (uint32_t rank = 0; rank < job->next_rank; rank++)
        bits[rank / 8] |= (uint8_t)(!model->ranks[rank].has_succeeded << rank % 8);
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task->row.state != TASK_ENDED)
            bits[task->row.rank / 8] &= (uint8_t)~(1u << task->row.rank % 8);
    if (!sched_retry(s, job, 0, bits, world.refusal))
        return;
    model->was_retried = true;
    for (uint32_t rank = 0; rank < job->next_rank; rank++)
        if (job->members || bits[rank / 8] >> rank % 8 & 1)
            forfeit(job, rank);
}

/* A new value for the whole job replaces those of its ranks. */
static void amend(struct sched_job *job, const struct sched_spec *spec)
{
    const bool is_new[JOB_RANK_SETTINGS] = {[JOB_RANK_BEGIN] = spec->begin_s != job->spec.begin_s,
                                            [JOB_RANK_TIMEOUT] = spec->timeout_ms != job->spec.timeout_ms,
                                            [JOB_RANK_MEMORY] = spec->memory_bytes != job->spec.memory_bytes};
    sched_amend(s, job, spec, draw(2), world.refusal);
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS && !world.refusal[0]; setting++)
        if (is_new[setting])
            note_settings(job, EVERY_RANK, setting, 0);
}

static void update_once(struct sched_job *job)
{
    const struct sched_spec *spec = draw_update(job);
    if (!spec)
        return;
    if (job->spec.restart != JOB_RESTART_ALWAYS) {
        amend(job, spec);
        return;
    }
    sched_update(s, job, spec, world.refusal);
    if (!world.refusal[0])
        forfeit(job, ALL_RANKS);
}

static void scheduler_update(struct sched_job *job)
{
    const uint64_t id = job->id;
    update_once(job);
    while (draw(2) && settle())
        update_once(sched_find(s, id));
}

static void scheduler_remove(struct sched_job *job)
{
    if (job->finished)
        sched_remove(s, job);
}

void send_hold(struct sched_job *job, bool held, bool by_admin)
{
    sched_hold(s, job, held, by_admin, world.refusal);
    if (!held && !world.refusal[0])
        note_settings(job, EVERY_RANK, JOB_RANK_HOLD, 0);
}

static void set_ranks_once(struct sched_job *job)
{
    const uint64_t samples[JOB_RANK_SETTINGS][3] = {
        {0, 1, 2}, {0, s->now_s + 5, s->now_s + 86400}, {0, 30000, 900000}, {0, 16 << 20, 80 << 20}, {0, 1, 1}};
    const uint64_t of_job[JOB_RANK_SETTINGS] = {job->spec.hold != 0,
                                                job->spec.begin_s > s->now_s ? job->spec.begin_s : 0};
    const enum job_rank_setting setting = draw(JOB_RANK_SETTINGS);
    uint64_t values[JOB_RANK_SETTINGS] = {0};
    struct sched_range ranks = EVERY_RANK;
    char list[32] = "";
    if (draw(4)) {
        ranks.first = draw(job->count + 1);
        ranks.last = ranks.first + draw(job->count - ranks.first + 1);
        ranks.step = 1 + draw(3);
        snprintf(list, sizeof list, "%u-%u:%u", ranks.first, ranks.last, ranks.step);
    }
    values[setting] = samples[setting][draw(3)];
    trace("    ranks '%s' get setting %u: %" PRIu64, list, setting, values[setting]);
    sched_set_ranks(s, job, list, 1u << setting, values, draw(4), world.refusal);
    if (world.refusal[0])
        return;
    for (uint32_t rank = 0; rank < job->count; rank++)
        if (model_of(job->id)->settings[rank][setting] < of_job[setting])
            model_of(job->id)->settings[rank][setting] = of_job[setting];
    note_settings(job, ranks, setting, setting == JOB_RANK_HOLD ? values[setting] != 0 : values[setting]);
    note_settings(job, (struct sched_range){job->count, RANKS_MAX - 1, 1}, setting, 0);
}

static void scheduler_set_ranks(struct sched_job *job)
{
    const uint64_t id = job->id;
    set_ranks_once(job);
    while (draw(2) && settle())
        set_ranks_once(sched_find(s, id));
}

static void scheduler_hold(struct sched_job *job)
{
    send_hold(job, !job->spec.hold && draw(2), draw(2));
    trace("    held: %u", job->spec.hold);
}

static void scheduler_requeue(struct sched_job *job)
{
    const uint32_t rank = draw(4) ? draw_rank(job) : ALL_RANKS;
    sched_requeue(s, job, rank, job->allocations, world.refusal);
    for (const struct sched_task *task = job->tasks; task && !world.refusal[0]; task = task->next)
        if ((rank == ALL_RANKS || rank == task->row.rank) &&
            (task->row.state == TASK_PLACED || task->row.state == TASK_RUNNING))
            forfeit(job, task->row.rank);
}

static void moves_request(struct sched_job *job)
{
    const uint32_t rank = draw_rank(job);
    sched_move(s, job, rank, draw_node(), false, world.refusal);
}

static void moves_suspend(struct sched_job *job)
{
    sched_suspend(s, job, !job->suspended, false, world.refusal);
    trace("    suspended: %d", job->suspended);
}

/* ---- the cluster ---- */

static void scheduler_label(struct sched_job *unused)
{
    const uint32_t node = draw_node();
    sched_label(s, node, draw(3) ? "fast=yes" : "fast-");
}

static void scheduler_evict(struct sched_job *unused)
{
    sched_evict(s, draw_node());
}

static void scheduler_set_partition_plan(struct sched_job *unused)
{
    if (draw(2)) {
        plans_change_partition();
        return;
    }
    const struct job_partition_row row = {
        .name = "part", .require = "fast", .default_ms = 60000, .is_default = !draw(6)};
    const struct job_partition_row second = {.name = "third", .require = "node=n3"}, *chosen = draw(2) ? &row : &second;
    sched_set_partition_plan(s, &(struct job_partition_plan){.row = *chosen}, draw(4) == 0, world.refusal);
}

static void scheduler_set_limits(struct sched_job *job)
{
    static const uint64_t tight[JOB_LIMITS] = {
        [JOB_LIMIT_MILLICORES] = 2000, [JOB_LIMIT_MEMORY] = 100 << 20, [JOB_LIMIT_RUNNING] = 4};
    static const uint64_t none[JOB_LIMITS];
    const uint32_t which = draw(1u << JOB_LIMITS);
    sched_set_limits(s, job->owner->user, which, draw(4) ? none : tight, world.refusal);
}

static void scheduler_flush(struct sched_job *unused)
{
    note_archive();
}

static void scheduler_news(struct sched_job *unused)
{
    node_synchronize(draw_node());
}

static void moves_step(struct sched_job *unused)
{
    node_work(draw_node());
}

#define moves_direct  moves_step
#define moves_reach   moves_step
#define moves_barrier moves_step

/* ---- messages that change no job ---- */

static void scheduler_fits(struct sched_job *job)
{
    struct job_fit_row rows[CLUSTER_NODES_MAX];
    CHECK(sched_explain(s, &job->spec, job, 0, rows, COUNT(rows)) == node_set_count(&world.nodes));
}

static void scheduler_waits(struct sched_job *unused)
{
    struct job_wait_row rows[JOBS_MAX];
    CHECK(sched_waits(s, 0, rows, JOBS_MAX) <= s->queue_count);
}

static void scheduler_summary(struct sched_job *job)
{
    struct job_summary summary;
    sched_summarize(s, job, &summary);
    const struct job_row *row = &summary.row;
    if ((uint64_t)row->running + row->succeeded + row->failed + row->cancelled > row->count)
        violated("job %" PRIu64 " counts more tasks than it has", job->id);
}

#define ONLY_READS                  NULL
#define scheduler_list              ONLY_READS
#define scheduler_tasks             ONLY_READS
#define scheduler_spec              ONLY_READS
#define scheduler_wait              ONLY_READS
#define scheduler_nodes             ONLY_READS
#define scheduler_summaries         ONLY_READS
#define scheduler_version           ONLY_READS
#define scheduler_resolve           ONLY_READS
#define scheduler_resolve_any       ONLY_READS
#define scheduler_running_nodes     ONLY_READS
#define scheduler_partition         ONLY_READS
#define scheduler_partition_plan    ONLY_READS
#define scheduler_licenses          ONLY_READS
#define scheduler_window            ONLY_READS
#define scheduler_owners            ONLY_READS
#define scheduler_task_versions     ONLY_READS
#define scheduler_briefs            ONLY_READS
#define scheduler_queue             ONLY_READS
#define scheduler_task_usages       ONLY_READS
#define moves_rows                  ONLY_READS
#define moves_overdue               ONLY_READS
#define moves_member_nodes          ONLY_READS
#define moves_saved                 ONLY_READS
#define scheduler_spec_part         ONLY_READS
#define scheduler_time_limit        ONLY_READS
#define scheduler_stage             ONLY_READS
#define scheduler_all_nodes         ONLY_READS
#define scheduler_partition_members ONLY_READS
#define scheduler_is_hindered       ONLY_READS
#define scheduler_announcement      ONLY_READS

static const struct message {
    const char *name;
    void (*send)(struct sched_job *job);
} messages[] = {
#define MESSAGE(name) {#name, name},
#include <job_messages.def>
};

void send_message(void)
{
    const struct message *message = &messages[draw(COUNT(messages))];
    struct sched_job *job = draw_job();
    if (!job || !message->send)
        return;
    trace("%s, job %" PRIu64, message->name, job->id);
    world.refusal[0] = 0;
    message->send(job);
    if (world.refusal[0])
        trace("    refused: %s", world.refusal);
    settle();
}

void send_submission(void)
{
    scheduler_submit(NULL);
    settle();
}
