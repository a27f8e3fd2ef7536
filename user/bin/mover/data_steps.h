/* What the rest of the mover calls in data/, which has all of its work on /data but the checkpoint's own files.
 *
 * The members of a job with checkpoints share member 0's journals. All call the same functions, and those that create
 * or undo a journal do nothing in the others. These rules make the undo exact:
 *
 * 1. Members that run have the same journal. All are frozen and have committed before any gets the next one.
 * 2. An undo begins once each old member's node has called recovery.settle after the member's end, or is fenced.
 * 3. undo_prepare() ends before any member calls data_files_restore(), whose locks it would take for foreign ones.
 * 4. All members have ended data_files_restore() before undo_finish() begins, so one that fails leaves /data as it is.
 * 5. undo_finish() ends before any member maps a file or runs. */
#pragma once

#include <abi/types.h>
#include <jobs/checkpoint.h>

struct object;

/* ---- calls.c ---- */

/* Adds a line to the task's standard error. */
void log_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* What the task's mark must have for the journal with this number. */
uint64_t journal_mark(uint64_t number);

/* ---- journals.c. `next` is the number of the journal that the task gets. ---- */

void make_task_directory(void);
/* `attempt` is 0 unless the journal holds the first changes of one. */
void journal_create(uint64_t number, uint32_t attempt);
/* For a task that starts from the beginning. `undoes`: first take back the previous attempt. */
void journal_begin(uint32_t attempt, bool undoes);
/* Takes back the attempt of a watched task, or gives up. Its journals stay. */
void undo_watched_attempt(uint64_t next);
/* Finds out how to take back what the task has done since its checkpoint, or gives up. It changes no file. */
void undo_prepare(uint64_t next);
/* Creates that journal, and takes back whatever was prepared. */
void undo_finish(uint64_t next);
/* When the mover fails. */
void undo_abandon(enum mover_status status);

/* ---- save_files.c ---- */

void data_files_forget(void); /* at the start of a capture */
void data_file_save(const struct object *o);
/* Whether the Memory is that of a shared mapping which a restore can make again. */
bool data_memory_is_saved(const struct object *o);
/* After the trial capture, while the task runs. It saves the final one time. */
void data_files_hold(void);
/* After the final capture: before the task gets its new journal, and once it has. */
void data_files_commit(void);
void data_files_begin_journal(uint64_t journal);

/* ---- restore_files.c ---- */

/* Before undo_finish(). It changes no file, and gives the handles to restored_set(). */
void data_files_restore(void);
handle_t data_memory_restore(uint64_t serial, uint64_t journal); /* after undo_finish() */
