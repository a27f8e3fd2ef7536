/* Which node runs each rank of a step. A node is known by its position in the step, and positions are numbered in the
 * order of their first ranks. Block and cyclic distributions take space that does not grow with the nodes. */
#pragma once

#include <base/vector.h>

/* The next `positions * each` ranks: `each` of them on `first`, as many on the next position, and so on. */
struct agent_block {
    uint32_t first, positions, each;
};

/* All zero is an empty layout. */
struct agent_layout {
    VECTOR(struct agent_block) blocks;
    uint32_t ranks, positions;
};

typedef VECTOR(uint32_t) agent_ranks;

/* Puts the next `count` ranks on one position, which is at most one more than any before. */
void agent_layout_add(struct agent_layout *layout, uint32_t position, uint32_t count);
/* Appends the ranks of a position, in ascending order. */
void agent_layout_ranks_on(const struct agent_layout *layout, uint32_t position, agent_ranks *ranks_out);
/* Writes PMI's process mapping, "(vector,(FIRST,POSITIONS,EACH),...)". False: it does not fit. */
bool agent_layout_describe(const struct agent_layout *layout, char *text, size_t capacity);
void agent_layout_free(struct agent_layout *layout);
