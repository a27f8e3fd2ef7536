/* Gives each rank of a step its own copy of the root's standard input.
 *
 *   - Nothing is read before a rank asks for it, so a `while read` loop around srun keeps its lines.
 *   - Rank 0 has a regular file itself. The others read it through their agent, each at its own offset. The agent
 *     keeps none of it, so they see its changes.
 *   - A stream passes through a ring on each node, so the fastest rank is at most INPUT_RING_BYTES ahead of the
 * slowest.
 *   - In most MPI programs only one rank reads. So ranks that have read nothing when the ring has been full for
 *     INPUT_PATIENCE_MS are left behind, and get an error if they read later.
 *   - In a movable task, a copy is a pipe. It is kept full from its rank's first read or poll on. A pipe cannot give an
 *     error, so its rank is ended instead. */
#pragma once

#include "steps.h"

#define INPUT_RING_BYTES  (1u << 20)
#define INPUT_BLOCK_BYTES 65536u
#define INPUT_PATIENCE_MS 10000u

/* Where a stream goes. */
struct input_outlet {
    void (*supply)(const void *data, size_t bytes);
    void (*end)(err_t err);
    void (*leave_late_readers)(void);
};

/* ---- input_source.c: reads the stream at the root ---- */

void input_source_start(const struct input_outlet *outlet);
/* It does not block, and takes no lock but its own. */
void input_source_note(struct agent_demand demand);

/* ---- input_readers.c: serves the ranks of one node ---- */

extern const struct input_outlet input_readers;

/* For STEP_INPUT_FILE and STEP_INPUT_STREAM. `note` gets each change of their demand for a stream. `stop` ends the rank
 * at an index, and only a movable task needs it. */
void input_readers_start(const struct step_details *details, const agent_ranks *ranks,
                         void (*note)(struct agent_demand demand), void (*stop)(uint32_t index));
/* The copy for the rank at this index, which the caller closes. HANDLE_NONE: it gets this process's own input. */
handle_t input_readers_open(uint32_t index);
/* All ranks have started. None is left behind before they have had time to read. */
void input_readers_begin(void);
