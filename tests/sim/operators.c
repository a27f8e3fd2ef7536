/* What operators ask of the nodes: roles and key rotations. */
#include "model.h"

void operator_request_role(struct machine *n)
{
    uint32_t action =
        rng_chance(400000) ? CLUSTER_MEMBERS_ADD : (uint32_t)rng_between(CLUSTER_MEMBERS_ADD, CLUSTER_MEMBERS_TRANSFER);
    if (!machine_enter(n) || atlas_is_harm_unread())
        return;
    if (node_members(n->node, OPERATOR_TOKEN, action, node_number_at((uint32_t)rng_between(1, w.p.nodes))) == E_OK)
        w.s.wishes++;
    machine_round(n);
}

bool operator_is_waiting(const struct machine *n)
{
    return n->up &&
           (node_members_deadline(n->node) != UINT64_MAX || (n->node->lead.leading && n->node->members.ask.active));
}

void operator_clear_roles(struct machine *leader)
{
    for (uint32_t i = 1; i <= w.p.nodes && !operator_is_waiting(leader); i++)
        if (model.nodes[i].wish != TABLES_WISH_NONE)
            node_members(leader->node, OPERATOR_TOKEN, CLUSTER_MEMBERS_ADD, node_number_at(i));
}

void operator_rotate_key(struct machine *n)
{
    uint64_t key[NODE_KEY_BYTES / sizeof(uint64_t)] = {rng()};
    struct tables_op op = {.kind = TABLES_CLUSTER_KEY, .cluster_key = {.action = TABLES_KEY_BEGIN}};
    if (!machine_enter(n) || tables_cluster_key(n->tables)->next_id != 0 ||
        node_keys_offer(n->node, (const uint8_t *)key, &op.cluster_key.id) != E_OK)
        return;
    op.cluster_key.from_id = node_keys_now(n->node);
    if (node_propose(n->node, OPERATOR_TOKEN, &op) != E_OK)
        operator_answered(n);
    machine_round(n);
}

void operator_answered(struct machine *n)
{
    node_keys_offer_decided(n->node);
}

void operator_hasty_entry(struct machine *leader)
{
    uint32_t number = (uint32_t)rng_between(1, w.p.nodes);
    const struct model_node *row = &model.nodes[number];
    const struct tables_op hasty[] = {
        {.kind = TABLES_EXPIRE,
         .expire = {node_number_at(number), {row->boot, number}, row->renewal, leader->raft->term}},
        {.kind = TABLES_LEVEL, .level = {TABLES_LEVEL_NOW + 1}},
        {.kind = TABLES_LEASE, .lease = {1}}};
    node_propose_once(leader->node, &hasty[rng_below(3)]);
}

void operator_place_old_job(struct machine *leader)
{
    EACH (job, model.jobs) {
        for (uint32_t i = 0; i < job->count; i++) {
            if (job->tasks[i].state != TABLES_JOB_WAITING)
                continue;
            const uint32_t number = (uint32_t)rng_between(1, w.p.nodes);
            const struct tables_op place = {.kind = TABLES_JOB_PLACE,
                                            .job_place = {.job = job->id,
                                                          .instance = i,
                                                          .node = node_number_at(number),
                                                          .boot_id = {model.nodes[number].boot, number}}};
            node_propose_once(leader->node, &place);
        }
    }
}
