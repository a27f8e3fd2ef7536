/* POSIX timers. One thread, started with the first timer, sends their signals. A timer has at most one signal pending;
 * further expiries count as overruns. A forked child has neither timers nor the thread. */
#include <limits.h>
#include <pthread.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "process/process.h"

#define TIMERS_MAX      4096u
#define STEP_CHECK_NS   1000000000ull /* a step of the real-time clock is noticed within this time */
#define RETRY_NS        10000000ull   /* while the process's queue of signals is full */
#define INTERVAL_MIN_NS 50000ull      /* between two signals of one timer */

struct timer {
    bool used;
    clockid_t clock;
    handle_t clock_thread, target;
    int number; /* 0: no signal */
    union sigval value;
    uint64_t due_ns, interval_ns;          /* of its clock; 0: disarmed */
    uint64_t overruns;                     /* of the signal that was sent last */
    uint64_t earlier_overruns;             /* of the one before, which has been delivered */
    uint64_t unsent;                       /* expiries that found the queue full */
    void (*notify)(const struct timer *t); /* instead of a signal */
    void (*function)(union sigval);
    bool real_time; /* its clock can be set, so a relative time is counted on the monotonic one */
};

static struct os_mutex lock;
static struct os_cond changed;
static struct timer *timers;
static size_t capacity;
static bool thread_runs;
static bool queue_full; /* in this pass over the timers */

static void timers_lock(void)
{
    signals_hold();
    os_mutex_lock(&lock);
}

static void timers_unlock(void)
{
    os_mutex_unlock(&lock);
    signals_release();
}

void timers_forked(void)
{
    lock = (struct os_mutex){0};
    timers = NULL; /* another thread may have been moving them */
    capacity = 0;
    thread_runs = false;
}

static uint64_t ns_of(const struct timespec *time)
{
    return MIN(deadline_of(CLOCK_MONOTONIC, time), INT64_MAX);
}

static uint64_t clock_now(const struct timer *t)
{
    struct thread_info thread = {0};
    struct timespec now;
    if (t->clock != CLOCK_THREAD_CPUTIME_ID)
        return clock_gettime(t->clock, &now) ? 0 : ns_of(&now);
    os_control(t->clock_thread, OP_THREAD_INFO, (uint64_t)&thread, 0, 0, 0);
    return thread.cpu_ns;
}

/* Returns how often it has expired. */
static uint64_t advance(struct timer *t, uint64_t now)
{
    if (!t->due_ns || now < t->due_ns)
        return 0;
    const uint64_t expiries = t->interval_ns ? (now - t->due_ns) / t->interval_ns + 1 : 1;
    t->due_ns = t->interval_ns ? t->due_ns + expiries * t->interval_ns : 0;
    return expiries;
}

static void send_signal(struct timer *t, uint64_t expiries)
{
    err_t err = E_AGAIN;
    if (!queue_full || t->number < SIGNAL_QUEUED_FIRST)
        err = os_control(t->target ? t->target : os_process(), t->target ? OP_THREAD_SIGNAL : OP_PROCESS_SIGNAL,
                         (uint64_t)t->number, signal_own_detail(SIGNAL_OWN_TIMER, (uint64_t)(t - timers)), SIGNAL_MERGE,
                         0)
                  .err;
    t->unsent = err == E_AGAIN ? expiries : 0;
    if (t->unsent) {
        queue_full = true;
        return;
    }
    if (!err)
        t->earlier_overruns = t->overruns;
    t->overruns = err ? t->overruns + expiries : expiries - 1;
}

/* Sends the signal if it is due. Returns the time left on its clock. */
static uint64_t run(struct timer *t)
{
    const uint64_t now = clock_now(t), expiries = advance(t, now) + t->unsent;
    if (expiries && t->notify) {
        t->overruns = expiries - 1;
        t->notify(t);
    } else if (expiries && t->number) {
        send_signal(t, expiries);
    }
    return t->due_ns ? t->due_ns - now : 0;
}

static uint64_t pause_for(const struct timer *t, uint64_t left)
{
    const uint64_t pause = cpu_clock_pause(t->clock, left);
    if (pause)
        return pause;
    return MAX(t->clock == CLOCK_REALTIME ? MIN(left, STEP_CHECK_NS) : left, INTERVAL_MIN_NS);
}

static void send_signals(void *unused)
{
    os_mutex_lock(&lock);
    for (;;) {
        uint64_t pause = INT64_MAX;
        queue_full = false;
        for (struct timer *t = timers; t < timers + capacity; t++) {
            const uint64_t left = (t->due_ns || t->unsent) && (t->number || t->notify) ? run(t) : 0;
            if (left)
                pause = MIN(pause, pause_for(t, left));
        }
        if (queue_full)
            pause = MIN(pause, RETRY_NS);
        os_cond_wait(&changed, &lock, pause == INT64_MAX ? DEADLINE_NEVER : os_clock(CLOCK_ID_MONOTONIC_NS) + pause);
    }
}

static struct timer *unused_timer(void)
{
    for (struct timer *t = timers; t < timers + capacity; t++)
        if (!t->used)
            return t;
    struct timer *more = capacity < TIMERS_MAX ? realloc(timers, (capacity + 1) * sizeof *more) : NULL;
    if (!more)
        return NULL;
    timers = more;
    timers[capacity] = (struct timer){0};
    return &timers[capacity++];
}

int shoal_timer_create(clockid_t clock, const struct sigevent *event, handle_t thread, timer_t *id_out)
{
    const bool signals = !event || event->sigev_notify == SIGEV_SIGNAL;
    int number = 0;
    if (signals)
        number = event ? event->sigev_signo : SIGALRM;
    const int error = clock_for_waiting(&clock);
    if (error)
        return libc_fail(error);
    if (signals && (number <= 0 || number >= SIGNAL_COUNT))
        return libc_fail(EINVAL);
    if (!signals && event->sigev_notify != SIGEV_NONE)
        return libc_fail(EINVAL);
    timers_lock();
    thread_runs = thread_runs || shoal_thread_start(send_signals, NULL) == 0;
    struct timer *t = thread_runs ? unused_timer() : NULL;
    if (t) {
        *id_out = (timer_t)(t - timers);
        *t = (struct timer){
            true,   clock,  os_self()->handle,
            thread, number, .value = event ? event->sigev_value : (union sigval){.sival_ptr = (void *)*id_out}};
        t->real_time = clock == CLOCK_REALTIME;
    }
    timers_unlock();
    return t ? 0 : libc_fail(EAGAIN);
}

/* Returns with the lock held, or NULL with errno. */
static struct timer *take(timer_t id)
{
    timers_lock();
    if (id < capacity && timers[id].used)
        return &timers[id];
    timers_unlock();
    errno = EINVAL;
    return NULL;
}

static void *call_function(void *copy)
{
    const struct timer t = *(struct timer *)copy;
    free(copy);
    t.function(t.value);
    return NULL;
}

/* SIGEV_THREAD. Without memory the expiry is dropped. */
static void start_thread(const struct timer *t)
{
    pthread_t thread;
    struct timer *copy = malloc(sizeof *copy);
    if (copy && !pthread_create(&thread, NULL, call_function, memcpy(copy, t, sizeof *t)))
        pthread_detach(thread);
    else
        free(copy);
}

int timer_create(clockid_t clock, struct sigevent *restrict event, timer_t *restrict id)
{
    if (event && event->sigev_notify == SIGEV_SIGNAL && !signal_is_valid(event->sigev_signo))
        return libc_fail(EINVAL);
    if (!event || event->sigev_notify != SIGEV_THREAD)
        return shoal_timer_create(clock, event, HANDLE_NONE, id);
    const struct sigevent silent = {.sigev_notify = SIGEV_NONE, .sigev_value = event->sigev_value};
    struct timer *t = shoal_timer_create(clock, &silent, HANDLE_NONE, id) ? NULL : take(*id);
    if (!t)
        return -1;
    t->notify = start_thread;
    t->function = event->sigev_notify_function;
    timers_unlock();
    return 0;
}

static struct itimerspec setting_of(struct timer *t)
{
    const uint64_t left = run(t);
    return (struct itimerspec){.it_interval = timespec_of_ns(t->interval_ns), .it_value = timespec_of_ns(left)};
}

int timer_settime(timer_t id, int flags, const struct itimerspec *restrict value, struct itimerspec *restrict before)
{
    const struct timespec *first = &value->it_value, *interval = &value->it_interval;
    if (!timespec_valid(first) || !timespec_valid(interval) || first->tv_sec < 0 || interval->tv_sec < 0)
        return libc_fail(EINVAL);
    struct timer *t = take(id);
    if (!t)
        return -1;
    if (before)
        *before = setting_of(t);
    if (t->real_time)
        t->clock = flags & TIMER_ABSTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    uint64_t due_ns = ns_of(first);
    if (due_ns && !(flags & TIMER_ABSTIME))
        due_ns += clock_now(t);
    t->due_ns = due_ns;
    t->interval_ns = t->due_ns ? ns_of(interval) : 0;
    t->overruns = t->earlier_overruns = t->unsent = 0;
    os_cond_signal(&changed);
    timers_unlock();
    return 0;
}

int timer_gettime(timer_t id, struct itimerspec *value)
{
    struct timer *t = take(id);
    if (!t)
        return -1;
    *value = setting_of(t);
    timers_unlock();
    return 0;
}

int timer_getoverrun(timer_t id)
{
    const struct timer *t = take(id);
    if (!t)
        return -1;
    const bool pending = t->number && (process_own_state().pending & SIGNAL_BIT(t->number));
    const int overruns = (int)MIN(pending ? t->earlier_overruns : t->overruns, INT_MAX);
    timers_unlock();
    return overruns;
}

int timer_delete(timer_t id)
{
    struct timer *t = take(id);
    if (!t)
        return -1;
    t->used = false; /* the value stays, for a signal that is pending */
    t->due_ns = t->unsent = 0;
    timers_unlock();
    return 0;
}

union sigval timer_value(timer_t id)
{
    timers_lock();
    const union sigval value = id < capacity ? timers[id].value : (union sigval){0};
    timers_unlock();
    return value;
}
