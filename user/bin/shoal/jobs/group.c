/* Several foreground programs at once. A second thread receives their output and passes it on by whole lines. A program
 * is awaited once both its streams are closed, so a running one costs no thread and no pending call. */
#define _GNU_SOURCE
#include <base/assert.h>
#include <base/try.h>
#include <cli/lines.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <jobs/sink.h>
#include <os/serve.h>
#include <os/sync.h>
#include <pthread.h>
#include <shoal/fd.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "jobs.h"

#define LINE_BYTES_MAX 65536u /* a longer line may be split */
#define EVENTS_MAX     64

struct member;

/* Its address is its badge. */
struct stream {
    struct member *member;
    struct lines own; /* with a file of its own */
    char *partial;
    size_t used;
    int pipe; /* after group_use_pipes(): the end for reading */
};

struct member {
    struct member *next_closed;
    struct spawned process;
    struct stream streams[2];
    uint32_t node, serial, open;
    char label[32];
};

static struct {
    bool is_ready, uses_pipes;
    handle_t endpoint;
    int events; /* of the pipes */
    struct lines lines[2];
    struct os_mutex lock;
    struct os_cond changed;
    struct member *closed;
    _Atomic uint32_t running;
    uint32_t started;
    FILE *next_files[2];
    group_taker *taker;
    _Atomic int output_error;
} group;

const char *node_text(uint32_t node)
{
    static char text[16];
    snprintf(text, sizeof text, "node %u", node);
    return node ? text : "";
}

static void note_file_error(const struct stream *stream)
{
    if (group.output_error)
        return;
    group.output_error = errno;
    fail("cannot write the output of task %u: %s", stream->member->serial - 1, strerror(errno));
}

static void keep_partial(struct stream *stream, const char *bytes, size_t count)
{
    stream->partial = resize(stream->partial, stream->used + count + 1);
    memcpy(stream->partial + stream->used, bytes, count);
    stream->used += count;
}

static void hand_over(struct stream *stream, const char *bytes, size_t count)
{
    const struct member *member = stream->member;
    if (stream->used) {
        keep_partial(stream, bytes, count);
        bytes = stream->partial;
        count = stream->used;
    }
    group.taker(member->serial - 1, (int)(stream - member->streams) + 1, bytes, count);
    stream->used = 0;
}

/* Writes the stream's partial line, followed by `bytes`. */
static err_t pass_on(struct stream *stream, const char *bytes, size_t count)
{
    const struct member *member = stream->member;
    if (group.taker && !stream->own.out) {
        hand_over(stream, bytes, count);
        return E_OK;
    }
    struct lines *lines = stream->own.out ? &stream->own : &group.lines[stream - member->streams];
    lines_write(lines, member->serial, member->label, stream->partial, stream->used);
    lines_write(lines, member->serial, member->label, bytes, count);
    stream->used = 0;
    if (fflush(lines->out) == 0 && !ferror(lines->out))
        return E_OK;
    if (stream->own.out)
        note_file_error(stream);
    else if (lines->out == stdout && !group.output_error)
        group.output_error = errno;
    return E_PIPE;
}

static err_t on_write(uint64_t badge, const char *bytes, uint32_t count)
{
    struct stream *stream = (struct stream *)badge;
    size_t complete = lines_complete(bytes, count);
    if (!complete && stream->used + count > LINE_BYTES_MAX)
        complete = count;
    err_t err = E_OK;
    if (complete)
        err = pass_on(stream, bytes, complete);
    if (complete < count)
        keep_partial(stream, bytes + complete, count - complete);
    return err;
}

static void on_closed(struct server *server, uint64_t badge)
{
    struct stream *stream = (struct stream *)badge;
    struct member *member = stream->member;
    if (stream->used)
        (void)pass_on(stream, "\n", member->label[0] != 0);
    free(stream->partial);
    if (stream->own.out && fclose(stream->own.out) != 0)
        note_file_error(stream);
    if (--member->open)
        return;
    os_mutex_lock(&group.lock);
    member->next_closed = group.closed;
    group.closed = member;
    os_cond_signal(&group.changed);
    os_mutex_unlock(&group.lock);
}

static void *output_thread(void *unused)
{
    static const struct service service = FILE_SERVED_BY(&sink_handlers);
    struct sink sink = {.write = on_write};
    struct server server = {
        .endpoint = group.endpoint, .services = &service, .service_count = 1, .closed = on_closed, .context = &sink};
    exit(fail("cannot receive output: %s", os_error_text(os_serve(&server))));
}

/* A program whose output cannot be written finds its pipe closed. */
static void read_pipe(struct stream *stream)
{
    static char block[LINE_BYTES_MAX];
    const ssize_t got = read(stream->pipe, block, sizeof block);
    if ((got < 0 && errno == EINTR) || (got > 0 && on_write((uint64_t)stream, block, (uint32_t)got) == E_OK))
        return;
    (void)epoll_ctl(group.events, EPOLL_CTL_DEL, stream->pipe, NULL);
    close(stream->pipe);
    on_closed(NULL, (uint64_t)stream);
}

static void *pipes_thread(void *unused)
{
    for (;;) {
        struct epoll_event ready[EVENTS_MAX];
        const int count = epoll_wait(group.events, ready, EVENTS_MAX, -1);
        if (count < 0 && errno != EINTR)
            exit(fail("cannot receive output: %s", strerror(errno)));
        for (int i = 0; i < count; i++)
            read_pipe(ready[i].data.ptr);
    }
    return NULL;
}

/* Returns the end for writing. */
static handle_t open_stream(struct stream *stream)
{
    int ends[2];
    handle_t end;
    if (!group.uses_pipes) {
        if (sink_open(group.endpoint, (uint64_t)stream, &end))
            exit(fail("out of memory"));
        return end;
    }
    if (pipe2(ends, O_CLOEXEC) != 0 || os_handle_dup(shoal_fd_handle(ends[1]), RIGHTS_ALL, &end))
        exit(fail("no pipe for the output of task %u: %s", stream->member->serial - 1, strerror(errno)));
    close(ends[1]);
    stream->pipe = ends[0];
    if (epoll_ctl(group.events, EPOLL_CTL_ADD, ends[0], &(struct epoll_event){EPOLLIN, {.ptr = stream}}) != 0)
        exit(fail("cannot receive output: %s", strerror(errno)));
    return end;
}

static void group_init(void)
{
    pthread_t thread;
    group.lines[0].out = stdout;
    group.lines[1].out = stderr;
    setvbuf(stdout, NULL, _IOFBF, 16384);
    setvbuf(stderr, NULL, _IOFBF, 4096);
    if (group.uses_pipes) {
        group.events = epoll_create1(EPOLL_CLOEXEC);
        group.is_ready = group.events >= 0;
    } else {
        group.is_ready = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &group.endpoint) == E_OK;
    }
    if (!group.is_ready || pthread_create(&thread, NULL, group.uses_pipes ? pipes_thread : output_thread, NULL) != 0)
        exit(fail("out of memory"));
}

void group_use_pipes(void)
{
    ASSERT(!group.is_ready);
    group.uses_pipes = true;
}

void group_redirect(int fd, FILE *file)
{
    group.next_files[fd - 1] = file;
}

void group_divert(group_taker *taker)
{
    group.taker = taker;
}

void group_prepare(struct group_launch *l, const char *label, char **words)
{
    if (!group.is_ready)
        group_init();
    struct member *m = l->member = resize(NULL, sizeof *m);
    *m = (struct member){
        .streams = {{.member = m}, {.member = m}}, .node = l->node, .serial = l->position + 1, .open = 2};
    snprintf(m->label, sizeof m->label, "%s", label);
    for (int i = 0; i < 2; i++) {
        m->streams[i].own.out = group.next_files[i];
        group.next_files[i] = NULL;
        l->streams[i] = open_stream(&m->streams[i]);
    }
    start_options.output = l->streams[0];
    start_options.errors = l->streams[1];
    l->err = launch_prepare(&l->launch, l->service, words, HANDLE_NONE);
}

err_t group_launch(struct group_launch *l, handle_t *control_out)
{
    struct member *m = l->member;
    err_t err;
    if (l->err)
        err = l->err;
    else
        err = launch_run(&l->launch, &m->process);
    *control_out = m->process.control;
    if (!err)
        group.running++;
    os_handle_close(l->streams[0]);
    os_handle_close(l->streams[1]);
    return err;
}

err_t group_start(uint32_t node, const char *label, char **words)
{
    struct group_launch l = {.node = node};
    handle_t unused;
    if (node)
        TRY(node_processes(node, &l.service));
    else
        TRY(os_spawn_service(soon(), &l.service));
    l.position = group.started++;
    allocation_enter(node);
    group_prepare(&l, label, words);
    err_t err = group_launch(&l, &unused);
    os_handle_close(l.service);
    return err;
}

uint32_t group_running(void)
{
    return group.running;
}

void *group_next_closed(void)
{
    for (;;) {
        os_mutex_lock(&group.lock);
        while (!group.closed)
            os_cond_wait(&group.changed, &group.lock, DEADLINE_NEVER);
        struct member *member = group.closed;
        group.closed = member->next_closed;
        os_mutex_unlock(&group.lock);
        if (member->process.control)
            return member;
        free(member); /* it failed to start */
    }
}

/* One round trip, unless the process server was lost or has restarted. */
void group_measure(struct spawned *process, struct group_end *out)
{
    struct spawn_end *end = &out->end;
    out->err = control_outcome(process->control, DEADLINE_NEVER, &end->cause, &end->code, &end->detail,
                               &out->peak_bytes, &out->cpu_ns);
    if (out->err) {
        out->err = os_spawn_wait(process, DEADLINE_NEVER, end);
        if (!out->err)
            (void)control_usage(process->control, soon(), NULL, &out->peak_bytes, &out->cpu_ns);
    }
}

bool group_await(void *closed, struct group_end *out, bool measures)
{
    struct member *member = closed;
    *out = (struct group_end){.position = member->serial - 1, .node = member->node};
    if (measures)
        group_measure(&member->process, out);
    else
        out->err = os_spawn_wait(&member->process, DEADLINE_NEVER, &out->end);
    os_handle_close(member->process.control);
    free(member);
    group.running--;
    if (group.output_error)
        errno = group.output_error; /* main() reports it */
    return !group.output_error;
}

int group_reap(const char *program, uint32_t *node_out)
{
    struct group_end ended;
    const bool has_output = group_await(group_next_closed(), &ended, false);
    *node_out = ended.node;
    return has_output ? tell_end(node_text(ended.node), program, ended.err, &ended.end) : 1;
}
