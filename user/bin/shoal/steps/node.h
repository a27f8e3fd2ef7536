/* The parts of step-agent, which runs the ranks of one step on one node. A rank is known by its index on the node.
 * Unless a function says otherwise, its caller holds the member's lock. */
#pragma once

#include <agent/world.h>
#include <mpi/start.h>

#include "member.h"

/* The ranks' numbers and their progress in MPI. It exists also for ranks that get no PMI. */
extern struct agent_world world;

/* agent.c. For the main thread, without the lock: handles the events that have come, and waits for none. */
void node_handle_events(void);

/* Who has the ranks' processes. */
struct rank_source {
    void (*start)(char **words); /* this and the next: without the lock */
    void (*signal)(int number);
    void (*stop)(uint32_t index, uint32_t status, const char *why);
    /* The rank's end is final. True: other ranks that wait for it are the agents' to end. */
    bool (*conclude)(uint32_t index, bool has_succeeded);
};
extern const struct rank_source own_ranks, job_ranks;

/* ---- ranks.c ---- */

void ranks_init(const struct rank_source *source);
/* For the source. The agent stays until each rank that it expects has ended, or has failed to start. */
void ranks_expect(uint32_t index);
bool ranks_is_expected(uint32_t index);
void ranks_note_start(uint32_t index);
void ranks_note_no_start(uint32_t index);
void ranks_note_end(uint32_t index, const struct agent_end *end);
/* Without the lock. */
void ranks_signal(int number);
/* All that were started have ended, and the root has been told. */
bool ranks_have_ended(void);
/* Ends a rank with this status, and tells why on its standard error. */
void ranks_stop(uint32_t index, uint32_t status, const char *format, ...) PRINTS(3);
/* Ends those that can never finish, after a change of the world or of the rank at this index. */
void ranks_stop_stranded(void);
void ranks_stop_if_stranded(uint32_t index);
/* False: it has ended, or is being ended. */
bool ranks_is_running(uint32_t index);
/* While the PMIx server has a rank's connection, it can still report the rank's MPI_Finalize. */
void ranks_set_relayed(uint32_t index, bool is_relayed);

/* ---- pmi.c: the ranks' PMI-1 sockets ---- */

/* Without the lock. It also listens for PMIx. */
const struct mpi_world *pmi_start(char **words);
/* Without the lock. Returns the rank's end, which the caller closes. */
int pmi_open(uint32_t index);
/* Serves what a rank that has ended had still sent, and closes its socket. */
void pmi_close(uint32_t index);
void pmi_release_barrier(void);

/* ---- pmix.c ---- */

/* These two without the lock. The first keeps this process's present variables for the server. */
void pmix_prepare(const struct mpi_world *mpi, char **words);
bool pmix_accept(int listener); /* false: the listener has failed */
/* No server starts before this, since its fork would copy the handles of a rank that is being started. */
void pmix_allow_server(void);
/* Takes note of AGENT_PART and AGENT_ROUND. */
void pmix_notice(const struct agent_event *event);
/* All ranks have ended. Waits until a server that they have finished with has cleaned up. */
void pmix_finish(void);
