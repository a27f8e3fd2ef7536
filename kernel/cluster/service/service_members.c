/* What an operator asks of the members: the node asks the leader, and answers in words. */
#include <node/advice.h>

#include "service_private.h"

static void begin_members(struct request *r)
{
    DECODE(members, r)
    if (in.action < CLUSTER_MEMBERS_ADD || in.action > CLUSTER_MEMBERS_TRANSFER || !node_number_is_valid(in.node)) {
        cluster_answer(r, E_INVALID, NULL);
        return;
    }
    err_t err = cluster.node ? node_members(cluster.node, r->token, in.action, in.node) : E_NOT_DELIVERED;
    if (err)
        cluster_answer(r, err, NULL);
    else
        r->phase = PHASE_PROPOSED; /* it goes on without its caller */
}

void cluster_members_answered(void *context, uint64_t token, err_t err, const char *words)
{
    struct request *r = cluster_request(token);
    if (r)
        ANSWER(r, members, .result = (uint32_t)err, .words = words, .words_length = (uint32_t)strlen(words));
}

static void begin_advise(struct request *r)
{
    DECODE(advise, r)
    if (in.question_length != sizeof(struct members_question) ||
        (in.advice_length && (!cluster.node || node_advise(cluster.node, in.advice, in.advice_length))))
        cluster_answer(r, E_INVALID, NULL);
    else
        r->phase = PHASE_ADVISING;
}

void cluster_consult(void *context, const struct members_question *question)
{
    list_for_each_safe(node, &cluster.requests)
    {
        struct request *r = container_of(node, struct request, node);
        if (r->phase == PHASE_ADVISING)
            cluster_answer(
                r, service_lend(r, 0, (struct tables_text){question, (uint32_t)members_question_bytes(question)}),
                NULL);
    }
}

static void begin_rename(struct request *r)
{
    DECODE(rename, r)
    service_propose(
        r, &(struct tables_op){.kind = TABLES_NODE_RENAME, .node_rename = {in.node, text_of(in.name, in.name_length)}});
}

const struct service_op service_members_op = {.begin = begin_members};
const struct service_op service_advise_op = {.begin = begin_advise};
const struct service_op service_rename_op = {.begin = begin_rename};
