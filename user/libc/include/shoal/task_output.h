/* For task-start. */
#pragma once

/* For open: the file gets the output of a watched task, so changing it does not keep the task from being repeated. */
#define O_TASK_OUTPUT 0x40000000
