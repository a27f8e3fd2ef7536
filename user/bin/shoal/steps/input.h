/* Gives each rank of a step its own copy of the root's standard input.
 *
 *   - Nothing is read before a rank asks for it, so a `while read` loop around srun keeps its lines.
 *   - Rank 0 has a regular file itself. The others read it through their agent, each at its own offset.
 *   - A stream passes through a ring on each node, so the fastest rank is at most INPUT_RING_BYTES ahead of the
 * slowest.
 *   - In most MPI programs only one rank reads. So ranks that have read nothing when the ring has been full for
 *     INPUT_PATIENCE_MS are left behind, and get an error if they read later. */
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

/* For STEP_INPUT_FILE and STEP_INPUT_STREAM. `note` gets each change of their demand for a stream. */
void input_readers_start(const struct step_details *details, const agent_ranks *ranks,
                         void (*note)(struct agent_demand demand));
/* The copy for the rank at this index, which the caller closes. HANDLE_NONE: it gets this process's own input. */
handle_t input_readers_open(uint32_t index);
/* All ranks have started. None is left behind before they have had time to read. */
void input_readers_begin(void);
