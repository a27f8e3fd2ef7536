/* A library that the I/O tests preload, on Linux and on Shoal. MPICH's ranks poll without a pause. Where they
 * outnumber the CPUs, each message would wait for the end of another rank's time slice. */
#include <dlfcn.h>
#include <unistd.h>

#define POLLS_BEFORE_SLEEP 8
#define SLEEP_US           20

typedef unsigned progress_function(void *worker);
progress_function ucp_worker_progress;

unsigned ucp_worker_progress(void *worker)
{
    static progress_function *original;
    static unsigned idle_polls;
    if (!original)
        original = dlsym(RTLD_NEXT, "ucp_worker_progress");
    const unsigned events = original(worker);
    if (events)
        idle_polls = 0;
    else if (++idle_polls % POLLS_BEFORE_SLEEP == 0)
        usleep(SLEEP_US);
    return events;
}
