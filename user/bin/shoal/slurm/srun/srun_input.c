/* Gives each task of a step its own copy of srun's standard input.
 *
 *   - Nothing is read before a task asks for it, so a `while read` loop around srun keeps its lines.
 *   - Task 0 has a regular file itself. The others read it through srun, each at its own offset.
 *   - A stream passes through a ring, so the fastest task is at most RING_BYTES ahead of the slowest.
 *   - In most MPI programs only one rank reads. So tasks that have read nothing when the ring has been full for
 *     PATIENCE_MS are left behind, and get an error if they read later. */
#include "srun.h"

#include <abi/file.h>
#include <base/assert.h>
#include <errno.h>
#include <jobs/sink.h>
#include <os/serve.h>
#include <os/sync.h>
#include <os/watch.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define RING_BYTES  (1u << 20)
#define BLOCK_BYTES 65536u
#define PATIENCE_MS 10000u
#define DETACHED    UINT64_MAX /* as a position: the task has closed its input, or was left behind */

struct reading {
    struct reading *next;
    handle_t reply;
    uint32_t rank, count;
    bool is_lent;
};

static struct {
    struct os_mutex lock;
    struct os_cond changed;
    handle_t endpoint, arrival;
    struct reader {
        uint64_t position;
        struct watch_source watchers;
    } * readers; /* by rank; a badge is the rank plus 1 */
    struct reading *waiting;
    char *ring;
    uint64_t end;    /* how much of the stream has been read */
    uint32_t wanted; /* bytes beyond that */
    bool is_file, has_ended;
    err_t error;
} input;

/* ---- answering; all with the lock ---- */

static bool is_ready(const struct reader *reader)
{
    return input.is_file || input.has_ended || reader->position != input.end;
}

static err_t peek(uint32_t rank, const char **bytes_out, uint32_t *count)
{
    const uint64_t position = input.readers[rank].position;
    if (position == DETACHED) {
        dprintf(STDERR_FILENO, "srun: error: task %u began to read the standard input too late; use a file\n", rank);
        return E_IO;
    }
    if (input.is_file) {
        const ssize_t got = pread(STDIN_FILENO, input.ring, *count, (off_t)position);
        *bytes_out = input.ring;
        *count = (uint32_t)MAX(got, 0);
        return got < 0 ? E_IO : E_OK;
    }
    ASSERT(position <= input.end && input.end - position <= RING_BYTES);
    const uint64_t unread = MIN(input.end - position, RING_BYTES - position % RING_BYTES);
    *bytes_out = input.ring + position % RING_BYTES;
    *count = (uint32_t)MIN(*count, unread);
    return unread ? E_OK : input.error;
}

/* A caller that was interrupted has taken nothing. */
static void answer(const struct reading *r)
{
    const char *bytes = "";
    uint32_t count = r->count;
    err_t err = peek(r->rank, &bytes, &count);
    if (err)
        count = 0;
    if (count && r->is_lent)
        err = lent_write(r->reply, 0, bytes, count);
    const err_t of_reply = r->is_lent ? file_read_bulk_reply(r->reply, err, &(struct file_read_bulk_out){count})
                                      : file_read_reply(r->reply, err, &(struct file_read_out){bytes, count});
    if (!err && !of_reply)
        input.readers[r->rank].position += count;
}

static void answer_waiting(void)
{
    input.wanted = 0;
    for (struct reading **link = &input.waiting, *r;;) {
        r = *link;
        if (!r)
            break;
        if (!reply_wanted(r->reply)) {
            os_handle_close(r->reply);
        } else if (is_ready(&input.readers[r->rank])) {
            answer(r);
        } else {
            input.wanted = MAX(input.wanted, r->count);
            link = &r->next;
            continue;
        }
        *link = r->next;
        free(r);
    }
    os_signal(input.arrival, 1);
}

/* ---- the tasks' requests ---- */

static void unlock_changed(void)
{
    os_cond_signal(&input.changed);
    os_mutex_unlock(&input.lock);
}

static err_t begin_reading(struct request *r, uint32_t count, bool is_lent)
{
    os_mutex_lock(&input.lock);
    const struct reading reading = {input.waiting, request_keep(r), (uint32_t)r->badge - 1, count, is_lent};
    if (!count || is_ready(&input.readers[reading.rank])) {
        answer(&reading);
    } else {
        input.waiting = memcpy(resize(NULL, sizeof reading), &reading, sizeof reading);
        input.wanted = MAX(input.wanted, count);
    }
    unlock_changed();
    watch_changed(&input.readers[reading.rank].watchers, 0);
    return REPLY_LATER;
}

static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    return begin_reading(r, MIN(in->count, FILE_READ_DATA_MAX), false);
}

static err_t handle_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    return begin_reading(r, (uint32_t)MIN(r->in.lent_length, BLOCK_BYTES), true);
}

/* To find out, it has one more byte read. */
static uint32_t readiness(uint64_t badge)
{
    os_mutex_lock(&input.lock);
    const bool is_readable = is_ready(&input.readers[badge - 1]);
    input.wanted = MAX(input.wanted, is_readable ? 0u : 1u);
    unlock_changed();
    return is_readable ? POLL_READABLE : 0;
}

static err_t handle_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    if (!(in->events & POLL_READABLE))
        return E_OK;
    out->ready = readiness(r->badge);
    if (out->ready)
        return E_OK;
    return watch_poll(&input.readers[r->badge - 1].watchers, r, in);
}

static err_t handle_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out)
{
    return watch_serve(&input.readers[r->badge - 1].watchers, r, in, out);
}

static void on_arrival(struct server *server, uint64_t bits)
{
    for (uint32_t rank = 0; rank < step.tasks; rank++)
        watch_changed(&input.readers[rank].watchers, POLL_READABLE);
}

static void on_closed(struct server *server, uint64_t badge)
{
    watch_forget_all(&input.readers[badge - 1].watchers);
    os_mutex_lock(&input.lock);
    input.readers[badge - 1].position = DETACHED;
    unlock_changed();
}

static void *serve_thread(void *unused)
{
    const struct file_server handlers = {.read = handle_read,
                                         .read_bulk = handle_read_bulk,
                                         .poll = handle_poll,
                                         .watch = handle_watch,
                                         .stat = sink_handlers.stat,
                                         .seek = sink_handlers.seek};
    const struct service service = FILE_SERVED_BY(&handlers);
    struct server server = {.endpoint = input.endpoint,
                            .services = &service,
                            .service_count = 1,
                            .notified = on_arrival,
                            .closed = on_closed};
    const struct watch_ops ops = {.ready = readiness};
    err_t err = os_server_bind(&server, input.arrival);
    if (!err)
        err = watches_start(&server, &ops);
    if (!err)
        err = os_serve(&server);
    slurm_die("cannot pass on the standard input: %s", os_error_text(err));
}

/* ---- reading a stream ---- */

static uint32_t free_bytes(bool leaves_behind)
{
    uint64_t slowest = input.end;
    for (struct reader *reader = input.readers; reader < input.readers + step.tasks; reader++) {
        if (leaves_behind && !reader->position)
            reader->position = DETACHED;
        slowest = MIN(slowest, reader->position);
    }
    return RING_BYTES - (uint32_t)MAX(input.end - slowest, input.end % RING_BYTES);
}

/* Returns how much to read. */
static uint32_t await_demand(void)
{
    while (!input.wanted)
        os_cond_wait(&input.changed, &input.lock, DEADLINE_NEVER);
    const uint64_t deadline = os_deadline_ms(PATIENCE_MS);
    uint32_t space;
    for (bool is_late = false;; is_late = os_deadline_ms(0) >= deadline) {
        space = free_bytes(is_late);
        if (space)
            break;
        os_cond_wait(&input.changed, &input.lock, is_late ? DEADLINE_NEVER : deadline);
    }
    return MIN(space, input.wanted);
}

static void *stream_thread(void *unused)
{
    os_mutex_lock(&input.lock);
    while (!input.has_ended) {
        const uint32_t count = await_demand();
        ssize_t got;
        os_mutex_unlock(&input.lock);
        for (;;) {
            got = read(STDIN_FILENO, input.ring + input.end % RING_BYTES, count);
            if (got >= 0 || (errno != EINTR && errno != EAGAIN))
                break;
            (void)poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1);
        }
        os_mutex_lock(&input.lock);
        input.end += (uint64_t)MAX(got, 0);
        input.has_ended = got <= 0;
        input.error = got < 0 ? E_IO : E_OK;
        answer_waiting();
    }
    os_mutex_unlock(&input.lock);
    return NULL;
}

/* ---- starting ---- */

bool input_share(void)
{
    struct stat status;
    if (step.tasks == 1 || fstat(STDIN_FILENO, &status) != 0 || S_ISCHR(status.st_mode))
        return false;
    const off_t offset = S_ISREG(status.st_mode) ? lseek(STDIN_FILENO, 0, SEEK_CUR) : -1;
    input.is_file = offset >= 0;
    input.ring = resize(NULL, input.is_file ? BLOCK_BYTES : RING_BYTES);
    input.readers = resize(NULL, step.tasks * sizeof *input.readers);
    for (uint32_t rank = 0; rank < step.tasks; rank++)
        input.readers[rank] = (struct reader){.position = (uint64_t)MAX(offset, 0)};
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &input.endpoint) ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &input.arrival))
        slurm_die("out of memory");
    srun_start_thread(serve_thread);
    return true;
}

handle_t input_of_task(uint32_t rank)
{
    handle_t copy = HANDLE_NONE;
    if (input.endpoint && !(input.is_file && rank == 0) && sink_open(input.endpoint, rank + 1, &copy))
        slurm_die("out of memory");
    return copy;
}

void input_begin(void)
{
    if (input.endpoint && !input.is_file)
        srun_start_thread(stream_thread);
}
