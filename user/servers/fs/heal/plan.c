/* Chooses the roster's members, and decides when a change is complete. A store that is drained, overdue or removed
 *   - leaves the target only if three nodes remain in it, or its own does, or it is removed, and only if the
 *     others have room for its data;
 *   - returns to the target if they run out of room during the move;
 *   - leaves the roster only once every object is on all of its new replicas.
 *
 * A roster has at most ROSTER_HOSTS_MAX nodes. If more have a store, its members keep their places, also while they are
 * away and not overdue. A free place goes to a node of the failure domain that has the fewest stores. */
#include "heal/heal.h"

struct plan {
    const struct roster *roster;
    const struct array *survey;
    struct roster *next;
    bool wants_memory;
    bool shares_nodes;     /* some node has several disks */
    bool mirrors;          /* the target members stand alone */
    bool has_excess_nodes; /* more nodes were surveyed than the roster can have */
};

bool plan_can_use(const struct roster *roster, const struct report *report)
{
    const struct member *member = members_find(&roster->current, report->store);
    return report->flags & REPORT_MOUNTED && !(report->flags & REPORT_CORRUPT) && !(member && member->abandoned) &&
           (!report->volume || report->volume == roster->volume);
}

static bool is_lost(const struct plan *p, const struct member *member)
{
    const enum fs_store_state state = survey_state(p->survey, p->roster, member);
    return state == FS_STORE_LOST ||
           (state == FS_STORE_FAILED && survey_of_member(p->survey, member)->report.flags & REPORT_CORRUPT);
}

static const struct member *member_at(const struct members *members, uint32_t node, uint32_t position)
{
    for (const struct member *member = members->at; member < members->at + members->count; member++)
        if (member->node == node && member->position == position)
            return member;
    return NULL;
}

static bool has_host(const struct members *members, uint32_t host)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (member_host(&members->at[i]) == host)
            return true;
    return false;
}

/* Keeps the target ordered by position, and positions unique. Each node has a host and, unless it mirrors, one domain.
 */
static void add_member(const struct plan *p, struct member member)
{
    struct members *members = &p->next->target;
    uint32_t at = 0;
    if (members->count == (p->shares_nodes ? FS_MEMBERS_MAX : FS_STORES_MAX) || members_find(members, member.store))
        return;
    const struct member *sibling = p->shares_nodes ? members_on_node(members, member.node) : NULL;
    if (!sibling && members_hosts(members) >= ROSTER_HOSTS_MAX)
        return;
    if (sibling) {
        member.position += member_host(sibling) - member_host(&member);
        member.domain = sibling->domain;
    }
    for (uint32_t tries = 0; member_at(members, member.node, member.position) && sibling;
         member.position += HASHRING_HOSTS)
        if (++tries > UINT16_MAX / HASHRING_HOSTS)
            return;
    while (!sibling && has_host(members, member_host(&member)))
        member.position++;
    if (p->mirrors)
        member.domain = DISK_DOMAIN | member.position;
    else if (member_stands_alone(&member))
        member.domain = member.node;
    while (at < members->count && members->at[at].position < member.position)
        at++;
    ASSERT(at == members->count || members->at[at].position != member.position);
    memmove(&members->at[at + 1], &members->at[at], (members->count++ - at) * sizeof member);
    members->at[at] = member;
}

static bool is_taken(const struct plan *p, const struct members *members, uint32_t node, uint32_t position)
{
    const struct member *member = member_at(members, node, position);
    return member && !is_lost(p, member);
}

/* A store that takes a lost one's position gets exactly its objects. */
static uint16_t new_position(const struct plan *p, uint32_t node)
{
    const struct member *sibling = members_on_node(&p->roster->current, node);
    uint32_t position = sibling ? member_host(sibling) : node;
    while (p->shares_nodes &&
           (is_taken(p, &p->roster->current, node, position) || is_taken(p, &p->roster->target, node, position) ||
            member_at(&p->next->target, node, position)))
        position += HASHRING_HOSTS;
    return (uint16_t)position;
}

static uint32_t domain_of(const struct surveyed *row)
{
    const struct slice name = {row->report.row.domain, strlen(row->report.row.domain)};
    return name.bytes ? (uint32_t)checksum(name, 0) | NAMED_DOMAIN : row->node.node;
}

static bool is_suitable(const struct plan *p, const struct report *report)
{
    return plan_can_use(p->roster, report) && p->wants_memory == !!(report->flags & REPORT_IN_MEMORY);
}

static bool is_drained(const struct surveyed *row)
{
    return row->node.drained || row->report.flags & REPORT_DRAINED;
}

static void add_store(const struct plan *p, const struct surveyed *row)
{
    const struct report *report = &row->report;
    if (!is_suitable(p, report))
        return;
    if (mirroring_refuses(p->roster, p->survey, row))
        return;
    const struct member *known = members_find(&p->roster->current, report->store);
    if (!known)
        known = members_find(&p->roster->target, report->store);
    struct member member = {.store = report->store, .node = (uint16_t)row->node.node};
    member.position = known ? known->position : new_position(p, member.node);
    member.weight = (uint32_t)smaller(larger(report->row.total_bytes / WEIGHT_UNIT, 1), HASHRING_WEIGHT_MAX);
    member.domain = domain_of(row);
    add_member(p, member);
}

static bool may_return(const struct plan *p, const struct member *member)
{
    return p->wants_memory == p->roster->in_memory && !is_lost(p, member) &&
           survey_state(p->survey, p->roster, member) != FS_STORE_UP;
}

static bool is_needed(const struct plan *p, uint32_t node)
{
    return !members_on_node(&p->next->target, node) && members_hosts(&p->next->target) < HASHRING_REPLICAS;
}

/* Without those that have the flag `unless`. */
static void add_node_if_needed(const struct plan *p, uint32_t node, uint32_t unless)
{
    if (!is_needed(p, node))
        return;
    EACH (const struct surveyed, row, *p->survey) {
        if (row->node.node == node && !(row->report.flags & unless))
            add_store(p, row);
    }
}

/* Those of `members`; NULL: any. */
static void add_drained(const struct plan *p, const struct members *members)
{
    EACH (const struct surveyed, row, *p->survey) {
        if (members && !members_on_node(members, row->node.node))
            continue;
        add_node_if_needed(p, row->node.node, REPORT_DRAINED);
        if (members && members_find(members, row->report.store))
            add_node_if_needed(p, row->node.node, 0);
    }
}

static void add_overdue_if_needed(const struct plan *p, uint32_t node)
{
    const struct members *current = &p->next->current;
    if (!is_needed(p, node))
        return;
    for (uint32_t i = 0; i < current->count; i++)
        if (current->at[i].node == node && may_return(p, &current->at[i]))
            add_member(p, current->at[i]);
}

/* One absent disk of a drained node must not stand for that node, so it comes after the node's other disks. */
static void add_returning(const struct plan *p, const bool *overdue, bool of_drained_nodes)
{
    const struct members *current = &p->next->current;
    for (uint32_t i = 0; i < current->count; i++) {
        const struct surveyed *row = survey_of_member(p->survey, &current->at[i]);
        if ((row->node.drained && row->has_siblings) == of_drained_nodes && may_return(p, &current->at[i]) &&
            !overdue[i])
            add_member(p, current->at[i]);
    }
}

/* On the nodes of `members`; NULL: on any. */
static void add_undrained(const struct plan *p, const struct members *members)
{
    EACH (const struct surveyed, row, *p->survey) {
        if (!is_drained(row) && (!members || members_on_node(members, row->node.node)))
            add_store(p, row);
    }
}

/* NULL if there is none. */
static const struct surveyed *best_newcomer(const struct plan *p, const struct node_set *tried)
{
    const struct members *target = &p->next->target;
    const struct surveyed *best = NULL;
    uint32_t fewest = UINT32_MAX;
    EACH (const struct surveyed, row, *p->survey) {
        if (!fewest || is_drained(row) || !is_suitable(p, &row->report) || node_set_has(tried, row->node.node))
            continue;
        const uint32_t domain = domain_of(row);
        uint32_t stores = 0;
        for (uint32_t i = 0; i < target->count; i++)
            if (target->at[i].domain == domain)
                stores++;
        if (stores < fewest) {
            fewest = stores;
            best = row;
        }
    }
    return best;
}

static void add_newcomers(const struct plan *p)
{
    struct node_set tried = {0};
    add_undrained(p, &p->roster->target);
    for (uint32_t i = 0; i < p->next->target.count; i++)
        node_set_add(&tried, p->next->target.at[i].node);
    while (members_hosts(&p->next->target) < ROSTER_HOSTS_MAX) {
        const struct surveyed *best = best_newcomer(p, &tried);
        if (!best)
            break;
        node_set_add(&tried, best->node.node);
        EACH (const struct surveyed, row, *p->survey) {
            if (row->node.node == best->node.node && !is_drained(row))
                add_store(p, row);
        }
    }
}

/* Drained and overdue stores stay only while the other nodes are too few for all replicas. */
static void choose_target(const struct plan *p, const bool *overdue)
{
    const struct members *current = &p->next->current;
    p->next->target.count = 0;
    add_undrained(p, p->has_excess_nodes ? current : NULL);
    add_returning(p, overdue, false);
    if (p->has_excess_nodes)
        add_newcomers(p);
    add_drained(p, &p->roster->target);
    add_drained(p, current);
    add_drained(p, NULL); /* last, because a node that has left the roster may be wiped at any time */
    add_returning(p, overdue, true);
    for (uint32_t i = 0; i < current->count; i++)
        add_overdue_if_needed(p, current->at[i].node);
    for (uint32_t i = 0; p->mirrors && i < current->count; i++)
        if (p->next->target.count == HASHRING_REPLICAS - 1 && may_return(p, &current->at[i]))
            add_member(p, current->at[i]);
}

/* Chooses the target once more, as mirrored disks, if that is wanted and fits. */
static void mirror_target(struct plan *p, const bool *overdue)
{
    if (p->wants_memory || !mirroring_is_wanted(p->next, p->survey))
        return;
    p->mirrors = true;
    choose_target(p, overdue);
    const bool is_divided = p->roster->current.count > 1 && !members_stand_alone(&p->roster->current);
    if (is_divided && capacity_lacking(p->next, p->survey, members_stand_alone(&p->roster->target))) {
        p->mirrors = false;
        choose_target(p, overdue);
    }
}

/* Whether the target drops a current member that could as well stay. A store that must be rebuilt cannot. */
static bool leaves_by_choice(const struct plan *p, const struct member *member)
{
    const struct members *target = &p->next->target;
    return p->wants_memory == p->roster->in_memory && !member->abandoned && !members_find(target, member->store) &&
           !member_at(target, member->node, member->position) &&
           (!is_lost(p, member) || survey_of_member(p->survey, member)->node.removed);
}

/* In a full target, the last newcomer gives way. */
static void take_back(const struct plan *p, struct member member)
{
    struct members *target = &p->next->target;
    uint32_t newcomer = 0, kept = 0;
    if (members_hosts(target) == ROSTER_HOSTS_MAX && !members_on_node(target, member.node))
        for (uint32_t i = 0; i < target->count; i++)
            if (!members_on_node(&p->next->current, target->at[i].node))
                newcomer = target->at[i].node;
    for (uint32_t i = 0; i < target->count; i++)
        if (target->at[i].node != newcomer)
            target->at[kept++] = target->at[i];
    target->count = kept;
    add_member(p, member);
}

/* Takes back the stores whose move has `begun`, or would begin now, if it does not fit. Returns the bytes that lack. */
static uint64_t keep_unless_it_fits(const struct plan *p, bool begun)
{
    const struct members *current = &p->next->current;
    bool leaves[FS_MEMBERS_MAX] = {0}, any = false;
    for (uint32_t i = 0; i < current->count; i++) {
        leaves[i] =
            leaves_by_choice(p, &current->at[i]) && begun == !members_find(&p->roster->target, current->at[i].store);
        any |= leaves[i];
    }
    uint64_t lacking = any && p->next->target.count ? capacity_lacking(p->next, p->survey, begun) : 0;
    for (uint32_t i = 0; lacking && i < current->count; i++)
        if (leaves[i])
            take_back(p, current->at[i]);
    return lacking;
}

static bool is_mirrored(const struct plan *p, const struct member *member)
{
    const struct members *current = &p->next->current;
    bool mirrored = members_replicas(current) == 2;
    for (const struct member *other = current->at; mirrored && other < current->at + current->count; other++)
        mirrored =
            member_unit(other) == member_unit(member) || survey_state(p->survey, p->roster, other) == FS_STORE_UP;
    return mirrored;
}

static bool partner_can_go_on(const struct plan *p, uint32_t index)
{
    const struct members *current = &p->next->current;
    if (!mirroring_is_pair(p->roster) || !is_mirrored(p, &current->at[index]))
        return false;
    const struct report *partner = &survey_of_member(p->survey, &current->at[1 - index])->report;
    return !(partner->flags & (REPORT_IN_DOUBT | REPORT_STUCK));
}

/* A lost store is abandoned without the operator only if nothing can be saved by waiting: it was in memory, or it was
 * on one of two nodes, where every write is on both. So is an overdue one of two mirrored disks. */
static void update_current(const struct plan *p, const bool *overdue)
{
    struct members *current = &p->next->current;
    for (uint32_t i = 0; i < current->count; i++) {
        struct member *member = &current->at[i];
        const struct surveyed *row = survey_of_member(p->survey, member);
        if (row->report.store == member->store)
            member->node = (uint16_t)row->node.node;
        if (is_lost(p, member) && (p->roster->in_memory || is_mirrored(p, member)))
            member->abandoned = true;
        if (overdue[i] && partner_can_go_on(p, i))
            member->abandoned = true;
    }
    mirroring_follow_move(current, p->survey);
}

/* Everything committed is on a majority of its current replicas, so one of each majority must have swept. */
static bool data_has_moved(const struct plan *p)
{
    const struct members *current = &p->roster->current;
    bool unswept[FS_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < current->count; i++) {
        const struct report *report = &survey_of_member(p->survey, &current->at[i])->report;
        unswept[i] = !current->at[i].abandoned &&
                     (report->store != current->at[i].store || report->swept_epoch != p->roster->epoch);
        if (unswept[i] && survey_state(p->survey, p->roster, &current->at[i]) == FS_STORE_UP)
            return false;
    }
    return !members_have_majority(current, unswept);
}

/* A majority is enough to go on, but a store that could stay goes only when nothing is short of a replica. */
static bool replicas_are_complete(const struct plan *p)
{
    const struct members *current = &p->roster->current;
    bool gives_up_copies = false, incomplete = false;
    for (const struct member *member = current->at; member < current->at + current->count; member++) {
        const struct report *report = &survey_of_member(p->survey, member)->report;
        gives_up_copies |= leaves_by_choice(p, member) && !is_lost(p, member);
        incomplete |= report->store == member->store && !member->abandoned && report->row.incomplete;
    }
    return !gives_up_copies || !incomplete;
}

static struct plan begin_plan(const struct roster *roster, const struct array *survey, struct roster *next)
{
    struct plan p = {roster, survey, next, roster->in_memory, roster_shares_nodes(roster), false, false};
    struct node_set nodes = roster_hosts(roster);
    EACH (const struct surveyed, row, *survey) {
        node_set_add(&nodes, row->node.node);
        p.shares_nodes |= row->has_siblings;
        if (plan_can_use(roster, &row->report) && !(row->report.flags & REPORT_IN_MEMORY))
            p.wants_memory = false;
    }
    p.has_excess_nodes = node_set_count(&nodes) > ROSTER_HOSTS_MAX;
    return p;
}

uint64_t plan_target(const struct roster *roster, const struct array *survey, const bool overdue[FS_MEMBERS_MAX],
                     struct roster *next)
{
    struct plan p = begin_plan(roster, survey, next);
    ASSERT(next != roster);
    *next = *roster;
    next->epoch++;
    update_current(&p, overdue);
    choose_target(&p, overdue);
    mirror_target(&p, overdue);
    uint64_t lacking = keep_unless_it_fits(&p, false);
    return lacking + keep_unless_it_fits(&p, true);
}

uint64_t plan_repair_lacking(const struct roster *roster, const struct array *survey,
                             const bool overdue[FS_MEMBERS_MAX])
{
    if (!members_overlap(&roster->current, overdue))
        return 0;
    struct roster *next = allocate(sizeof *next);
    const uint64_t lacking = plan_target(roster, survey, overdue, next);
    release(next);
    return lacking;
}

bool plan_next_roster(const struct roster *roster, const struct array *survey, const bool overdue[FS_MEMBERS_MAX],
                      struct roster *next)
{
    struct plan p = begin_plan(roster, survey, next);
    plan_target(roster, survey, overdue, next);
    if (!next->target.count)
        return false;
    ASSERT(members_hosts(&next->target) <= ROSTER_HOSTS_MAX);
    if (roster->current.count) {
        if (!members_equal(&next->current, &roster->current) || !members_equal(&next->target, &roster->target))
            return true;
        if (!roster_changing(roster) || !data_has_moved(&p) || !replicas_are_complete(&p))
            return false;
    }
    next->current = next->target;
    next->in_memory = p.wants_memory;
    return true;
}
