/* `job stack` and `job profile`.
 *
 * 1. The command sends jobs.stacks to each node of the job, whose job server starts STACK_PROGRAM.
 * 2. That program pauses one process at a time (idl/sampling.msg), copies its registers and stacks, and resumes it.
 * 3. It unwinds the copies, and writes a report (stacks/report.h). The command groups the threads of all reports.
 * 4. After jobs.profile, the program repeats that in rounds, and reports how often it has seen each stack.
 *
 * A pause withholds CPU time, as a CPU limit does. So it interrupts no call, and is independent of a stop signal
 * or a suspension. The kernel ends it after SAMPLING_PAUSE_MS, whatever has become of the program and the servers. */
#pragma once

#include <abi/types.h>

/* Its arguments are `all` or `ranks`, `idle` or `running`, MS, RATE, and then RANK:PROCESS_ID for each task. The id is
 * 0 unless the task runs. With an MS of 0, it reads each stack once. */
#define STACK_PROGRAM "/lib/stack"

#define PROFILE_MS_MAX   3600000u
#define PROFILE_RATE_MAX 1000u

/* BUDGET_CPU with a limit of 0 takes the length of a pause, of up to 10^9 ns. It replaces an earlier pause. */
#define SAMPLING_PAUSE_MS 900u

struct task_member {
    uint32_t pid;
    char name[32];
};
