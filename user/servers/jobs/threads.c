/* Starting threads, waiting for elections, and restarting. */
#include <os/thread.h>
#include <pthread.h>
#include <unistd.h>

#include "server.h"

#define SERVER_PRIORITY 18u /* as in jobs.svc: above the tasks */
#define STACK_BYTES     ((size_t)128 * 1024)

static void *thread_main(void *entry)
{
    os_control(os_self()->handle, OP_THREAD_PRIORITY, SERVER_PRIORITY, 0, 0, 0);
    ((void (*)(void))entry)();
    return NULL;
}

bool thread_start(void (*entry)(void))
{
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    return pthread_create(&thread, &attributes, thread_main, (void *)entry) == 0;
}

void pause_ms(uint64_t ms)
{
    uint32_t word = 0;
    (void)os_futex_wait(&word, 0, os_deadline_ms(ms));
}

handle_t election_win(const char *name, const void *value, uint32_t bytes, uint64_t *fence_out)
{
    handle_t held;
    while (cluster_lock(job_server.cluster, DEADLINE_NEVER, CLUSTER_ELECTION, 0, 0, 0, 0, name, value, bytes, fence_out,
                        &held))
        pause_ms(RETRY_MS);
    return held;
}

_Noreturn void server_restart(const char *why)
{
    os_log_error("jobs: restarting and ending this node's tasks: %s", why);
    _exit(1);
}
