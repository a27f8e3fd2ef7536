/* Requests that use files. The C library opens files with the role of its process, so such a request is answered by a
 * worker: `access --request`, started with the token's role. It runs the same handler as the server would.
 *
 * The server writes a struct order and the request's body to the worker's standard input. The worker then sends frames,
 * and the server only reacts, so neither waits for the other:
 *   FRAME_READ   the server answers with a length and the next part of an upload; 0 is the end, -1 a failure
 *   FRAME_WRITE  a part of the response follows
 *   FRAME_END    the response is complete
 * Every frame has the response's present status. */
#include "access.h"
#include "http.h"

#include <base/assert.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CHECK_MS = 1000, SILENCE_MS = 90000 };

struct order {
    uint32_t route, query_at, body_bytes;
    char url[URL_BYTES_MAX + 1]; /* the path, a zero byte, and the query */
    char name[SHOAL_KEY_MAX + 1];
    struct conditions conditions;
};

#define FIELD_BYTES(field) sizeof(((struct exchange *)0)->field)

struct frame {
    enum { FRAME_READ, FRAME_WRITE, FRAME_END } kind;
    uint32_t bytes;
    int status;
    bool streamed, endless;
    uint64_t length;
    struct version version;
    struct range range;
    char type[48], missing[FIELD_BYTES(missing)], error[FIELD_BYTES(error)];
};

static bool write_all(int fd, const void *from, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        ssize_t written = write(fd, (const char *)from + done, bytes - done);
        if (written <= 0)
            return false;
        done += (size_t)written;
    }
    return true;
}

/* ---- in the server ---- */

struct worker {
    struct spawned process;
    int to, from;
};

static err_t start(struct worker *w, const struct identity *who)
{
    struct spawn spawn = {.arguments = (char *[]){ACCESS_PROGRAM, "--request", NULL}};
    int input[2] = {-1, -1}, output[2] = {-1, -1};
    err_t err = pipe(input) || pipe(output) ? E_NO_MEMORY : E_OK;
    os_spawn_fd(&spawn, STDIN_FILENO, shoal_fd_handle(input[0]));
    os_spawn_fd(&spawn, STDOUT_FILENO, shoal_fd_handle(output[1]));
    if (!err)
        err = role_spawn(who, &spawn, &w->process);
    close(input[0]);
    close(output[1]);
    w->to = input[1];
    w->from = output[0];
    return err;
}

static bool await_output(struct exchange *x, const struct worker *w)
{
    struct pollfd output = {.fd = w->from, .events = POLLIN};
    for (uint64_t deadline = shoal_in_ms(SILENCE_MS); poll(&output, 1, CHECK_MS) <= 0;)
        if (x->endless ? x->transport->is_closed(x) : shoal_now_ns() >= deadline)
            return succeeded(x, E_UNKNOWN);
    return true;
}

static bool receive(struct exchange *x, const struct worker *w, void *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        if (!await_output(x, w))
            return false;
        ssize_t count = read(w->from, (char *)to + done, bytes - done);
        if (count <= 0)
            return refuse(x, 500, "the process that served the request ended; the node may be out of memory");
        done += (size_t)count;
    }
    return true;
}

static const char *constant_type(const char *type)
{
    static const char *const types[] = {TYPE_JSON, TYPE_TEXT, TYPE_JSON_LINES};
    for (size_t i = 0; i < COUNT_OF(types); i++)
        if (strncmp(type, types[i], strlen(types[i]) + 1) == 0)
            return types[i];
    return TYPE_BYTES;
}

/* An error of the server's own, such as a broken upload, comes first. */
static void take_status(struct exchange *x, const struct frame *frame)
{
    if (x->error[0])
        return;
    x->status = frame->status;
    x->type = constant_type(frame->type);
    x->streamed = frame->streamed;
    x->endless = frame->endless;
    x->length = frame->length;
    x->version = frame->version;
    x->version.tag[sizeof x->version.tag - 1] = 0;
    x->range = frame->range;
    memcpy(x->missing, frame->missing, sizeof x->missing - 1);
    memcpy(x->error, frame->error, sizeof x->error - 1);
}

static void relay(struct exchange *x, const struct worker *w)
{
    char part[PART_BYTES];
    for (struct frame frame; receive(x, w, &frame, sizeof frame);) {
        take_status(x, &frame);
        if (frame.kind == FRAME_END)
            return;
        if (frame.kind == FRAME_READ) {
            ssize_t count = x->transport->read(x, part);
            if (write_all(w->to, &count, sizeof count) && count > 0)
                write_all(w->to, part, (size_t)count); /* a failure shows as the end of the worker's output */
        } else if (frame.bytes > sizeof part || !receive(x, w, part, frame.bytes) ||
                   !x->transport->write(x, part, frame.bytes)) {
            break;
        }
    }
    if (!x->error[0])
        succeeded(x, E_NO_MEMORY);
}

void worker_run(struct exchange *x, uint32_t route_index)
{
    struct worker w = {.to = -1, .from = -1};
    struct order order = {route_index, (uint32_t)(x->query - x->url), (uint32_t)x->body_bytes, "", "", x->conditions};
    ASSERT(order.query_at <= URL_BYTES_MAX && x->body_bytes <= JOB_BODY_BYTES_MAX);
    memcpy(order.url, x->url, sizeof order.url);
    memcpy(order.name, x->name, sizeof order.name);
    if (helper_reserve(x) && succeeded(x, start(&w, &x->who))) {
        if (write_all(w.to, &order, sizeof order))
            write_all(w.to, x->body, x->body_bytes);
        relay(x, &w);
        os_handle_close(w.process.control);
    }
    helper_release(x);
    close(w.to);
    close(w.from);
}

/* ---- in the worker ---- */

static bool send_frame(const struct exchange *x, struct frame *frame)
{
    frame->status = x->status;
    frame->streamed = x->streamed;
    frame->endless = x->endless;
    frame->length = x->length;
    frame->version = x->version;
    frame->range = x->range;
    strlcpy(frame->type, x->type, sizeof frame->type);
    memcpy(frame->missing, x->missing, sizeof frame->missing);
    memcpy(frame->error, x->error, sizeof frame->error);
    return write_all(STDOUT_FILENO, frame, sizeof *frame);
}

static bool take(void *to, size_t bytes)
{
    return fread(to, 1, bytes, stdin) == bytes;
}

static ssize_t read_from_server(struct exchange *x, char part[PART_BYTES])
{
    ssize_t count;
    if (send_frame(x, &(struct frame){.kind = FRAME_READ}) && take(&count, sizeof count) && count >= 0 &&
        count <= PART_BYTES && take(part, (size_t)count))
        return count;
    refuse(x, 400, "the upload was not complete");
    return -1;
}

static bool write_to_server(struct exchange *x, const char *bytes, size_t count)
{
    do {
        uint32_t part = count < PART_BYTES ? (uint32_t)count : PART_BYTES;
        if (!send_frame(x, &(struct frame){.kind = FRAME_WRITE, .bytes = part}) ||
            !write_all(STDOUT_FILENO, bytes, part))
            return false;
        bytes += part;
        count -= part;
    } while (count);
    return true;
}

int request_main(int argc, char **argv)
{
    static const struct transport to_server = {.read = read_from_server, .write = write_to_server};
    static char *body;
    struct exchange x = {.transport = &to_server, .cluster = shoal_cluster(), .status = 200, .type = TYPE_JSON};
    struct order order;
    signal(SIGPIPE, SIG_IGN); /* so that an upload is cleaned up */
    if (!take(&order, sizeof order) || order.body_bytes > JOB_BODY_BYTES_MAX || order.query_at > URL_BYTES_MAX)
        return 1;
    body = calloc(1, order.body_bytes + 1);
    if (!body || !take(body, order.body_bytes) || !response_open(&x))
        return 1;
    memcpy(x.url, order.url, sizeof x.url - 1);
    memcpy(x.name, order.name, sizeof x.name - 1);
    x.query = x.url + order.query_at;
    x.conditions = order.conditions;
    x.body = body;
    x.body_bytes = order.body_bytes;
    route_handle(&x, order.route);
    return fclose(x.json.out) != 0 || !send_frame(&x, &(struct frame){.kind = FRAME_END});
}
