/* The copies of the standard input that the ranks of one node read. The rules are in input.h. */
#define _GNU_SOURCE
#include "input.h"

#include <abi/file.h>
#include <base/assert.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/sink.h>
#include <os/serve.h>
#include <os/sync.h>
#include <os/watch.h>
#include <shoal/fd.h>
#include <sys/param.h>
#include <unistd.h>

#define FEED_BYTES 16384u
#define DETACHED   AGENT_NO_READER /* as a position: the rank has closed its input, or was left behind */

struct reading {
    struct reading *next;
    handle_t reply;
    uint32_t index, count;
    bool is_lent;
};

static struct {
    struct os_mutex lock;
    handle_t endpoint, arrival;
    struct reader {
        uint64_t position;
        struct watch_source watchers;
        int pipe; /* of a movable task: the end for writing */
    } *readers;   /* by index; a badge is the index plus 1 */
    const agent_ranks *ranks;
    void (*note)(struct agent_demand demand);
    void (*stop)(uint32_t index);
    struct os_cond supplied, asked;
    uint64_t patient_until;
    struct reading *waiting;
    char *ring;
    uint64_t end;    /* how much of the stream has been read */
    uint32_t wanted; /* bytes beyond that */
    bool is_file, has_ended, has_pipes;
    err_t error;
} input;

/* ---- answering; all with the lock ---- */

static bool is_ready(const struct reader *reader)
{
    return input.is_file || input.has_ended || reader->position != input.end;
}

static err_t peek(uint32_t index, const char **bytes_out, uint32_t *count)
{
    const uint64_t position = input.readers[index].position;
    if (position == DETACHED) {
        dprintf(STDERR_FILENO, "srun: error: task %u began to read the standard input too late; use a file\n",
                input.ranks->at[index]);
        return E_IO;
    }
    ASSERT(position <= input.end && input.end - position <= INPUT_RING_BYTES);
    const uint64_t unread = MIN(input.end - position, INPUT_RING_BYTES - position % INPUT_RING_BYTES);
    if (unread)
        *bytes_out = input.ring + position % INPUT_RING_BYTES;
    *count = (uint32_t)MIN(*count, unread);
    return unread ? E_OK : input.error;
}

/* A caller that was interrupted has taken nothing. */
static void reply_with(const struct reading *r, err_t err, const char *bytes, uint32_t count)
{
    if (err)
        count = 0;
    if (count && r->is_lent)
        err = lent_write(r->reply, 0, bytes, count);
    const err_t of_reply = r->is_lent ? file_read_bulk_reply(r->reply, err, &(struct file_read_bulk_out){count})
                                      : file_read_reply(r->reply, err, &(struct file_read_out){bytes, count});
    if (!err && !of_reply)
        input.readers[r->index].position += count;
}

static void answer(const struct reading *r)
{
    const char *bytes = "";
    uint32_t count = r->count;
    const err_t err = peek(r->index, &bytes, &count);
    reply_with(r, err, bytes, count);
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
        } else if (is_ready(&input.readers[r->index])) {
            answer(r);
        } else {
            input.wanted = MAX(input.wanted, r->count);
            link = &r->next;
            continue;
        }
        *link = r->next;
        free(r);
    }
    if (input.has_pipes)
        os_cond_broadcast(&input.supplied);
    else
        os_signal(input.arrival, 1);
}

/* ---- a file ---- */

/* Blocks, without the lock. */
static err_t read_file(uint64_t position, char *to, uint32_t *count)
{
    const ssize_t got = position == DETACHED ? 0 : pread(STDIN_FILENO, to, *count, (off_t)position);
    *count = (uint32_t)MAX(got, 0);
    return got < 0 ? E_IO : E_OK;
}

/* One read of the file serves all of the batch that are at the first one's position. */
static void answer_from_file(struct reading **batch, char block[INPUT_BLOCK_BYTES])
{
    const uint64_t position = input.readers[(*batch)->index].position;
    uint32_t count = 0;
    for (const struct reading *r = *batch; r; r = r->next)
        if (input.readers[r->index].position == position)
            count = MAX(count, r->count);
    os_mutex_unlock(&input.lock);
    const err_t err = read_file(position, block, &count);
    os_mutex_lock(&input.lock);
    while (*batch) {
        struct reading *r = *batch;
        if (input.readers[r->index].position != position) {
            batch = &r->next;
            continue;
        }
        reply_with(r, err, block, MIN(count, r->count));
        *batch = r->next;
        free(r);
    }
}

/* A request gets only bytes that were read after it came, so it sees every earlier change of the file. */
static void *file_thread(void *unused)
{
    char *block = resize(NULL, INPUT_BLOCK_BYTES);
    os_mutex_lock(&input.lock);
    for (;;) {
        while (!input.waiting)
            (void)os_cond_wait(&input.asked, &input.lock, DEADLINE_NEVER);
        struct reading *batch = input.waiting;
        input.waiting = NULL;
        while (batch)
            answer_from_file(&batch, block);
    }
    return NULL;
}

/* ---- the ranks' requests ---- */

static void note_demand(void)
{
    struct agent_demand demand = {.at = input.end, .bytes = input.wanted, .slowest = DETACHED};
    for (size_t i = 0; !input.is_file && i < input.ranks->count; i++)
        demand.slowest = MIN(demand.slowest, input.readers[i].position);
    if (!input.is_file)
        input.note(demand);
}

static void unlock_changed(void)
{
    note_demand();
    os_mutex_unlock(&input.lock);
}

static err_t begin_reading(struct request *r, uint32_t count, bool is_lent)
{
    os_mutex_lock(&input.lock);
    const struct reading reading = {input.waiting, request_keep(r), (uint32_t)r->badge - 1, count, is_lent};
    if (!input.is_file && (!count || is_ready(&input.readers[reading.index]))) {
        answer(&reading);
    } else {
        input.waiting = memcpy(resize(NULL, sizeof reading), &reading, sizeof reading);
        input.wanted = MAX(input.wanted, count);
        os_cond_signal(&input.asked);
    }
    unlock_changed();
    watch_changed(&input.readers[reading.index].watchers, 0);
    return REPLY_LATER;
}

static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    return begin_reading(r, MIN(in->count, FILE_READ_DATA_MAX), false);
}

static err_t handle_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    return begin_reading(r, (uint32_t)MIN(r->in.lent_length, INPUT_BLOCK_BYTES), true);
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
    for (uint32_t index = 0; index < input.ranks->count; index++)
        watch_changed(&input.readers[index].watchers, POLL_READABLE);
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

/* ---- pipes ---- */

/* Blocks. `*count_out` is 0 at the end of the input. */
static err_t take(uint32_t index, char block[FEED_BYTES], uint32_t *count_out)
{
    const char *bytes = "";
    *count_out = FEED_BYTES;
    if (input.is_file) { /* only this thread uses the position */
        TRY(read_file(input.readers[index].position, block, count_out));
        input.readers[index].position += *count_out;
        return E_OK;
    }
    os_mutex_lock(&input.lock);
    while (!is_ready(&input.readers[index])) {
        input.wanted = INPUT_BLOCK_BYTES;
        note_demand();
        (void)os_cond_wait(&input.supplied, &input.lock, DEADLINE_NEVER);
    }
    const err_t err = peek(index, &bytes, count_out);
    if (!err) {
        memcpy(block, bytes, *count_out);
        input.readers[index].position += *count_out;
    }
    unlock_changed();
    return err;
}

/* False: the rank has closed its input unread. */
static bool await_reader(int pipe)
{
    uint32_t written;
    return file_write(shoal_fd_handle(pipe), DEADLINE_NEVER, FILE_OFFSET_AWAIT_READER, "", 0, &written) != E_PIPE;
}

/* A rank that is being ended keeps its pipe, so that it does not take the error for the end of the input. */
static void *feed_thread(void *argument)
{
    char block[FEED_BYTES];
    struct reader *reader = argument;
    const uint32_t index = (uint32_t)(reader - input.readers);
    err_t err = E_OK;
    for (bool goes_on = await_reader(reader->pipe); goes_on;) {
        uint32_t count;
        err = take(index, block, &count);
        goes_on = !err && count && steps_write(reader->pipe, block, count);
    }
    if (err)
        input.stop(index);
    else
        close(reader->pipe);
    os_mutex_lock(&input.lock);
    reader->position = DETACHED;
    unlock_changed();
    return NULL;
}

static handle_t open_pipe(uint32_t index)
{
    int ends[2];
    handle_t copy;
    if (pipe2(ends, O_CLOEXEC) != 0 || os_handle_dup(shoal_fd_handle(ends[0]), RIGHTS_ALL, &copy))
        slurm_die("no pipe for the input of task %u: %s", input.ranks->at[index], strerror(errno));
    close(ends[0]);
    input.readers[index].pipe = ends[1];
    steps_start_thread(feed_thread, &input.readers[index]);
    return copy;
}

/* ---- a stream ---- */

static void supply(const void *data, size_t bytes)
{
    os_mutex_lock(&input.lock);
    ASSERT(bytes <= INPUT_RING_BYTES);
    if (!input.ring)
        input.ring = resize(NULL, INPUT_RING_BYTES);
    const size_t at = input.end % INPUT_RING_BYTES, first = MIN(bytes, INPUT_RING_BYTES - at);
    memcpy(input.ring + at, data, first);
    memcpy(input.ring, (const char *)data + first, bytes - first);
    input.end += bytes;
    answer_waiting();
    unlock_changed();
}

static void end(err_t err)
{
    os_mutex_lock(&input.lock);
    input.has_ended = true;
    input.error = err;
    answer_waiting();
    unlock_changed();
}

/* The source repeats this for as long as it is held up. */
static void leave_late_readers(void)
{
    os_mutex_lock(&input.lock);
    const bool is_patient = os_deadline_ms(0) < input.patient_until;
    for (size_t i = 0; !is_patient && i < input.ranks->count; i++)
        if (!input.readers[i].position)
            input.readers[i].position = DETACHED;
    unlock_changed();
}

const struct input_outlet input_readers = {supply, end, leave_late_readers};

/* ---- starting ---- */

void input_readers_start(const struct step_details *details, const agent_ranks *ranks,
                         void (*note)(struct agent_demand demand), void (*stop)(uint32_t index))
{
    input.is_file = details->input == STEP_INPUT_FILE;
    input.ranks = ranks;
    input.note = note;
    input.stop = stop;
    input.has_pipes = details->is_saved;
    input.patient_until = DEADLINE_NEVER;
    input.readers = resize(NULL, ranks->count * sizeof *input.readers);
    for (size_t i = 0; i < ranks->count; i++)
        input.readers[i] = (struct reader){.position = details->input_offset};
    if (input.has_pipes)
        return;
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &input.endpoint) ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &input.arrival))
        slurm_die("out of memory");
    steps_start_thread(serve_thread, NULL);
    if (input.is_file)
        steps_start_thread(file_thread, NULL);
}

handle_t input_readers_open(uint32_t index)
{
    handle_t copy;
    if (!input.readers || (input.is_file && input.ranks->at[index] == 0))
        return HANDLE_NONE;
    if (input.has_pipes)
        return open_pipe(index);
    if (sink_open(input.endpoint, index + 1, &copy))
        slurm_die("out of memory");
    return copy;
}

void input_readers_begin(void)
{
    os_mutex_lock(&input.lock);
    input.patient_until = os_deadline_ms(INPUT_PATIENCE_MS);
    os_mutex_unlock(&input.lock);
}
