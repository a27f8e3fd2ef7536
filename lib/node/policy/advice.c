/* The server's side of <node/advice.h>: it chooses the voters, and takes an operator's request to its answer. */
#include <node/advice.h>

#include <base/assert.h>
#include <string.h>

#include "../membership/member_rules.h"
#include "voters.h"

/* Any log of that node, in either half. */
static uint32_t flags_of_node(const struct members_view *v, uint32_t number)
{
    uint32_t flags = 0;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct raft_member *m = v->logs[i].number == number ? raft_conf_member(v->conf, v->logs[i].id) : NULL;
        flags |= m ? m->flags : 0;
    }
    return flags;
}

/* The words for a wish that has come true; NULL: not yet. */
static const char *came_true(const struct members_view *v, const struct members_log *log, enum tables_wish wish)
{
    uint32_t flags = flags_of_node(v, log->number);
    bool votes = flags & (RAFT_VOTER | RAFT_VOTER_OLD), leads = raft_id_equal(log->id, v->self);
    if (members_changing(v) || members_unsettled(v))
        return NULL;
    switch (wish) {
    case TABLES_WISH_VOTER:
        return votes ? "now a voter" : NULL;
    case TABLES_WISH_LEARNER:
        return votes ? NULL : "now a learner";
    case TABLES_WISH_DRAINED:
        if (leads || (votes && members_substitute(v, log)))
            return NULL;
        return votes ? "drained; it keeps its vote because there is no learner to replace it" : "drained";
    case TABLES_WISH_REMOVED:
        return flags ? NULL : "removed";
    default:
        return flags || !log->heard ? "in service" : NULL;
    }
}

/* What an operator should know who takes votes away. */
static const char *few_voters(const struct members_view *v)
{
    uint32_t voters = members_voters(v, v->conf, RAFT_VOTER, NULL);
    if (voters == 1)
        return "; one voter is left: if it fails, the cluster loses its quorum";
    return voters == 2 ? "; two voters are left: if one fails, the cluster loses its quorum" : "";
}

static void answer_if_true(const struct members_view *v, const struct members_log *log, struct members_advice *advice)
{
    const char *words = came_true(v, log, log->wish);
    if (!words)
        return;
    struct text t = text_begin(advice->answer, sizeof(advice->answer));
    text_put(&t, words);
    if (log->wish == TABLES_WISH_REMOVED || log->wish == TABLES_WISH_LEARNER)
        text_put(&t, few_voters(v));
    advice->step = MEMBERS_ANSWER;
}

static void advise_on_request(const struct members_question *q, const struct members_view *v,
                              struct members_advice *advice)
{
    const struct members_log *log = members_of_node(v, q->number);
    if (log && log->wish == q->wish) { /* this leader or an earlier one has recorded the wish */
        answer_if_true(v, log, advice);
    } else if (!q->proposed) {
        advice->result = members_check(v, q->number, q->wish, advice->answer);
        advice->step = advice->result ? MEMBERS_ANSWER : MEMBERS_PROPOSE;
    }
}

/* A drained leader hands over even if it keeps its vote. */
static const struct members_log *next_leader(const struct members_view *v, const struct members_decision *d)
{
    const struct members_log *self = members_find(v, v->self);
    return d->hand_over || (self && self->wish == TABLES_WISH_DRAINED) ? members_successor(v) : NULL;
}

void members_advise(const struct members_question *question, struct members_advice *advice_out)
{
    static struct raft_conf conf, next;
    static struct members_view view;
    memcpy(&view, &question->view, members_question_bytes(question) - offsetof(struct members_question, view));
    struct members_decision decision;
    conf.auto_leave = question->auto_leave;
    for (conf.count = 0; conf.count < view.count && view.logs[conf.count].flags; conf.count++)
        conf.members[conf.count] = (struct raft_member){view.logs[conf.count].id, view.logs[conf.count].flags};
    ASSERT(raft_conf_valid(&conf));
    view.conf = &conf;
    view.next = &next;
    members_decide(&view, &decision);
    const struct members_log *successor = next_leader(&view, &decision);
    *advice_out =
        (struct members_advice){.generation = question->generation,
                                .ask_again = decision.timed || decision.change || successor || question->asked};
    memcpy(advice_out->why, decision.why, sizeof(advice_out->why));
    if (successor)
        advice_out->successor = successor->id;
    if (decision.change)
        advice_out->change_bytes = (uint32_t)raft_conf_change_encode(&decision.what, advice_out->change);
    if (question->asked)
        advise_on_request(question, &view, advice_out);
}
