/* Chooses the ring's members, and decides when a change is complete. */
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
    EACH (const struct surveyed, row, *p->survey) {
        if (target->count < HASHRING_REPLICAS)
            add_store(p, row);
    }
    for (uint32_t i = 0; i < current->count && target->count < HASHRING_REPLICAS; i++)
        if (may_return(p, &current->at[i]))
            add_member(target, current->at[i]);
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
    bool unswept[FS_STORES_MAX] = {0}, abandoned[FS_STORES_MAX] = {0};
    for (uint32_t i = 0; i < current->count; i++) {
        const struct report *report = &survey_of_member(p->survey, &current->at[i])->report;
        abandoned[i] = current->at[i].abandoned;
        unswept[i] = !abandoned[i] && (report->store != current->at[i].store || report->swept_epoch != p->ring->epoch);
        if (unswept[i] && survey_state(p->survey, p->ring, &current->at[i]) == FS_STORE_UP)
            return false;
    }
    return 2 * members_overlap(current, unswept) <= members_replicas(current) - members_overlap(current, abandoned);
}

bool plan_next_ring(const struct ring *ring, const struct array *survey, const bool overdue[FS_STORES_MAX],
                    struct ring *next)
{
    struct plan p = {ring, survey, next, ring->in_memory};
    EACH (const struct surveyed, row, *survey) {
        if (is_usable(ring, &row->report) && !(row->report.flags & REPORT_IN_MEMORY))
            p.wants_memory = false;
    }
    *next = *ring;
    next->epoch++;
    update_current(&p);
    choose_target(&p, overdue);
    if (!next->target.count)
        return false;
    if (ring->current.count) {
        if (!members_equal(&next->current, &ring->current) || !members_equal(&next->target, &ring->target))
            return true;
        if (!ring_changing(ring) || !data_has_moved(&p))
            return false;
    }
    next->current = next->target;
    next->in_memory = p.wants_memory;
    return true;
}
