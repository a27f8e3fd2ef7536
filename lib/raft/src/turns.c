/* In a large cluster the leader serves its learners in turns, so that a write costs few messages.
 *
 * 1. The learners form groups by their places. Each group has one turn in a heartbeat interval, in which a learner gets
 *    all entries that have gathered, or else its heartbeat.
 * 2. A learner is *urgent*, and served at once, if somebody there waits for an entry, or if it is catching up.
 * 3. It stays urgent only while that entry is uncommitted. After that, each of its answers makes it urgent again, so a
 *    dead learner costs nothing between its turns.
 * 4. Learners count in no quorum, so turns change when a learner hears of an entry, and nothing else.
 * 5. Each turn measures anew how far the learners are behind, so a slow one affects only its own group's figure. */
#include "core.h"

#define GROUPS_MAX 20u

void raft_turns_reset(struct raft *r)
{
    r->urgent_count = 0;
    for (uint32_t i = 0; i < r->conf.count; i++) {
        if (r->peers[i].urgent)
            r->urgent[r->urgent_count++] = (uint16_t)i;
    }
}

static bool is_learner(const struct raft *r, uint32_t place)
{
    return r->conf.members[place].flags == RAFT_LEARNER && !raft_id_equal(r->peers[place].id, r->config.id);
}

void raft_turns_hurry(struct raft *r, struct raft_peer *p)
{
    const uint32_t place = (uint32_t)(p - r->peers);
    ASSERT(place < r->conf.count);
    if (!raft_has_turns(r) || p->urgent || !is_learner(r, place))
        return;
    ASSERT(r->urgent_count < r->conf.count); /* it has each learner at most once, and lacks this one */
    p->urgent = p->wanted_last > p->commit_told || raft_peer_lags(r, p);
    if (p->urgent)
        r->urgent[r->urgent_count++] = (uint16_t)place;
}

static void serve_urgent(struct raft *r)
{
    for (uint32_t i = r->urgent_count; i-- > 0;) {
        struct raft_peer *p = &r->peers[r->urgent[i]];
        ASSERT(r->urgent[i] < r->conf.count && p->urgent);
        raft_replicate_to(r, p);
        p->urgent = p->wanted_last > r->commit;
        if (!p->urgent)
            r->urgent[i] = r->urgent[--r->urgent_count];
    }
}

static bool follows_the_log(const struct raft *r, const struct raft_peer *p)
{
    return p->state == RAFT_REPLICATE && r->now_ns - p->heard_ns < r->config.election_ns;
}

static void serve_group(struct raft *r)
{
    const uint32_t groups = smaller(r->conf.count / r->config.prompt_members, GROUPS_MAX);
    ASSERT(groups > 0);
    const bool is_late = r->now_ns - r->turn_due_ns > r->config.heartbeat_ns;
    r->turn_due_ns = (is_late ? r->now_ns : r->turn_due_ns) + r->config.heartbeat_ns / groups;
    r->turn = (r->turn + 1) % groups;
    uint64_t lacking = 0, following = 0;
    for (uint32_t place = r->turn; place < r->conf.count; place += groups) {
        const uint64_t sent = r->counters.messages_out;
        if (!is_learner(r, place))
            continue;
        if (follows_the_log(r, &r->peers[place])) {
            ASSERT(r->peers[place].match <= r->last);
            lacking += r->last - r->peers[place].match;
            following++;
        }
        raft_send_entries(r, &r->peers[place]);
        if (r->counters.messages_out == sent)
            raft_send_heartbeat(r, &r->peers[place], r->read_context);
    }
    r->learners_match = r->last - lacking / larger(following, 1);
}

uint64_t raft_learners_backlog(const struct raft *r)
{
    const uint64_t match = larger(r->learners_match, r->base);
    if (r->role != RAFT_LEADER || !raft_has_turns(r) || match >= r->last)
        return 0;
    return (r->bytes_head - raft_log_slot(r, match + 1)->start) * r->conf.count;
}

void raft_turns_serve(struct raft *r)
{
    if (!raft_has_turns(r))
        return;
    serve_urgent(r);
    if (r->now_ns >= r->turn_due_ns)
        serve_group(r);
}
