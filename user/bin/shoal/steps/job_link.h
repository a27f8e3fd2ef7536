/* The ranks of `run --job --mpi` are the scheduler's tasks. The first process of each is step-rank, which asks its
 * node's agent for PMI, starts the program, and ends as that does.
 *
 *  1. Rank 0 starts the root. That waits until all tasks run, and starts each node's agent within the task of the
 *     node's lowest rank. So no program starts before every rank has a place.
 *  2. A rank connects to a Unix socket whose abstract name has the job's secret, so no other account can take the name
 *     first. Both ends check the other's user.
 *  3. A rank whose program fails ends at once. The scheduler stops the others, so only that rank counts as failed.
 *  4. A rank whose program succeeds tells its agent, which accepts that or gives it a status and a reason. An accepted
 *     rank stays until its agent has ended, since the agent may run within its task.
 *  5. Only the root decides what the loss of an agent means. A rank without an agent waits to be stopped, because its
 *     program's failure would be a mere consequence.
 *  6. A job without the permission `nodes` gets the process service of each of its nodes from that node's job server.
 *  7. A job has no secret if it was submitted below format level 9, or at that level without that permission. Its ranks
 *     cannot meet those on a node of release 0.8. So the root checks every rank's node, and the others that of rank 0.
 *
 * Both ends are the same program on one node, so these messages are no released format. */
#pragma once

#include <abi/job.h>
#include <abi/types.h>
#include <stdbool.h>
#include <stdint.h>

#define JOB_LINK_TEXT_BYTES 512u

enum job_link_kind {
    JOB_LINK_JOIN = 1,  /* from a rank; `number` is which */
    JOB_LINK_WELCOME,   /* it carries the rank's PMI socket, and `number` is the port for PMIx */
    JOB_LINK_SUCCEEDED, /* from a rank */
    JOB_LINK_ACCEPTED,
    JOB_LINK_STOP /* `number` is the rank's status */
};

struct job_link_message {
    enum job_link_kind kind;
    uint32_t number;
    char text[JOB_LINK_TEXT_BYTES];
};

/* These three return a socket, or -1 with errno. A connection gives EACCES if its other end is another user's. */
int job_link_listen(const char *world);
int job_link_connect(const char *world);
int job_link_accept(int listener);
/* `descriptor` is -1 if none is passed. */
void job_link_send(int link, const struct job_link_message *message, int descriptor);
/* Blocks. False: the other end has gone. `descriptor_out` may be NULL. */
bool job_link_receive(int link, struct job_link_message *message_out, int *descriptor_out);

/* job_nodes.c */
uint64_t job_number_in(const char *variable); /* 0: it is not set */
/* As node_processes(), for a node of this job. */
err_t job_node_processes(uint32_t node, handle_t *service_out);
/* Exits with a message if rule 7 keeps this rank from meeting that task. */
void job_require_agent_on(const struct task_row *task);

/* job_root.c. Runs the root for the task of rank 0, and returns an exit status. */
int job_root_run(const char *world, char **words);
