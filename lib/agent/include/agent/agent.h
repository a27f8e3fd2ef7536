/* The protocol between the command that runs a step, which is the root, and the step's agents, one on each node.
 *
 *  1. The members form a tree. Each has up to `branches` children, and each child heads a range of positions. A
 *     link is an ordered byte stream in each direction, which the host provides and keeps private.
 *  2. A member's host starts its children. A child first gets the plan, with only the nodes of its own range.
 *  3. Signals and input travel down. Output and failures travel up, in the order in which they happened on their node.
 *     Ranks that succeed are only counted, so the root gets nothing for each of them.
 *  4. In a round, every agent enters with some data, and then every agent gets the data of all, in the order of their
 *     positions. Rounds follow each other, and all agents must give a round the same purpose.
 *  5. An agent that ends before its subtree is done has caused a fault. So has one that cannot start a child or a
 *     rank. After the first fault the root sends SIGKILL. No timeout is involved: the host knows when a child has
 * ended.
 *  6. An agent is done when its own ranks have ended and each child is done or lost. It then says so, and may exit.
 *  7. While a member is congested, its host gives it neither output nor its children's bytes. That slows the ranks.
 *
 * Agents of different releases meet during an upgrade, so the frames are a released format (frames.c).
 * No function blocks or calls back. The host serializes all calls for one member. */
#pragma once

#include <abi/types.h>
#include <agent/layout.h>

#define AGENT_BRANCHES     32u
#define AGENT_PARENT       AGENT_BRANCHES /* as a link; those of the children count from 0 */
#define AGENT_ALL          UINT32_MAX     /* as a position */
#define AGENT_NO_READER    UINT64_MAX
#define AGENT_NO_LIMIT     UINT32_MAX
#define AGENT_PURPOSES_MIX 0u /* the purpose of a round that the agents have entered with different ones */

/* Where an agent runs. */
struct agent_site {
    uint32_t node, allocation;
    uint64_t task; /* the process that holds the node for the job; 0: none */
};

/* How a rank or an agent has ended. */
struct agent_end {
    uint32_t rank, node;
    err_t err; /* not E_OK: the cause is unknown */
    uint32_t cause, code;
    uint64_t detail, cpu_ns, peak_bytes;
};

/* What the ranks of a subtree need of the standard input. */
struct agent_demand {
    uint64_t at; /* a rank waits at this offset for up to `bytes` */
    uint32_t bytes;
    uint64_t slowest; /* the lowest offset that a rank may still read, or AGENT_NO_READER */
};

/* A rank has ended, so no other can finish a later phase than this one (world.h). */
struct agent_limit {
    uint32_t phase, rank;
    bool is_unfinished; /* it was between MPI_Init and MPI_Finalize */
};

enum agent_kind {
    /* For agents. */
    AGENT_PLAN = 1,
    AGENT_SIGNAL = 2,     /* `number`, for the ranks of `position` */
    AGENT_INPUT = 3,      /* `data` */
    AGENT_INPUT_END = 4,  /* `number` is an err_t */
    AGENT_INPUT_LATE = 5, /* ranks that have read nothing are left behind */
    AGENT_PART = 6,       /* `data` is the next part of a round's result */
    AGENT_ROUND = 7,      /* the round with the purpose `number` is complete */
    AGENT_LIMIT = 8,      /* `limit` */
    /* For the root. */
    AGENT_OUTPUT = 9,       /* `data`, which `end.rank` has written to the descriptor `number` */
    AGENT_SUCCEEDED = 10,   /* `number` ranks; `end` has the sum of their CPU time and the highest peak */
    AGENT_FAILED = 11,      /* one rank, with `end` */
    AGENT_STOPPED = 12,     /* a rank was stopped by the signal `number`; `position` counts the SIGCONTs before */
    AGENT_NOT_STARTED = 13, /* an agent or a rank on `end.node`, because of `end.err` */
    AGENT_LOST = 14,        /* the agent on `end.node`, with `end` */
    AGENT_DONE = 15,
    AGENT_NOTICE = 16, /* the agent on `end.node` has found something that the root should ask that node about */
    /* Between members only. */
    AGENT_DEMAND = 17
};

struct agent_event {
    enum agent_kind kind;
    uint32_t number, position;
    struct agent_end end;
    struct agent_limit limit;
    struct agent_demand demand;
    const void *data;
    size_t bytes;
};

struct agent_plan {
    struct agent_layout layout;
    uint32_t branches;        /* 1 to AGENT_BRANCHES */
    uint32_t first, count;    /* the positions of the subtree. An agent's own is the first */
    struct agent_site *sites; /* of those */
    void *details;            /* what else the hosts need; the protocol only copies it */
    size_t details_bytes;
};

struct agent;

/* The root copies the plan, whose `first` is 0. */
struct agent *agent_new_root(const struct agent_plan *plan);
struct agent *agent_new(void);
void agent_free(struct agent *a);

/* An agent has these two from its event AGENT_PLAN on. */
const struct agent_plan *agent_plan(const struct agent *a);
uint32_t agent_children(const struct agent *a);
const struct agent_site *agent_child_site(const struct agent *a, uint32_t child);

/* ---- links ---- */

/* False: the bytes break the protocol, and the host must treat the link as lost. */
bool agent_receive(struct agent *a, uint32_t link, const void *data, size_t bytes);
bool agent_has_output(const struct agent *a, uint32_t link);
/* Moves up to `capacity` bytes for the link to `to`, and returns their number. */
size_t agent_take_output(struct agent *a, uint32_t link, void *to, size_t capacity);
bool agent_is_congested(const struct agent *a);
/* A child has exited, or cannot be reached. That is a fault unless it was done. */
void agent_child_ended(struct agent *a, uint32_t child, const struct agent_end *end);
void agent_child_not_started(struct agent *a, uint32_t child, err_t err);

/* ---- events ---- */

bool agent_has_event(const struct agent *a);
/* False: there is none. Its data is valid until the next call. The root's last event is AGENT_DONE. */
bool agent_next(struct agent *a, struct agent_event *event_out);
/* True once SIGKILL for all ranks has arrived, even if its event has not been taken. */
bool agent_is_killed(const struct agent *a);

/* ---- for the root ---- */

void agent_signal(struct agent *a, uint32_t number, uint32_t position);
struct agent_demand agent_demand(const struct agent *a);
/* These go to the agents whose subtrees have readers. */
void agent_supply_input(struct agent *a, const void *data, size_t bytes);
void agent_end_input(struct agent *a, err_t err);
void agent_leave_late_readers(struct agent *a);

/* ---- for an agent ---- */

void agent_report_output(struct agent *a, uint32_t rank, uint32_t fd, const void *data, size_t bytes);
void agent_report_end(struct agent *a, const struct agent_end *end);
void agent_report_stop(struct agent *a, uint32_t number);
void agent_report_notice(struct agent *a);
void agent_report_not_started(struct agent *a, err_t err);
void agent_report_limit(struct agent *a, struct agent_limit limit);
void agent_report_demand(struct agent *a, struct agent_demand demand);
/* `purpose` is not 0. False: the agent is in a round already, and nothing was done. */
bool agent_enter_round(struct agent *a, uint32_t purpose, const void *data, size_t bytes);
/* Its own ranks have ended, and it will report nothing more. */
void agent_finish(struct agent *a);
/* It is done, and agent_take_output() has given all that the parent needs. */
bool agent_may_exit(const struct agent *a);
