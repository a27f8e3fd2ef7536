/* Seeded sequences of every job command, on every kind of job. Tasks move, fail and are preempted, nodes die, and a new
 * scheduler takes over at any commit. rules.c has what must hold. */
#pragma once

#include "world.h"

#define JOBS_MAX        48u
#define RANKS_MAX       (SCHED_SMALL_JOB + 4)
#define ALLOCATIONS_MAX 4096u
#define ALL_RANKS       UINT32_MAX
#define EVERY_RANK      ((struct sched_range){0, RANKS_MAX - 1, 1})
#define COUNT(array)    ((uint32_t)(sizeof(array) / sizeof(array)[0]))

/* What a node has read of a task's specification. */
struct program {
    uint64_t memory_bytes;
    uint32_t millicores, undo, count;
    char text[160]; /* its command, variables and files */
};

struct model_rank {
    uint32_t allocation; /* in which it last ran; 0: it never has */
    uint32_t forfeited;  /* its policy or a command has given up the work of all allocations up to this one */
    uint64_t checkpoint; /* from which it can continue; 0: none */
    uint32_t changed;    /* the last allocation whose changes to files have not been taken back; 0: none */
    uint32_t permitted;  /* its policy or a command lets it find the changes of all allocations up to this one */
    bool lacks_journal;  /* for some changes of its last attempt */
    bool has_succeeded;
    bool was_successful, was_failed; /* at any time so far */
    uint64_t started_s;              /* or failed without a start; 0: not yet */
    struct program program;
};

struct model_job {
    uint64_t id;
    uint32_t first_index, index_step; /* step 0: it has no indices */
    uint32_t seen_allocations;
    bool has_succeeded, has_failed; /* at any time so far */
    uint64_t started_s;
    uint64_t settings[RANKS_MAX][JOB_RANK_SETTINGS]; /* as commands have given them */
    bool was_stopped, was_retried;
    struct model_rank ranks[RANKS_MAX];
    struct {
        uint16_t queued_by; /* the number of a scheduler */
        bool is_due, is_stored, is_seen;
    } attempts[ALLOCATIONS_MAX];
};

/* main.c */
extern bool has_faults, favours_members;
uint32_t draw(uint32_t bound);
void trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
_Noreturn void violated(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Plans and checks. False: the change may not have been committed. */
bool settle(void);

/* commands.c */
void send_message(void);
void send_submission(void);
void send_hold(struct sched_job *job, bool held, bool by_admin);

/* options.c. Both return NULL if the options exclude each other. The result is valid until the next call. */
const struct sched_spec *draw_submission(void);
const struct sched_spec *draw_update(const struct sched_job *job);
/* NULL: there is none. */
struct sched_job *draw_job(void);

/* nodes.c */
/* With 0, there are three nodes, whose numbers depend on `variant`. */
void nodes_reset(uint32_t count, uint64_t variant);
uint32_t draw_node(void);
bool node_is_idle(uint32_t node);
void node_synchronize(uint32_t node);
void node_work(uint32_t node);
void node_work_on_members(uint32_t node);
void node_lose(uint32_t node);
void node_boot(uint32_t node);

/* members.c. member_work() returns the cause with which the member ends, or EXIT_RUNNING. */
extern struct member_counts {
    uint64_t checkpoints, restores, undos, spoiled;
    uint64_t losses[BARRIERS], failovers[BARRIERS]; /* by the last barrier of the member that has met them */
} member_counts;                                    /* of all seeds */
void members_reset(void);
void member_accept(const struct task_row *row, const struct sched_spec *spec);
void member_wake(const struct task_row *row);
uint32_t member_work(const struct task_row *row, const struct program *program, bool *runs_out, uint32_t *code_out);
void member_note_end(const struct task_row *row, uint32_t cause);
void members_deliver_late_report(void);
void check_members(const struct sched_job *job);

/* large_cut.c */
void run_large_cut(uint32_t members);

/* plans.c */
void plans_reset(void);
/* Leaves only plans under which every job can end. */
void plans_relax(void);
void scheduler_set_license(struct sched_job *unused);
void scheduler_set_window(struct sched_job *unused);
void plans_change_partition(void);
void scheduler_set_partition_groups(struct sched_job *unused);
/* After a failed commit, the model takes what the new scheduler has. */
void compare_plans(bool is_committed);
void check_plans(void);
bool has_imminent_window(uint32_t node);

/* queueing.c */
void check_queueing(const struct sched_job *job, const struct model_job *model);
void check_order(void);
void note_settings(const struct sched_job *job, struct sched_range ranks, enum job_rank_setting setting,
                   uint64_t value);
/* After a failed commit, the model takes what the new scheduler has. */
void compare_settings(bool is_committed);
uint64_t time_limit_of(const struct task_row *row);

/* rules.c: what commands and nodes have done, which they tell before the scheduler plans. */
void rules_reset(void);
struct model_job *model_of(uint64_t id);
struct model_rank *rank_of(const struct task_row *row);
void forfeit(const struct sched_job *job, uint32_t rank);
void note_end(const struct task_row *row, uint32_t cause, uint32_t code);
void note_archive(void);
void check_dependencies(const struct task_row *row, const struct sched_spec *spec);
void check_beginning(const struct task_row *row, const struct program *program);
void check_continuation(const struct task_row *row, const struct program *program);
void check_state(void);
void check_history(void);
/* A job with a task that could continue from a checkpoint; 0: none. */
uint64_t job_with_checkpoint(void);
