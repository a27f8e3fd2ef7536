/* The MPI ranks of one node, as their agent sees them, and the PMI-1 server for them.
 *
 *  1. A rank may run several MPI programs, one after another. Its phase counts its calls of MPI_Init and the barriers
 *     that it has entered, so the ranks of a correct job pass through the same phases.
 *  2. A rank that ends reports the last phase that it has finished. The root tells all agents the lowest such limit.
 *  3. A rank that is in a later phase than the limit waits for one that has ended. It is stranded, and the host ends
 * it.
 *  4. A key that a rank puts is visible on its node at once, and on all nodes after the next barrier. The barrier is a
 *     round that carries the new keys, so every agent answers from a copy of its own.
 *
 * A rank is known by its index on the node. The host serializes all calls with those for the agent. */
#pragma once

#include <agent/agent.h>
#include <agent/keys.h>

#define AGENT_NO_RANK         UINT32_MAX
#define AGENT_PMI_KEY_BYTES   64u
#define AGENT_PMI_VALUE_BYTES 1024u
#define AGENT_PMI_LINE_BYTES  (2 * AGENT_PMI_VALUE_BYTES)
#define AGENT_PMI_BARRIER_OUT "cmd=barrier_out\n" /* what every rank is told when a barrier opens */

/* The purposes of rounds. */
enum agent_purpose {
    AGENT_FOR_PMI = 1,
    AGENT_FOR_PMIX = 2, /* the data belongs to the PMIx library */
    AGENT_FOR_FILES = 3 /* all output files have been emptied */
};

struct agent_rank {
    uint32_t phase, finished_phase;
    bool is_in_program; /* between MPI_Init and MPI_Finalize */
    bool is_in_barrier, has_ended;
};

struct agent_world {
    struct agent *agent;
    const char *name;
    agent_ranks numbers;
    struct agent_rank *ranks;
    uint32_t in_barrier;
    bool is_exchanging;                    /* the parts of the current round are keys */
    bool is_mixed;                         /* the ranks use different interfaces, so none can finish */
    uint32_t newest_phase, newest_purpose; /* of the latest MPI_Init */
    struct agent_limit limit;
    struct agent_keys keys, new_keys;
};

/* The agent has its plan. The name must outlast the world. */
void agent_world_init(struct agent_world *w, struct agent *agent, const char *name);
void agent_world_free(struct agent_world *w);

/* AGENT_NO_RANK: it is not on this node. */
uint32_t agent_world_index_of(const struct agent_world *w, uint32_t rank);

/* MPI_Init, through the interface of AGENT_FOR_PMI or AGENT_FOR_PMIX, and MPI_Finalize. */
void agent_world_begin(struct agent_world *w, uint32_t index, enum agent_purpose interface);
void agent_world_finalize(struct agent_world *w, uint32_t index);
/* Call it after agent_report_end(), so that the root learns the cause before the consequences. */
void agent_world_end(struct agent_world *w, uint32_t index);
/* Takes note of AGENT_PART, AGENT_ROUND and AGENT_LIMIT. True: a barrier has opened. */
bool agent_world_notice(struct agent_world *w, const struct agent_event *event);
/* If the rank can never finish, writes why. */
bool agent_world_is_stranded(const struct agent_world *w, uint32_t index, char *why, size_t capacity);

struct agent_pmi_answer {
    char text[AGENT_PMI_LINE_BYTES]; /* a line for the rank, or empty while it has to wait */
    uint32_t failure;                /* not 0: the rank must end with this status, and the text is the reason */
};

/* Serves one request, which is a line of KEY=VALUE words. */
void agent_pmi_serve(struct agent_world *w, uint32_t index, const char *line, struct agent_pmi_answer *answer_out);
