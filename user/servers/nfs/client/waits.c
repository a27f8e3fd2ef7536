#include "waits.h"

#include <base/assert.h>
#include <time.h>

static pthread_mutex_t global_mutex = PTHREAD_MUTEX_INITIALIZER;
static _Thread_local const struct caller *current;
static _Thread_local void (*before_blocking)(void);

void client_enter(void)
{
    pthread_mutex_lock(&global_mutex);
}

void client_leave(void)
{
    pthread_mutex_unlock(&global_mutex);
}

void client_before_blocking(void (*action)(void))
{
    before_blocking = action;
}

void client_will_block(void)
{
    void (*action)(void) = before_blocking;
    before_blocking = NULL;
    if (action)
        action();
}

const struct caller *client_work_for(const struct caller *caller)
{
    const struct caller *previous = current;
    current = caller;
    return previous;
}

err_t client_announce_change(bool is_guess)
{
    if (current && current->announce_change)
        return current->announce_change(current, is_guess);
    return E_OK;
}

static bool times_out(pthread_cond_t *event, uint64_t ns)
{
    struct timespec at;
    client_will_block();
    clock_gettime(CLOCK_REALTIME, &at);
    ns += (uint64_t)at.tv_nsec;
    at = (struct timespec){at.tv_sec + (time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)};
    return pthread_cond_timedwait(event, &global_mutex, &at) != 0;
}

static err_t check_caller(void)
{
    return !current || current->is_waiting(current) ? E_OK : E_INTERRUPTED;
}

err_t client_wait(pthread_cond_t *event)
{
    if (current) {
        if (times_out(event, NS_PER_S))
            return check_caller();
        return E_OK;
    }
    client_will_block();
    pthread_cond_wait(event, &global_mutex);
    return E_OK;
}

err_t client_pause(pthread_cond_t *event, uint64_t ns)
{
    (void)times_out(event, ns);
    return check_caller();
}

void mutex_init(struct mutex *m)
{
    m->is_locked = false;
    pthread_cond_init(&m->unlocked, NULL);
}

err_t mutex_lock(struct mutex *m)
{
    while (m->is_locked)
        TRY(client_wait(&m->unlocked));
    m->is_locked = true;
    return E_OK;
}

void mutex_unlock(struct mutex *m)
{
    ASSERT(m->is_locked);
    m->is_locked = false;
    pthread_cond_broadcast(&m->unlocked);
}
