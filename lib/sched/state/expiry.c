/* How old the history is. Its records have only dates, and a date can be wrong in either direction. So the scheduler
 * measures time with its monotonic clock, and keeps marks. A mark says: no record of the last `age_s` measured seconds
 * has a date before `earliest_s` or after `latest_s`. Whatever has such a date is therefore at least that old.
 *
 *   - A date widens the marks before its record is stored.
 *   - Time that no scheduler has measured and stored does not count.
 *   - Any mark can be dropped, and so can a damaged record. That only keeps the history for longer.
 *
 * The first version of the record lacks the latest dates, so a scheduler that loads it learns those anew. */
#include <base/compare.h>

#include "stored.h"

#define STEPS               60u /* marks within the time for which the history is kept */
#define AGE_MAX_S           (1ull << 40)
#define AHEAD_S             86400u /* `latest_s` is raised by this much more, so that few dates change it */
#define VERSION_WITH_LATEST 2u

static_assert(STEPS + 2 <= SCHED_MARKS_MAX, "the oldest mark, those of the steps, and a new one");

static void store(struct sched *s)
{
    uint8_t value[1 + sizeof s->ages.marks];
    struct wire_writer w = wire_writer(value, sizeof value);
    wire_put_u8(&w, VERSION_WITH_LATEST);
    for (const struct sched_mark *mark = s->ages.marks; mark < s->ages.marks + s->ages.count; mark++) {
        wire_put_u64(&w, mark->age_s);
        wire_put_u64(&w, mark->earliest_s);
        wire_put_u64(&w, mark->latest_s);
    }
    store_ages(s, value, (uint32_t)w.used);
}

bool expiry_load(struct sched *s, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    struct sched_ages ages = {.measured_ms = s->now_ms};
    const uint8_t version = wire_get_u8(&r);
    if (version != RECORD_VERSION && version != VERSION_WITH_LATEST)
        return false;
    for (; wire_left(&r) >= 2 * sizeof(uint64_t) && ages.count < SCHED_MARKS_MAX; ages.count++) {
        struct sched_mark *mark = &ages.marks[ages.count];
        mark->age_s = wire_get_u64(&r);
        mark->earliest_s = wire_get_u64(&r);
        mark->latest_s = version == VERSION_WITH_LATEST ? wire_get_u64(&r) : UINT64_MAX;
        if (mark->age_s > AGE_MAX_S || mark->latest_s < mark->earliest_s)
            return false;
        if (ages.count && (mark->age_s > mark[-1].age_s || mark->earliest_s < mark[-1].earliest_s ||
                           mark->latest_s > mark[-1].latest_s))
            return false;
    }
    if (!wire_done(&r))
        return false;
    s->ages = ages;
    return true;
}

static bool widen_marks(struct sched_ages *ages, uint64_t date_s)
{
    bool has_changed = false;
    for (uint32_t i = ages->count; i-- && ages->marks[i].earliest_s > date_s; has_changed = true)
        ages->marks[i].earliest_s = date_s;
    const bool is_later = ages->count && ages->marks[ages->count - 1].latest_s < date_s;
    for (uint32_t i = ages->count; is_later && i--; has_changed = true)
        ages->marks[i].latest_s = larger(ages->marks[i].latest_s, date_s + AHEAD_S);
    return has_changed;
}

void expiry_note_date(struct sched *s, uint64_t date_s)
{
    if (widen_marks(&s->ages, date_s))
        store(s);
}

/* Keeps the newest mark that is old enough, and of the later ones those that are a step apart. */
static void thin_out(struct sched_ages *ages, uint64_t step_s)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < ages->count; i++) {
        const struct sched_mark mark = ages->marks[i];
        if (mark.age_s >= ages->kept_s)
            count = 0;
        if (!count || ages->marks[count - 1].age_s - mark.age_s >= step_s)
            ages->marks[count++] = mark;
    }
    ages->count = count;
}

void sched_age(struct sched *s, uint64_t kept_s)
{
    struct sched_ages *ages = &s->ages;
    const uint64_t passed_s = (s->now_ms - ages->measured_ms) / 1000, step_s = kept_s / STEPS + 1;
    ages->measured_ms += passed_s * 1000;
    ages->kept_s = kept_s;
    for (uint32_t i = 0; i < ages->count; i++)
        ages->marks[i].age_s += passed_s;
    (void)widen_marks(ages, s->now_s);
    thin_out(ages, step_s);
    if (!ages->count || ages->marks[ages->count - 1].age_s >= step_s) {
        ASSERT(ages->count < SCHED_MARKS_MAX);
        ages->marks[ages->count++] = (struct sched_mark){.earliest_s = s->now_s, .latest_s = s->now_s};
    }
    store(s);
}

uint64_t sched_expired_before(const struct sched *s)
{
    const struct sched_ages *ages = &s->ages;
    return ages->count && ages->kept_s && ages->marks[0].age_s >= ages->kept_s ? ages->marks[0].earliest_s : 0;
}

uint64_t sched_expired_after(const struct sched *s)
{
    return sched_expired_before(s) ? s->ages.marks[0].latest_s : UINT64_MAX;
}
