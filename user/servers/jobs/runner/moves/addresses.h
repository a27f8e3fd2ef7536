/* Tells the network server that a task is a member of its job, and where the others run. These do nothing for any other
 * task. All of them block. */
#pragma once

#include "runner/runner.h"

/* Before the member starts or is restored. It may be repeated. E_CONFLICT: the task's allocation is ending. */
err_t addresses_join(struct task *task);
/* Once every member is restored and none will be again. Their connections then continue in the background. */
err_t addresses_reconnect(const struct task *task);
void addresses_leave(struct task *task); /* after its processes have ended */
