/* Owners: their limits, and their past use of the cluster.
 *
 * `recent` is an average of the part of the cluster that an owner's tasks hold, in which each minute's weight halves in
 * a day. Only time under a scheduler counts. Past use is stored every STORE_MS, so a failover loses at most that much.
 */
#include "../state/stored.h"

#define MINUTE_MS      60000u
#define MILLION        1000000u
#define MINUTE_WEIGHT  481u          /* millionths: 1 - 2^(-1/1440) */
#define MINUTES_MAX    (30u * 1440u) /* after which nothing is left */
#define STORE_MS       300000u
#define STORE_IDLE_MS  10000u /* when its last task has ended, since the passes may end too */
#define UNRESERVED_CPU 1000u  /* what a task without a CPU limit counts as */
#define OWNER_BYTES    (17u + 8u * JOB_LIMITS)

static const struct sched_owner *owner_find(const struct sched *s, uint32_t user)
{
    const struct sched_owner *owner = s->owners;
    while (owner && owner->user < user)
        owner = owner->next;
    return owner && owner->user == user ? owner : NULL;
}

struct sched_owner *owner_get(struct sched *s, uint32_t user)
{
    struct sched_owner **link = &s->owners;
    while (*link && (*link)->user < user)
        link = &(*link)->next;
    if (*link && (*link)->user == user)
        return *link;
    struct sched_owner *owner = state_allocate(s, sizeof *owner);
    if (owner) {
        *owner = (struct sched_owner){.next = *link, .user = user, .stored_ms = s->now_ms};
        *link = owner;
    }
    return owner;
}

void owners_free(struct sched *s)
{
    for (struct sched_owner *owner = s->owners, *next; owner; owner = next) {
        next = owner->next;
        s->host.release(owner);
    }
}

static void store_owner(struct sched *s, struct sched_owner *owner)
{
    uint8_t value[OWNER_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    wire_put_u8(&w, RECORD_VERSION);
    wire_put_u64(&w, owner->cpu_ms);
    wire_put_u64(&w, owner->recent);
    for (uint32_t i = 0; i < JOB_LIMITS; i++)
        wire_put_u64(&w, owner->limits[i]);
    store_policy(s, 'a', owner->user + 1, value, sizeof value);
    owner->stored_ms = s->now_ms;
    owner->has_changed = false;
}

bool owner_load(struct sched *s, uint32_t user, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    struct sched_owner *owner = bytes == OWNER_BYTES && wire_get_u8(&r) == RECORD_VERSION ? owner_get(s, user) : NULL;
    if (!owner)
        return false;
    owner->cpu_ms = wire_get_u64(&r);
    owner->recent = wire_get_u64(&r);
    for (uint32_t i = 0; i < JOB_LIMITS; i++)
        owner->limits[i] = wire_get_u64(&r);
    return true;
}

/* ---- use ---- */

/* What one task counts against each of the first three limits. */
static uint64_t task_counts(const struct sched *s, const struct sched_spec *spec, uint64_t estimate_bytes,
                            enum job_limit limit)
{
    if (limit == JOB_LIMIT_MILLICORES)
        return spec->millicores ? spec->millicores : UNRESERVED_CPU;
    if (limit == JOB_LIMIT_MEMORY)
        return spec->memory_bytes ? spec->memory_bytes : estimate_bytes;
    return 1;
}

void owner_add_tasks(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec, uint32_t count)
{
    struct sched_owner *owner = job->owner;
    owner->millicores += count * task_counts(s, spec, 0, JOB_LIMIT_MILLICORES);
    owner->memory_bytes += count * task_counts(s, spec, job->estimate_bytes, JOB_LIMIT_MEMORY);
    owner->running += count;
    owner->running_batch += job_is_service(job) ? 0 : count;
}

static void decay(struct sched_owner *owner, uint64_t elapsed_ms)
{
    const uint64_t used = owner->used_ms / elapsed_ms, before = owner->recent;
    for (uint64_t i = 0; i < elapsed_ms / MINUTE_MS && i < MINUTES_MAX && (used || owner->recent); i++) {
        owner->recent = owner->recent - owner->recent / MILLION * MINUTE_WEIGHT + used * MINUTE_WEIGHT;
        if (!used && owner->recent < MILLION)
            owner->recent = 0;
    }
    owner->used_ms = 0;
    owner->has_changed |= owner->recent != before;
}

void owners_charge(struct sched *s)
{
    if (!s->charged_ms)
        s->charged_ms = s->decayed_ms = s->now_ms;
    const uint64_t passed_ms = s->now_ms - s->charged_ms, elapsed_ms = s->now_ms - s->decayed_ms;
    s->charged_ms = s->now_ms;
    if (elapsed_ms >= MINUTE_MS)
        s->decayed_ms = s->now_ms;
    for (struct sched_owner *owner = s->owners; owner; owner = owner->next) {
        owner->used_ms += owner->used * passed_ms;
        owner->cpu_rest += owner->millicores * passed_ms;
        owner->cpu_ms += owner->cpu_rest / 1000;
        owner->has_changed |= owner->cpu_rest >= 1000;
        owner->cpu_rest %= 1000;
        if (elapsed_ms >= MINUTE_MS)
            decay(owner, elapsed_ms);
        const uint64_t period_ms = s->queue_count ? STORE_MS : STORE_IDLE_MS;
        if (owner->has_changed && s->now_ms - owner->stored_ms >= period_ms)
            store_owner(s, owner);
        owner->used = owner->millicores = owner->memory_bytes = 0;
        owner->running = owner->running_batch = owner->jobs = 0;
    }
}

/* ---- limits ---- */

const char *limit_name(enum job_limit limit)
{
    static const char *const names[JOB_LIMITS] = {"CPUs", "memory", "running tasks", "unfinished jobs",
                                                  "time", "shares"};
    return names[limit];
}

static uint64_t limit_of(const struct sched *s, const struct sched_owner *owner, uint32_t user, enum job_limit limit)
{
    uint64_t value = owner ? owner->limits[limit] : 0;
    const struct sched_owner *standard = !value && user_is_account(user) ? owner_find(s, JOB_OWNER_DEFAULT) : NULL;
    if (standard)
        value = standard->limits[limit];
    return value == JOB_UNLIMITED ? 0 : value;
}

uint64_t owner_limit(const struct sched *s, uint32_t user, enum job_limit limit)
{
    return limit_of(s, owner_find(s, user), user, limit);
}

uint32_t owner_allows(const struct sched *s, const struct sched_job *job, enum job_limit *limit_out)
{
    const struct sched_owner *owner = job->owner;
    const uint64_t uses[] = {owner->millicores, owner->memory_bytes, owner->running};
    const struct sched_spec *spec = job_next_spec(job);
    uint32_t allowed = UINT32_MAX;
    for (enum job_limit limit = JOB_LIMIT_MILLICORES; limit <= JOB_LIMIT_RUNNING; limit++) {
        const uint64_t most = limit_of(s, owner, owner->user, limit);
        if (!most)
            continue;
        uint64_t each = task_counts(s, spec, job->estimate_bytes, limit);
        const uint64_t fair = most / (job->spec.mpi ? job->spec.count : 1);
        if (limit == JOB_LIMIT_MEMORY && !spec->memory_bytes && each > fair)
            each = fair; /* an estimate never keeps a job out permanently */
        const uint64_t unused = uses[limit] < most ? most - uses[limit] : 0;
        const uint64_t count = unused / (each ? each : 1);
        if (count < allowed) {
            allowed = (uint32_t)count;
            *limit_out = limit;
        }
    }
    return allowed;
}

bool owner_admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    for (enum job_limit limit = JOB_LIMIT_MILLICORES; limit <= JOB_LIMIT_RUNNING; limit++) {
        const uint64_t most = owner_limit(s, cluster_user(spec->classes), limit);
        if (most && task_counts(s, spec, 0, limit) > most / (spec->mpi ? spec->count : 1)) {
            REFUSE(refusal, "it needs more %s at once than its owner's limit; see `job limits`", limit_name(limit));
            return false;
        }
    }
    return true;
}

bool owner_may_submit(const struct sched *s, uint32_t user, char refusal[JOB_TEXT_MAX + 1])
{
    const uint64_t most = owner_limit(s, user, JOB_LIMIT_JOBS);
    uint32_t count = 0;
    for (uint32_t i = 0; most && i < s->queue_count; i++)
        if (s->queue[i]->owner->user == user)
            count++;
    if (most && count >= most)
        REFUSE(refusal, "you are at your limit of %llu unfinished jobs; see `job limits`", (unsigned long long)most);
    return !most || count < most;
}

void sched_set_limits(struct sched *s, uint32_t user, uint32_t which, const uint64_t limits[JOB_LIMITS],
                      char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (!user_is_account(user) && user != OWNER_ADMIN && user != OWNER_USER_ROLE && user != JOB_OWNER_DEFAULT)
        REFUSE(refusal, "no such owner");
    struct sched_owner *owner = refusal[0] ? NULL : owner_get(s, user);
    if (!owner)
        return;
    for (uint32_t i = 0; i < JOB_LIMITS; i++)
        if (which >> i & 1)
            owner->limits[i] = limits[i];
    store_owner(s, owner);
}

uint32_t sched_owners(const struct sched *s, uint32_t first, struct job_owner_row *rows, uint32_t capacity)
{
    uint32_t count = 0;
    for (const struct sched_owner *owner = s->owners; owner && count < capacity; owner = owner->next) {
        if (owner->user < first)
            continue;
        rows[count] = (struct job_owner_row){.owner = owner->user,
                                             .millicores = owner->millicores,
                                             .memory_bytes = owner->memory_bytes,
                                             .running = owner->running,
                                             .jobs = owner->jobs,
                                             .cpu_ms = owner->cpu_ms,
                                             .recent_ppm = owner->recent / MILLION};
        for (enum job_limit limit = 0; limit < JOB_LIMITS; limit++)
            rows[count].limits[limit] = limit_of(s, owner, owner->user, limit);
        count++;
    }
    return count;
}
