/* Ended attempts that leave no row behind, such as those of a task that is queued again.
 *
 * The history's queue is lost with the scheduler. So such an attempt is also stored, in the batch that ends it, until
 * the history has it. The next scheduler queues it while it loads, and so before any later attempt of its rank. The end
 * of a task must never need space, so none is stored while the tables are full. */
#include "stored.h"

#define ATTEMPT_BYTES 57u
#define NUMBER_MASK   0xfffffu /* what a key holds of the allocation */

#define ATTEMPT_FIELDS(FIELD)                                                                                          \
    FIELD(64, attempt.usage.started_ms)                                                                                \
    FIELD(64, attempt.usage.ended_ms)                                                                                  \
    FIELD(64, attempt.usage.cpu_ms)                                                                                    \
    FIELD(64, attempt.usage.peak_bytes)                                                                                \
    FIELD(32, attempt.rank)                                                                                            \
    FIELD(32, attempt.allocation)                                                                                      \
    FIELD(32, attempt.attempt)                                                                                         \
    FIELD(32, attempt.node)                                                                                            \
    FIELD(32, attempt.code)                                                                                            \
    FIELD(8, attempt.cause) FIELD(8, attempt.stop) FIELD(8, attempt.outcome) FIELD(8, attempt.log_lost)

void attempt_keep(struct sched *s, const struct sched_task *task, enum attempt_outcome outcome)
{
    if (!archive_attempt(s, task, outcome) || s->now_ms < s->full_until_ms || s->attempt_count == SCHED_ATTEMPTS_MAX)
        return;
    const struct task_attempt attempt = attempt_of(task, outcome);
    const struct sched_attempt kept = {.job = task->job->id, .number = attempt.allocation & NUMBER_MASK};
    uint8_t value[ATTEMPT_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    wire_put_u8(&w, RECORD_VERSION);
    ATTEMPT_FIELDS(PUT)
    ASSERT(!w.failed && w.used == sizeof value);
    s->attempts[s->attempt_count++] = kept;
    store_attempt(s, &kept, value, sizeof value);
}

bool attempt_load(struct sched *s, const struct sched_job *job, uint32_t number, const void *value, uint32_t bytes)
{
    struct task_attempt attempt;
    struct wire_reader r = wire_reader(value, bytes);
    const uint32_t version = wire_get_u8(&r);
    ATTEMPT_FIELDS(GET)
    if (version != RECORD_VERSION || !wire_done(&r) || s->attempt_count == SCHED_ATTEMPTS_MAX)
        return false;
    s->attempts[s->attempt_count++] = (struct sched_attempt){.job = job->id, .number = number};
    if (s->host.archive_attempt)
        (void)s->host.archive_attempt(job, &attempt); /* only a queue that has outlived a reload is full, and has it */
    return true;
}

void attempts_begin_writing(struct sched *s)
{
    for (uint32_t i = 0; i < s->attempt_count; i++)
        s->attempts[i].is_writing = true;
}

void attempts_erase(struct sched *s, const struct sched_job *job)
{
    uint32_t count = 0;
    for (const struct sched_attempt *kept = s->attempts; kept < s->attempts + s->attempt_count; kept++) {
        if (job ? kept->job == job->id : kept->is_writing)
            store_attempt(s, kept, "", 0);
        else
            s->attempts[count++] = *kept;
    }
    s->attempt_count = count;
}
