/* The rules are in <agent/world.h>. */
#include "barrier.h"

#include <agent/host.h>
#include <base/format.h>
#include <string.h>

void agent_world_init(struct agent_world *w, struct agent *agent, const char *name)
{
    const struct agent_plan *plan = agent_plan(agent);
    *w = (struct agent_world){.agent = agent, .name = name, .limit = {.phase = AGENT_NO_LIMIT}};
    agent_layout_ranks_on(&plan->layout, plan->first, &w->numbers);
    ASSERT(w->numbers.count);
    w->ranks = agent_host_resize(NULL, w->numbers.count * sizeof *w->ranks);
    memset(w->ranks, 0, w->numbers.count * sizeof *w->ranks);
}

void agent_world_free(struct agent_world *w)
{
    agent_host_free(w->numbers.at);
    agent_host_free(w->ranks);
    agent_keys_clear(&w->keys);
    agent_keys_clear(&w->new_keys);
}

uint32_t agent_world_index_of(const struct agent_world *w, uint32_t rank)
{
    uint32_t low = 0, high = (uint32_t)w->numbers.count;
    while (high - low > 1) {
        const uint32_t middle = low + (high - low) / 2;
        if (w->numbers.at[middle] <= rank)
            low = middle;
        else
            high = middle;
    }
    return w->numbers.at[low] == rank ? low : AGENT_NO_RANK;
}

static struct agent_rank *rank_at(const struct agent_world *w, uint32_t index)
{
    ASSERT(index < w->numbers.count);
    return &w->ranks[index];
}

void agent_world_begin(struct agent_world *w, uint32_t index, enum agent_purpose interface)
{
    struct agent_rank *rank = rank_at(w, index);
    if (rank->is_in_program)
        return;
    rank->is_in_program = true;
    if (++rank->phase > w->newest_phase) {
        w->newest_phase = rank->phase;
        w->newest_purpose = interface;
    }
    if (rank->phase == w->newest_phase && interface != w->newest_purpose)
        w->is_mixed = true;
}

void agent_world_finalize(struct agent_world *w, uint32_t index)
{
    struct agent_rank *rank = rank_at(w, index);
    rank->is_in_program = false;
    rank->finished_phase = rank->phase;
}

bool world_enter_barrier(struct agent_world *w, uint32_t index)
{
    struct agent_rank *rank = rank_at(w, index);
    if (rank->is_in_barrier)
        return false;
    rank->is_in_barrier = true;
    rank->phase++;
    if (++w->in_barrier < w->numbers.count)
        return true;
    w->is_exchanging = agent_enter_round(w->agent, AGENT_FOR_PMI, w->new_keys.text.at, w->new_keys.text.count);
    if (!w->is_exchanging)
        w->is_mixed = true;
    agent_keys_clear(&w->new_keys);
    return true;
}

static void open_barrier(struct agent_world *w)
{
    ASSERT(w->in_barrier == w->numbers.count);
    for (struct agent_rank *rank = w->ranks; rank < w->ranks + w->numbers.count; rank++) {
        rank->is_in_barrier = false;
        if (!rank->is_in_program)
            rank->finished_phase = rank->phase;
    }
    w->in_barrier = 0;
    w->is_exchanging = false;
}

void agent_world_end(struct agent_world *w, uint32_t index)
{
    struct agent_rank *rank = rank_at(w, index);
    ASSERT(!rank->has_ended);
    rank->has_ended = true;
    agent_report_limit(w->agent, (struct agent_limit){rank->finished_phase, w->numbers.at[index], rank->is_in_program});
}

bool agent_world_notice(struct agent_world *w, const struct agent_event *event)
{
    if (event->kind == AGENT_LIMIT && event->limit.phase < w->limit.phase)
        w->limit = event->limit;
    if (event->kind == AGENT_PART && w->is_exchanging)
        agent_keys_append(&w->keys, event->data, event->bytes);
    if (event->kind == AGENT_ROUND && event->number == AGENT_PURPOSES_MIX)
        w->is_mixed = true;
    if (event->kind != AGENT_ROUND || event->number != AGENT_FOR_PMI || !w->is_exchanging)
        return false;
    open_barrier(w);
    return true;
}

static const char *manner_of(const struct agent_limit *limit)
{
    if (limit->is_unfinished)
        return "without MPI_Finalize";
    return limit->phase ? "after MPI_Finalize" : "without MPI_Init";
}

bool agent_world_is_stranded(const struct agent_world *w, uint32_t index, char *why, size_t capacity)
{
    const struct agent_rank *rank = rank_at(w, index);
    if (rank->has_ended || !(rank->is_in_program || rank->is_in_barrier))
        return false;
    if (w->is_mixed) {
        base_format(why, capacity, "rank %u cannot finish, since some ranks use PMI-1 and others PMIx",
                    w->numbers.at[index]);
        return true;
    }
    if (rank->phase <= w->limit.phase)
        return false;
    base_format(why, capacity, "another rank has ended, so rank %u cannot finish: rank %u ended %s",
                w->numbers.at[index], w->limit.rank, manner_of(&w->limit));
    return true;
}
