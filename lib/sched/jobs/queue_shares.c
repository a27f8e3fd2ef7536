/* The capacity of the queue, and each account's share of it: of its places, and of the bytes for small specifications.
 * Only unfinished jobs count for a share, because finished ones leave when space runs low. */
#include "../private.h"

#include <base/shares.h>

bool queue_lacks_bytes(const struct sched *s)
{
    return s->spec_bytes + JOB_SPEC_MAX > SCHED_SPEC_BYTES_MAX;
}

struct queue_use {
    struct share_use jobs, bytes;
};

static uint32_t small_bytes(const struct sched_version *version)
{
    return version && !version->large ? version->bytes : 0;
}

static uint32_t bytes_of_job(const struct sched_job *job)
{
    uint32_t bytes = small_bytes(job->current) + small_bytes(job->previous);
    for (const struct sched_kept *kept = job->kept; kept; kept = kept->next)
        bytes += small_bytes(kept->version);
    return bytes;
}

static struct queue_use use_of(const struct sched *s, uint32_t user)
{
    struct queue_use use = {{SCHED_QUEUE_MAX, s->queue_count, 0}, {SCHED_SPEC_BYTES_MAX, 0, 0}};
    for (uint32_t i = 0; i < s->queue_count; i++) {
        const uint32_t bytes = bytes_of_job(s->queue[i]);
        use.bytes.used += bytes;
        if (s->queue[i]->owner->user == user) {
            use.jobs.held++;
            use.bytes.held += bytes;
        }
    }
    return use;
}

static bool grants(uint32_t user, struct queue_use use, uint32_t jobs, uint32_t bytes)
{
    return share_grants(user, use.jobs, jobs) && share_grants(user, use.bytes, bytes);
}

static bool fits_share(const struct sched *s, uint32_t user, uint32_t jobs, uint32_t bytes,
                       char refusal[JOB_TEXT_MAX + 1])
{
    /* Most of the time the user could own everything, which saves the pass over the queue. */
    const struct queue_use at_most = {{SCHED_QUEUE_MAX, s->queue_count, s->queue_count},
                                      {SCHED_SPEC_BYTES_MAX, s->spec_bytes, s->spec_bytes}};
    if (user == OWNER_ADMIN || grants(user, at_most, jobs, bytes))
        return true;
    const struct queue_use use = use_of(s, user);
    if (grants(user, use, jobs, bytes))
        return true;
    REFUSE(refusal, "your share of the queue is full with %u of its %u jobs; submit many tasks as one job with -n",
           (uint32_t)use.jobs.held, s->queue_count);
    share_refused(s, user, "the queue");
    return false;
}

static uint32_t bytes_of_spec(const struct sched_spec *spec)
{
    uint8_t fields[JOB_SPEC_MAX];
    return sched_spec_is_small(spec) ? sched_spec_encode_fields(spec, fields) + spec->items_bytes : 0;
}

bool share_admits_job(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    return fits_share(s, cluster_user(spec->classes), 1, bytes_of_spec(spec), refusal);
}

bool share_admits_version(const struct sched *s, const struct sched_spec *spec, const struct sched_version *replaced,
                          char refusal[JOB_TEXT_MAX + 1])
{
    const uint32_t needed = bytes_of_spec(spec), freed = small_bytes(replaced);
    return needed <= freed || fits_share(s, cluster_user(spec->classes), 0, needed - freed, refusal);
}
