/* Read-ahead on pipes of another node, where each call is a round trip. Other processes may share the pipe, so what the
 * program has not read goes back to the server before anything else is done with it. Only a process with one thread
 * reads ahead. It does so through an end of its own, so that the server can tell the next reader if the process dies
 * with unread bytes. A file is never read ahead, since anybody may overwrite those bytes. */
#include <fcntl.h>
#include <idl/file.h>
#include <idl/pipe_ring.h>
#include <os/memory.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <string.h>
#include <unistd.h>

#include "process/process.h"

enum { BEGIN_AFTER_BYTES = 128 * 1024, READ_BYTES_MIN = 512, READ_BYTES_MAX = IPC_LENT_MAX / 4, BUFFERS = 4 };

struct read_ahead {
    struct open_file *file; /* NULL: free */
    handle_t own_end;
    struct os_memory memory;
    uint32_t start, end; /* of the bytes that the program has not read */
};

static struct read_ahead buffers[BUFFERS];
static bool lost_any;

static err_t give_back(const struct read_ahead *a)
{
    const uint32_t count = a->end - a->start;
    return file_unread(a->own_end, DEADLINE_NEVER, count, a->memory.handle, a->start, count ? count : 1);
}

void read_ahead_end(struct open_file *file)
{
    signals_hold();
    struct read_ahead *a = file->ahead;
    if (a) {
        volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
        const uint32_t interrupt = control->interrupt;
        control->interrupt = INTERRUPT_NEVER;
        if (a->start < a->end && give_back(a) != E_OK)
            file->lost_input = lost_any = true;
        if (a->own_end && a->start == a->end)
            (void)give_back(a); /* of nothing: the program has read it all */
        if (a->own_end)
            os_handle_close(a->own_end);
        control->interrupt = interrupt;
        os_memory_destroy(&a->memory);
        *a = (struct read_ahead){0};
    }
    file->ahead = NULL;
    file->read_in_a_row = 0;
    signals_release();
}

void read_ahead_end_all(void)
{
    for (int i = 0; i < BUFFERS; i++)
        if (buffers[i].file)
            read_ahead_end(buffers[i].file);
}

err_t read_ahead_finish(void)
{
    read_ahead_end_all();
    return lost_any ? E_IO : E_OK;
}

static bool is_remote_pipe(const struct open_file *file)
{
    struct handle_info info;
    return file->kind == FILE_PIPE && !(file->flags & O_NONBLOCK) && os_handle_info(file->handle, &info) == E_OK &&
           info.remote;
}

static void begin(struct open_file *file)
{
    struct read_ahead *a = buffers;
    while (a < buffers + BUFFERS && a->file)
        a++;
    if (a == buffers + BUFFERS || !is_remote_pipe(file) || !os_thread_is_alone(read_ahead_end_all) ||
        os_memory_create(IPC_LENT_MAX, 0, &a->memory) != E_OK)
        return;
    a->file = file;
    file->ahead = a;
    if (pipe_ring_read_ahead(file->handle, DEADLINE_NEVER, &a->own_end) != E_OK)
        read_ahead_end(file);
}

/* A multiple of the program's reads, so that records of that size stay whole. */
static err_t fill(struct read_ahead *a, size_t read_bytes)
{
    const uint32_t wanted = (uint32_t)(IPC_LENT_MAX / read_bytes * read_bytes);
    uint32_t count = 0;
    err_t err = file_read_bulk(a->own_end, DEADLINE_NEVER, FILE_OFFSET_OWN, a->memory.handle, 0, wanted, &count);
    if (!err && count > wanted)
        err = E_BAD_MESSAGE;
    a->start = 0;
    a->end = err ? 0 : count;
    return err;
}

static bool is_worth_it(size_t bytes)
{
    return bytes >= READ_BYTES_MIN && bytes <= READ_BYTES_MAX;
}

err_t read_ahead_take(struct open_file *file, void *to, size_t bytes, size_t *done_out, bool *complete_out)
{
    *done_out = 0;
    *complete_out = false;
    if (file->lost_input)
        return E_IO;
    if (!file->ahead && is_worth_it(bytes) && file->read_in_a_row >= BEGIN_AFTER_BYTES) {
        file->read_in_a_row = 0;
        begin(file);
    }
    struct read_ahead *a = file->ahead;
    if (!a || (a->start == a->end && !is_worth_it(bytes)))
        return E_OK;
    err_t err = E_OK;
    if (a->start == a->end)
        err = fill(a, bytes);
    *done_out = bytes < a->end - a->start ? bytes : a->end - a->start;
    memcpy(to, (const char *)a->memory.at + a->start, *done_out);
    a->start += (uint32_t)*done_out;
    *complete_out = true;
    return err;
}
