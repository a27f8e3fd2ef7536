/* The formats of the stored state. Keys, after SCHED_KEY_PREFIX and with hexadecimal numbers:
 *
 *     a/USER+1    an owner's limits and past use; see owners.c
 *     ages        the marks of expiry.c
 *     c/NUMBER    a license; see licenses.c
 *     h/ID        a request to stop a job, from release 0.2
 *     head        the last job id, and the mask of the nodes whose allocations the batch changed
 *     i/NUMBER    a part of a large specification; see parts.c
 *     j/ID        a specification
 *     k/ID        during an update, the new specification
 *     l/ID.NUMBER an earlier specification that started tasks keep; see kept.c
 *     m/NUMBER.USER a notice that waits to be mailed; see mail_queue.c
 *     n/NODE      a node's size and labels
 *     p/NUMBER    a partition; see partitions.c
 *     q/ID        what the members of an unfinished job have together; see members.c
 *     r/ID.RANK   a bit for each rank from RANK on that `job retry` has queued
 *     s/ID        a job's counters
 *     t/ID.RANK   a task
 *     u/ID.RANK   its successor
 *     v/ID.NUMBER an ended attempt that the history may lack; see attempts.c
 *     w/NUMBER    a maintenance window; see windows.c
 *
 * In key order, the records of a job follow the records that they refer to. Version 2 of `s`, `t` and `u` appends
 * fields to version 1, which is only read. Version 3 appends more, and is written for movable jobs. Their tasks have
 * version 4, which appends more again.
 *
 * Version 5 appends the start time to version 4 if the job is movable, and otherwise to version 2. It is for the tasks
 * that are stored while they run anyway: those of small and of movable jobs.
 * A task gets it when it is placed, so that its end needs no space.
 *
 * Version 6 appends the high byte of a move's target to version 5. Only a task whose target needs it has it.
 *
 * From LEVEL_FRESH_STARTS on, a watched task has version 7, which appends its trace to version 2, or version 8, which
 * appends it to version 5.
 *
 * Version 4 of `s` appends the tally to version 3. Only a job that asks for mail has it. */
#pragma once

#include <wire/wire.h>

#include "../private.h"

#define AGES_KEY SCHED_KEY_PREFIX "ages"

#define RECORD_VERSION      1u
#define ROW_VERSION         2u
#define MOVE_VERSION        3u
#define REACH_VERSION       4u
#define START_VERSION       5u
#define TARGET_VERSION      6u
#define TRACE_VERSION       7u
#define TRACE_START_VERSION 8u
#define TALLY_VERSION       4u /* of counters */
#define HEAD_BYTES          17u
#define ROW_BYTES           114u /* a job's counters */
#define TASK_BYTES          59u
#define MOVE_BYTES          74u /* that versions 3, 4 and 6 add to a task */
#define MEMBERS_BYTES       95u
#define RETRY_BYTES         (1u + JOB_RETRY_RANKS / 8)
#define NODE_BYTES          (17u + JOB_LABELS_MAX)

static_assert(JOB_SPEC_MAX + ROW_BYTES + HEAD_BYTES + 3 * SCHED_RECORD_BYTES <= SCHED_BATCH_BYTES, "a submission fits");

/* The stored fields, in order: FIELD(bits, member). */
#define JOB_FIELDS(FIELD)                                                                                              \
    FIELD(64, job->submitted_s)                                                                                        \
    FIELD(64, job->finished_s)                                                                                         \
    FIELD(64, job->failed_dependency)                                                                                  \
    FIELD(32, job->count)                                                                                              \
    FIELD(32, job->next_rank)                                                                                          \
    FIELD(32, job->allocations)                                                                                        \
    FIELD(32, job->succeeded)                                                                                          \
    FIELD(32, job->failed)                                                                                             \
    FIELD(32, job->lost)                                                                                               \
    FIELD(32, job->logs_lost) FIELD(32, job->ended_below) FIELD(8, job->stopped) FIELD(8, job->finished)
#define TASK_FIELDS(FIELD)                                                                                             \
    FIELD(64, task->row.fence)                                                                                         \
    FIELD(64, task->row.process_id)                                                                                    \
    FIELD(32, task->row.allocation)                                                                                    \
    FIELD(32, task->row.count)                                                                                         \
    FIELD(32, task->row.attempt)                                                                                       \
    FIELD(32, task->row.node)                                                                                          \
    FIELD(16, task->row.beside)                                                                                        \
    FIELD(16, task->row.version)                                                                                       \
    FIELD(32, task->row.code)                                                                                          \
    FIELD(32, task->failures) FIELD(8, task->row.cause) FIELD(8, task->row.stop) FIELD(8, task->row.state)
#define JOB_FIELDS_2(FIELD)                                                                                            \
    FIELD(64, job->started_s)                                                                                          \
    FIELD(64, job->cpu_ms)                                                                                             \
    FIELD(64, job->peak_bytes)                                                                                         \
    FIELD(64, job->cron_s)                                                                                             \
    FIELD(64, job->last_run)                                                                                           \
    FIELD(16, job->version)                                                                                            \
    FIELD(16, job->versions) FIELD(8, job->update) FIELD(8, job->archived) FIELD(8, job->retried)
#define TASK_FIELDS_2(FIELD) FIELD(8, task->row.flags) FIELD(8, task->evictions)
#define JOB_FIELDS_3(FIELD)  FIELD(8, job->suspended) FIELD(8, job->force)
#define JOB_FIELDS_4(FIELD)                                                                                            \
    FIELD(8, job->tally.highest.state)                                                                                 \
    FIELD(8, job->tally.highest.status)                                                                                \
    FIELD(8, job->tally.highest.signal) FIELD(8, job->tally.lowest_status) FIELD(16, job->tally.told)
#define TASK_FIELDS_3(FIELD)                                                                                           \
    FIELD(64, move->checkpoint)                                                                                        \
    FIELD(64, move->previous)                                                                                          \
    FIELD(64, move->saved_s)                                                                                           \
    FIELD(32, move->moves)                                                                                             \
    FIELD(32, move->checkpoints)                                                                                       \
    FIELD(32, move->cpu_features)                                                                                      \
    FIELD(8, move->exact) FIELD(8, move->wish) FIELD(8, target_low) FIELD(8, move->force) FIELD(8, move->refused)
#define TASK_FIELDS_4(FIELD)                                                                                           \
    FIELD(64, task->move->reached[REACH_CLIENT])                                                                       \
    FIELD(64, task->move->reached[REACH_STATE])                                                                        \
    FIELD(64, task->move->reached[REACH_WORK]) FIELD(64, task->move->reached[REACH_UNJOURNALED])
#define MEMBERS_FIELDS(FIELD)                                                                                          \
    FIELD(64, m->move.row.checkpoint)                                                                                  \
    FIELD(64, m->move.row.previous)                                                                                    \
    FIELD(64, m->move.row.saved_s)                                                                                     \
    FIELD(64, m->move.reached[REACH_CLIENT])                                                                           \
    FIELD(64, m->move.reached[REACH_STATE])                                                                            \
    FIELD(64, m->move.reached[REACH_WORK])                                                                             \
    FIELD(64, m->move.reached[REACH_UNJOURNALED])                                                                      \
    FIELD(64, m->journal)                                                                                              \
    FIELD(32, m->move.row.moves)                                                                                       \
    FIELD(32, m->move.row.checkpoints)                                                                                 \
    FIELD(32, m->placement)                                                                                            \
    FIELD(32, m->cuts)                                                                                                 \
    FIELD(32, m->culprit)                                                                                              \
    FIELD(32, m->code)                                                                                                 \
    FIELD(8, m->move.row.exact)                                                                                        \
    FIELD(8, m->phase) FIELD(8, m->fate) FIELD(8, m->cause) FIELD(8, m->keeps_attempt) FIELD(8, m->goes_back)
#define TASK_FIELDS_5(FIELD) FIELD(64, task->usage.started_ms)
#define TASK_FIELDS_6(FIELD) FIELD(8, target_high)
#define TASK_FIELDS_7(FIELD) FIELD(8, task->trace)
#define NODE_FIELDS(FIELD)   FIELD(64, row->memory_bytes) FIELD(32, row->millicores) FIELD(32, row->slots)
#define PUT(bits, member)    wire_put_u##bits(&w, member);
#define GET(bits, member)    (member) = wire_get_u##bits(&r);

/* node_lists.c. A stored list is a u8 `is_listed`, and u16 numbers up to a 0. */
#define NODE_LIST_BYTES (3u + 2u * CLUSTER_NODES_MAX)
const struct node_set *node_list_members(const struct sched *s, const struct sched_node_list *list);
bool node_list_from_message(const struct sched *s, const struct job_node_list *given, struct sched_node_list *list_out,
                            char refusal[JOB_TEXT_MAX + 1]);
void node_list_to_message(const struct sched_node_list *list, struct job_node_list *message_out);
void node_list_put(struct wire_writer *w, const struct sched_node_list *list);
bool node_list_get(struct wire_reader *r, struct sched_node_list *list_out);
/* True: it has changed. */
bool node_list_forget_removed(const struct sched *s, struct sched_node_list *list);

/* stored.c. The rank counts only for the kinds that have one. */
struct sched_record record_key(char kind, uint64_t id, uint32_t rank);
/* The kind of a key that record_key() can make; else 0. */
char record_key_read(const char *key, uint64_t *id_out, uint32_t *rank_out);
/* All set only the stored fields. False: the value is malformed, and those fields are undefined. */
bool record_counters_read(const void *value, uint32_t bytes, struct sched_job *job);
bool record_members_read(const void *value, uint32_t bytes, struct sched_members *m);
bool record_task_read(const void *value, uint32_t bytes, struct sched_task *task);

/* parts.c. The first two begin and end version->large. */
bool parts_attach(struct sched *s, struct sched_version *version);
void parts_detach(struct sched *s, struct sched_version *version);
void parts_free(struct sched *s);
/* Stores the parts that are new, and returns the size of the list. */
uint32_t parts_store(struct sched *s, uint64_t job, const struct sched_version *version,
                     uint8_t list_out[JOB_SPEC_MAX]);
bool part_load(struct sched *s, uint64_t number, const void *value, uint32_t bytes);
/* The version that a list stands for. NULL: the value is no list, or a part is missing. */
struct sched_version *parts_load_version(struct sched *s, uint64_t job, const void *value, uint32_t bytes);

/* state.c. Completes a version that has only `encoded` and `bytes`, or frees it. Malformed data sets no error. */
struct sched_version *version_decode(struct sched *s, struct sched_version *version);
