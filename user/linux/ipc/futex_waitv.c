/* futex_waitv. The kernel lets a thread wait for one word, so each word gets a thread of the runtime, its *watcher*.
 *
 * - The call ends when a watcher's wait does, at the deadline, or with a signal. It then interrupts all watchers, and
 *   returns only after they have left, because their records are on its stack.
 * - A wake-up that a watcher has consumed takes precedence over every error. */
#include <os/sync.h>
#include <os/syscall.h>
#include <os/thread.h>

#include "../linux.h"

enum { WORDS_MAX = 128, SIZE_32 = 2, PRIVATE = 128 };

struct awaited_word {
    uint64_t expected;
    const uint32_t *word;
    uint32_t flags, reserved;
};

struct watchers {
    struct os_mutex lock;
    struct os_cond one_left;
    uint32_t is_over; /* a futex */
    unsigned started, left;
    struct watcher {
        struct watchers *all;
        struct awaited_word awaited;
        handle_t thread; /* while it may be waiting */
        err_t outcome;
    } each[WORDS_MAX];
};

static void watch(void *argument)
{
    struct watcher *w = argument;
    struct watchers *all = w->all;
    os_mutex_lock(&all->lock);
    if (!all->is_over) {
        w->thread = os_self()->handle;
        os_mutex_unlock(&all->lock);
        w->outcome = os_futex_wait(w->awaited.word, (uint32_t)w->awaited.expected, DEADLINE_NEVER);
        os_mutex_lock(&all->lock);
        w->thread = HANDLE_NONE;
        all->is_over = true;
        os_futex_wake(&all->is_over, 1);
    }
    all->left++;
    os_cond_signal(&all->one_left);
    os_mutex_unlock(&all->lock);
}

static void end_watchers(struct watchers *all)
{
    os_mutex_lock(&all->lock);
    all->is_over = true;
    for (unsigned i = 0; i < all->started; i++)
        if (all->each[i].thread)
            os_control(all->each[i].thread, OP_THREAD_INTERRUPT, 0, 0, 0, 0);
    while (all->left < all->started)
        (void)os_cond_wait(&all->one_left, &all->lock, DEADLINE_NEVER);
    os_mutex_unlock(&all->lock);
}

static long wait_for_any(const struct awaited_word *words, unsigned count, uint64_t deadline)
{
    struct watchers all = {0};
    for (; all.started < count; all.started++) {
        all.each[all.started] = (struct watcher){&all, words[all.started], HANDLE_NONE, E_INTERRUPTED};
        if (shoal_thread_start(watch, &all.each[all.started]))
            break;
    }
    err_t err = all.started < count ? E_NO_MEMORY : E_OK;
    while (!err) /* E_AGAIN once it is over, which is also the result if a watcher has found another value */
        err = shoal_futex_wait(&all.is_over, false, deadline);
    end_watchers(&all);
    for (unsigned i = 0; i < all.started; i++)
        if (all.each[i].outcome == E_OK)
            return i;
    return -shoal_errno(err);
}

LINUX_CALL(futex_waitv, const struct awaited_word *words, unsigned count, unsigned flags, const struct timespec *time,
           int clock)
{
    enum { LINUX_CLOCK_MONOTONIC = 1 }; /* and 0 is CLOCK_REALTIME */
    if (flags || !words || !count || count > WORDS_MAX || (time && (unsigned)clock > LINUX_CLOCK_MONOTONIC))
        return -EINVAL;
    const uint64_t deadline = time ? shoal_deadline_at(clock_from_linux(clock), guest_timespec(time)) : DEADLINE_NEVER;
    for (const struct awaited_word *w = readable(words, count * sizeof *words); w < words + count; w++)
        if ((w->flags & ~(uint32_t)PRIVATE) != SIZE_32 || w->reserved || w->expected > UINT32_MAX ||
            (uint64_t)w->word % sizeof *w->word)
            return -EINVAL;
    for (const struct awaited_word *w = words; w < words + count; w++)
        if (*IN(w->word) != w->expected)
            return -EAGAIN;
    if (count == 1)
        return -shoal_errno(shoal_futex_wait(words->word, (uint32_t)words->expected, deadline));
    return wait_for_any(words, count, deadline);
}
