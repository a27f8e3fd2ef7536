#include <base/format.h>
#include <sched/ranks.h>
#include <string.h>

static const char letters[JOB_RANK_SETTINGS] = {[JOB_RANK_HOLD] = 'h',
                                                [JOB_RANK_BEGIN] = 'b',
                                                [JOB_RANK_TIMEOUT] = 't',
                                                [JOB_RANK_MEMORY] = 'm',
                                                [JOB_RANK_FROZEN] = 'f'};

const char *sched_runs_of(const struct sched_spec *spec, enum job_rank_setting setting)
{
    SCHED_EACH_ITEM(item, spec, SCHED_RANKS)
    {
        if (item[0] == letters[setting])
            return item + 1;
    }
    return "";
}

bool sched_run_next(const char **text, struct sched_run *run)
{
    const char *at = *text;
    if (at[strspn(at, "0123456789")] == '=') {
        for (run->value = 0; *at != '='; at++)
            run->value = run->value * 10 + (uint64_t)(*at - '0');
        at++;
    }
    if (!run->value || !sched_range_next(&at, &run->ranks))
        return false;
    *text = at;
    return true;
}

enum job_rank_setting sched_ranks_setting(const char *item)
{
    enum job_rank_setting setting = 0;
    uint32_t least = 0;
    while (setting < JOB_RANK_SETTINGS && letters[setting] != item[0])
        setting++;
    const char *text = setting < JOB_RANK_SETTINGS ? item + 1 : "";
    for (struct sched_run run = {0}; sched_run_next(&text, &run); least = run.ranks.last + 1)
        if (run.ranks.first < least)
            return JOB_RANK_SETTINGS;
    return least && !*text ? setting : JOB_RANK_SETTINGS;
}

/* Reads values for rising ranks. */
struct reader {
    const char *rest;
    struct sched_run run;
    bool has_run;
};

static uint64_t value_at(struct reader *r, uint32_t rank)
{
    while (!r->has_run || r->run.ranks.last < rank)
        if (!(r->has_run = sched_run_next(&r->rest, &r->run)))
            return 0;
    return sched_range_has(r->run.ranks, rank) ? r->run.value : 0;
}

uint64_t sched_rank_value(const struct sched_spec *spec, enum job_rank_setting setting, uint32_t rank)
{
    return value_at(&(struct reader){.rest = sched_runs_of(spec, setting)}, rank);
}

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

struct sched_spec sched_rank_spec(const struct sched_spec *spec, uint32_t rank)
{
    struct sched_spec own = *spec;
    if (!sched_item_next(spec, SCHED_RANKS, NULL))
        return own;
    const uint64_t timeout_ms = sched_rank_value(spec, JOB_RANK_TIMEOUT, rank);
    const uint64_t memory_bytes = sched_rank_value(spec, JOB_RANK_MEMORY, rank);
    own.hold = (uint32_t)higher(spec->hold, sched_rank_value(spec, JOB_RANK_HOLD, rank));
    own.begin_s = (uint32_t)higher(spec->begin_s, sched_rank_value(spec, JOB_RANK_BEGIN, rank));
    own.timeout_ms = timeout_ms ? timeout_ms : spec->timeout_ms;
    own.memory_bytes = memory_bytes ? memory_bytes : spec->memory_bytes;
    return own;
}

/* ---- changes ---- */

struct writer {
    char text[SCHED_ITEMS_MAX + 64]; /* one run more than any draft takes */
    uint32_t used;
    uint64_t written_value;
    struct sched_run run; /* not written yet */
};

#define PRINT(w, ...)                                                                                                  \
    ((w)->used += (uint32_t)base_format((w)->text + (w)->used, sizeof(w)->text - (w)->used, __VA_ARGS__))

static void write_run(struct writer *w)
{
    const struct sched_range r = w->run.ranks;
    if (!w->run.value || w->used >= SCHED_ITEMS_MAX)
        return;
    if (w->written_value)
        PRINT(w, ",");
    if (w->written_value != w->run.value)
        PRINT(w, "%llu=", (unsigned long long)w->run.value);
    w->written_value = w->run.value;
    if (r.first == r.last)
        PRINT(w, "%u", r.first);
    else if (r.step == 1)
        PRINT(w, "%u-%u", r.first, r.last);
    else if (r.first + r.step == r.last)
        PRINT(w, "%u,%u", r.first, r.last);
    else
        PRINT(w, "%u-%u:%u", r.first, r.last, r.step);
}

static void write_rank(struct writer *w, uint32_t rank, uint64_t value)
{
    struct sched_range *r = &w->run.ranks;
    if (value == w->run.value && (r->first == r->last || rank - r->last == r->step)) {
        r->step = rank - r->last;
        r->last = rank;
    } else {
        write_run(w);
        w->run = (struct sched_run){{rank, rank, 1}, value};
    }
}

void sched_draft_clear_ranks(struct sched_draft *d, enum job_rank_setting setting)
{
    for (const char *runs; *(runs = sched_runs_of(&d->spec, setting));)
        sched_draft_remove(d, runs - 1);
}

bool sched_draft_change_ranks(struct sched_draft *d, const struct sched_rank_change *change)
{
    struct reader old = {.rest = sched_runs_of(&d->spec, change->setting)};
    struct reader named = {.rest = change->ranks, .run.value = 1};
    struct writer w = {.text = {letters[change->setting]}, .used = 1};
    for (uint32_t rank = 0; rank < change->count; rank++) {
        const bool is_named = !change->ranks[0] || value_at(&named, rank);
        const uint64_t value = is_named ? change->value : higher(value_at(&old, rank), change->least);
        if (value)
            write_rank(&w, rank, value);
    }
    write_run(&w);
    sched_draft_clear_ranks(d, change->setting);
    return !w.written_value || sched_draft_add(d, SCHED_RANKS, w.text);
}
