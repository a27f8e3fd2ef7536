/* 1. There is a shortage while accounts cannot write, or while an absent store's data does not fit on the others.
 * 2. No snapshot expires before a shortage has lasted for LASTING, or while an earlier removal still frees space.
 * 3. Snapshots expire only if a measurement shows that this ends the shortage, with some space to spare. Otherwise the
 *    next measurement follows after LASTING.
 * 4. They are a run of scheduled snapshots. It ends as early as it can, and then begins as late as it can. */
#include "snapshots/shortage.h"
#include "heal/heal.h"
#include "snapshots/catalog.h"

#define LASTING     (600 * NS_PER_S)
#define SPARE_SHARE 100u /* of each store */
#define SPARE_MAX   (1ull << 30)

struct search {
    struct fs *fs;
    enum shortage kind;
    const struct array *survey;
    uint32_t count;
    struct fs_snapshot scheduled[FS_SNAPSHOTS_MAX];
};

static bool blocks_writes(const struct roster *roster, const struct array *survey)
{
    EACH (const struct surveyed, row, *survey) {
        if (row->report.row.total_bytes && roster_has_store(roster, row->report.store) &&
            !free_space_usable(survey_space(row), FOR_ACCOUNT))
            return true;
    }
    return false;
}

static bool blocks_repair(const struct roster *roster, const struct array *survey)
{
    bool absent[FS_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < roster->current.count; i++) {
        const struct member *member = &roster->current.at[i];
        absent[i] =
            survey_state(survey, roster, member) != FS_STORE_UP && !survey_of_member(survey, member)->keeps_data;
    }
    return plan_repair_lacking(roster, survey, absent) > 0;
}

static bool is_short(const struct roster *roster, const struct array *survey, enum shortage kind)
{
    if (kind == SHORT_FOR_WRITES)
        return blocks_writes(roster, survey);
    return blocks_repair(roster, survey);
}

static bool is_enough(const struct search *s, uint64_t freed_bytes)
{
    struct array assumed = {0};
    array_add(&assumed, array_slice(s->survey));
    capacity_assume_freed(s->fs->roster, &assumed, freed_bytes);
    EACH (struct surveyed, row, assumed) {
        row->lent_bytes += smaller(row->report.row.total_bytes / SPARE_SHARE, SPARE_MAX); /* which nobody may take */
    }
    const bool remains = is_short(s->fs->roster, &assumed, s->kind);
    array_free(&assumed);
    return !remains;
}

/* The last index of the shortest run from `first` on that frees enough; s->count if none is known to. */
static uint32_t end_of_run(const struct search *s, uint32_t first)
{
    struct array spaces = {0};
    uint32_t last = snapshots_measure_expiry(s->fs, s->scheduled[first].epoch, &spaces) ? s->count : first;
    for (uint64_t bytes = 0; last < s->count; last++) {
        EACH (const struct fs_snapshot_space, space, spaces) {
            bytes += space->epoch == s->scheduled[last].epoch ? space->bytes : 0;
        }
        if (is_enough(s, bytes))
            break;
    }
    array_free(&spaces);
    return last;
}

/* Measuring can take long. Meanwhile an operator may have made room, or kept a snapshot. A client may have a spare
 * store. */
static bool is_unchanged(const struct search *s, uint32_t catalog_epochs)
{
    struct array survey = {0};
    const bool lasts = !survey_take_all(s->fs, &survey, NULL) && !departure_find_kept(s->fs, &survey) &&
                       is_short(s->fs->roster, &survey, s->kind);
    array_free(&survey);
    return lasts && s->fs->roster->snapshots.epochs == catalog_epochs;
}

static void choose_run(struct search *s, struct array *expiring)
{
    const uint32_t catalog_epochs = s->fs->roster->snapshots.epochs;
    for (uint32_t i = 0; i < s->fs->roster->snapshots.count; i++)
        if (snapshot_is_scheduled(&s->fs->roster->snapshots.at[i]))
            s->scheduled[s->count++] = s->fs->roster->snapshots.at[i];
    const uint32_t last = s->count ? end_of_run(s, 0) : 0;
    if (last == s->count)
        return;
    uint32_t first = 0;
    for (uint32_t too_late = last + 1; first + 1 < too_late;) {
        const uint32_t middle = (first + too_late) / 2;
        if (end_of_run(s, middle) <= last)
            first = middle;
        else
            too_late = middle;
    }
    if (is_unchanged(s, catalog_epochs))
        array_add(expiring, (struct slice){&s->scheduled[first], (last + 1 - first) * sizeof *s->scheduled});
}

void shortages_review(struct fs *fs, struct shortages *known, struct array *survey, struct array *expiring)
{
    bool is_releasing = false;
    if (departure_find_kept(fs, survey) != E_OK)
        return;
    EACH (const struct surveyed, row, *survey) {
        is_releasing |= (row->report.flags & REPORT_RELEASING) != 0;
    }
    for (enum shortage kind = 0; kind < SHORTAGES && !expiring->bytes; kind++) {
        uint64_t *since = &known->since[kind];
        if (!is_short(fs->roster, survey, kind)) {
            *since = 0;
        } else if (!*since) {
            *since = host_now();
        } else if (host_now() - *since >= LASTING && !is_releasing) {
            choose_run(&(struct search){.fs = fs, .kind = kind, .survey = survey}, expiring);
            *since = host_now();
        }
    }
}
