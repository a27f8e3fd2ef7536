/* poll and select: every descriptor's server, or the other end of its ring, is asked to signal one Notification, which
 * is then waited for. epoll waits in the same way. */
#include <abi/socket.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/time.h>

#include "wait_loop.h"

#define READ_EVENTS  (POLLIN | POLLRDNORM)
#define WRITE_EVENTS (POLLOUT | POLLWRNORM)

/* Flags for file.poll. Programs of the SDK may rely on POLLIN at the end of a pipe; user/linux defines its own. */
__attribute__((weak)) uint32_t shoal_poll_flags;

/* One for each thread that has polled. */
static __thread handle_t notification;
static __thread uint64_t notification_owner; /* a forked child must not share its parent's */
__thread uint64_t readiness_recheck_at;

err_t readiness_thread_notification(handle_t *notification_out)
{
    err_t err = E_OK;
    if (!notification || notification_owner != os_startup()->process_id) {
        notification = HANDLE_NONE;
        notification_owner = os_startup()->process_id;
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &notification);
    }
    *notification_out = notification;
    return err;
}

void poll_thread_ended(void)
{
    if (notification && notification_owner == os_startup()->process_id)
        os_handle_close(notification);
}

static err_t poll_socket(struct open_file *file, uint32_t events, uint64_t bit, handle_t signal_to, uint32_t *ready_out)
{
    uint32_t shown;
    const uint32_t reported = events | POLL_HANGUP | SOCKET_POLL_ERROR;
    if (viewer_poll(&file->viewer, &shown) && (!signal_to || (shown & reported))) {
        *ready_out = shown & reported;
        return E_OK;
    }
    const err_t err = file_poll(file->handle, DEADLINE_NEVER, events, bit, signal_to, ready_out);
    viewer_note_answer(&file->viewer, file->handle, err, signal_to != HANDLE_NONE);
    return err;
}

static err_t poll_file(struct open_file *file, uint32_t events, uint64_t bit, handle_t signal_to, uint32_t *ready_out)
{
    if (pipe_ends_poll(file, events, bit, signal_to, ready_out))
        return E_OK;
    if (file->kind == FILE_SOCKET)
        return poll_socket(file, events, bit, signal_to, ready_out);
    return file_poll(file->handle, DEADLINE_NEVER, events | shoal_poll_flags, bit, signal_to, ready_out);
}

static void look(struct pollfd *p, uint64_t bit, handle_t signal_to)
{
    uint32_t ready = 0, events = (p->events & READ_EVENTS ? POLL_READABLE : 0) |
                                 (p->events & WRITE_EVENTS ? POLL_WRITABLE : 0) |
                                 (p->events & POLLRDHUP ? POLL_INPUT_ENDED : 0);
    p->revents = 0;
    if (p->fd < 0)
        return;
    struct open_file *file = file_for_io(p->fd);
    if (!file) {
        p->revents = POLLNVAL;
        return;
    }
    err_t err = E_OK;
    if (file->epoll)
        ready = epoll_ready(file->epoll, bit, signal_to);
    else
        err = poll_file(file, events, bit, signal_to, &ready);
    if (ready & POLL_HANGUP && file->kind == FILE_PIPE && (file->flags & O_ACCMODE) == O_WRONLY) /* no reader */
        ready = (ready & ~POLL_HANGUP) | SOCKET_POLL_ERROR;
    file_release(file);
    if (err == E_NOT_SUPPORTED || err == E_BAD_SYSCALL) /* files: always ready */
        ready = events & ~(uint32_t)POLL_INPUT_ENDED;
    else if (err != E_OK)
        p->revents = POLLERR;
    p->revents |= (ready & POLL_READABLE ? p->events & READ_EVENTS : 0) |
                  (ready & POLL_WRITABLE ? p->events & WRITE_EVENTS : 0) | (ready & POLL_HANGUP ? POLLHUP : 0) |
                  (ready & SOCKET_POLL_ERROR ? POLLERR : 0) | (ready & POLL_INPUT_ENDED ? POLLRDHUP : 0);
}

struct poll_request {
    struct pollfd *fds;
    nfds_t count;
};

static int look_all(void *context, handle_t signal_to, uint64_t signalled)
{
    const struct poll_request *request = context;
    int ready = 0;
    for (nfds_t i = 0; i < request->count; i++) {
        uint64_t bit = 1ull << i % 62;
        if (!(signalled & bit))
            continue;
        look(&request->fds[i], bit,
             ready ? HANDLE_NONE : signal_to); /* once something is ready, nobody needs to signal */
        ready += request->fds[i].revents != 0;
    }
    return ready;
}

struct file_request {
    struct open_file *file;
    uint32_t events;
};

static int look_at_file(void *context, handle_t signal_to, uint64_t signalled)
{
    const struct file_request *request = context;
    uint32_t ready = 0;
    return file_poll(request->file->handle, DEADLINE_NEVER, request->events, 1, signal_to, &ready) || ready;
}

err_t file_await(struct open_file *file, uint32_t events)
{
    int ready;
    return readiness_await(look_at_file, &(struct file_request){file, events}, HANDLE_NONE, DEADLINE_NEVER, &ready);
}

int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *mask)
{
    if (count > limit_of(RLIMIT_NOFILE))
        return libc_fail(EINVAL);
    return readiness_wait(look_all, &(struct poll_request){fds, count}, HANDLE_NONE, timeout, mask);
}

int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    const struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    return ppoll(fds, count, timeout_ms < 0 ? NULL : &timeout, NULL);
}

enum { SETS = 3 };
static const short asked[SETS] = {POLLIN, POLLOUT, POLLPRI};
static const short reported[SETS] = {POLLIN | POLLHUP | POLLERR, POLLOUT | POLLHUP | POLLERR, POLLPRI};

/* Clears the bits of descriptors that are not ready, and counts the rest. */
static int report(const struct pollfd *fds, int count, fd_set *const sets[SETS])
{
    int bits = 0;
    for (int fd = 0; fd < count; fd++)
        if (fds[fd].revents & POLLNVAL)
            return libc_fail(EBADF);
    for (int fd = 0; fd < count; fd++)
        for (int i = 0; i < SETS; i++) {
            if ((fds[fd].events & asked[i]) && (fds[fd].revents & reported[i]))
                bits++;
            else if (sets[i])
                FD_CLR(fd, sets[i]);
        }
    return bits;
}

/* Returns how many entries ppoll has to look at. */
static nfds_t gather(struct pollfd *fds, int count, fd_set *const sets[SETS])
{
    nfds_t used = 0;
    for (int fd = 0; fd < count; fd++) {
        fds[fd] = (struct pollfd){.fd = -1};
        for (int i = 0; i < SETS; i++)
            if (sets[i] && FD_ISSET(fd, sets[i]))
                fds[fd].events |= asked[i];
        /* No file has exceptional conditions, so that set can only give EBADF. */
        if (fds[fd].events & ~POLLPRI || (fds[fd].events && fcntl(fd, F_GETFD) < 0)) {
            fds[fd].fd = fd;
            used = (nfds_t)fd + 1;
        }
    }
    return used;
}

/* The count may exceed FD_SETSIZE: programs define larger sets, or pass their descriptor limit. */
int pselect(int count, fd_set *readable, fd_set *writable, fd_set *exceptional, const struct timespec *timeout,
            const sigset_t *mask)
{
    enum { ON_STACK = 256 };
    fd_set *const sets[SETS] = {readable, writable, exceptional};
    struct pollfd few[ON_STACK];
    if (count < 0)
        return libc_fail(EINVAL);
    count = MIN(count, MAX(fd_end(), FD_SETSIZE));
    struct pollfd *fds = count <= ON_STACK ? few : malloc((size_t)count * sizeof *fds);
    if (!fds)
        return -1;
    int result = ppoll(fds, gather(fds, count, sets), timeout, mask) < 0 ? -1 : report(fds, count, sets);
    if (fds != few)
        free(fds);
    return result;
}

int select(int count, fd_set *readable, fd_set *writable, fd_set *exceptional, struct timeval *timeout)
{
    struct timespec span = {0};
    if (timeout)
        span = (struct timespec){timeout->tv_sec + timeout->tv_usec / 1000000, timeout->tv_usec % 1000000 * 1000};
    return pselect(count, readable, writable, exceptional, timeout ? &span : NULL, NULL);
}
