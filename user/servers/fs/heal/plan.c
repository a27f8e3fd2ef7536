/* Chooses the ring's members, and decides when a change is complete. A store that is drained, overdue or removed
 *   - leaves the target only if three others remain, or it is removed, and only if the others have room for its data;
 *   - returns to the target if they run out of room during the move;
 *   - leaves the ring only once every object is on all of its new replicas. */
#include "heal/heal.h"

#define WEIGHT_UNIT  (16u << 20)
#define NAMED_DOMAIN (1u << 31)

struct plan {
    const struct ring *ring;
    const struct array *survey;
    struct ring *next;
    bool wants_memory;
};

static bool is_usable(const struct ring *ring, const struct report *report)
{
    const struct member *member = members_find(&ring->current, report->store);
    return report->flags & REPORT_MOUNTED && !(report->flags & REPORT_CORRUPT) && !(member && member->abandoned) &&
           (!report->volume || report->volume == ring->volume);
}

static bool is_lost(const struct plan *p, const struct member *member)
{
    return survey_state(p->survey, p->ring, member) == FS_STORE_LOST ||
           survey_of_member(p->survey, member)->report.flags & REPORT_CORRUPT;
}

/* Keeps the list ordered by position, and positions unique. */
static void add_member(struct members *members, struct member member)
{
    uint32_t at = 0;
    if (members->count == FS_STORES_MAX || members_find(members, member.store))
        return;
    for (; at < members->count && members->at[at].position <= member.position; at++)
        member.position += members->at[at].position == member.position;
    memmove(&members->at[at + 1], &members->at[at], (members->count++ - at) * sizeof member);
    members->at[at] = member;
}

static void add_store(const struct plan *p, const struct surveyed *row)
{
    const struct report *report = &row->report;
    if (!is_usable(p->ring, report) || p->wants_memory != !!(report->flags & REPORT_IN_MEMORY))
        return;
    const struct member *known = members_find(&p->ring->current, report->store);
    known = known ? known : members_on_node(&p->ring->current, row->node.node);
    struct slice domain = {report->row.domain, strlen(report->row.domain)};
    struct member member = {.store = report->store, .node = (uint16_t)row->node.node};
    member.position = known ? known->position : member.node;
    member.weight = (uint32_t)min64(max64(report->row.total_bytes / WEIGHT_UNIT, 1), HASHRING_WEIGHT_MAX);
    member.domain = domain.bytes ? (uint32_t)checksum(domain, 0) | NAMED_DOMAIN : member.node;
    add_member(&p->next->target, member);
}

static bool may_return(const struct plan *p, const struct member *member)
{
    return p->wants_memory == p->ring->in_memory && !is_lost(p, member) &&
           survey_state(p->survey, p->ring, member) != FS_STORE_UP;
}

/* Those of `members`; NULL: any. */
static void add_drained(const struct plan *p, const struct members *members)
{
    EACH (const struct surveyed, row, *p->survey) {
        if (p->next->target.count < HASHRING_REPLICAS && (!members || members_on_node(members, row->node.node)))
            add_store(p, row);
    }
}

/* Drained and overdue stores stay only while the others are too few for all replicas. */
static void choose_target(const struct plan *p, const bool *overdue)
{
    const struct members *current = &p->next->current;
    struct members *target = &p->next->target;
    target->count = 0;
    EACH (const struct surveyed, row, *p->survey) {
        if (!row->node.drained)
            add_store(p, row);
    }
    for (uint32_t i = 0; i < current->count; i++)
        if (may_return(p, &current->at[i]) && !overdue[i])
            add_member(target, current->at[i]);
    add_drained(p, &p->ring->target);
    add_drained(p, current);
    add_drained(p, NULL); /* last, because a node that has left the ring may be wiped at any time */
    for (uint32_t i = 0; i < current->count && target->count < HASHRING_REPLICAS; i++)
        if (may_return(p, &current->at[i]))
            add_member(target, current->at[i]);
}

/* Whether the target drops a current member that could as well stay. A store that must be rebuilt cannot. */
static bool leaves_by_choice(const struct plan *p, const struct member *member)
{
    const struct members *target = &p->next->target;
    return p->wants_memory == p->ring->in_memory && !member->abandoned && !members_find(target, member->store) &&
           !members_on_node(target, member->node) &&
           (!is_lost(p, member) || survey_of_member(p->survey, member)->node.removed);
}

/* Takes back the stores whose move has `begun`, or would begin now, if it does not fit. Returns the bytes that lack. */
static uint64_t keep_unless_it_fits(const struct plan *p, bool begun)
{
    const struct members *current = &p->next->current;
    bool leaves[FS_STORES_MAX] = {0}, any = false;
    for (uint32_t i = 0; i < current->count; i++) {
        leaves[i] =
            leaves_by_choice(p, &current->at[i]) && begun == !members_find(&p->ring->target, current->at[i].store);
        any |= leaves[i];
    }
    uint64_t lacking = any && p->next->target.count ? capacity_lacking(p->next, p->survey, begun) : 0;
    for (uint32_t i = 0; lacking && i < current->count; i++)
        if (leaves[i])
            add_member(&p->next->target, current->at[i]);
    return lacking;
}

/* A lost store is abandoned without the operator only if nothing can be saved by waiting: it was in memory, or it was
 * one of two, where every write is on both. */
static void update_current(const struct plan *p)
{
    struct members *current = &p->next->current;
    for (uint32_t i = 0; i < current->count; i++) {
        struct member *member = &current->at[i];
        const struct surveyed *row = survey_of_member(p->survey, member);
        bool mirrored = current->count == 2 && survey_state(p->survey, p->ring, &current->at[1 - i]) == FS_STORE_UP;
        if (row->report.store == member->store)
            member->node = (uint16_t)row->node.node;
        if (is_lost(p, member) && (p->ring->in_memory || mirrored))
            member->abandoned = true;
    }
}

/* Everything committed is on a majority of its current replicas, so one of each majority must have swept. */
static bool data_has_moved(const struct plan *p)
{
    const struct members *current = &p->ring->current;
    bool unswept[FS_STORES_MAX] = {0};
    for (uint32_t i = 0; i < current->count; i++) {
        const struct report *report = &survey_of_member(p->survey, &current->at[i])->report;
        unswept[i] = !current->at[i].abandoned &&
                     (report->store != current->at[i].store || report->swept_epoch != p->ring->epoch);
        if (unswept[i] && survey_state(p->survey, p->ring, &current->at[i]) == FS_STORE_UP)
            return false;
    }
    return !members_have_majority(current, unswept);
}

/* A majority is enough to go on, but a store that could stay goes only when nothing is short of a replica. */
static bool replicas_are_complete(const struct plan *p)
{
    const struct members *current = &p->ring->current;
    bool gives_up_copies = false, incomplete = false;
    for (const struct member *member = current->at; member < current->at + current->count; member++) {
        const struct report *report = &survey_of_member(p->survey, member)->report;
        gives_up_copies |= leaves_by_choice(p, member) && !is_lost(p, member);
        incomplete |= report->store == member->store && !member->abandoned && report->row.incomplete;
    }
    return !gives_up_copies || !incomplete;
}

static struct plan begin_plan(const struct ring *ring, const struct array *survey, struct ring *next)
{
    struct plan p = {ring, survey, next, ring->in_memory};
    EACH (const struct surveyed, row, *survey) {
        if (is_usable(ring, &row->report) && !(row->report.flags & REPORT_IN_MEMORY))
            p.wants_memory = false;
    }
    return p;
}

uint64_t plan_target(const struct ring *ring, const struct array *survey, const bool overdue[FS_STORES_MAX],
                     struct ring *next)
{
    struct plan p = begin_plan(ring, survey, next);
    *next = *ring;
    next->epoch++;
    update_current(&p);
    choose_target(&p, overdue);
    uint64_t lacking = keep_unless_it_fits(&p, false);
    return lacking + keep_unless_it_fits(&p, true);
}

bool plan_next_ring(const struct ring *ring, const struct array *survey, const bool overdue[FS_STORES_MAX],
                    struct ring *next)
{
    struct plan p = begin_plan(ring, survey, next);
    plan_target(ring, survey, overdue, next);
    if (!next->target.count)
        return false;
    if (ring->current.count) {
        if (!members_equal(&next->current, &ring->current) || !members_equal(&next->target, &ring->target))
            return true;
        if (!ring_changing(ring) || !data_has_moved(&p) || !replicas_are_complete(&p))
            return false;
    }
    next->current = next->target;
    next->in_memory = p.wants_memory;
    return true;
}
