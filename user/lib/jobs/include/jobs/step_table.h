/* The running steps of a job. Two files in the scratch directory of its first task hold them, so they move with the
 * task, go back with it to a checkpoint, and have its permissions.
 *
 *   - The table has a header, and a slot for each running step. The step's srun keeps a lock on the slot, so a used
 *     slot without a lock is that of a killed srun. Anybody may reap it.
 *   - The log gets a record at each start and end. The runner copies it to /data, and empties it now and then.
 *   - Changes to both need the guard, which is one more lock. Readers take none: a slot is filled before the header
 *     counts its id, and cleared after the log has its end.
 *   - A slot has the CPUs that its step holds on the job's first NODES_MAX nodes. A larger job has a third file, with
 *     those on its other nodes at the slot's index. Only the holder of the guard uses it.
 *   - To signal a step, set the signal's byte in its slot. Its srun passes the signal on, and clears the byte.
 *   - Whoever waits for a change gets a message from the names server at each write to the table. So a writer notifies
 *     nobody, and may be of release 0.5.
 *
 * All functions block on the names server of the task's node. */
#pragma once

#include <abi/types.h>
#include <jobs/step_history.h>

#define STEP_SIGNALS    32u
#define STEP_LOG_NAME   ".step-log"
#define STEP_TABLE_NAME ".step-table"
#define STEP_CPUS_NAME  ".step-cpus"

enum step_signal_scope { STEP_NO_TASK, STEP_ALL_TASKS, STEP_TASKS_OF_FIRST_NODE };

struct step_header {
    uint64_t epoch; /* 0: no step has begun */
    uint32_t next_id;
    uint32_t was_emptied; /* the log */
};

struct step_slot {
    struct step_record record;     /* without its magic, the slot is free */
    uint16_t held_cpus[NODES_MAX]; /* by the node's position in the job */
    uint8_t signals[STEP_SIGNALS]; /* enum step_signal_scope */
    uint32_t index;
    uint16_t is_script;  /* the script has replaced itself with this srun */
    uint16_t holds_more; /* in the third file */
};

struct step_table {
    uint64_t owner;      /* of locks: the caller's process id */
    uint32_t timeout_ms; /* of each call; 0: none */
    handle_t slots, log, more_cpus;
    uint32_t node_count; /* of the job; see step_table_set_nodes() */
};

/* Set the first two fields before. `flags`: enum open_flags. E_NO_ENTRY: the task has had no step, or has ended. */
err_t step_table_open(struct step_table *t, handle_t names, const char *scratch, uint32_t flags);
/* Needed before step_table_held() and step_table_begin(). */
err_t step_table_set_nodes(struct step_table *t, handle_t names, const char *scratch, uint32_t count);
void step_table_close(struct step_table *t);
/* E_AGAIN: another has it, and `waits` is false. */
err_t step_table_guard(const struct step_table *t, bool waits);
void step_table_release(const struct step_table *t);

err_t step_table_header(const struct step_table *t, struct step_header *header_out);
typedef err_t step_slot_visit(const struct step_table *t, struct step_slot *slot, void *context);
/* Visits the used slots in their order, until an error. */
err_t step_table_each(const struct step_table *t, step_slot_visit *visit, void *context);
bool step_is_abandoned(const struct step_table *t, const struct step_slot *slot);
/* Reads slot->index again. */
err_t step_table_reread(const struct step_table *t, struct step_slot *slot);
err_t step_table_signal(const struct step_table *t, const struct step_slot *slot, uint32_t number,
                        enum step_signal_scope scope);
/* Adds the log's records from position `first` on, until the list has `most`. */
err_t step_table_read_log(const struct step_table *t, uint64_t first, size_t most, struct step_list *list);

/* ---- These need the guard. CPUs are by the node's position in the job. ---- */

/* Adds the CPUs that the running steps hold. */
err_t step_table_held(const struct step_table *t, uint32_t *cpus);
/* Sets the slot's index and CPUs, and the record's epoch and start. Its id is at least `next_id`. */
err_t step_table_begin(const struct step_table *t, struct step_slot *slot, const uint16_t *held_cpus);
err_t step_table_end(const struct step_table *t, struct step_slot *slot);
err_t step_table_reap(const struct step_table *t);
/* E_AGAIN: the log does not have exactly `count` records. */
err_t step_table_empty_log(const struct step_table *t, uint64_t count);
