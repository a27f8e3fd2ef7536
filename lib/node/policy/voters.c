/* The choice of voters. The node server runs it, and the kernel does not link it.
 *
 * 1. A decision is at most one change, and none is made until the last one has been applied.
 * 2. An operator's wish comes first. Replacing a lost voter, taking votes from nodes without disks and growing follow.
 * 3. A change is made only if the voters that are heard form a quorum afterwards.
 * 4. Growing leaves an odd number of voters, and takes only learners with a disk.
 * 5. A leader that is to give up its vote first looks for another leader. */
#include "voters.h"

#include <base/assert.h>
#include <string.h>

#include "../membership/member_rules.h"

/* ---- words ---- */

/* One or two of them, and what they do. */
static void put_nodes(struct text *t, const struct members_log *const logs[2], uint32_t count, const char *one,
                      const char *two)
{
    uint32_t a = logs[0]->number, b = logs[count - 1]->number;
    if (count == 1) {
        members_put_node(t, "", logs[0], one);
        return;
    }
    text_format(t, "nodes %u and %u%s", a < b ? a : b, a < b ? b : a, two);
}

/* Whether it is not good yet; then *t says so. */
static bool awaits(struct text *t, const struct members_log *log)
{
    if (log->good_since_ns != MEMBERS_NEVER)
        return false;
    members_put_node(t, "waiting for ", log, log->heard ? " to catch up" : " to come up");
    return true;
}

/* ---- who can have a vote ---- */

static bool may_vote(const struct members_view *v, const struct members_log *log)
{
    return log->durable || v->disks < MEMBERS_DISKS;
}

/* A log that its node lost still has its vote: the new one may have that, and no other. */
static bool has_voting_twin(const struct members_view *v, const struct members_log *log)
{
    for (uint32_t i = 0; i < v->conf->count; i++) {
        const struct raft_member *m = &v->conf->members[i];
        if (m->id.node == log->id.node && m->id.log != log->id.log && m->flags & RAFT_VOTER)
            return true;
    }
    return false;
}

/* One on a disk before one in memory, then the lower number. */
static bool goes_first(const struct members_log *a, const struct members_log *b)
{
    return a->durable != b->durable ? a->durable : a->number < b->number;
}

const struct members_log *members_substitute(const struct members_view *v, const struct members_log *leaving)
{
    const struct members_log *best = NULL;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        bool wanted = log->wish == TABLES_WISH_NONE || log->wish == TABLES_WISH_VOTER;
        if (members_flags_of(v, log) != RAFT_LEARNER || !wanted || !log->heard || !log->caught_up ||
            !may_vote(v, log) || has_voting_twin(v, log) || (leaving->durable && !log->durable))
            continue;
        if (!best || goes_first(log, best))
            best = log;
    }
    return best;
}

const struct members_log *members_successor(const struct members_view *v)
{
    const struct members_log *best = NULL;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        bool wanted = log->wish == TABLES_WISH_NONE || log->wish == TABLES_WISH_VOTER;
        if (!members_is_voter(v, log) || !wanted || !log->heard || !log->caught_up || raft_id_equal(log->id, v->self))
            continue;
        if (!best || goes_first(log, best))
            best = log;
    }
    return best;
}

/* ---- what an operator wishes ---- */

static struct raft_conf_change removal(const struct members_view *v, const struct members_log *log)
{
    struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
    const struct members_log *substitute = members_is_voter(v, log) ? members_substitute(v, log) : NULL;
    members_add(&c, RAFT_REMOVE, log->id);
    members_add_removals(v, &c, log->id, true);
    if (substitute)
        members_add(&c, RAFT_ADD_VOTER, substitute->id);
    if (!members_is_voter(v, log))
        c.mode = RAFT_CHANGE_SIMPLE;
    for (uint32_t i = 1; i < c.count; i++) { /* a former log of it that still counts as a voter */
        const struct raft_member *m = raft_conf_member(v->conf, c.changes[i].id);
        if (m && m->flags & RAFT_VOTER)
            c.mode = RAFT_CHANGE_JOINT;
    }
    return c;
}

/* The vote goes to the substitute, or to nobody. */
static struct raft_conf_change demotion(const struct members_view *v, const struct members_log *log)
{
    struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
    const struct members_log *substitute = members_substitute(v, log);
    if (substitute)
        members_add(&c, RAFT_ADD_VOTER, substitute->id);
    members_add(&c, log->lost ? RAFT_REMOVE : RAFT_ADD_LEARNER, log->id);
    return c;
}

static bool has_other_drained(const struct members_view *v, const struct members_log *but)
{
    for (const struct members_log *log = v->logs; log < v->logs + v->count; log++)
        if (log != but && log->wish == TABLES_WISH_DRAINED && members_is_voter(v, log))
            return true;
    return false;
}

/* Without a substitute, a drained voter gives up its vote if the rest are safer alone: they are an odd number, or will
 * be once another drained voter has followed. At least MEMBERS_DISKS of them must have disks, unless it has none. */
static bool drain_takes_vote(const struct members_view *v, const struct members_log *drained)
{
    uint32_t others = 0, staying = 0, with_disks = 0;
    for (const struct members_log *log = v->logs; log < v->logs + v->count; log++) {
        if (log == drained || !members_is_voter(v, log))
            continue;
        others++;
        if (log->wish == TABLES_WISH_DRAINED || !log->heard)
            continue;
        staying++;
        with_disks += log->durable;
    }
    if (members_substitute(v, drained))
        return true;
    return (drained->durable ? with_disks : staying) >= MEMBERS_DISKS &&
           (others % 2 == 1 || has_other_drained(v, drained));
}

/* A leader that is to give up its vote first finds another, if there is one. */
static bool hands_over(const struct members_view *v, const struct members_log *log, struct members_decision *d)
{
    struct text t = text_begin(d->why, sizeof(d->why));
    if (!raft_id_equal(log->id, v->self) || !members_successor(v))
        return false;
    d->hand_over = true;
    members_put_node(&t, "", log, " transfers its leadership before it gives up its vote");
    return true;
}

static bool wish_away(const struct members_view *v, const struct members_log *log, struct members_decision *d)
{
    struct text t = text_begin(d->why, sizeof(d->why));
    bool remove = log->wish == TABLES_WISH_REMOVED;
    struct raft_conf_change c = remove ? removal(v, log) : demotion(v, log);
    if (log->wish == TABLES_WISH_DRAINED && !drain_takes_vote(v, log)) {
        members_put_node(&t, "", log, " is drained and keeps its vote: there is no learner to replace it");
        return false;
    }
    if (!members_safe_to_take(v, &c)) {
        members_put_node(&t, "", log, remove ? " will be removed" : " will give up its vote");
        text_put(&t, " once that leaves a quorum");
        return false;
    }
    if (!remove && hands_over(v, log, d))
        return false;
    members_put_node(&t, "", log, remove ? " is being removed" : " gives up its vote");
    return members_decided(d, &c);
}

static bool wish_promotion(const struct members_view *v, const struct members_log *log, struct members_decision *d)
{
    ASSERT(!members_is_voter(v, log) && !log->lost);
    struct text t = text_begin(d->why, sizeof(d->why));
    struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
    if (!log->heard || !log->caught_up) {
        members_put_node(&t, "waiting for ", log, log->heard ? " to catch up" : " to come up");
        return false;
    }
    members_add(&c, RAFT_ADD_VOTER, log->id);
    members_add_removals(v, &c, log->id, true);
    if (!members_safe(v, &c)) {
        members_put_node(&t, "", log, " will become a voter once that leaves a quorum");
        return false;
    }
    members_put_node(&t, "", log, " becomes a voter");
    return members_decided(d, &c);
}

/* False, and d->why is not empty: there is a wish that has to wait. */
static bool by_wish(const struct members_view *v, struct members_decision *d)
{
    char waits[MEMBERS_WHY_BYTES] = "";
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        uint32_t flags = members_flags_of(v, log);
        bool made = false;
        d->why[0] = 0;
        if (log->wish == TABLES_WISH_REMOVED && flags)
            made = wish_away(v, log, d);
        else if ((log->wish == TABLES_WISH_LEARNER || log->wish == TABLES_WISH_DRAINED) && flags & RAFT_VOTER)
            made = wish_away(v, log, d);
        else if (log->wish == TABLES_WISH_VOTER && flags == RAFT_LEARNER && !log->lost)
            made = wish_promotion(v, log, d);
        if (made)
            return true;
        if (d->why[0] && !waits[0])
            memcpy(waits, d->why, sizeof(waits));
    }
    memcpy(d->why, waits, sizeof(waits));
    return false;
}

/* ---- by itself: growing ---- */

static bool can_grow_by(const struct members_view *v, const struct members_log *log)
{
    return members_flags_of(v, log) == RAFT_LEARNER && log->wish == TABLES_WISH_NONE && log->durable && !log->lost &&
           !has_voting_twin(v, log);
}

/* Ready ones first, the longest ready of them first; then by number. */
static bool goes_before(const struct members_log *a, const struct members_log *b)
{
    if (a->good_since_ns != b->good_since_ns)
        return a->good_since_ns < b->good_since_ns;
    return a->number < b->number;
}

/* The best `wanted` (1 or 2) of those it can grow by; how many there are. */
static uint32_t choose(const struct members_view *v, const struct members_log *best[2], uint32_t wanted)
{
    ASSERT(wanted == 1 || wanted == 2);
    uint32_t found = 0;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        if (!can_grow_by(v, log))
            continue;
        if (found < wanted)
            best[found++] = log;
        else if (goes_before(log, best[wanted - 1]))
            best[wanted - 1] = log;
        if (found == 2 && goes_before(best[1], best[0])) {
            const struct members_log *first = best[1];
            best[1] = best[0];
            best[0] = first;
        }
    }
    return found;
}

/* Voters come in odd numbers: an even one bears no more failures than the odd one below it. */
static bool grow(const struct members_view *v, struct members_decision *d)
{
    const struct members_log *best[2] = {NULL, NULL};
    struct text t = text_begin(d->why, sizeof(d->why));
    struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
    uint32_t voters = members_voters(v, v->conf, RAFT_VOTER, NULL), wanted = voters % 2 ? 2 : 1;
    if (voters + wanted > MEMBERS_AIM)
        return false;
    ASSERT((voters + wanted) % 2 == 1);
    uint32_t found = choose(v, best, wanted);
    if (found < wanted) {
        if (found)
            members_put_node(&t, "", best[0], " stays a learner: an even number of voters tolerates no more failures");
        return false;
    }
    const struct members_log *last = best[wanted - 1];
    if (awaits(&t, last))
        return false;
    uint64_t at = members_due(v, last); /* the others are good for as long at least */
    for (uint32_t i = 0; i < wanted; i++) {
        members_add(&c, RAFT_ADD_VOTER, best[i]->id);
        members_add_removals(v, &c, best[i]->id, false);
    }
    put_nodes(&t, best, wanted, " becomes a voter", " become voters");
    return members_when_due(v, d, &t, &c, at, members_safe(v, &c));
}

/* ---- by itself: votes of nodes without disks ---- */

/* One that nobody wished to vote, and not `but`; the leader last. */
static const struct members_log *memory_voter(const struct members_view *v, const struct members_log *but)
{
    const struct members_log *found = NULL;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        if (members_is_voter(v, log) && log->heard && !log->lost && !log->durable && log->wish == TABLES_WISH_NONE &&
            log != but && (!found || raft_id_equal(found->id, v->self)))
            found = log;
    }
    return found;
}

static uint32_t disk_voters(const struct members_view *v)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->count; i++)
        if (members_is_voter(v, &v->logs[i]) && v->logs[i].durable)
            count++;
    return count;
}

/* Whether `log`, which is to give up its vote, leads and still tries to find another leader. */
static bool leads_on(const struct members_view *v, const struct members_log *log, uint64_t at, bool is_safe,
                     struct members_decision *d)
{
    return v->now_ns >= at && v->now_ns < at + v->hold_ns && is_safe && hands_over(v, log, d);
}

/* One with a disk takes the vote over. */
static bool exchange(const struct members_view *v, struct members_decision *d, const struct members_log *old,
                     const struct members_log *heir)
{
    struct text t = text_begin(d->why, sizeof(d->why));
    struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
    ASSERT(members_is_voter(v, old) && !old->durable);
    ASSERT(!members_is_voter(v, heir) && heir->durable);
    members_add(&c, RAFT_ADD_VOTER, heir->id);
    members_add(&c, RAFT_ADD_LEARNER, old->id);
    members_add_removals(v, &c, heir->id, false);
    uint64_t at = members_due(v, heir);
    if (leads_on(v, old, at, members_safe(v, &c), d))
        return false;
    members_put_node(&t, "", heir, " has a disk and takes over the vote of ");
    members_put_node(&t, "", old, "");
    return members_when_due(v, d, &t, &c, at, members_safe(v, &c));
}

/* The voter that is the last to have become good, or is not yet, without those. */
static const struct members_log *last_of_rest(const struct members_view *v, const struct members_log *const old[2])
{
    const struct members_log *last = NULL;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        if (members_is_voter(v, log) && log != old[0] && log != old[1] &&
            (!last || log->good_since_ns > last->good_since_ns))
            last = log;
    }
    return last;
}

/* The votes of one or two go, and nobody gets them: the rest is on its own from then on, so all of it must be good. */
static bool give_up(const struct members_view *v, struct members_decision *d, const struct members_log *const old[2])
{
    const struct members_log *last = last_of_rest(v, old);
    struct text t = text_begin(d->why, sizeof(d->why));
    struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
    uint32_t count = old[1] ? 2 : 1;
    ASSERT(last && old[0] != old[1] && disk_voters(v) >= MEMBERS_DISKS);
    if (awaits(&t, last))
        return false;
    for (uint32_t i = 0; i < count; i++)
        members_add(&c, RAFT_ADD_LEARNER, old[i]->id);
    uint64_t at = members_due(v, last);
    if (leads_on(v, old[count - 1], at, members_safe_to_take(v, &c), d))
        return false;
    put_nodes(&t, old, count, " has no disk and gives up its vote", " have no disks and give up their votes");
    return members_when_due(v, d, &t, &c, at, members_safe_to_take(v, &c));
}

/* Where so many nodes have disks, those without do not vote. An even number of voters bears no more failures than the
 * odd one below it, so one vote can go; of an odd number one moves to a disk, or two go. A single one stays while no
 * disk can have it: without it one failure less would be borne. */
static bool leave_memory(const struct members_view *v, struct members_decision *d)
{
    const struct members_log *heir[2] = {NULL, NULL}, *old[2] = {memory_voter(v, NULL), NULL};
    struct text t = text_begin(d->why, sizeof(d->why));
    if (!old[0] || v->disks < MEMBERS_DISKS)
        return false;
    bool enough = disk_voters(v) >= MEMBERS_DISKS, even = members_voters(v, v->conf, RAFT_VOTER, NULL) % 2 == 0;
    bool spare = enough && even && last_of_rest(v, old)->good_since_ns != MEMBERS_NEVER;
    if (!spare && choose(v, heir, 1) && heir[0]->good_since_ns != MEMBERS_NEVER)
        return exchange(v, d, old[0], heir[0]);
    old[1] = even ? NULL : memory_voter(v, old[0]);
    if (enough && (even || old[1]))
        return give_up(v, d, old);
    if (enough)
        members_put_node(&t, "", old[0],
                         " has no disk and keeps its vote: an even number of voters tolerates fewer failures");
    return false;
}

/* ---- the decision ---- */

static void keep_first(char kept[MEMBERS_WHY_BYTES], struct members_decision *d)
{
    if (!kept[0])
        memcpy(kept, d->why, MEMBERS_WHY_BYTES);
    d->why[0] = 0;
}

void members_decide(const struct members_view *v, struct members_decision *d)
{
    char waits[MEMBERS_WHY_BYTES] = "";
    memset(d, 0, sizeof(*d));
    struct text t = text_begin(d->why, sizeof(d->why));
    if (members_changing(v)) {
        text_put(&t, "a change is in progress");
        return;
    }
    if (members_take_in(v, d))
        return;
    const struct members_log *late = members_unsettled(v);
    if (late) {
        members_put_node(&t, "waiting for ", late, " to apply the last change");
        return;
    }
    bool (*const rules[])(const struct members_view *v, struct members_decision *d) = {by_wish, members_replace,
                                                                                       leave_memory, grow};
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        const bool has_decided = rules[i](v, d);
        ASSERT(has_decided == d->change && has_decided == (d->what.count > 0));
        if (has_decided)
            return;
        keep_first(waits, d);
        if (d->hand_over && rules[i] == leave_memory)
            break; /* the next leader goes on from here */
    }
    t = text_begin(d->why, sizeof(d->why));
    text_put(&t, waits[0] ? waits : "no change pending");
}

/* ---- may an operator wish that ---- */

static err_t refuse_quorum(const struct members_view *v, struct text *t, const struct raft_conf *conf,
                           const struct members_log *without)
{
    uint32_t heard, count = members_voters(v, conf, RAFT_VOTER, &heard);
    bool memory = false;
    const struct raft_member *self = raft_conf_member(conf, without->id);
    if (self && self->flags & RAFT_VOTER && without->heard)
        heard--;
    for (uint32_t i = 0; i < v->count; i++)
        memory = memory || (members_is_voter(v, &v->logs[i]) && v->logs[i].heard && !v->logs[i].durable);
    text_format(t, "that would leave no quorum%s: %u of %u voters %s, %u are needed",
                memory ? " of diskless voters" : "", heard, count,
                memory ? "with their log would be left" : "would be up", count / 2 + 1);
    return E_CONFLICT;
}

/* Without that node, and with whoever takes its vote, more than half of the voters must still be heard. */
static err_t check_away(const struct members_view *v, const struct members_log *log, enum tables_wish wish,
                        struct text *t)
{
    static struct raft_conf next, after;
    raft_conf_copy(&next, v->conf);
    struct raft_conf_change c = wish == TABLES_WISH_REMOVED ? removal(v, log) : demotion(v, log);
    const struct raft_conf_change leave = {.mode = RAFT_CHANGE_LEAVE};
    bool moves = wish != TABLES_WISH_DRAINED || drain_takes_vote(v, log);
    if (!members_flags_of(v, log) || (!members_is_voter(v, log) && wish != TABLES_WISH_REMOVED))
        return E_OK;
    const char *why;
    if (moves && raft_conf_apply(v->conf, &c, &next, &why) != E_OK)
        return members_refuse(t, E_CONFLICT, why);
    if (raft_conf_is_joint(&next)) {
        if (raft_conf_apply(&next, &leave, &after, NULL) != E_OK)
            return members_refuse(t, E_CONFLICT, "a change is in progress");
        raft_conf_copy(&next, &after);
    }
    if (members_has_quorum(v, &next, log))
        return E_OK;
    return refuse_quorum(v, t, &next, log);
}

static err_t check_promotion(const struct members_view *v, const struct members_log *log, struct text *t)
{
    if (members_is_voter(v, log))
        return E_OK;
    if (!log->heard)
        return members_refuse(t, E_CONFLICT, "it is down or unreachable");
    if (!log->durable && v->disks >= MEMBERS_DISKS)
        return members_refuse(t, E_CONFLICT, "it has no disk, and three nodes with disks exist");
    if (log->small)
        return members_refuse(t, E_CONFLICT, "its log disk is too small for the tables");
    if (!log->caught_up) {
        text_format(t, "it has not caught up: %lu", log->behind);
        return members_refuse(t, E_CONFLICT, " entries behind");
    }
    if (members_voters(v, v->conf, RAFT_VOTER, NULL) >= RAFT_VOTERS_MAX)
        return members_refuse(t, E_CONFLICT, "the cluster has the maximum number of voters");
    return E_OK;
}

err_t members_check(const struct members_view *v, uint32_t number, enum tables_wish wish, char why[MEMBERS_WHY_BYTES])
{
    struct text t = text_begin(why, MEMBERS_WHY_BYTES);
    const struct members_log *log = members_of_node(v, number);
    if (!log)
        return members_refuse(&t, E_NOT_FOUND, "no such node; `nodes` lists the members");
    if (members_changing(v))
        return members_refuse(&t, E_BUSY, "a change is in progress");
    if (log->wish == TABLES_WISH_REMOVED && wish != TABLES_WISH_NONE && wish != TABLES_WISH_REMOVED)
        return members_refuse(&t, E_NOT_FOUND, "it was removed: run `nodes add` first");
    if (log->wish == TABLES_WISH_DRAINED && wish == TABLES_WISH_VOTER)
        return members_refuse(&t, E_CONFLICT, "it is drained: run `nodes undrain` first");
    if (wish == TABLES_WISH_VOTER)
        return check_promotion(v, log, &t);
    if (wish == TABLES_WISH_NONE)
        return E_OK;
    return check_away(v, log, wish, &t);
}
