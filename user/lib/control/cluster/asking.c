/* Asks many nodes at once. The caller is one of the threads, so the work also gets done if no other can start. */
#include <base/compare.h>
#include <control/nodes.h>
#include <pthread.h>

#define STACK_BYTES (64u << 10)

struct round {
    control_question *ask;
    void *context;
    uint32_t count;

    pthread_mutex_t lock; /* of the rest */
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

static void *work(void *context)
{
    struct round *r = context;
    struct control c;
    pthread_mutex_lock(&r->lock);
    control_open(&c, r->caller->cluster, r->caller->deadline);
    c.warn = forward_warning;
    c.context = r;
    while (!r->err && r->next < r->count) {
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
    pthread_mutex_unlock(&r->lock);
    control_close(&c);
    return NULL;
}

err_t control_ask_each(struct control *c, uint32_t count, control_question *ask, void *context)
{
    struct round r = {.ask = ask, .context = context, .count = count, .lock = PTHREAD_MUTEX_INITIALIZER, .caller = c};
    pthread_t threads[CONTROL_ASKERS_MAX - 1];
    pthread_attr_t attributes;
    uint32_t started = 0;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    while (started + 1 < smaller(count, CONTROL_ASKERS_MAX) &&
           !pthread_create(&threads[started], &attributes, work, &r))
        started++;
    pthread_attr_destroy(&attributes);
    work(&r);
    while (started)
        pthread_join(threads[--started], NULL);
    return r.err;
}
