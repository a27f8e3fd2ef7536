/* epoll. The subscriptions are in the servers of the watched files (file.watch), in one set for each server, so they
 * end when a file's last descriptor closes. This process keeps only the handles of the sets.
 *
 * The descriptor is a counter that every instance watches. Adding a set writes to it, which makes waiting threads look
 * at the new set too. Set 0 often holds nothing else, and is then asked only before a wait or after such a write.
 * No server knows that one instance holds another: the outer one asks the inner one's sets.
 *
 * The process that made an instance waits on a Notification of the instance, and so knows which sets are quiet:
 *   - A set is *due*, or it has that Notification to signal, or it has signalled it.
 *   - A thread takes the due and the signalled sets, and puts back those that it has not left the Notification with.
 *   - If it leaves anything to be looked at while another thread waits, it wakes one.
 * Only that process claims subscriptions (claims.h). While it has any, a call that may wait asks no quiet set. */
#include <abi/pipe_ring.h>
#include <abi/socket.h>
#include <abi/watch_flags.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/service.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <unistd.h>

#include "claims.h"
#include "wait_loop.h"

#define SETS_MAX    32u
#define NESTED_BIT  (1ull << SETS_MAX) /* the bits below stand for sets */
#define DEPTH_MAX   4                  /* of the instances below one that is added */
#define OWN_KEY     UINT32_MAX         /* other keys are descriptors */
#define SET_BITS    (NESTED_BIT - 1)
#define CLAIM_AFTER 8u  /* events of a subscription that has not changed */
#define SCANNED_MAX 64u /* claims that a call which does not wait tests one by one, to stay out of the kernel */
static_assert(CLAIM_FIRST_BIT > SETS_MAX && !(CLAIM_BITS & ~PIPE_RING_ALL_BITS), "the bits of the Notification");

struct set {
    handle_t handle;
    uint64_t server;
    bool gone; /* its server has ended */
    bool has_sockets;
    struct viewer viewer;
};

/* The latest subscription of a descriptor, for the cases that its server cannot handle. */
struct interest {
    uint64_t data;
    handle_t file; /* HANDLE_NONE: there is none */
    uint32_t events;
    uint64_t instance; /* instead of `file`: the token of an epoll instance */
    uint8_t set, reports;
    bool terminal; /* its server cannot tell its open files apart, so closing one does not end the subscription */
};

struct epoll {
    struct os_mutex lock; /* for changes; `sets` only grows, and is read without it */
    pid_t locker;
    uint64_t token;
    handle_t counter;
    uint32_t set_count, turn, waiters;
    bool polled;    /* somebody may be waiting for it through poll or another instance */
    bool nests;     /* it has held another instance */
    bool woken;     /* the counter was written since set 0 was last asked */
    bool mixed;     /* set 0 has held another file than the counter */
    uint64_t forks; /* fork_count when it was made: after a fork, another process may add to its sets */
    struct set sets[SETS_MAX];
    struct interest *interests; /* by descriptor */
    uint32_t interest_count;
    pid_t maker; /* only this process uses the rest */
    handle_t notification;
    uint64_t due;
    bool claims_go_first; /* the sets have filled the last answer */
    struct trust trust;   /* in quiet sets */
    struct claims claims;
};

struct waiting {
    struct epoll *epoll;
    struct epoll_event *events;
    int most;
    bool has_looked;
};

static const struct {
    uint32_t epoll, watch;
} event_names[] = {{EPOLLIN | EPOLLRDNORM, POLL_READABLE},
                   {EPOLLOUT | EPOLLWRNORM, POLL_WRITABLE},
                   {EPOLLHUP, POLL_HANGUP},
                   {EPOLLERR, SOCKET_POLL_ERROR},
                   {EPOLLRDHUP, POLL_INPUT_ENDED},
                   {EPOLLET, WATCH_EDGE},
                   {EPOLLEXCLUSIVE, WATCH_EXCLUSIVE},
                   {EPOLLONESHOT, WATCH_ONCE}};

static uint32_t translate(uint32_t events, bool to_watch)
{
    uint32_t result = 0;
    for (size_t i = 0; i < sizeof event_names / sizeof *event_names; i++)
        if (events & (to_watch ? event_names[i].epoll : event_names[i].watch))
            result |= to_watch ? event_names[i].watch : event_names[i].epoll;
    return result;
}

static bool is_maker(const struct epoll *e)
{
    return e->maker == getpid();
}

/* After fork, the lock may belong to a thread that was not copied. */
static void enter(struct epoll *e)
{
    signals_hold();
    if (e->locker != getpid()) {
        libc_lock();
        if (e->locker != getpid())
            e->lock = (struct os_mutex){0};
        e->locker = getpid();
        libc_unlock();
    }
    os_mutex_lock(&e->lock);
}

static void leave(struct epoll *e)
{
    os_mutex_unlock(&e->lock);
    signals_release();
}

/* ---- subscribing ---- */

static uint32_t set_index(const struct epoll *e, uint64_t server)
{
    uint32_t i = 0;
    while (i < e->set_count && e->sets[i].server != server)
        i++;
    return i;
}

static void wake_waiters(struct epoll *e)
{
    if (!__atomic_exchange_n(&e->polled, false, __ATOMIC_SEQ_CST) && !__atomic_load_n(&e->waiters, __ATOMIC_SEQ_CST))
        return;
    file_write(e->counter, DEADLINE_NEVER, FILE_OFFSET_OWN, &(uint64_t){1}, sizeof(uint64_t), NULL);
    __atomic_store_n(&e->woken, true, __ATOMIC_SEQ_CST);
    os_signal(e->notification, NESTED_BIT);
}

static err_t add_set(struct epoll *e, handle_t file)
{
    struct set set = {0};
    err_t err = file_watch(file, DEADLINE_NEVER, WATCH_OPEN_SET, e->token, 0, 0, 0, &set.server, &set.handle);
    if (err)
        return err;
    if (set_index(e, set.server) < e->set_count || e->set_count == SETS_MAX) {
        os_handle_close(set.handle);
        return set_index(e, set.server) < e->set_count ? E_OK : E_FULL;
    }
    e->sets[e->set_count] = set;
    __atomic_store_n(&e->set_count, e->set_count + 1, __ATOMIC_SEQ_CST);
    __atomic_fetch_or(&e->due, 1ull << (e->set_count - 1), __ATOMIC_SEQ_CST);
    wake_waiters(e);
    return E_OK;
}

static err_t subscribe(struct epoll *e, handle_t file, enum watch_action action, uint32_t key,
                       const struct epoll_event *event, uint32_t *set_out)
{
    uint64_t server = 0;
    uint32_t events = translate(event->events, true);
    err_t err = file_watch(file, DEADLINE_NEVER, action, e->token, key, events, event->data.u64, &server, NULL);
    if (err == E_NO_ENTRY && action == WATCH_ADD) {
        err = add_set(e, file);
        if (!err)
            err = file_watch(file, DEADLINE_NEVER, action, e->token, key, events, event->data.u64, &server, NULL);
    }
    if (!err && set_index(e, server) == e->set_count) /* a process that shares this instance made the set */
        err = add_set(e, file);
    *set_out = set_index(e, server);
    if (*set_out == 0 && key != OWN_KEY)
        __atomic_store_n(&e->mixed, true, __ATOMIC_SEQ_CST);
    return err;
}

static struct interest *interest_make(struct epoll *e, uint32_t fd)
{
    if (fd >= e->interest_count) {
        uint32_t count = 2 * fd + 16;
        struct interest *grown = realloc(e->interests, count * sizeof *grown);
        if (!grown)
            return NULL;
        memset(grown + e->interest_count, 0, (count - e->interest_count) * sizeof *grown);
        e->interests = grown;
        e->interest_count = count;
    }
    return &e->interests[fd];
}

static handle_t handle_of(int fd)
{
    struct open_file *file = file_for_reading(fd);
    handle_t handle = file ? file->handle : HANDLE_NONE;
    if (file)
        file_release(file);
    return handle;
}

/* Ends the subscription of a terminal whose descriptor has been closed. Returns whether there was one. */
static bool drop_closed_terminal(struct epoll *e, uint32_t fd)
{
    struct interest *interest = fd < e->interest_count ? &e->interests[fd] : NULL;
    if (!interest || !interest->terminal || interest->file == handle_of((int)fd))
        return false;
    file_watch(e->sets[interest->set].handle, DEADLINE_NEVER, WATCH_REMOVE, 0, fd, 0, 0, NULL, NULL);
    *interest = (struct interest){0};
    return true;
}

/* The next instance that `e` holds, at *fd or later, as a held file. NULL: there is none. */
static struct open_file *next_nested(struct epoll *e, uint32_t *fd, struct interest *interest_out)
{
    for (; __atomic_load_n(&e->nests, __ATOMIC_ACQUIRE); ++*fd) {
        enter(e);
        while (*fd < e->interest_count && !e->interests[*fd].instance)
            ++*fd;
        *interest_out = *fd < e->interest_count ? e->interests[*fd] : (struct interest){0};
        leave(e);
        struct open_file *file = interest_out->instance ? file_for_reading((int)*fd) : NULL;
        if (!interest_out->instance || (file && file->epoll && file->epoll->token == interest_out->instance))
            return file;
        if (file)
            file_release(file);
    }
    return NULL;
}

/* Whether adding `inner` to `outer` would make a cycle or too long a chain. */
static bool would_loop(const struct epoll *outer, struct epoll *inner, int depth)
{
    bool loops = inner == outer || depth > DEPTH_MAX;
    struct interest interest;
    for (uint32_t fd = 0; !loops; fd++) {
        struct open_file *file = next_nested(inner, &fd, &interest);
        if (!file)
            break;
        loops = would_loop(outer, file->epoll, depth + 1);
        file_release(file);
    }
    return loops;
}

static err_t change_nested(struct epoll *e, enum watch_action action, struct interest *interest,
                           const struct epoll *inner, const struct epoll_event *event)
{
    if ((interest->instance == inner->token) == (action == WATCH_ADD))
        return action == WATCH_ADD ? E_EXISTS : E_NO_ENTRY;
    *interest = (struct interest){
        .data = event->data.u64, .events = event->events, .instance = action == WATCH_REMOVE ? 0 : inner->token};
    __atomic_store_n(&e->nests, true, __ATOMIC_SEQ_CST);
    if (event->events)
        wake_waiters(e);
    return E_OK;
}

static err_t change(struct epoll *e, enum watch_action action, int fd, struct open_file *file,
                    const struct epoll_event *event)
{
    uint32_t set;
    struct interest *interest = interest_make(e, (uint32_t)fd);
    if (!interest)
        return E_NO_MEMORY;
    drop_closed_terminal(e, (uint32_t)fd);
    if (action == WATCH_CHANGE && interest->file == file->handle && (interest->events & EPOLLEXCLUSIVE))
        return E_INVALID;
    if (file->epoll)
        return change_nested(e, action, interest, file->epoll, event);
    err_t err = subscribe(e, file->handle, action, (uint32_t)fd, event, &set);
    if (!err && set < e->set_count && file_kind(file) == FILE_SOCKET)
        e->sets[set].has_sockets = true;
    if (action == WATCH_REMOVE)
        *interest = (struct interest){0};
    else if (!err)
        *interest = (struct interest){.data = event->data.u64,
                                      .file = file->handle,
                                      .events = event->events,
                                      .set = (uint8_t)set,
                                      .terminal = file_kind(file) == FILE_TERMINAL};
    return err == E_NOT_SUPPORTED || err == E_BAD_SYSCALL ? E_NOT_PERMITTED : err;
}

static err_t check_change(const struct open_file *instance, int operation, const struct open_file *file,
                          uint32_t events)
{
    if (!instance->epoll || file == instance || operation < EPOLL_CTL_ADD || operation > EPOLL_CTL_MOD)
        return E_INVALID;
    if ((events & EPOLLEXCLUSIVE) && (operation == EPOLL_CTL_MOD || file->epoll || events & EPOLLONESHOT))
        return E_INVALID;
    return file->epoll && operation == EPOLL_CTL_ADD && would_loop(instance->epoll, file->epoll, 1) ? E_LOOP : E_OK;
}

int epoll_ctl(int epoll, int operation, int fd, struct epoll_event *event)
{
    static_assert(EPOLL_CTL_ADD == WATCH_ADD && EPOLL_CTL_DEL == WATCH_REMOVE && EPOLL_CTL_MOD == WATCH_CHANGE, "");
    if (operation != EPOLL_CTL_DEL && !event)
        return libc_fail(EFAULT);
    struct open_file *instance = file_for_io(epoll), *file = instance ? file_for_io(fd) : NULL;
    err_t err = E_BAD_HANDLE;
    if (file)
        err = check_change(instance, operation, file, operation == EPOLL_CTL_DEL ? 0 : event->events);
    if (!err) {
        enter(instance->epoll);
        err = change(instance->epoll, (enum watch_action)operation, fd, file,
                     operation == EPOLL_CTL_DEL ? &(struct epoll_event){0} : event);
        leave(instance->epoll);
    }
    if (file)
        file_release(file);
    if (instance)
        file_release(instance);
    return libc_result(err);
}

void epoll_free(struct epoll *e)
{
    enter(e);
    if (is_maker(e))
        claims_end(&e->claims);
    leave(e);
    if (e->notification)
        os_handle_close(e->notification);
    for (uint32_t i = 0; i < e->set_count; i++) {
        viewer_end(&e->sets[i].viewer);
        os_handle_close(e->sets[i].handle);
    }
    free(e->interests);
    free(e);
}

static err_t attach(struct open_file *file)
{
    uint32_t set;
    struct epoll *e = file->epoll = calloc(1, sizeof *e);
    if (!e)
        return E_NO_MEMORY;
    e->counter = file->handle;
    e->forks = fork_count;
    e->maker = getpid();
    const err_t err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &e->notification);
    if (err)
        return err;
    /* Whoever knows the token can use the sets. Without entropy it is at least unique. */
    if (getrandom(&e->token, sizeof e->token, GRND_NONBLOCK) < 0)
        e->token = os_clock(CLOCK_ID_REALTIME_NS) ^ (uint64_t)getpid() << 32;
    return subscribe(e, e->counter, WATCH_ADD, OWN_KEY, &(struct epoll_event){.events = EPOLLIN | EPOLLET}, &set);
}

int epoll_create1(int flags)
{
    int fd = flags & ~EPOLL_CLOEXEC ? libc_fail(EINVAL) : counter_open(COUNTER_EVENTS, 0, flags);
    struct open_file *file = fd < 0 ? NULL : file_of(fd);
    if (!file)
        return -1;
    err_t err = attach(file);
    file_release(file);
    if (err)
        close(fd);
    return err ? libc_fail(ENOMEM) : fd;
}

int epoll_create(int size)
{
    if (size > 0)
        return epoll_create1(0);
    return libc_fail(EINVAL);
}

/* ---- waiting ---- */

/* The files of a server that has ended report an error, once. */
static int report_lost(struct epoll *e, uint32_t set, struct epoll_event *events, int most)
{
    int count = 0;
    enter(e);
    if (is_maker(e))
        claims_end(&e->claims);
    for (uint32_t fd = 0; fd < e->interest_count && count < most; fd++) {
        struct interest *interest = &e->interests[fd];
        if (!interest->file || interest->set != set)
            continue;
        if (interest->file == handle_of((int)fd))
            events[count++] = (struct epoll_event){EPOLLERR | EPOLLHUP, {.u64 = interest->data}};
        *interest = (struct interest){0};
    }
    e->sets[set].gone = count < most;
    leave(e);
    return count;
}

/* Each of two events has two names. A subscription that another process has made gets the usual one. */
static uint32_t events_of(const struct epoll *e, const struct watch_event *found)
{
    const uint32_t asked = found->key < e->interest_count ? e->interests[found->key].events : 0;
    const uint32_t optional =
        EPOLLRDNORM | EPOLLWRNORM | (asked & EPOLLRDNORM ? EPOLLIN : 0) | (asked & EPOLLWRNORM ? EPOLLOUT : 0);
    return translate(found->events, false) & (asked | ~optional);
}

static void try_claim(struct epoll *e, uint32_t fd)
{
    const struct interest *interest = &e->interests[fd];
    struct open_file *file = is_maker(e) ? file_for_reading((int)fd) : NULL;
    if (!file)
        return;
    const struct claim_request request = {
        .token = e->token,
        .notification = e->notification,
        .fd = fd,
        .events = translate(interest->events, true),
        .names = {interest->events & (EPOLLIN | EPOLLRDNORM), interest->events & (EPOLLOUT | EPOLLWRNORM)}};
    if (file->handle == interest->file)
        claims_try(&e->claims, file, &request);
    file_release(file);
}

static int report(struct epoll *e, const struct watch_event *found, uint32_t found_count, struct epoll_event *events)
{
    int count = 0;
    enter(e);
    for (const struct watch_event *f = found; f < found + found_count; f++) {
        if (f->key == OWN_KEY || drop_closed_terminal(e, f->key))
            continue;
        events[count++] = (struct epoll_event){events_of(e, f), {.u64 = f->data}};
        if (f->key < e->interest_count && ++e->interests[f->key].reports % CLAIM_AFTER == 0)
            try_claim(e, f->key);
    }
    leave(e);
    return count;
}

static int collect(struct epoll *e, uint32_t set, struct epoll_event *events, int most, handle_t notification)
{
    struct watch_event found[WATCH_EVENTS_MAX];
    struct viewer *viewer = &e->sets[set].viewer;
    uint32_t bytes = 0, shown;
    int count = 0;
    if (viewer_collect(viewer, found, (uint32_t)most, &shown)) {
        count = shown ? report(e, found, shown, events) : 0;
        if (count || !notification)
            return count;
    }
    const uint64_t bits = 1ull << set | (is_maker(e) ? 0 : PIPE_RING_NO_CLAIMS);
    do { /* a set that answers with events has not taken the Notification */
        err_t err = file_collect(e->sets[set].handle, DEADLINE_NEVER, (uint32_t)most, bits, notification, NULL, found,
                                 sizeof found, &bytes);
        if (e->sets[set].has_sockets)
            viewer_note_answer(viewer, e->sets[set].handle, err, notification != HANDLE_NONE);
        if (err == E_GONE)
            return report_lost(e, set, events, most);
        if (err)
            return err == E_FULL ? libc_fail(ENOMEM) : 0; /* a node that is out of reach is asked again later */
        const uint32_t received = bytes / sizeof *found;
        const uint32_t taken = received < (size_t)most ? received : (uint32_t)most;
        count = bytes ? report(e, found, taken, events) : 0;
    } while (bytes && !count);
    return count;
}

static bool is_ready(struct epoll *e, uint64_t bit, handle_t notification, int depth);

static void spend_one_shot(struct epoll *e, uint32_t fd)
{
    enter(e);
    if (e->interests[fd].events & EPOLLONESHOT)
        e->interests[fd].events = 0;
    leave(e);
}

__attribute__((noinline)) static int collect_nested(struct epoll *e, struct epoll_event *events, int most,
                                                    handle_t notification)
{
    struct interest interest;
    int count = 0;
    for (uint32_t fd = 0; count < most; fd++) {
        struct open_file *file = next_nested(e, &fd, &interest);
        if (!file)
            break;
        if ((interest.events & EPOLLIN) && is_ready(file->epoll, NESTED_BIT, count ? HANDLE_NONE : notification, 1)) {
            events[count++] = (struct epoll_event){EPOLLIN, {.u64 = interest.data}};
            spend_one_shot(e, fd);
        }
        file_release(file);
    }
    return count;
}

static bool holds_only_counter(const struct epoll *e)
{
    return !__atomic_load_n(&e->mixed, __ATOMIC_SEQ_CST) && e->forks == __atomic_load_n(&fork_count, __ATOMIC_SEQ_CST);
}

/* Asks the sets that have their bit in `asked`, and clears in *due those that will signal or have ended. The sets take
 * turns at being first, so that a busy one cannot fill every answer. */
static int ask_sets(const struct waiting *w, handle_t notification, uint64_t asked, uint64_t *due)
{
    struct epoll *e = w->epoll;
    uint32_t first = __atomic_fetch_add(&e->turn, 1, __ATOMIC_RELAXED), known;
    int count = 0;
    do {
        known = __atomic_load_n(&e->set_count, __ATOMIC_ACQUIRE);
        *due &= (1ull << known) - 1;
        for (uint32_t i = 0; i < known && count < w->most; i++) {
            const uint32_t set = (first + i) % known;
            const uint64_t bit = 1ull << set;
            const handle_t to_signal = count ? HANDLE_NONE : notification;
            if (e->sets[set].gone)
                *due &= ~bit;
            if (e->sets[set].gone || !(asked & bit))
                continue;
            if (set == 0 && !__atomic_exchange_n(&e->woken, false, __ATOMIC_SEQ_CST) && !(to_signal && *due & bit) &&
                holds_only_counter(e))
                continue;
            const int found = collect(e, set, w->events + count, w->most - count, to_signal);
            if (found < 0)
                return count ? count : -1;
            if (!found && to_signal)
                *due &= ~bit;
            count += found;
        }
    } while (!count && known != __atomic_load_n(&e->set_count, __ATOMIC_ACQUIRE));
    return count;
}

static int add_nested(const struct waiting *w, int count, handle_t notification)
{
    if (count < 0 || !__atomic_load_n(&w->epoll->nests, __ATOMIC_ACQUIRE))
        return count;
    return count + collect_nested(w->epoll, w->events + count, w->most - count, count ? HANDLE_NONE : notification);
}

__attribute__((noinline)) static int look_as_child(void *context, handle_t notification, uint64_t signalled)
{
    uint64_t due = signalled & 1 ? SET_BITS : signalled; /* set 0 tells of new sets */
    return add_nested(context, ask_sets(context, notification, due, &due), notification);
}

/* `is_fresh`: no wait has just taken the Notification's bits. They are needed only if no wait follows either. */
__attribute__((always_inline)) static inline int look_with_claims(const struct waiting *w, handle_t notification,
                                                                  bool is_fresh, uint64_t *due)
{
    struct epoll *e = w->epoll;
    uint64_t asked = notification ? 0 : SET_BITS, bits;
    int count = 0;
    os_mutex_lock(&e->lock);
    if ((is_fresh || *due & SET_BITS) && !trust_holds(&e->trust)) {
        trust_renew(&e->trust);
        claims_sweep(&e->claims, os_clock(CLOCK_ID_MONOTONIC_NS));
        asked = SET_BITS;
    }
    if (!notification && e->claims.count <= SCANNED_MAX)
        *due |= CLAIM_BITS;
    else if (is_fresh && (asked || *due || e->nests || claims_are_ready(&e->claims)) &&
             os_wait(e->notification, UINT64_MAX, DEADLINE_POLL, &bits) == E_OK)
        *due |= bits;
    if (*due & CLAIM_BITS)
        claims_signalled(&e->claims, *due);
    asked |= *due & SET_BITS;
    const uint64_t made = e->claims.made;
    if (e->claims_go_first && claims_are_ready(&e->claims)) {
        *due |= asked;
    } else if (asked) {
        os_mutex_unlock(&e->lock);
        count = ask_sets(w, notification, asked, due);
        os_mutex_lock(&e->lock);
    }
    e->claims_go_first = count == w->most && e->claims.first;
    const uint32_t claimed = e->claims.count;
    if (count >= 0 && e->claims.first)
        count += claims_collect(&e->claims, made, w->events + count, w->most - count);
    const bool has_lost_claim = e->claims.count < claimed;
    os_mutex_unlock(&e->lock);
    if (!count && has_lost_claim) /* its server has the subscription's events now, and may have been asked before */
        return ask_sets(w, notification, SET_BITS, due);
    return count;
}

__attribute__((always_inline)) static inline int look_as_maker(void *context, handle_t notification, uint64_t signalled)
{
    struct waiting *w = context;
    struct epoll *e = w->epoll;
    const bool is_fresh = !w->has_looked || !notification;
    uint64_t due = __atomic_exchange_n(&e->due, 0, __ATOMIC_SEQ_CST) | (is_fresh ? 0 : signalled);
    int count;
    w->has_looked = true;
    if (__atomic_load_n(&e->claims.count, __ATOMIC_SEQ_CST))
        count = look_with_claims(w, notification, is_fresh, &due);
    else
        count = ask_sets(w, notification, is_fresh ? SET_BITS : due, &due);
    count = add_nested(w, count, notification);
    due &= SET_BITS;
    if (due)
        __atomic_fetch_or(&e->due, due, __ATOMIC_SEQ_CST);
    const bool returns = count || !notification;
    if (returns && __atomic_load_n(&e->waiters, __ATOMIC_SEQ_CST) == 1)
        return count;
    if (due || __atomic_load_n(&e->claims.first, __ATOMIC_SEQ_CST) || (returns && e->nests))
        os_signal(e->notification, NESTED_BIT);
    return count;
}

static int await_events(struct waiting *w, const struct timespec *timeout, const sigset_t *mask)
{
    __atomic_add_fetch(&w->epoll->waiters, 1, __ATOMIC_SEQ_CST);
    const int count = is_maker(w->epoll) ? readiness_wait(look_as_maker, w, w->epoll->notification, timeout, mask)
                                         : readiness_wait(look_as_child, w, HANDLE_NONE, timeout, mask);
    __atomic_sub_fetch(&w->epoll->waiters, 1, __ATOMIC_SEQ_CST);
    return count;
}

int epoll_pwait2(int epoll, struct epoll_event *events, int most, const struct timespec *timeout, const sigset_t *mask)
{
    struct open_file *file = most > 0 ? file_for_io(epoll) : NULL;
    if (!file)
        return most > 0 ? -1 : libc_fail(EINVAL);
    int count = file->epoll ? await_events(&(struct waiting){file->epoll, events, most, false}, timeout, mask)
                            : libc_fail(EINVAL);
    file_release(file);
    return count;
}

int epoll_pwait(int epoll, struct epoll_event *events, int most, int timeout_ms, const sigset_t *mask)
{
    if (timeout_ms < 0)
        return epoll_pwait2(epoll, events, most, NULL, mask);
    const struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    return epoll_pwait2(epoll, events, most, &timeout, mask);
}

int epoll_wait(int epoll, struct epoll_event *events, int most, int timeout_ms)
{
    return epoll_pwait(epoll, events, most, timeout_ms, NULL);
}

/* A chain can grow at its lower end. What lies too deep to be asked counts as ready, so that no event is lost. */
static bool is_ready(struct epoll *e, uint64_t bit, handle_t notification, int depth)
{
    struct interest interest;
    bool ready = depth > 2 * DEPTH_MAX;
    if (notification)
        __atomic_store_n(&e->polled, true, __ATOMIC_SEQ_CST);
    for (uint32_t set = 0; set < __atomic_load_n(&e->set_count, __ATOMIC_ACQUIRE); set++) {
        bool more = false;
        uint32_t bytes;
        err_t err = E_OK;
        if (!e->sets[set].gone)
            err = file_collect(e->sets[set].handle, DEADLINE_NEVER, 0, bit | PIPE_RING_NO_CLAIMS, notification, &more,
                               NULL, 0, &bytes);
        if (more || err == E_GONE)
            return true;
    }
    for (uint32_t fd = 0; !ready; fd++) {
        struct open_file *file = next_nested(e, &fd, &interest);
        if (!file)
            break;
        ready = (interest.events & EPOLLIN) && is_ready(file->epoll, bit, notification, depth + 1);
        file_release(file);
    }
    return ready;
}

uint32_t epoll_ready(struct epoll *e, uint64_t bit, handle_t notification)
{
    return is_ready(e, bit, notification, 0) ? POLL_READABLE : 0;
}
