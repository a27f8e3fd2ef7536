/* Licenses: counted resources of the whole cluster.
 *
 *   - A task holds its job's licenses until its allocation ends. That includes the time in which it is stopping or
 *     frozen, or its node is silent and still has its lease. An MPI job holds them once for all its ranks.
 *   - No start raises the use of a license above its count. A lower count stops no task.
 *   - The use is not stored. It follows from the allocations, so a job's licenses cannot change while it has any.
 *   - Licenses are *kept* for a service's task that waits to restart, and for a task on its way to a chosen node.
 *   - The first job of a pass that needs a license and cannot start *claims* it. As in backfill.c, a later job gets the
 *     license only if it ends before the first could have all its licenses, or leaves enough for it. The claim
 *     lasts while the job waits for nodes, so it cannot lose licenses and nodes alternately. */
#include <base/compare.h>
#include <sched/licenses.h>

#include "../state/stored.h"

#define LICENSE_BYTES (6u + JOB_LICENSE_NAME_MAX)
#define NO_LICENSE    JOB_LICENSES_MAX /* the index of an entry whose count stays 0 */

/* What one holder of a job takes. */
struct needs {
    uint32_t count;
    struct need {
        uint32_t index, count;
    } each[SCHED_JOB_LICENSES];
};

#define EACH_NEED(n, needs) for (const struct need *n = (needs)->each; n < (needs)->each + (needs)->count; n++)

static uint32_t index_of(const struct sched *s, const char *name)
{
    uint32_t i = 0;
    while (i < NO_LICENSE && strcmp(s->licenses[i].name, name) != 0)
        i++;
    return i;
}

static struct needs needs_of(const struct sched *s, const struct sched_job *job)
{
    struct sched_license_list list;
    (void)sched_licenses_read(job->licenses, &list); /* it was valid at its admission */
    struct needs needs = {.count = list.count};
    for (uint32_t i = 0; i < list.count; i++)
        needs.each[i] = (struct need){index_of(s, list.needs[i].name), list.needs[i].count};
    return needs;
}

static uint64_t left_of(uint64_t count, uint64_t taken)
{
    return count > taken ? count - taken : 0;
}

/* ---- use ---- */

static uint64_t holders(const struct sched_job *job, uint32_t tasks)
{
    return job->spec.mpi ? tasks != 0 : tasks;
}

void licenses_note(struct sched *s, const struct sched_job *job, uint32_t allocated_before)
{
    const struct needs needs = needs_of(s, job);
    EACH_NEED(need, &needs)
    {
        struct sched_license *license = &s->licenses[need->index];
        ASSERT(license->used >= holders(job, allocated_before) * need->count);
        license->used -= holders(job, allocated_before) * need->count;
        license->used += holders(job, job->allocated) * need->count;
    }
}

static uint64_t keepers(const struct sched_job *job)
{
    uint32_t count = 0;
    if (!job->waiting || job->suspended || job->spec.hold || (job->spec.mpi && job->allocated))
        return 0;
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const bool restarts = job_is_service(job) && task->row.state == TASK_WAITING && task->row.node;
        if (restarts || (task_is_saved(task) && task->move->target))
            count++;
    }
    return holders(job, count);
}

void licenses_begin_pass(struct sched *s)
{
    for (uint32_t i = 0; i <= NO_LICENSE; i++)
        s->licenses[i].pass = (struct sched_license_pass){0};
    for (uint32_t i = 0; i < s->queue_count; i++) {
        const struct sched_job *job = s->queue[i];
        if (!job->licenses || !job->tasks)
            continue;
        const struct needs needs = needs_of(s, job);
        const uint64_t kept = keepers(job), serving = job_is_service(job) ? holders(job, job->allocated) : 0;
        EACH_NEED(need, &needs)
        {
            s->licenses[need->index].pass.kept += kept * need->count;
            s->licenses[need->index].pass.lasting += (kept + serving) * need->count;
        }
    }
}

/* ---- starts ---- */

static uint64_t unused_holders(const struct sched *s, const struct needs *needs)
{
    uint64_t most = UINT32_MAX;
    EACH_NEED(need, needs)
    {
        most = smaller(most, left_of(s->licenses[need->index].count, s->licenses[need->index].used) / need->count);
    }
    return most;
}

bool licenses_are_unused(const struct sched *s, const struct sched_job *job)
{
    const struct needs needs = needs_of(s, job);
    return unused_holders(s, &needs) != 0;
}

static bool outlasts_claim(const struct sched *s, const struct sched_license *license, const struct sched_spec *spec)
{
    return license->pass.claimant && latest_end(spec, s->now_ms) > license->pass.until_ms;
}

static uint64_t available_to(const struct sched *s, const struct sched_license *license, const struct sched_job *job)
{
    const uint64_t available = left_of(license->count, license->used + license->pass.kept);
    const bool is_behind = license->pass.claimant != job->id && outlasts_claim(s, license, job_next_spec(job));
    return is_behind ? smaller(available, license->pass.spare) : available;
}

uint32_t licenses_allow(const struct sched *s, const struct sched_job *job)
{
    const struct needs needs = needs_of(s, job);
    uint64_t most = UINT32_MAX;
    EACH_NEED(need, &needs)
    {
        most = smaller(most, available_to(s, &s->licenses[need->index], job) / need->count);
    }
    most = larger(most, smaller(keepers(job), unused_holders(s, &needs)));
    return job->spec.mpi && (most || job->allocated) ? UINT32_MAX : (uint32_t)most;
}

void licenses_add_started(struct sched *s, const struct sched_job *job, const struct sched_spec *spec, uint32_t count)
{
    const struct needs needs = needs_of(s, job);
    EACH_NEED(need, &needs)
    {
        struct sched_license *license = &s->licenses[need->index];
        if (outlasts_claim(s, license, spec))
            license->pass.spare = left_of(license->pass.spare, holders(job, count) * need->count);
    }
}

/* ---- claims ---- */

/* A license at some time, if every task runs up to its time limit. */
struct outlook {
    uint64_t held;
    uint64_t previous_ms, next_ms; /* the ends around that time */
};

static void outlook_add(struct outlook *outlook, const struct sched *s, const struct sched_job *job, uint64_t need,
                        uint64_t at_ms)
{
    uint32_t remaining = 0;
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const uint64_t end_ms = task_is_allocated(task) ? task_latest_end(s, task) : 0;
        if (end_ms > at_ms)
            remaining++;
        if (end_ms > at_ms)
            outlook->next_ms = smaller(outlook->next_ms, end_ms);
        else
            outlook->previous_ms = larger(outlook->previous_ms, end_ms);
    }
    outlook->held += holders(job, remaining) * need;
}

static struct outlook outlook_at(const struct sched *s, const struct sched_license *license, uint64_t at_ms)
{
    struct outlook outlook = {license->pass.kept, s->now_ms, NEVER_MS};
    for (uint32_t i = 0; i < s->queue_count; i++) {
        const struct sched_job *job = s->queue[i];
        const uint32_t need = job->allocated ? sched_licenses_need(job->licenses, license->name) : 0;
        if (need)
            outlook_add(&outlook, s, job, need, at_ms);
    }
    return outlook;
}

/* When enough are free. The first end usually suffices, so the bisection begins only after that. */
static uint64_t free_from(const struct sched *s, const struct need *need)
{
    const struct sched_license *license = &s->licenses[need->index];
    uint64_t low_ms = s->now_ms, high_ms = NEVER_MS;
    for (uint32_t tries = 0; low_ms < high_ms; tries++) {
        const struct outlook outlook = outlook_at(s, license, tries < 2 ? low_ms : low_ms + (high_ms - low_ms) / 2);
        if (outlook.held + need->count <= license->count)
            high_ms = outlook.previous_ms;
        else
            low_ms = outlook.next_ms;
    }
    return high_ms;
}

static uint32_t unclaimed_count(const struct sched *s, const struct needs *needs)
{
    uint32_t count = 0;
    EACH_NEED(need, needs)
    {
        if (!s->licenses[need->index].pass.claimant)
            count++;
    }
    return count;
}

void licenses_claim(struct sched *s, struct sched_job *job)
{
    const struct needs needs = needs_of(s, job);
    const uint32_t unclaimed = unclaimed_count(s, &needs);
    uint64_t until_ms = 0;
    if (!unclaimed)
        return;
    EACH_NEED(need, &needs)
    {
        until_ms = larger(until_ms, free_from(s, need));
    }
    if (until_ms == NEVER_MS) /* it waits for a task without a time limit, which may end at any moment */
        until_ms = s->now_ms;
    else if (job->lacks_licenses && unclaimed == needs.count)
        job->expected_ms = until_ms + 1;
    job->keeps_turn |= job->lacks_licenses;
    EACH_NEED(need, &needs)
    {
        struct sched_license *license = &s->licenses[need->index];
        if (license->pass.claimant)
            continue;
        license->pass.claimant = job->id;
        license->pass.until_ms = until_ms;
        license->pass.spare = left_of(license->count, outlook_at(s, license, until_ms).held + need->count);
    }
}

bool licenses_await(struct sched *s, struct sched_job *job)
{
    const struct needs needs = needs_of(s, job);
    struct sched_demand demand;
    EACH_NEED(need, &needs)
    {
        if (s->licenses[need->index].pass.lasting + need->count > s->licenses[need->index].count)
            return false;
    }
    if (!unclaimed_count(s, &needs))
        return true;
    demand_init(s, job_next_spec(job), job, &demand);
    if (!fits_eventually(s, &demand, job_width(job)))
        return false;
    licenses_claim(s, job);
    return true;
}

void licenses_reason(const struct sched *s, const struct sched_job *job, char *to, uint32_t capacity)
{
    struct sched_license_list list;
    (void)sched_licenses_read(job->licenses, &list);
    base_format(to, capacity, "waiting for licenses; see `job licenses`");
    for (const struct sched_license_need *need = list.needs; need < list.needs + list.count; need++) {
        const struct sched_license *license = &s->licenses[index_of(s, need->name)];
        const uint64_t available = left_of(license->count, license->used + license->pass.kept);
        if (available < need->count) {
            base_format(to, capacity, "waiting for the license %s: it needs %u, and %u of %u are free", need->name,
                        need->count, (uint32_t)available, license->count);
            return;
        }
        if (available_to(s, license, job) < need->count)
            base_format(to, capacity, "waiting for the license %s, which is reserved for job %llu", need->name,
                        (unsigned long long)license->pass.claimant);
    }
}

/* ---- definitions ---- */

bool licenses_admit(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_license_list list;
    refusal[0] = 0;
    if (!sched_licenses_read(sched_item_next(spec, SCHED_LICENSES, NULL), &list))
        REFUSE(refusal, "its list of licenses is invalid");
    for (const struct sched_license_need *need = list.needs; need < list.needs + list.count && !refusal[0]; need++) {
        const struct sched_license *license = &s->licenses[index_of(s, need->name)];
        if (!license->name[0])
            REFUSE(refusal, "there is no license %s; `job licenses` lists them", need->name);
        else if (need->count > license->count)
            REFUSE(refusal, "it needs %u of the license %s, and the cluster has %u", need->count, need->name,
                   license->count);
    }
    return !refusal[0];
}

/* Tasks can hold a license whose record was damaged, and they count again once it is defined. */
static void define(struct sched *s, uint32_t index, const char *name, uint32_t count)
{
    base_format(s->licenses[index].name, sizeof s->licenses[index].name, "%s", name);
    s->licenses[index].count = count;
    s->has_licenses = false;
    for (uint32_t i = 0; i <= NO_LICENSE; i++) {
        s->licenses[i].used = 0;
        s->has_licenses |= s->licenses[i].name[0] != 0;
    }
    for (uint32_t i = 0; i < s->queue_count; i++)
        licenses_note(s, s->queue[i], 0);
}

static void store_license(struct sched *s, uint32_t index)
{
    const struct sched_license *license = &s->licenses[index];
    uint8_t value[LICENSE_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    wire_put_u8(&w, RECORD_VERSION);
    wire_put_u32(&w, license->count);
    wire_put_bytes(&w, license->name, strlen(license->name));
    store_policy(s, 'c', index + 1, value, license->name[0] ? (uint32_t)w.used : 0);
}

bool license_load(struct sched *s, uint64_t id, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    char name[JOB_LICENSE_NAME_MAX + 1] = "";
    const uint32_t version = wire_get_u8(&r);
    const uint32_t count = wire_get_u32(&r);
    wire_get_bytes(&r, name, smaller(wire_left(&r), JOB_LICENSE_NAME_MAX));
    if (version != RECORD_VERSION || !wire_done(&r) || !sched_license_name_is_valid(name) || id > JOB_LICENSES_MAX)
        return false;
    define(s, (uint32_t)id - 1, name, count);
    return true;
}

void sched_set_license(struct sched *s, const char *name, uint32_t count, bool removes, char refusal[JOB_TEXT_MAX + 1])
{
    const uint32_t same = index_of(s, name), index = same == NO_LICENSE && !removes ? index_of(s, "") : same;
    refusal[0] = 0;
    if (!sched_license_name_is_valid(name))
        REFUSE(refusal, "a license's name has up to %u letters, digits, '.', '_', '-' or '@', and is not `none`",
               JOB_LICENSE_NAME_MAX);
    else if (count > JOB_LICENSE_COUNT_MAX)
        REFUSE(refusal, "its count can be at most %u", JOB_LICENSE_COUNT_MAX);
    else if (index == NO_LICENSE && !removes)
        REFUSE(refusal, "there can be at most %u licenses", JOB_LICENSES_MAX);
    for (uint32_t i = 0; removes && i < s->queue_count && !refusal[0]; i++)
        if (sched_licenses_need(s->queue[i]->licenses, name))
            REFUSE(refusal, "job %llu needs it and has not finished", (unsigned long long)s->queue[i]->id);
    if (refusal[0] || index == NO_LICENSE)
        return;
    define(s, index, removes ? "" : name, removes ? 0 : count);
    store_license(s, index);
}

uint32_t sched_licenses(const struct sched *s, struct job_license_row rows[JOB_LICENSES_MAX])
{
    uint32_t waiting[NO_LICENSE + 1] = {0}, count = 0;
    for (uint32_t i = 0; i < s->queue_count; i++) {
        const struct needs needs = needs_of(s, s->queue[i]);
        EACH_NEED(need, &needs)
        {
            waiting[need->index] += s->queue[i]->lacks_licenses;
        }
    }
    for (uint32_t i = 0; i < JOB_LICENSES_MAX; i++) {
        const struct sched_license *license = &s->licenses[i];
        if (!license->name[0])
            continue;
        rows[count] = (struct job_license_row){license->count, (uint32_t)license->used, waiting[i], ""};
        base_format(rows[count++].name, sizeof rows->name, "%s", license->name);
    }
    return count;
}
