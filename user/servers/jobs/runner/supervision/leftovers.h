/* What ended tasks leave in /tmp and /dev/shm. Both block. */
#pragma once

#include <abi/types.h>

struct task;

/* Once its end is known, and before its process's handle is closed. */
bool has_left_changes(const struct task *task); /* in /tmp */
void leftovers_of(const struct task *task);
/* They were killed when this server ended. */
void leftovers_of_earlier_tasks(void);

/* These block too. The count rises whenever another task meets a disk error in a scratch file. */
uint64_t node_disk_errors(void);
bool has_met_disk_error(const struct task *task);
uint64_t share_of(const struct task *task); /* as REPLY_SHARE; 0: it has not started */
