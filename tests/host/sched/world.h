/* A scheduler with a key-value store and nodes of 1 CPU and 96 MiB, for tests. They begin as 1 to NODES. */
#pragma once

#include <abi/info.h>
#include <abi/roles.h>
#include <abi/share.h>
#include <sched/sched.h>
#include <test/check.h>

#define NODES 3u

struct world {
    struct node_set nodes;
    uint64_t cpu_features[CLUSTER_NODES_MAX + 1];
    uint64_t fences[CLUSTER_NODES_MAX + 1]; /* 0: down */
    bool drained[CLUSTER_NODES_MAX + 1];
    struct sched_scratch scratch[CLUSTER_NODES_MAX + 1]; /* 0: 3000 MiB on disk */
    uint32_t cpus;                                       /* of each node, with 96 MiB each; 0: one */
    uint32_t keys, commits, schedulers;
    uint32_t damaged, skipped; /* records that a test overwrote, and that the last load skipped */
    uint32_t fail_at;          /* the commit with this number reports an error */
    bool applied;              /* although it has been applied */
    uint32_t classes;          /* of the next submissions */
    char refusal[JOB_TEXT_MAX + 1];
    /* The history, after world_with_history(): */
    uint32_t queued_failures, stored_failures, queued_jobs, stored_jobs;
};
extern struct world world;
extern struct sched *const s;

/* A cluster at LEVEL_PREVIOUS_RELEASE whose scheduler keeps no history. */
void world_reset(void);
void world_with_history(void);
/* Replaces the nodes of a world that has no jobs yet. They are named n1, n2 and so on, in the order of their numbers.
 */
void world_use_nodes(const struct node_set *nodes);
/* Makes the history's queue durable. */
void archive(void);
void pass_time(uint64_t ms);
/* Sets a key after SCHED_KEY_PREFIX, or deletes it with NULL. */
void overwrite(const char *name, const char *value);
/* A new scheduler takes over from the stored records. */
void failover(void);
/* Plans with the current nodes. False: a commit failed, and a new scheduler has taken over. */
bool plan(void);
/* Submits the options of a job file, separated by ';'. The name defaults to "job". */
uint64_t submit(const char *options);
/* Valid until the next call. */
const struct sched_spec *spec_of(const char *options);
struct job_row job(uint64_t id);
/* Of a job that waits. */
struct job_wait_row wait_row(uint64_t id);
uint32_t tasks_on(uint32_t node, uint64_t id);
/* Ends the job's allocated tasks with an exit status, and returns their number. */
uint32_t exit_all(uint64_t id, uint32_t status);
/* Ends the tasks that were asked to stop. */
uint32_t obey_stops(void);
/* Reports on one allocated task, without planning. The job and the allocation of `news` are filled in. */
void tell(const struct sched_task *task, struct task_news news);
/* Ends the job's tasks on one node, and returns their number. */
uint32_t exit_on(uint32_t node, uint64_t id, uint32_t status);
