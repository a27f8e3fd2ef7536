/* POSIX message queues: files in /dev/shm, which each call maps. A queue descriptor is the file's descriptor.
 *
 * - One store, of a slot's serial number, adds or removes a message. So a process can be killed at any time.
 * - A process that asks for notification locks the byte at its pid. The request ends with that lock, which is when the
 *   process closes the queue or ends. */
#include <idl/file.h>
#include <mqueue.h>
#include <os/own_maps.h>
#include <shoal/runtime.h>
#include <stdarg.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "memory/mapping.h"
#include "process/ids.h"

#define MAGIC             0x716d2d6c616f6873ull /* "shoal-mq" */
#define PREFIX            ".mq."
#define MESSAGES_MAX      1024
#define MESSAGE_BYTES_MAX (1l << 20)

struct slot {
    uint64_t serial; /* 0: free */
    uint32_t priority, bytes;
};

/* Followed by `capacity` slots, and then their data. */
struct queue {
    uint64_t magic, last_serial;
    uint32_t capacity, message_bytes;
    uint32_t lock, arrivals, departures; /* futexes */
    pid_t notified;                      /* 0: none */
    int signal;
    union sigval value;
    struct slot slots[];
};

/* A call on a queue that is mapped and locked. */
struct visit {
    struct open_file *file;
    struct queue *queue;
    uint64_t mapped_bytes;
    uint32_t capacity, message_bytes; /* checked copies */
};

struct transfer {
    char *message;
    size_t bytes;
    unsigned priority;
    const struct timespec *until;
};

static uint64_t bytes_of(uint64_t capacity, uint64_t message_bytes)
{
    return sizeof(struct queue) + capacity * (sizeof(struct slot) + message_bytes);
}

static void unmap(const struct visit *v)
{
    if (v->queue)
        os_vm_unmap(os_process(), (uint64_t)v->queue, v->mapped_bytes);
    file_release(v->file);
}

static void leave(const struct visit *v)
{
    shared_unlock(&v->queue->lock);
    unmap(v);
    signals_release();
}

/* Returns 0, after which `leave` must follow, or an errno value. */
static int enter(mqd_t fd, struct visit *v)
{
    handle_t memory = HANDLE_NONE;
    uint64_t offset, bytes = 0, at = 0;
    *v = (struct visit){.file = file_of(fd)};
    if (!v->file)
        return EBADF;
    if (file_kind(v->file) == FILE_REGULAR &&
        !file_memory(v->file->handle, DEADLINE_NEVER, FILE_MAP_SHARED, 0, 1, &memory, &offset, &bytes)) {
        v->mapped_bytes = pages_up(bytes);
        if (bytes >= sizeof *v->queue && !os_map_own(memory, offset, v->mapped_bytes, VM_READ | VM_WRITE, &at))
            v->queue = (struct queue *)at;
        os_handle_close(memory);
    }
    const bool is_queue = v->queue && v->queue->magic == MAGIC;
    if (is_queue) {
        v->capacity = v->queue->capacity;
        v->message_bytes = v->queue->message_bytes;
    }
    if (!is_queue || v->capacity > MESSAGES_MAX || bytes != bytes_of(v->capacity, v->message_bytes)) {
        unmap(v);
        return EBADF;
    }
    signals_hold();
    shared_lock(&v->queue->lock);
    return 0;
}

static char *data_of(const struct visit *v, const struct slot *slot)
{
    return (char *)(v->queue->slots + v->capacity) + (size_t)(slot - v->queue->slots) * v->message_bytes;
}

static long count_messages(const struct visit *v)
{
    long count = 0;
    for (uint32_t i = 0; i < v->capacity; i++)
        if (v->queue->slots[i].serial != 0)
            count++;
    return count;
}

/* ---- opening ---- */

static int queue_path(const char *name, char path[NAMED_PATH_BYTES])
{
    name += strspn(name, "/");
    if (!*name || strchr(name, '/'))
        return libc_fail(*name ? EACCES : ENOENT);
    return named_path(PREFIX, name, path);
}

static int create(const char *path, va_list arguments)
{
    static const struct mq_attr usual = {.mq_maxmsg = 10, .mq_msgsize = 8192};
    const mode_t mode = va_arg(arguments, mode_t);
    const struct mq_attr *given = va_arg(arguments, const struct mq_attr *), *a = given ? given : &usual;
    if (a->mq_maxmsg <= 0 || a->mq_maxmsg > MESSAGES_MAX || a->mq_msgsize <= 0 || a->mq_msgsize > MESSAGE_BYTES_MAX)
        return EINVAL;
    if (bytes_of((uint64_t)a->mq_maxmsg, (uint64_t)a->mq_msgsize) > limit_of(RLIMIT_MSGQUEUE))
        return EMFILE;
    const struct queue empty = {MAGIC, .capacity = (uint32_t)a->mq_maxmsg, .message_bytes = (uint32_t)a->mq_msgsize};
    return named_create(path, mode, &empty, sizeof empty, bytes_of(empty.capacity, empty.message_bytes));
}

/* The file is open for both, because receiving changes it too. */
static mqd_t open_as(const char *path, int flags)
{
    const int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | (flags & O_NONBLOCK));
    struct open_file *file = fd < 0 ? NULL : file_of(fd);
    if (!file)
        return -1;
    file->flags = flags & (O_ACCMODE | O_NONBLOCK);
    file_release(file);
    return fd;
}

mqd_t mq_open(const char *name, int flags, ...)
{
    char path[NAMED_PATH_BYTES];
    va_list arguments;
    if ((flags & O_ACCMODE) == O_ACCMODE)
        return libc_fail(EINVAL);
    if (queue_path(name, path))
        return -1;
    va_start(arguments, flags);
    int error = 0;
    if (flags & O_CREAT) {
        if (access(path, F_OK) == 0)
            error = EEXIST;
        else
            error = create(path, arguments);
    }
    va_end(arguments);
    if (error && (error != EEXIST || (flags & O_EXCL)))
        return libc_fail(error);
    return open_as(path, flags);
}

int mq_close(mqd_t fd)
{
    return close(fd);
}

int mq_unlink(const char *name)
{
    char path[NAMED_PATH_BYTES];
    if (queue_path(name, path) || unlink(path))
        return errno == EPERM ? libc_fail(EACCES) : -1;
    return 0;
}

int mq_setattr(mqd_t fd, const struct mq_attr *attributes, struct mq_attr *before)
{
    struct visit v;
    int error = EINVAL;
    if (!attributes || !(attributes->mq_flags & ~O_NONBLOCK))
        error = enter(fd, &v);
    if (error)
        return libc_fail(error);
    const struct mq_attr old = {v.file->flags & O_NONBLOCK, v.capacity, v.message_bytes, count_messages(&v), {0}};
    if (attributes)
        v.file->flags = (v.file->flags & ~O_NONBLOCK) | (int)attributes->mq_flags;
    leave(&v);
    if (before)
        *before = old;
    return 0;
}

int mq_getattr(mqd_t fd, struct mq_attr *attributes)
{
    return mq_setattr(fd, NULL, attributes);
}

/* ---- notification ---- */

static bool has_request(const struct visit *v)
{
    const uint64_t pid = (uint32_t)v->queue->notified;
    uint32_t held = FILE_UNLOCKED;
    return pid &&
           !file_lock_test(v->file->handle, DEADLINE_NEVER, FILE_LOCK_EXCLUSIVE, 1, pid, pid, &held, NULL, NULL,
                           NULL) &&
           held != FILE_UNLOCKED;
}

static int request(const struct visit *v, mqd_t fd, const struct sigevent *event)
{
    const short type = (v->file->flags & O_ACCMODE) == O_WRONLY ? F_WRLCK : F_RDLCK;
    if (has_request(v))
        return EBUSY;
    if (fcntl(fd, F_SETLK, &(struct flock){.l_type = type, .l_start = getpid(), .l_len = 1}))
        return errno;
    v->queue->signal = event->sigev_notify == SIGEV_SIGNAL ? event->sigev_signo : 0;
    v->queue->value = event->sigev_value;
    v->queue->notified = getpid();
    return 0;
}

int mq_notify(mqd_t fd, const struct sigevent *event)
{
    struct visit v;
    if (event && event->sigev_notify != SIGEV_NONE &&
        (event->sigev_notify != SIGEV_SIGNAL || (unsigned)event->sigev_signo >= NSIG))
        return libc_fail(event->sigev_notify == SIGEV_THREAD ? ENOTSUP : EINVAL);
    int error = enter(fd, &v);
    if (error)
        return libc_fail(error);
    if (event)
        error = request(&v, fd, event);
    else if (v.queue->notified == getpid())
        v.queue->notified = 0;
    leave(&v);
    return error ? libc_fail(error) : 0;
}

static void notify(const struct visit *v)
{
    struct queue *q = v->queue;
    if (has_request(v)) {
        ids_exempt(true);
        (void)signal_send_value(q->notified, q->signal, SIGNAL_OWN_MESSAGE, q->value);
        ids_exempt(false);
    }
    q->notified = 0;
}

/* ---- sending and receiving. An attempt returns 0, EAGAIN if it has to wait, or another errno value. ---- */

/* Waiters are woken before the change, so that it cannot be missed if this process is killed in between. */
static uint32_t announce(uint32_t *futex)
{
    ++*futex;
    return os_futex_wake(futex, UINT32_MAX);
}

static int try_send(const struct visit *v, struct transfer *t)
{
    struct slot *slot = v->queue->slots;
    const long count = count_messages(v);
    if ((v->file->flags & O_ACCMODE) == O_RDONLY)
        return EBADF;
    if (t->bytes > v->message_bytes)
        return EMSGSIZE;
    if (count == v->capacity)
        return EAGAIN;
    while (slot->serial && slot < v->queue->slots + v->capacity - 1)
        slot++;
    memcpy(data_of(v, slot), t->message, t->bytes);
    *slot = (struct slot){0, t->priority, (uint32_t)t->bytes};
    const bool awaited = announce(&v->queue->arrivals);
    __atomic_store_n(&slot->serial, ++v->queue->last_serial, __ATOMIC_RELEASE);
    if (count == 0 && !awaited)
        notify(v);
    return 0;
}

static int try_receive(const struct visit *v, struct transfer *t)
{
    struct slot *first = NULL;
    if ((v->file->flags & O_ACCMODE) == O_WRONLY)
        return EBADF;
    if (t->bytes < v->message_bytes)
        return EMSGSIZE;
    for (struct slot *s = v->queue->slots; s < v->queue->slots + v->capacity; s++)
        if (s->serial &&
            (!first || s->priority > first->priority || (s->priority == first->priority && s->serial < first->serial)))
            first = s;
    if (!first)
        return EAGAIN;
    t->bytes = first->bytes < v->message_bytes ? first->bytes : v->message_bytes;
    t->priority = first->priority;
    memcpy(t->message, data_of(v, first), t->bytes);
    announce(&v->queue->departures);
    __atomic_store_n(&first->serial, 0, __ATOMIC_RELEASE);
    return 0;
}

/* One attempt, and one wait if it failed. E_AGAIN: try again. `error` is the result otherwise. */
static err_t try_or_wait(mqd_t fd, struct transfer *t, bool sends, int *error)
{
    struct visit v;
    *error = enter(fd, &v);
    if (*error)
        return E_OK;
    if (sends)
        *error = try_send(&v, t);
    else
        *error = try_receive(&v, t);
    const bool waits = *error == EAGAIN && !(v.file->flags & O_NONBLOCK);
    if (waits && t->until && (!timespec_valid(t->until) || t->until->tv_sec < 0))
        *error = EINVAL;
    if (!waits || *error == EINVAL) {
        leave(&v);
        return E_OK;
    }
    const uint32_t *futex = sends ? &v.queue->departures : &v.queue->arrivals, seen = *futex;
    shared_unlock(&v.queue->lock);
    signals_release();
    err_t err = E_INTERRUPTED;
    if (!signal_control_of(os_ipc_buffer())->due)
        err = os_futex_wait(futex, seen, t->until ? deadline_of(CLOCK_REALTIME, t->until) : DEADLINE_NEVER);
    unmap(&v);
    *error = libc_errno(err);
    if (err)
        return err;
    return E_AGAIN;
}

/* Blocks. */
static int transfer(mqd_t fd, struct transfer *t, bool sends)
{
    int error;
    err_t err;
    do {
        blocking_begin();
        err = try_or_wait(fd, t, sends, &error);
    } while (blocking_end(err) || err == E_AGAIN);
    return error ? libc_fail(error) : 0;
}

int mq_timedsend(mqd_t fd, const char *message, size_t bytes, unsigned priority, const struct timespec *until)
{
    struct transfer t = {(char *)message, bytes, priority, until};
    if (priority >= MQ_PRIO_MAX)
        return libc_fail(EINVAL);
    return transfer(fd, &t, true);
}

int mq_send(mqd_t fd, const char *message, size_t bytes, unsigned priority)
{
    return mq_timedsend(fd, message, bytes, priority, NULL);
}

ssize_t mq_timedreceive(mqd_t fd, char *message, size_t capacity, unsigned *priority, const struct timespec *until)
{
    struct transfer t = {message, capacity, 0, until};
    if (transfer(fd, &t, false))
        return -1;
    if (priority)
        *priority = t.priority;
    return (ssize_t)t.bytes;
}

ssize_t mq_receive(mqd_t fd, char *message, size_t capacity, unsigned *priority)
{
    return mq_timedreceive(fd, message, capacity, priority, NULL);
}
