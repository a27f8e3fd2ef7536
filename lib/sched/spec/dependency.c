#include <base/format.h>
#include <sched/dependency.h>
#include <string.h>

#define DELAY_MAX_MS (366 * 86400000ull)
#define TIME_DIGITS  10u

static bool read_rank(const char **text, uint32_t *rank_out)
{
    const char *start = ++*text;
    for (*rank_out = 0; **text >= '0' && **text <= '9' && *rank_out < JOB_TASKS_MAX; ++*text)
        *rank_out = *rank_out * 10 + (uint32_t)(**text - '0');
    return *text != start && *rank_out < JOB_TASKS_MAX;
}

bool sched_dependency_read(char tag, const char *text, struct sched_dependency *out)
{
    const uint32_t span = sched_name_span(text);
    const char *rest = text + span;
    uint64_t delay_ms = 0;
    *out = (struct sched_dependency){.rank = SCHED_WHOLE_JOB};
    if (!span || span > JOB_NAME_MAX || text[0] == '-')
        return false;
    out->job = sched_job_id(memcpy(out->name, text, span));
    if (*rest == ':' && (tag == SCHED_AFTER_RANK || !read_rank(&rest, &out->rank)))
        return false;
    if (*rest && (*rest != '+' || tag != SCHED_AFTER_START || !sched_read_time(rest + 1, &delay_ms)))
        return false;
    out->delay_s = (uint32_t)((delay_ms + 999) / 1000);
    return delay_ms <= DELAY_MAX_MS;
}

struct sched_dependency sched_dependency_of(const char *item)
{
    struct sched_dependency dependency;
    (void)sched_dependency_read(sched_item_tag(item), item, &dependency);
    return dependency;
}

const char *sched_dependency_next(const struct sched_spec *spec, const char *item)
{
    for (;;) {
        item = sched_item_next(spec, 0, item);
        if (!item || sched_tag_is_dependency(sched_item_tag(item)))
            break;
    }
    return item;
}

bool sched_draft_add_dependency(struct sched_draft *d, char tag, const struct sched_dependency *dependency)
{
    char text[48], rank[12] = "", delay[12] = "";
    if (dependency->rank != SCHED_WHOLE_JOB)
        base_format(rank, sizeof rank, ":%u", dependency->rank);
    if (dependency->delay_s)
        base_format(delay, sizeof delay, "+%u", dependency->delay_s);
    base_format(text, sizeof text, "%llu%s%s", (unsigned long long)dependency->job, rank, delay);
    return sched_draft_add(d, tag, text);
}

/* ---- verdicts ---- */

enum sched_dependency_verdict sched_verdict_at_end(char tag, bool has_failed)
{
    if (tag == SCHED_AFTER_ANY || tag == SCHED_AFTER_START)
        return DEPENDENCY_MET;
    return has_failed == (tag == SCHED_AFTER_FAILURE) ? DEPENDENCY_MET : DEPENDENCY_NEVER;
}

bool sched_needs_verdicts(const struct sched_spec *spec)
{
    for (const char *item = sched_dependency_next(spec, NULL); item; item = sched_dependency_next(spec, item))
        if (spec->after_either || strchr(item, ':') || strchr(item, '+'))
            return true;
    return false;
}

void sched_verdicts_read(const struct sched_spec *spec, struct sched_verdicts *v)
{
    static const char verdicts[] = {DEPENDENCY_OPEN, DEPENDENCY_MET, DEPENDENCY_NEVER, 0};
    const char *known = sched_item_next(spec, SCHED_KNOWN, NULL);
    uint32_t count = 0;
    v->ready_s = 0;
    for (const char *item = sched_dependency_next(spec, NULL); item; item = sched_dependency_next(spec, item))
        v->each[count++] = DEPENDENCY_OPEN;
    v->each[count] = 0;
    if (!known || strspn(known, "0123456789") != TIME_DIGITS || strspn(known + TIME_DIGITS, verdicts) != count)
        return;
    for (uint32_t i = 0; i < TIME_DIGITS; i++)
        v->ready_s = v->ready_s * 10 + (uint32_t)(known[i] - '0');
    memcpy(v->each, known + TIME_DIGITS, count);
}

void sched_verdicts_note_time(struct sched_verdicts *v, const struct sched_spec *spec, uint64_t met_s)
{
    met_s = met_s < UINT32_MAX ? met_s + !met_s : UINT32_MAX;
    if (!v->ready_s || (spec->after_either ? met_s < v->ready_s : met_s > v->ready_s))
        v->ready_s = (uint32_t)met_s;
}

bool sched_draft_set_verdicts(struct sched_draft *d, const struct sched_verdicts *v)
{
    sched_draft_remove_all(d, SCHED_KNOWN);
    if (!sched_needs_verdicts(&d->spec))
        return true;
    const size_t length = TIME_DIGITS + strlen(v->each);
    char *text = sched_draft_append(d, SCHED_KNOWN, length);
    if (text)
        base_format(text, length + 1, "%010u%s", v->ready_s, v->each);
    return text;
}
