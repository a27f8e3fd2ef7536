/* The job server. On every node it runs the tasks allocated there (runner/); on one it is the elected scheduler
 * (scheduler/). It takes no lock until the cluster gets its first job. When it loses its registration it exits, which
 * ends its tasks, and the supervisor starts it again.
 *
 * The first thread (main.c) takes the tasks' output, so it never waits for /data or for a commit while tasks run. The
 * threads of watch.c and standing.c only signal events. Events can merge, so their receiver reads the current state. */
#pragma once

#include <abi/cluster.h>
#include <abi/roles.h>
#include <base/compare.h>
#include <idl/capture.h>
#include <idl/cluster.h>
#include <idl/jobs.h>
#include <idl/scheduler.h>
#include <jobs/registration.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <sched/sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SCHEDULER_ELECTION SCHED_KEY_PREFIX "scheduler"
#define CALL_RIGHTS        (RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO)
#define CONNECT_MS         1000u
#define RETRY_MS           200u

struct job_server {
    handle_t cluster, endpoint;
    handle_t runner_events, scheduler_events, output_events; /* Notifications */
    uint32_t node;
    _Atomic bool active;
    _Atomic uint32_t scheduler_node; /* 0: none */
};
extern struct job_server job_server;

enum runner_event { RUNNER_ALLOCATIONS = 1, RUNNER_NEW_SCHEDULER = 2, RUNNER_TASKS = 4 };
enum scheduler_event { SCHEDULER_REGISTRATIONS = 1, SCHEDULER_TIMER = 2, SCHEDULER_HISTORY = 4 };
enum output_event { OUTPUT_ROOM = 1 };

/* threads.c: pause_ms() and election_win() block. */
bool thread_start(void (*entry)(void));
void pause_ms(uint64_t ms);
handle_t election_win(const char *name, const void *value, uint32_t bytes, uint64_t *fence_out);
_Noreturn void server_restart(const char *why);

static inline uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}

/* An account's environment and output are its own and the admins'. An account sees nobody else's. */
static inline bool may_look_into(uint32_t classes, uint32_t job_classes)
{
    return cluster_user(classes) == OWNER_ADMIN || cluster_account(classes) == cluster_account(job_classes);
}

/* An admin may change any job, and anybody else only their own. */
static inline bool may_change(uint32_t classes, uint32_t job_classes)
{
    uint32_t needed = CLUSTER_MAY_JOBS | (job_classes & (CLUSTER_MAY_ADMIN | CLUSTER_MAY_KEY));
    return (classes & needed) == needed &&
           (cluster_user(classes) == OWNER_ADMIN || cluster_user(classes) == cluster_user(job_classes));
}

/* watch.c */
/* The cluster's format level, as far as this node knows. It never falls. */
uint32_t format_level(void);
/* E_NOT_FINALIZED: the cluster is below LEVEL_PREVIOUS_RELEASE, so no job may start. E_AGAIN: this node cannot tell. */
err_t check_finalized(void);
void await_finalized(void);
void head_thread(void);
/* For the scheduler: the nodes whose registrations have changed since the last call. False: any may have. */
bool registrations_take_changed(struct node_set *changed_out);

/* standing.c */
void standing_thread(void);
/* Fence 0: no scheduler is elected. */
void standing_note_election(uint64_t fence, uint32_t node);
/* Blocks for as long as another node's scheduler announces every allocation. False: it has not blocked. */
bool standing_await_gap(void);
/* False: there is no open connection for a client with these classes. */
bool standing_copy(uint32_t classes, handle_t *connection_out);

/* import.c. It ends when the old job table has no waiting job. */
void import_thread(void);

/* balance.c */
/* 0: the set is empty. */
uint32_t balance_choose(const struct node_set *nodes);

/* runner/ */
void runner_thread(void);
/* The first thread calls the others. They take runner.lock. */
void runner_evacuate(enum evacuation_step step, struct jobs_evacuate_out *out);
/* Returns how many tasks remain. *is_patient_out: it saves one, or waits for some to end by themselves. */
uint32_t runner_shut_down(bool *is_patient_out);
/* Of a direct move to this node. Returns the old node's ends of its pipes. */
err_t arrival_offer(const struct task_row *row, handle_t *stream_out, handle_t *done_out);
err_t output_write(uint64_t badge, const char *bytes, uint32_t count);
err_t runner_signal(uint32_t classes, const struct jobs_signal_in *in, uint32_t *tasks_out);
err_t runner_offer_root(uint32_t classes, struct request *r, const struct jobs_offer_root_in *in);
err_t runner_layer(uint32_t classes, struct request *r, const struct jobs_layer_in *in, handle_t *root_out);
err_t runner_exec(uint32_t classes, const struct jobs_exec_in *in, struct jobs_exec_out *out);
err_t runner_processes(uint32_t classes, const struct jobs_processes_in *in, handle_t *service_out);
/* With an `ms` of 0, it is jobs.stacks. */
err_t runner_stacks(uint32_t classes, const struct jobs_profile_in *in, struct jobs_profile_out *out);
err_t runner_ending(uint32_t classes, struct request *r, const struct jobs_ending_in *in, struct jobs_ending_out *out);
err_t runner_samples(const struct jobs_samples_in *in, struct jobs_samples_out *out);
bool output_is_full(uint64_t badge);
/* `classes` are the caller's. */
err_t output_read_runs(uint32_t classes, const struct jobs_runs_in *in, struct jobs_runs_out *out);

/* How much a task has written. */
err_t output_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out);

/* scheduler/ */
void scheduler_thread(void);
bool has_permissions_of(handle_t authority, const struct sched_spec *spec); /* for any thread */
/* For the first thread. E_AGAIN: the state is not loaded yet, or inputs are being swept. */
err_t scheduler_accept(uint32_t classes, bool uploads, handle_t *connection_out);
