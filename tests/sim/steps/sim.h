/* One step in virtual time, with the shipped lib/agent, and one job around it with the shipped lib/sched.
 *
 * The simulator takes the place of the hosts: srun, step-agent and the ranks. Its model:
 *   - A node does one thing at a time, as if it had one CPU. `struct prices` says how long each takes.
 *   - A link carries one message of up to 64 KiB at a time in each direction, as a remote call does.
 *   - An agent that is lost takes its ranks with it. Its neighbours learn that later, and its children then end too.
 *   - A rank calls MPI_Init, puts a key, enters a barrier, gets other ranks' keys, prints lines, and finalizes. */
#pragma once

#include <agent/world.h>
#include <test/random.h>

#define ROOT     0u /* as a member; the agent at a position is the member one higher */
#define NO_FAULT UINT32_MAX

struct prices {
    uint64_t agent_ns;   /* to start an agent, on its node */
    uint64_t rank_ns;    /* to start a rank, serve its requests and end it */
    uint64_t key_ns;     /* to index one key */
    uint64_t latency_ns; /* of a message */
    uint64_t byte_ns;    /* to encrypt and send a byte */
    uint64_t loss_ns;    /* until a lost node's neighbours know */
    uint64_t line_ns;    /* to print a line */
};

enum rank_fault { RANK_FAILS, RANK_ABORTS, RANK_SKIPS_FINALIZE, RANK_SKIPS_INIT, RANK_FAULTS };

struct scenario {
    struct agent_layout layout;
    const uint32_t *nodes; /* by position */
    struct prices prices;
    uint32_t branches;
    uint32_t key_bytes;               /* of a rank's value; 0: the ranks use no PMI */
    uint32_t lines;                   /* that each rank prints */
    uint32_t keeps_keys;              /* one agent in so many keeps the keys, and its ranks check them */
    uint32_t message_bytes;           /* at most */
    uint32_t slow_position, slowness; /* everything there takes so many times as long */
    uint32_t lost_position, unstartable_position;
    uint64_t lost_at_ns, cancel_at_ns; /* 0: never */
    uint32_t faulty_rank;
    enum rank_fault fault;
};

struct outcome {
    uint64_t exchanged_ns; /* when the last rank has passed its first barrier and read its keys */
    uint64_t done_ns;
    uint64_t root_sent_bytes, root_peak_bytes, root_events;
    uint32_t exchanged, succeeded, failed; /* ranks */
    uint64_t cpu_ns;
    struct agent_event first_failure; /* its kind is 0 if there was none */
};

enum action {
    AGENT_STARTS,
    MESSAGE_ARRIVES,
    LINK_IS_FREE,
    RANK_ACTS,
    ROOT_IS_FREE,
    CHILD_HAS_ENDED,
    NODE_DIES,
    CANCEL
};

struct happening {
    uint64_t at_ns, serial;
    enum action action;
    uint32_t member, number; /* a link or a rank's index */
    void *data;
    size_t bytes;
};

/* ---- clock.c ---- */

extern uint64_t now_ns;
void schedule(struct happening happening);
/* False: nothing is left to happen. */
bool take_next(struct happening *out);
_Noreturn void violated(const char *format, ...) __attribute__((format(printf, 1, 2)));
#define REQUIRE(condition, ...)                                                                                        \
    do {                                                                                                               \
        if (!(condition))                                                                                              \
            violated(__VA_ARGS__);                                                                                     \
    } while (0)

/* ---- memory.c: lib/agent's allocator, which counts ---- */

extern bool is_root_allocating;
extern uint64_t allocated_bytes, root_peak_bytes;

/* ---- step.c ---- */

extern uint64_t seed;
/* It checks what must hold in every step. */
struct outcome run_step(const struct scenario *scenario);

/* ---- job.c ---- */

struct job_outcome {
    struct outcome step;
    uint32_t commits;   /* of the scheduler, from the submission to the history */
    bool has_succeeded; /* in the scheduler's accounts */
};
/* Submits an allocation of all nodes, runs the step on those that it gets, and ends the job as the step has ended. */
struct job_outcome run_job(struct scenario *scenario);
