/* What ended tasks leave in /tmp and /dev/shm. Both block. */
#pragma once

struct task;

/* Once its end is known, and before its process's handle is closed. */
void leftovers_of(const struct task *task);
/* They were killed when this server ended. */
void leftovers_of_earlier_tasks(void);
