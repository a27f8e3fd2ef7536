/* A machine whose CPUs are threads of the host. The kernel's threads have no stacks: each switch leads back to the loop
 * of its CPU, which calls user_step() for whichever thread is current. */
#pragma once

#include <kernel/sched.h>

#define HOST_CPUS 3u

void machine_boot(void); /* returns as CPU 0, with the kernel lock */
_Noreturn void machine_run(void);
void machine_leave_kernel(void);
void user_step(struct thread *t);
