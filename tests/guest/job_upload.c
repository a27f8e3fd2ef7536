/* An upload of a job's inputs that stalls: it opens the connection, says so, and keeps it. */
#include <os/job.h>
#include <os/startup.h>
#include <stdio.h>
#include <unistd.h>

int main(void)
{
    handle_t scheduler;
    if (os_scheduler_connect(os_startup_handle(STARTUP_CLUSTER), JOB_INTENT_UPLOAD, DEADLINE_NEVER, &scheduler))
        return 1;
    puts("open");
    fflush(stdout);
    return pause();
}
