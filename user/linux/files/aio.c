/* io_setup and its relatives. io_submit performs each request before it returns, as Linux does without O_DIRECT.
 *
 * - A context's id is the address of its ring of events. libaio and fio read that ring and advance its head, so it has
 *   Linux's layout, and no number in it is trusted.
 * - A request reserves its place in the ring before it starts.
 * - The runtime's lock guards the contexts. A call holds a reference while it works or waits without the lock. */
#include <abi/file.h>
#include <base/assert.h>
#include <base/try.h>
#include <limits.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "files.h"

#define RING_MAGIC 0xa10a10a1u
enum { READ = 0, WRITE = 1, SYNC = 2, SYNC_DATA = 3, READ_PIECES = 7, WRITE_PIECES = 8 };
enum { HAS_EVENTFD = 1 };

struct aio_request {
    uint64_t data;
    uint32_t key;
    int transfer_flags;
    uint16_t operation, priority;
    int fd;
    void *buffer;
    uint64_t count; /* of bytes or pieces */
    int64_t offset;
    uint64_t reserved;
    uint32_t flags;
    int eventfd;
};
static_assert(sizeof(struct aio_request) == 64, "struct iocb");

struct aio_event {
    uint64_t data, request;
    int64_t result, second_result;
};

struct aio_ring {
    uint32_t id, slots, head, tail, magic, compatible_features, incompatible_features, header_bytes;
    struct aio_event events[];
};

static struct context {
    struct context *next;
    struct aio_ring *ring;
    uint32_t events; /* as asked for */
    uint32_t slots, tail, in_flight, references;
    uint32_t changes; /* a futex */
    bool is_destroyed;
} *contexts;
static unsigned reserved_events;

/* ---- contexts ---- */

unsigned aio_reserved_events(void)
{
    return reserved_events;
}

void aio_forked(void)
{
    for (struct context *c = contexts; c; c = contexts) {
        contexts = c->next;
        free(c);
    }
    reserved_events = 0;
}

static size_t ring_bytes(uint32_t slots)
{
    return page_up(sizeof(struct aio_ring) + slots * sizeof(struct aio_event));
}

/* Ends the call if there is no such context. */
static struct context *hold(struct aio_ring *ring)
{
    if (!can_write(ring, sizeof *ring))
        call_fail(EINVAL);
    runtime_lock();
    struct context *c = contexts;
    while (c && c->ring != ring)
        c = c->next;
    if (c)
        c->references++;
    runtime_unlock();
    if (!c)
        call_fail(EINVAL);
    return c;
}

static void release(struct context *c)
{
    runtime_lock();
    ASSERT(c->references);
    const bool is_last = !--c->references && c->is_destroyed;
    runtime_unlock();
    if (!is_last)
        return;
    pointers_remapped(munmap(c->ring, ring_bytes(c->slots)));
    free(c);
}

/* The next three run under the lock. */

static uint32_t unread_events(const struct context *c)
{
    return (c->tail + c->slots - __atomic_load_n(&c->ring->head, __ATOMIC_ACQUIRE) % c->slots) % c->slots;
}

static void announce(struct context *c)
{
    c->changes++;
    if (c->references > 1)
        os_futex_wake(&c->changes, UINT32_MAX);
}

static err_t await_change(struct context *c, uint64_t deadline, bool is_interruptible)
{
    const uint32_t seen = c->changes;
    runtime_unlock();
    const err_t err = (is_interruptible ? shoal_futex_wait : os_futex_wait)(&c->changes, seen, deadline);
    runtime_lock();
    return err == E_AGAIN ? E_OK : err;
}

LINUX_CALL(io_setup, unsigned events, struct aio_ring **id)
{
    if (*OUT(id) || (int)events <= 0)
        return -EINVAL;
    if (events > AIO_EVENTS_MAX)
        return -EAGAIN;
    const size_t bytes = ring_bytes(events + 1); /* one slot stays empty */
    struct context *c = malloc(sizeof *c);
    struct aio_ring *ring =
        c ? mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) : MAP_FAILED;
    if (ring == MAP_FAILED) {
        free(c);
        return -ENOMEM;
    }
    const uint32_t slots = (uint32_t)((bytes - sizeof *ring) / sizeof *ring->events);
    *ring =
        (struct aio_ring){.slots = slots, .magic = RING_MAGIC, .compatible_features = 1, .header_bytes = sizeof *ring};
    runtime_lock();
    const bool fits = reserved_events + events <= AIO_EVENTS_MAX;
    *c = (struct context){contexts, ring, events, slots, .references = 1, .is_destroyed = !fits};
    if (fits) {
        contexts = c;
        reserved_events += events;
        *id = ring;
    }
    runtime_unlock();
    release(c);
    return fits ? 0 : -EAGAIN;
}

LINUX_CALL(io_destroy, struct aio_ring *id)
{
    struct context *c = hold(id), **link = &contexts;
    runtime_lock();
    while (*link && *link != c)
        link = &(*link)->next;
    const bool is_listed = *link;
    if (is_listed) {
        *link = c->next;
        reserved_events -= c->events;
        c->is_destroyed = true;
        announce(c);
    }
    while (c->in_flight)
        (void)await_change(c, DEADLINE_NEVER, false);
    runtime_unlock();
    release(c);
    return is_listed ? 0 : -EINVAL;
}

/* ---- requests ---- */

static bool is_read(const struct aio_request *r)
{
    return r->operation == READ || r->operation == READ_PIECES;
}

static bool is_sync(const struct aio_request *r)
{
    return r->operation == SYNC || r->operation == SYNC_DATA;
}

static bool has_pieces(const struct aio_request *r)
{
    return r->operation == READ_PIECES || r->operation == WRITE_PIECES;
}

static long check_transfer(const struct aio_request *r)
{
    const struct note *note = note_of(r->fd);
    if (!shoal_fd_allows(r->fd, is_read(r) ? R_OK : W_OK))
        return -EBADF;
    if (r->transfer_flags & ~(RWF_HIPRI | RWF_DSYNC | RWF_SYNC))
        return unsupported(EOPNOTSUPP, "transfer flags", (unsigned)r->transfer_flags);
    if (r->offset < 0 || r->count > (has_pieces(r) ? IOV_MAX : INT64_MAX) || shoal_fd_kind(r->fd) == FILE_DIRECTORY ||
        shoal_is_signalfd(r->fd) || (note && note->kind == NOTE_PROC_MEMORY))
        return -EINVAL;
    return has_pieces(r) && !can_read(r->buffer, r->count * sizeof(struct iovec)) ? -EFAULT : 0;
}

/* These errors are those of io_submit. Later ones go into the event. */
static long check_request(const struct aio_request *r)
{
    const bool notifies = r->flags & HAS_EVENTFD;
    if (!shoal_fd_allows(r->fd, F_OK) || (notifies && !shoal_fd_allows(r->eventfd, F_OK)))
        return -EBADF;
    if (r->reserved || (notifies && shoal_fd_kind(r->eventfd) != FILE_COUNTER))
        return -EINVAL;
    if (r->flags & ~(uint32_t)HAS_EVENTFD)
        return unsupported(EINVAL, "flags", r->flags);
    if (r->operation > SYNC_DATA && !has_pieces(r))
        return unsupported(EINVAL, "operation", r->operation);
    if (!is_sync(r))
        return check_transfer(r);
    const uint32_t kind = shoal_fd_kind(r->fd);
    const bool has_arguments = r->buffer || r->count || r->offset || r->transfer_flags;
    return has_arguments || (kind != FILE_REGULAR && kind != FILE_DIRECTORY) ? -EINVAL : 0;
}

static long transfer(const struct aio_request *r)
{
    const struct iovec whole = {r->buffer, r->count}, *pieces = has_pieces(r) ? r->buffer : &whole;
    const int count = has_pieces(r) ? (int)r->count : 1;
    const off_t offset = shoal_fd_kind(r->fd) == FILE_REGULAR ? r->offset : -1;
    for (const struct iovec *p = pieces; p < pieces + count; p++) {
        const bool is_inaccessible =
            is_read(r) ? !can_write(p->iov_base, p->iov_len) : !can_read(p->iov_base, p->iov_len);
        if (is_inaccessible)
            return -EFAULT;
    }
    if (has_pieces(r) || r->transfer_flags || offset < 0) /* these two copy the data once more */
        return result((is_read(r) ? preadv2 : pwritev2)(r->fd, pieces, count, offset, r->transfer_flags));
    return result(is_read(r) ? pread(r->fd, r->buffer, r->count, offset) : pwrite(r->fd, r->buffer, r->count, offset));
}

static bool reserve_event(struct context *c)
{
    runtime_lock();
    const bool fits = !c->is_destroyed && unread_events(c) + c->in_flight < c->slots - 1;
    if (fits)
        c->in_flight++;
    runtime_unlock();
    return fits;
}

static void post_event(struct context *c, struct aio_event event)
{
    runtime_lock();
    ASSERT(c->in_flight);
    c->in_flight--;
    c->ring->events[c->tail] = event;
    c->tail = (c->tail + 1) % c->slots;
    __atomic_store_n(&c->ring->tail, c->tail, __ATOMIC_RELEASE);
    announce(c);
    runtime_unlock();
}

static long submit(struct context *c, struct aio_request *const *entry)
{
    if (!can_read(entry, sizeof(void *)) || !can_read(*entry, sizeof **entry))
        return -EFAULT;
    const struct aio_request *given = *entry, r = *given;
    TRY(check_request(&r));
    if (!reserve_event(c))
        return -EAGAIN;
    const long value = is_sync(&r) ? result(fsync(r.fd)) : transfer(&r);
    post_event(c, (struct aio_event){r.data, (uint64_t)given, value < 0 ? -linux_errno((int)-value) : value, 0});
    if (r.flags & HAS_EVENTFD)
        (void)write(r.eventfd, &(uint64_t){1}, sizeof(uint64_t));
    return 0;
}

LINUX_CALL(io_submit, struct aio_ring *id, long count, struct aio_request *const *requests)
{
    if (count < 0)
        return -EINVAL;
    struct context *c = hold(id);
    long done = 0, error = 0;
    while (done < count) {
        error = submit(c, requests + done);
        if (error)
            break;
        done++;
    }
    release(c);
    return done ? done : error;
}

/* Linux gives this answer for a request that is complete, as every submitted one is here. */
LINUX_CALL(io_cancel, struct aio_ring *id, struct aio_request *request, struct aio_event *event)
{
    IN(request);
    return -EINVAL;
}

/* ---- events ---- */

/* Under the lock. */
static err_t take_events(struct context *c, struct aio_event *events, long most, long *count)
{
    if (c->is_destroyed)
        return E_INVALID;
    while (*count < most && unread_events(c)) {
        const uint32_t head = c->ring->head % c->slots;
        if (!can_write(&events[*count], sizeof *events))
            return E_BAD_POINTER;
        events[(*count)++] = c->ring->events[head];
        __atomic_store_n(&c->ring->head, (head + 1) % c->slots, __ATOMIC_RELEASE);
    }
    return E_OK;
}

LINUX_CALL(io_getevents, struct aio_ring *id, long least, long most, struct aio_event *events,
           const struct timespec *timeout)
{
    const uint64_t deadline = timeout ? shoal_deadline_after(guest_timespec(timeout)) : DEADLINE_NEVER;
    if (least < 0 || least > most)
        return -EINVAL;
    struct context *c = hold(id);
    long count = 0;
    err_t err = E_OK;
    runtime_lock();
    while (!err) {
        err = take_events(c, events, most, &count);
        if (err || count >= least)
            break;
        err = await_change(c, deadline, true);
    }
    runtime_unlock();
    release(c);
    return count || err == E_TIMED_OUT ? count : never_restarted(-shoal_errno(err));
}

struct aio_mask {
    const uint64_t *set;
    size_t bytes;
};

LINUX_CALL(io_pgetevents, struct aio_ring *id, long least, long most, struct aio_event *events,
           const struct timespec *timeout, const struct aio_mask *mask)
{
    if (IN_OPTIONAL(mask))
        signals_mask_while_waiting(mask->set, mask->bytes);
    return linux_io_getevents(id, least, most, events, timeout);
}
