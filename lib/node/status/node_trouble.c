/* What is wrong with a node's log: told to the others, and said in words. */
#include "../node_state.h"

uint64_t node_repairing(const struct node *n)
{
    return n->raft ? raft_brief(n->raft).repairing : 0;
}

enum trouble node_trouble(const struct node *n)
{
    if (n->problem)
        return n->trouble;
    if (n->log.log_state == LOG_DAMAGED)
        return TROUBLE_DAMAGED;
    if (n->log.log_state == LOG_ABSENT)
        return TROUBLE_ABSENT;
    if (node_repairing(n))
        return TROUBLE_REPAIR;
    return n->space.full_said || n->space.snapshot_too_big ? TROUBLE_FULL : TROUBLE_NONE;
}

const char *node_trouble_note(enum trouble trouble)
{
    static const char *const words[TROUBLE_COUNT] = {"",
                                                     "repairing its log; cannot vote until done",
                                                     "its log disk is full",
                                                     "refused: its log disk is an older image",
                                                     "refused: its log disk is another machine's",
                                                     "its log disk is damaged; cannot vote",
                                                     "its log disk is missing; cannot vote",
                                                     "out of service: its log disk failed",
                                                     "out of service: its tables differ from the leader's"};
    return words[trouble];
}
