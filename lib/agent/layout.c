#include <agent/host.h>
#include <agent/layout.h>
#include <base/format.h>

static struct agent_block *last_block(const struct agent_layout *layout)
{
    ASSERT(layout->blocks.at || !layout->blocks.capacity);
    return layout->blocks.count ? &layout->blocks.at[layout->blocks.count - 1] : NULL;
}

void agent_layout_add(struct agent_layout *layout, uint32_t position, uint32_t count)
{
    struct agent_block *last = last_block(layout);
    ASSERT(count && position <= layout->positions && count <= UINT32_MAX - layout->ranks);
    layout->ranks += count;
    if (position == layout->positions)
        layout->positions++;
    if (last && last->first + last->positions - 1 == position) { /* its last position gets more than the others */
        count += last->each;
        if (--last->positions == 0)
            layout->blocks.count--;
        last = last_block(layout);
    }
    if (last && last->first + last->positions == position && last->each == count)
        last->positions++;
    else
        AGENT_APPEND(&layout->blocks, (struct agent_block){position, 1, count});
}

void agent_layout_ranks_on(const struct agent_layout *layout, uint32_t position, agent_ranks *ranks_out)
{
    uint32_t start = 0;
    for (size_t i = 0; i < layout->blocks.count; i++) {
        const struct agent_block *block = &layout->blocks.at[i];
        if (position >= block->first && position - block->first < block->positions)
            for (uint32_t local = 0; local < block->each; local++)
                AGENT_APPEND(ranks_out, start + (position - block->first) * block->each + local);
        start += block->positions * block->each;
    }
    ASSERT(start == layout->ranks);
}

/* Whether the first block, repeated and cut off after the last rank, gives the whole layout. */
static bool repeats_first_block(const struct agent_layout *layout)
{
    const struct agent_block *first = layout->blocks.at;
    for (size_t i = 1; i < layout->blocks.count; i++) {
        const struct agent_block *block = &layout->blocks.at[i];
        const bool may_be_shorter = i + 1 == layout->blocks.count;
        if (block->first != first->first || block->each != first->each || block->positions > first->positions ||
            (block->positions < first->positions && !may_be_shorter))
            return false;
    }
    return true;
}

static bool describe(const struct agent_block *blocks, size_t count, char *text, size_t capacity)
{
    size_t used = (size_t)base_format(text, capacity, "(vector");
    for (size_t i = 0; i < count && used < capacity; i++)
        used += (size_t)base_format(text + used, capacity - used, ",(%u,%u,%u)", blocks[i].first, blocks[i].positions,
                                    blocks[i].each);
    return used < capacity && (size_t)base_format(text + used, capacity - used, ")") < capacity - used;
}

/* A reader repeats a mapping that is shorter than the ranks. */
bool agent_layout_describe(const struct agent_layout *layout, char *text, size_t capacity)
{
    if (describe(layout->blocks.at, layout->blocks.count, text, capacity))
        return true;
    return repeats_first_block(layout) && describe(layout->blocks.at, 1, text, capacity);
}

void agent_layout_free(struct agent_layout *layout)
{
    agent_host_free(layout->blocks.at);
    *layout = (struct agent_layout){0};
}
