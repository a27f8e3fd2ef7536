/* While one node has all stores and the roster has `mirrors_disks`, each disk counts as a node does elsewhere.
 *
 * 1. Only the members' domains change, by an ordinary change of the roster. Positions stay, so the one copy that the
 * node keeps when mirroring ends is nearly always one that it has. Ending it therefore works on full disks.
 * 2. Data that is already divided among several disks is mirrored only if its copies fit (plan.c).
 * 3. Up to three disks each hold everything, so one that is too small for that stays out. So does one that
 *    would make /data nearly full, since that stops writers and expires snapshots.
 * 4. Both disks of a pair have every write. If one is overdue, it is abandoned, and the other goes on (plan.c).
 * 5. That last disk keeps its DISK_DOMAIN, which shows that /data is degraded, unless the operator drained the other.
 */
#include "heal/heal.h"

static bool are_all_on(const struct members *members, uint32_t node)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (members->at[i].node != node)
            return false;
    return true;
}

bool mirroring_is_pair(const struct roster *roster)
{
    return members_stand_alone(&roster->current) && roster->current.count == 2;
}

bool mirroring_is_wanted(const struct roster *next, const struct array *survey)
{
    const uint32_t node = next->target.at[0].node;
    bool has_drained_disk = false;
    if (!next->mirrors_disks || !next->target.count || !are_all_on(&next->target, node) ||
        !are_all_on(&next->current, node))
        return false;
    EACH (const struct surveyed, row, *survey) {
        has_drained_disk |= row->node.node == node && row->report.flags & REPORT_DRAINED;
    }
    if (next->target.count > 1)
        return true;
    return members_stand_alone(&next->current) && (next->current.count > 1 || !has_drained_disk);
}

bool mirroring_refuses(const struct roster *roster, const struct array *survey, const struct surveyed *row)
{
    const struct members *current = &roster->current;
    uint64_t used_bytes = 0;
    bool has_room = true;
    uint32_t working = 0;
    if (!roster->mirrors_disks || roster->in_memory || !row->report.row.total_bytes ||
        !are_all_on(current, row->node.node))
        return false;
    if (members_find(current, row->report.store) || current->count > members_replicas(current))
        return false;
    for (const struct member *member = current->at; member < current->at + current->count; member++) {
        if (survey_state(survey, roster, member) != FS_STORE_UP)
            continue;
        const struct free_space space = survey_space(survey_of_member(survey, member));
        used_bytes = larger(used_bytes, space.total_bytes - space.free_bytes);
        has_room &= free_space_left(space, FOR_NEW_SNAPSHOT) > 0;
        working++;
    }
    const uint64_t bytes = row->report.row.total_bytes;
    const struct free_space filled = {.total_bytes = bytes, .free_bytes = bytes - smaller(bytes, used_bytes)};
    return working < HASHRING_REPLICAS &&
           (bytes < used_bytes || (has_room && free_space_left(filled, FOR_NEW_SNAPSHOT) <= 0));
}

uint64_t mirroring_bottleneck(const struct roster *roster, const struct array *survey)
{
    const struct members *target = &roster->target;
    uint64_t least = UINT64_MAX, most = 0;
    if (!members_stand_alone(target) || target->count > HASHRING_REPLICAS)
        return 0;
    for (const struct member *member = target->at; member < target->at + target->count; member++) {
        const uint64_t bytes = survey_of_member(survey, member)->report.row.total_bytes;
        least = smaller(least, bytes);
        most = larger(most, bytes);
    }
    return least <= most / 2 ? least : 0;
}

/* A node that has lost its log disk can return under another number. The lost store must not count as a second node. */
void mirroring_follow_move(struct members *current, const struct array *survey)
{
    uint32_t node = 0;
    if (!members_stand_alone(current))
        return;
    EACH (const struct surveyed, row, *survey) {
        if (!members_find(current, row->report.store))
            continue;
        if (node && node != row->node.node)
            return;
        node = row->node.node;
    }
    for (uint32_t i = 0; node && i < current->count; i++)
        current->at[i].node = (uint16_t)node;
}

static bool copies_fit(const struct roster *roster, const struct array *survey)
{
    const bool overdue[FS_MEMBERS_MAX] = {0};
    struct roster *next = allocate(sizeof *next);
    (void)plan_target(roster, survey, overdue, next);
    const bool fit = !mirroring_is_wanted(next, survey) || members_stand_alone(&next->target);
    release(next);
    return fit;
}

static err_t try_switch(struct fs *fs, bool is_on)
{
    struct array survey = {0};
    TRY(roster_refresh(fs));
    if (fs->roster->mirrors_disks == is_on)
        return E_OK;
    err_t err = survey_take(fs, &survey);
    struct roster *next = memcpy(allocate(sizeof *next), fs->roster, sizeof *next);
    next->epoch++;
    next->mirrors_disks = is_on;
    if (!err && !copies_fit(next, &survey))
        err = E_FULL;
    else if (!err && roster_publish(fs, next) != E_OK)
        err = E_IO;
    release(next);
    array_free(&survey);
    return err;
}

err_t mirroring_switch(struct fs *fs, bool is_on)
{
    TRY(volume_open(fs));
    for (struct retry retry = retry_for(PATIENCE); retry_again(&retry);) {
        const err_t err = try_switch(fs, is_on);
        if (!err || err == E_FULL)
            return err;
    }
    return E_IO;
}
