/* What a task with checkpoints has done that no undo takes back. Its node holds it until that is committed here, and
 * asks before it goes back to a checkpoint. Journals have the number of the checkpoint that they follow, or a higher
 * one, so the newest journal for each kind answers for every checkpoint. The members of a job have one such record. */
#include "../private.h"

err_t sched_reach(struct sched *s, uint32_t node, uint64_t fence, uint64_t job, uint32_t allocation, uint64_t journal,
                  uint32_t kinds, uint32_t *since_out)
{
    struct sched_task *task = allocation_find(s, node, fence, job, allocation);
    if (task && task->trace & TRACE_WATCHED) {
        repeat_note(s, task, kinds);
        *since_out = task->trace;
        return E_OK;
    }
    if (!task || !task->move)
        return E_CONFLICT;
    struct sched_move *move = task->job->members ? &task->job->members->move : task->move;
    *since_out = 0;
    for (uint32_t kind = 0; kind < REACH_KINDS; kind++) {
        uint64_t *reached = &move->reached[kind];
        if (kinds & 1u << kind && *reached < journal)
            *reached = journal;
        if (*reached && *reached >= journal)
            *since_out |= 1u << kind;
    }
    if (kinds)
        store_task(s, task);
    return E_OK;
}

/* What it has done still counts for the checkpoints before this one. */
void reach_go_back(struct sched_move *move, uint64_t checkpoint)
{
    for (uint32_t kind = 0; kind < REACH_KINDS; kind++)
        if (move->reached[kind] >= checkpoint)
            move->reached[kind] = checkpoint ? checkpoint - 1 : 0;
}
