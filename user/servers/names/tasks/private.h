/* What the files of this module share. */
#pragma once

#include "tasks.h"

#include <abi/saved.h>

/* disk_errors.c. User 0 stands for all. */
uint64_t disk_errors_of(uint64_t user); /* as SAVED_DISK_ERRORS */
void disk_errors_forget(uint64_t user);

/* users.c */
uint64_t users_of_end(const struct saved_end *end);
void users_restore(const struct request *mover, uint32_t content, uint64_t task);
bool users_others_write(uint32_t node, uint64_t task);       /* they have it open for that */
bool users_is_left_over(uint32_t node, uint64_t *share_out); /* as SAVED_LEFTOVER */
/* Whether it has stayed here when the task left this node, or ended on it. */
bool users_is_left_copy(uint32_t content, uint64_t task);
bool users_has_changed_files(uint64_t user, bool with_scratch); /* as SAVED_CHANGES */
void users_remove_files(uint64_t task);
uint64_t users_task_ended(const struct saved_end *end); /* returns the bytes that it has freed */
