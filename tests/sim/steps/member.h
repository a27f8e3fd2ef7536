/* What step.c and ranks.c share. */
#pragma once

#include "sim.h"

#define RANK_CPU_NS 1000u /* that every rank reports */

enum stage { UNSTARTED, IN_BARRIER, PASSED_BARRIER, PRINTING, HELD_UP, ENDED };

struct member {
    struct agent *agent;   /* NULL: it has not started, or has ended */
    uint32_t parent, link; /* which is its number there */
    uint32_t children[AGENT_BRANCHES];
    bool is_sending[AGENT_PARENT + 1];
    bool has_plan, is_lost;
    uint64_t busy_until_ns;
    struct agent_world world;
    struct rank {
        enum stage stage;
        uint32_t printed;
    } *ranks;
    uint32_t running;
    uint64_t gathered_bytes;
};

extern const struct scenario *scenario;
extern struct outcome outcome;

/* ---- step.c ---- */

uint32_t number_of(const struct member *m);
/* Returns when the member has done work of this price. */
uint64_t work(struct member *m, uint64_t ns);

/* ---- ranks.c ---- */

void ranks_start(struct member *m);
void ranks_act(struct member *m, uint32_t index);
void ranks_notice(struct member *m, const struct agent_event *event);
/* The agent is no longer congested. */
void ranks_resume(struct member *m);
void ranks_free(struct member *m);
/* The text of a rank's line. Returns its length. */
size_t ranks_line(uint32_t rank, uint32_t line, char text[AGENT_PMI_VALUE_BYTES]);
