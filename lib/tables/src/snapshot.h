/* The form of a snapshot: records of u32 length (of what follows it), u8 part, fields; the parts in their order. */
#pragma once

#include <tables/tables.h>

struct tree;

#define SNAPSHOT_MAGIC 0x534c4254u /* "TBLS" */

enum snapshot_part {
    PART_HEAD = 1,
    PART_NODE,
    PART_SESSION,
    PART_KEY,
    PART_NAME,
    PART_LOCK,    /* name and newest fence; its requests carry the name again */
    PART_REQUEST, /* by ticket: holders of a lock come before its waiters, each in their order */
    PART_JOB,
    PART_INSTANCE, /* of the job before it */
    PART_END,      /* tables_hash() */
    /* Parts added at level 3 go here. They are written in this order between the jobs and PART_END. */
    PART_SEGMENT,
    PART_SETTINGS, /* absent while all are at their defaults */
    PART_DONE
};

/* Writes the record of a row, which is of the type that its part has: the tables for PART_HEAD, the hash for PART_END.
 * How many bytes: never more than TABLES_RECORD_MAX. */
size_t record_write(enum snapshot_part part, const void *row, uint8_t to[TABLES_RECORD_MAX]);
enum snapshot_part snapshot_part_of(const struct tables *t, const struct tree *tree);
/* `before`: of the job for its first instance, of one instance for the next; 0 for all else. */
uint64_t record_hash(uint64_t before, const uint8_t *record, size_t bytes);
