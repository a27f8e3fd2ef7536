/* Asks many nodes at once. A few threads suffice while the nodes answer. When they stall, their number doubles, so the
 * waits for silent nodes overlap. The caller does the work itself if no thread can start. */
#include <base/compare.h>
#include <base/time_units.h>
#include <base/vector.h>
#include <control/nodes.h>
#include <os/service.h>
#include <os/syscall.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#define STACK_BYTES (64u << 10)
#define STALL_MS    100u /* the threads have stalled if they average less than one question in this time */

struct round {
    control_question *ask;
    void *context;
    uint32_t count;
    VECTOR(pthread_t) threads; /* only the caller uses it */

    pthread_mutex_t lock;     /* of the rest */
    pthread_cond_t exhausted; /* no further question will begin */
    struct control *caller;
    uint32_t next, failed_index;
    err_t err;
};

static void forward_warning(void *context, const char *text)
{
    struct round *r = context;
    pthread_mutex_lock(&r->lock);
    control_warn(r->caller, "%s", text);
    pthread_mutex_unlock(&r->lock);
}

static bool has_questions(const struct round *r)
{
    return !r->err && r->next < r->count;
}

static void *work(void *context)
{
    struct round *r = context;
    struct control c;
    pthread_mutex_lock(&r->lock);
    control_open(&c, r->caller->cluster, r->caller->deadline);
    c.warn = forward_warning;
    c.context = r;
    while (has_questions(r)) {
        const uint32_t index = r->next++;
        pthread_mutex_unlock(&r->lock);
        c.error[0] = 0;
        const err_t err = r->ask(&c, index, r->context);
        pthread_mutex_lock(&r->lock);
        if (err && (!r->err || index < r->failed_index)) {
            r->err = control_fail(r->caller, err, "%s", c.error);
            r->failed_index = index;
        }
    }
    pthread_cond_signal(&r->exhausted);
    pthread_mutex_unlock(&r->lock);
    control_close(&c);
    return NULL;
}

/* False: not all could start. */
static bool add_threads(struct round *r, size_t count)
{
    pthread_attr_t attributes;
    if (!VECTOR_RESERVE(&r->threads, count, realloc))
        return false;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    for (; count && !pthread_create(&r->threads.at[r->threads.count], &attributes, work, r); count--)
        r->threads.count++;
    pthread_attr_destroy(&attributes);
    return !count;
}

/* Waits for STALL_MS, or until the questions are exhausted. Returns how many threads are lacking. */
static size_t await_progress(struct round *r, bool *has_questions_out)
{
    pthread_mutex_lock(&r->lock);
    const uint32_t before = r->next;
    const uint64_t due = os_deadline_ms(STALL_MS);
    while (has_questions(r) && os_deadline_ms(0) < due) {
        struct timespec now;
        clock_gettime(CLOCK_MONOTONIC, &now);
        const uint64_t ns = (uint64_t)now.tv_nsec + STALL_MS * NS_PER_MS;
        pthread_cond_timedwait(&r->exhausted, &r->lock,
                               &(struct timespec){now.tv_sec + (time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)});
    }
    size_t lacking = 0;
    if (has_questions(r) && r->next - before < r->threads.count)
        lacking = smaller(r->threads.count, r->count - r->next);
    *has_questions_out = has_questions(r);
    pthread_mutex_unlock(&r->lock);
    return lacking;
}

/* Returns when every question has begun, or a thread could not start. */
static void keep_threads_going(struct round *r)
{
    bool goes_on = true;
    for (size_t lacking = CONTROL_ASKERS_MAX; goes_on && add_threads(r, lacking);)
        lacking = await_progress(r, &goes_on);
}

err_t control_ask_each(struct control *c, uint32_t count, control_question *ask, void *context)
{
    struct round r = {.ask = ask, .context = context, .count = count, .lock = PTHREAD_MUTEX_INITIALIZER, .caller = c};
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&r.exhausted, &monotonic);
    pthread_condattr_destroy(&monotonic);
    if (count > CONTROL_ASKERS_MAX)
        keep_threads_going(&r);
    else if (count > 1)
        (void)add_threads(&r, count - 1);
    work(&r);
    while (r.threads.count)
        pthread_join(r.threads.at[--r.threads.count], NULL);
    free(r.threads.at);
    pthread_cond_destroy(&r.exhausted);
    return r.err;
}
