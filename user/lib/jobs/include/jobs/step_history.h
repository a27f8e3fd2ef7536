/* The steps that srun has run: a file of records in /data for each job, which goes with the job's logs.
 *
 * A step has a record for its start and one for its end. All nodes append to the file, and repeat a write that has
 * failed. So records can come twice, in any order, and after a partial one. Functions return 0 or an errno value. */
#pragma once

#include <abi/node_set.h>
#include <base/levels.h>
#include <jobs/store.h>

#define STEP_MAGIC 0x31505453u /* "STP1" */

enum step_state {
    STEP_RUNNING,
    STEP_COMPLETED,
    STEP_FAILED,
    STEP_CANCELLED,
    STEP_TIMED_OUT,
    STEP_NODE_LOST,
    STEP_OUT_OF_MEMORY,
    STEP_STATES
};

struct step_record {
    uint32_t magic, crc;
    uint32_t rank, attempt; /* of the task that has the script */
    uint64_t epoch;         /* when its run of the script began its first step, in Unix ms */
    uint64_t started_ms, ended_ms;
    uint64_t cpu_ms, peak_bytes;
    uint64_t nodes; /* bit n-1 for node n */
    uint32_t id, tasks, cpus, limit_minutes;
    uint8_t state, status, signal;
    uint8_t has_high_nodes; /* above NODES_MAX, so from LEVEL_MANY_NODES on. They take the end of the name */
    union {
        char name[172];
        struct {
            char short_name[52];
            uint8_t high_nodes[120]; /* the rest of a struct node_set */
        };
    };
};
static_assert(sizeof(struct step_record) == 256, "a stored format");

struct step_list {
    struct step_record *records;
    size_t count;
};

/* The job's own programs write records, so check each before its use. */
bool step_record_is_valid(const struct step_record *record);
struct node_set step_record_nodes(const struct step_record *record);
/* Set the name first. */
void step_record_set_nodes(struct step_record *record, const struct node_set *nodes);
int step_list_add(struct step_list *list, const struct step_record *record);
/* Sorts by rank and id. Keeps the newest record of each step, and only each rank's newest epoch. */
void step_list_merge(struct step_list *list);

/* Sets the checksums. `reader` is as for store_create(). */
int step_history_append(uint64_t job, uint64_t token, uint32_t reader, struct step_list *list);
/* Adds the job's records to the list, and merges it. */
int step_history_read(uint64_t job, uint64_t token, struct step_list *list);
