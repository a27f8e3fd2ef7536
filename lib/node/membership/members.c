#include "member_rules.h"

#include <base/compare.h>
#include <string.h>

#include <node/text.h>

/* ---- looking ---- */

const struct members_log *members_find(const struct members_view *v, struct raft_id id)
{
    const struct raft_member *m = raft_conf_member(v->conf, id);
    const uint32_t likely = m ? (uint32_t)(m - v->conf->members) : v->count;
    if (likely < v->count && raft_id_equal(v->logs[likely].id, id))
        return &v->logs[likely];
    for (uint32_t i = 0; i < v->count; i++) {
        if (raft_id_equal(v->logs[i].id, id))
            return &v->logs[i];
    }
    return NULL;
}

const struct members_log *members_of_node(const struct members_view *v, uint32_t number)
{
    const struct members_log *found = NULL;
    for (uint32_t i = 0; i < v->count; i++) {
        if (v->logs[i].number == number && (!found || found->lost || v->logs[i].heard))
            found = &v->logs[i];
    }
    return found;
}

uint32_t members_voters(const struct members_view *v, const struct raft_conf *conf, uint32_t half, uint32_t *heard_out)
{
    uint32_t count = 0, heard = 0;
    for (uint32_t i = 0; i < conf->count; i++) {
        if (!(conf->members[i].flags & half))
            continue;
        const struct members_log *log = members_find(v, conf->members[i].id);
        count++;
        heard += log && log->heard;
    }
    if (heard_out)
        *heard_out = heard;
    return count;
}

uint32_t members_flags_of(const struct members_view *v, const struct members_log *log)
{
    const struct raft_member *m = raft_conf_member(v->conf, log->id);
    return m ? m->flags : 0;
}

bool members_is_voter(const struct members_view *v, const struct members_log *log)
{
    return members_flags_of(v, log) & RAFT_VOTER;
}

/* More than half of each half is heard, not counting `without` (NULL: all count). */
bool members_has_quorum(const struct members_view *v, const struct raft_conf *conf, const struct members_log *without)
{
    for (uint32_t half = RAFT_VOTER; half <= RAFT_VOTER_OLD; half <<= 1) {
        uint32_t heard, count = members_voters(v, conf, half, &heard);
        const struct raft_member *m = without ? raft_conf_member(conf, without->id) : NULL;
        heard -= m && m->flags & half && without->heard;
        if (count && heard <= count / 2)
            return false;
    }
    return true;
}

/* Whether all that are heard and vote know that the newest change is over: only then may the next one come. */
const struct members_log *members_unsettled(const struct members_view *v)
{
    for (uint32_t i = 0; i < v->count; i++) {
        if (v->logs[i].heard && !v->logs[i].settled && members_is_voter(v, &v->logs[i]))
            return &v->logs[i];
    }
    return NULL;
}

/* ---- words ---- */

void members_put_node(struct text *t, const char *before, const struct members_log *log, const char *after)
{
    text_put(t, before);
    if (log->number) {
        text_format(t, "node %u", log->number);
    } else {
        text_put(t, "a joining node");
    }
    text_put(t, after);
}

static void put_seconds(struct text *t, uint64_t ns)
{
    text_format(t, " in %llu s", (ns + MEMBERS_SECOND_NS - 1) / MEMBERS_SECOND_NS);
}

/* ---- making a change ---- */

void members_add(struct raft_conf_change *c, enum raft_change_op op, struct raft_id id)
{
    if (c->count < RAFT_CHANGES_MAX)
        c->changes[c->count++] = (struct raft_change){op, id};
}

/* All other logs of a node; of the learners alone, or of the voters too. */
void members_add_removals(const struct members_view *v, struct raft_conf_change *c, struct raft_id but, bool voters)
{
    for (uint32_t i = 0; i < v->conf->count; i++) {
        const struct raft_member *m = &v->conf->members[i];
        if (m->id.node == but.node && m->id.log != but.log && (voters || m->flags == RAFT_LEARNER))
            members_add(c, RAFT_REMOVE, m->id);
    }
}

/* False: it does not fit the configuration. */
static bool try_change(const struct members_view *v, const struct raft_conf_change *c)
{
    return raft_conf_apply(v->conf, c, v->next, NULL) == E_OK;
}

/* Whether it may be made now. */
bool members_safe(const struct members_view *v, const struct raft_conf_change *c)
{
    return try_change(v, c) && members_has_quorum(v, v->next, NULL);
}

/* The same for taking a vote away by hand. Who is lost right then must be known to be, or the rest may be no majority
 * for good: for a while one is still taken to be there, so all that count must have answered just now. */
bool members_safe_to_take(const struct members_view *v, const struct raft_conf_change *c)
{
    const struct raft_conf *next = v->next;
    if (!try_change(v, c))
        return false;
    for (uint32_t half = RAFT_VOTER; half <= RAFT_VOTER_OLD; half <<= 1) {
        uint32_t answering = 0, count = members_voters(v, next, half, NULL);
        for (uint32_t i = 0; i < next->count; i++) {
            const struct members_log *log = members_find(v, next->members[i].id);
            answering += next->members[i].flags & half && log && log->heard && log->answers;
        }
        if (count && answering <= count / 2)
            return false;
    }
    return true;
}

bool members_decided(struct members_decision *d, const struct raft_conf_change *c)
{
    d->change = true;
    d->what = *c;
    return true;
}

/* ---- by itself: taking in ---- */

/* As many as one change holds. Each needs a place in it, and perhaps another to remove its node's former log. */
bool members_take_in(const struct members_view *v, struct members_decision *d)
{
    struct raft_conf_change c = {.mode = RAFT_CHANGE_SIMPLE};
    const struct members_log *first = NULL;
    uint32_t added = 0;
    for (uint32_t i = 0; i < v->count && c.count + 2 <= RAFT_CHANGES_MAX && v->conf->count + added < v->members_max;
         i++) {
        const struct members_log *log = &v->logs[i];
        if (!log->heard || log->wish == TABLES_WISH_REMOVED || members_flags_of(v, log))
            continue;
        members_add(&c, RAFT_ADD_LEARNER, log->id);
        members_add_removals(v, &c, log->id, false); /* a voter's former log counts until it is replaced */
        first = first ? first : log;
        added++;
    }
    if (!first || !members_safe(v, &c))
        return false;
    struct text t = text_begin(d->why, sizeof(d->why));
    members_put_node(&t, "", first, " is joining");
    if (added > 1)
        text_format(&t, ", with %u more", added - 1);
    return members_decided(d, &c);
}

/* ---- by itself: a node's new log in the place of its lost one ---- */

/* The log that its node has now, in memory too: its vote may move to a disk later, and must not be lost before. NULL:
 * it is not there. */
static const struct members_log *successor_log(const struct members_view *v, const struct members_log *old)
{
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *log = &v->logs[i];
        if (log->id.node == old->id.node && log != old && log->heard && !log->lost &&
            members_flags_of(v, log) == RAFT_LEARNER &&
            (log->wish == TABLES_WISH_NONE || log->wish == TABLES_WISH_VOTER))
            return log;
    }
    return NULL;
}

/* When it may vote: proved for long enough, and the last change long enough ago. */
uint64_t members_due(const struct members_view *v, const struct members_log *log)
{
    return larger(log->good_since_ns + v->hold_ns, v->changed_ns + v->rest_ns);
}

/* Decides on it, if its time has come and it is safe; else says what it waits for. */
bool members_when_due(const struct members_view *v, struct members_decision *d, struct text *t,
                      const struct raft_conf_change *c, uint64_t at, bool is_safe)
{
    d->timed = true;
    if (v->now_ns >= at && is_safe)
        return members_decided(d, c);
    if (v->now_ns < at)
        put_seconds(t, at - v->now_ns);
    else
        text_put(t, " once that leaves a quorum");
    return false;
}

bool members_replace(const struct members_view *v, struct members_decision *d)
{
    for (uint32_t i = 0; i < v->count; i++) {
        const struct members_log *old = &v->logs[i];
        const struct members_log *now = members_is_voter(v, old) && !old->heard ? successor_log(v, old) : NULL;
        struct text t = text_begin(d->why, sizeof(d->why));
        struct raft_conf_change c = {.mode = RAFT_CHANGE_JOINT};
        if (!now)
            continue;
        if (now->good_since_ns == MEMBERS_NEVER) {
            members_put_node(&t, "waiting for ", now, " to catch up and get its vote back");
            return false;
        }
        uint64_t at = larger(members_due(v, now), old->silent_since_ns + v->hold_ns);
        members_add(&c, RAFT_ADD_VOTER, now->id);
        members_add_removals(v, &c, now->id, true);
        members_put_node(&t, "", now, " gets its vote back");
        return members_when_due(v, d, &t, &c, at, members_safe(v, &c));
    }
    d->why[0] = 0;
    return false;
}

/* ---- what the leader decides without advice ---- */

bool members_changing(const struct members_view *v)
{
    return v->busy || raft_conf_is_joint(v->conf);
}

void members_maintain(const struct members_view *v, struct members_decision *d)
{
    memset(d, 0, sizeof(*d));
    if (!members_changing(v) && !members_take_in(v, d) && !members_unsettled(v))
        members_replace(v, d);
}

bool members_permit(const struct members_view *v, const struct raft_conf_change *c)
{
    if (members_changing(v) || members_unsettled(v) || c->mode == RAFT_CHANGE_JOINT_STAY || !try_change(v, c))
        return false;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct members_log *log = members_find(v, c->changes[i].id);
        if (!log || (c->changes[i].op == RAFT_ADD_VOTER && !(log->heard && log->caught_up)))
            return false;
    }
    const bool shrinks = members_voters(v, v->next, RAFT_VOTER, NULL) < members_voters(v, v->conf, RAFT_VOTER, NULL);
    return shrinks ? members_safe_to_take(v, c) : members_safe(v, c);
}

/* ---- may an operator wish that ---- */

err_t members_refuse(struct text *t, err_t err, const char *why)
{
    text_put(t, why);
    return err;
}

err_t members_check_transfer(const struct members_view *v, uint32_t number, char why[MEMBERS_WHY_BYTES])
{
    struct text t = text_begin(why, MEMBERS_WHY_BYTES);
    const struct members_log *log = members_of_node(v, number);
    if (!log || log->wish == TABLES_WISH_REMOVED)
        return members_refuse(&t, E_NOT_FOUND, "no such node; `nodes` lists the members");
    if (!members_is_voter(v, log))
        return members_refuse(&t, E_CONFLICT, "it is not a voter");
    if (log->wish == TABLES_WISH_DRAINED)
        return members_refuse(&t, E_CONFLICT, "it is drained");
    if (!log->heard)
        return members_refuse(&t, E_CONFLICT, "it is down or unreachable");
    if (!log->caught_up)
        return members_refuse(&t, E_CONFLICT, "it has not caught up");
    return E_OK;
}
