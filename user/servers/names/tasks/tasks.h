/* The files of tasks: who uses them, who pays for them, and how they enter and leave a checkpoint.
 *
 * This module owns the record of users in each node, and the lists of tasks that have met a disk error or a full file
 * system. It serves the job server's requests in names.msg, and the mover's in capture.msg.
 *
 * A *user* here is a task or a session, and not an account. users.c defines its number, and 0 stands for none.
 *
 * 1. The name space reports each creation, opening and renaming here. This decides which files are a movable task's.
 * 2. A checkpoint has only the task's own files. The module refuses to save a task that has written to another file in
 *    memory, or whose file another program has open for writing.
 * 3. The mover restores files with ordinary requests, under their owner's rights. capture.msg adds only what those
 *    cannot set. Pipes, counters, queues, locks and proxies write their own parts of the records.
 * 4. The module remembers a task's disk error until the task ends, so that the job server does not let it succeed. */
#pragma once

#include "names.h"

#include <idl/capture.h>
#include <idl/scratch.h>

extern const struct capture_server capture_handlers;

void tasks_init(void);

/* ---- reservations and inputs ---- */

err_t tasks_begin(struct request *r, const struct scratch_begin_in *in, struct scratch_begin_out *out);
err_t tasks_end(struct request *r, const struct scratch_end_in *in, struct scratch_end_out *out);
err_t tasks_reserve(struct request *r, const struct names_reserve_in *in, struct names_reserve_out *out);
err_t tasks_sponsor(struct request *r, const struct names_sponsor_in *in, struct names_sponsor_out *out);
err_t tasks_usage(struct request *r, const struct names_usage_in *in, struct names_usage_out *out);
err_t tasks_clone(struct request *r, const struct names_clone_in *in, struct names_clone_out *out);
bool tasks_is_unchanged_clone(const char *path);
err_t tasks_find_directory(const char *text, uint32_t *dir_out);
/* Lets the caller's reservation pay for the file, if there is no other space for `count` more bytes. */
void tasks_before_write(const struct request *r, uint32_t node, uint64_t count);

/* ---- users ---- */

enum file_use { USE_READS, USE_RENAMES, USE_WRITES, USE_EMPTIES, USE_CREATES };
/* Records what names.request does with the node, and returns that request's user. */
uint64_t users_note(uint32_t node, enum file_use use);
/* Records that names.request has created the node. It gets an inode number that it can keep in a move. */
void saved_note_creation(uint32_t node);
uint64_t users_of_request(const struct request *r);
bool users_is_tasks(uint32_t node, uint64_t task);
/* Removes abandoned files if they take too much space. Unless `at_once`, only if some were still in use last time. */
void users_reclaim(bool at_once);

/* ---- disk errors and shortages ---- */

/* Serves a request of the file service, which is the argument, and records its E_IO or E_FULL. */
err_t disk_errors_dispatch(const void *service, struct request *r);
void disk_errors_note(uint64_t user);
uint32_t disk_errors_shortage(uint64_t share); /* enum shortage */
