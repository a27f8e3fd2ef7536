#include <base/compare.h>
#include <base/format.h>
#include <sched/large.h>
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
static uint64_t value_at(struct sched_run_reader *r, uint32_t rank)
{
    while (!r->has_run || r->run.ranks.last < rank) {
        r->has_run = sched_run_next(&r->rest, &r->run);
        if (!r->has_run)
            return 0;
    }
    return sched_range_has(r->run.ranks, rank) ? r->run.value : 0;
}

uint64_t sched_rank_value(const struct sched_spec *spec, enum job_rank_setting setting, uint32_t rank)
{
    return value_at(&(struct sched_run_reader){.rest = sched_runs_of(spec, setting)}, rank);
}

struct sched_rank_walk sched_rank_walk(const struct sched_spec *spec)
{
    struct sched_rank_walk walk = {.spec = spec};
    const bool has_settings = sched_item_next(spec, SCHED_RANKS, NULL);
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++)
        walk.settings[setting].rest = has_settings ? sched_runs_of(spec, setting) : "";
    return walk;
}

struct sched_spec sched_rank_walk_to(struct sched_rank_walk *walk, uint32_t rank)
{
    const struct sched_spec *spec = walk->spec;
    struct sched_spec own = *spec;
    const uint64_t timeout_ms = value_at(&walk->settings[JOB_RANK_TIMEOUT], rank);
    const uint64_t memory_bytes = value_at(&walk->settings[JOB_RANK_MEMORY], rank);
    own.hold = (uint32_t)larger(spec->hold, value_at(&walk->settings[JOB_RANK_HOLD], rank));
    own.begin_s = (uint32_t)larger(spec->begin_s, value_at(&walk->settings[JOB_RANK_BEGIN], rank));
    own.timeout_ms = timeout_ms ? timeout_ms : spec->timeout_ms;
    own.memory_bytes = memory_bytes ? memory_bytes : spec->memory_bytes;
    return own;
}

struct sched_spec sched_rank_spec(const struct sched_spec *spec, uint32_t rank)
{
    if (!sched_item_next(spec, SCHED_RANKS, NULL))
        return *spec;
    struct sched_rank_walk walk = sched_rank_walk(spec);
    return sched_rank_walk_to(&walk, rank);
}

/* ---- changes ---- */

struct writer {
    char *text; /* NULL: it only measures */
    uint32_t used;
    uint64_t written_value;
    struct sched_run run; /* not written yet */
};

__attribute__((format(printf, 2, 3))) static void print(struct writer *w, const char *format, ...)
{
    char piece[40];
    va_list arguments;
    va_start(arguments, format);
    const uint32_t length = (uint32_t)base_vformat(piece, sizeof piece, format, arguments);
    va_end(arguments);
    if (w->text)
        memcpy(w->text + w->used, piece, length);
    w->used += length;
}

static void write_run(struct writer *w)
{
    const struct sched_range r = w->run.ranks;
    if (!w->run.value || w->used > SCHED_RUNS_BYTES_MAX)
        return;
    if (w->written_value)
        print(w, ",");
    if (w->written_value != w->run.value)
        print(w, "%llu=", (unsigned long long)w->run.value);
    w->written_value = w->run.value;
    if (r.first == r.last)
        print(w, "%u", r.first);
    else if (r.step == 1)
        print(w, "%u-%u", r.first, r.last);
    else if (r.first + r.step == r.last)
        print(w, "%u,%u", r.first, r.last);
    else
        print(w, "%u-%u:%u", r.first, r.last, r.step);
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
    for (const char *runs = sched_runs_of(&d->spec, setting); *runs; runs = sched_runs_of(&d->spec, setting))
        sched_draft_remove(d, runs - 1);
}

/* Returns the length. */
static uint32_t write_runs(struct writer w, const struct sched_rank_change *change)
{
    struct sched_run_reader old = {.rest = change->runs};
    struct sched_run_reader named = {.rest = change->ranks, .run.value = 1};
    for (uint32_t rank = 0; rank < change->count; rank++) {
        const bool is_named = !change->ranks[0] || value_at(&named, rank);
        const uint64_t value = is_named ? change->value : larger(value_at(&old, rank), change->least);
        if (value)
            write_rank(&w, rank, value);
    }
    write_run(&w);
    return w.used;
}

bool sched_draft_change_ranks(struct sched_draft *d, const struct sched_rank_change *change)
{
    const uint32_t length = write_runs((struct writer){0}, change);
    if (length > SCHED_RUNS_BYTES_MAX)
        return false;
    sched_draft_clear_ranks(d, change->setting);
    char *item = length ? sched_draft_append(d, SCHED_RANKS, 1 + length) : NULL;
    if (!item)
        return !length;
    item[0] = letters[change->setting];
    (void)write_runs((struct writer){.text = item + 1}, change);
    return true;
}
