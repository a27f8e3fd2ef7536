/* Reads and writes of a busy pipe, by the rules of abi/pipe_ring.h. End of file and all errors come from the server. */
#include <idl/pipe_ring.h>
#include <os/pipe_ring.h>
#include <os/service.h>
#include <string.h>

#include "process/process.h"

enum {
    TICKET_TRAFFIC = 12 * 1024, /* in bytes */
    CALL_TRAFFIC = 512,         /* what a call counts for beside its bytes */
    IDLE_MS = 2000              /* then an end waits at the server, which frees the ring, or learns that it is gone */
};

static bool had_busy_ends;

/* Another thread may fork at any point, so the pointer goes first. */
static void unmap(struct pipe_end *end)
{
    struct pipe_ring *ring = __atomic_exchange_n(&end->ring, NULL, __ATOMIC_SEQ_CST);
    if (ring)
        os_vm_unmap(os_process(), (uint64_t)ring, PAGE_BYTES + end->capacity);
}

void pipe_end_detach(struct pipe_end *end)
{
    uint32_t taken;
    if (end->ring)
        pipe_ring_close(end->ring, &taken);
    unmap(end);
}

void pipe_ends_forked(void)
{
    const int error = errno;
    for (int fd = 0; had_busy_ends && fd < fd_end(); fd++) {
        struct open_file *file = file_for_reading(fd);
        if (!file)
            continue;
        unmap(&file->pipe);
        unmap(&file->socket_output);
        file->pipe = file->socket_output = (struct pipe_end){0};
        file_release(file);
    }
    had_busy_ends = false;
    errno = error;
}

err_t pipe_end_map(struct pipe_end *end, handle_t memory)
{
    uint64_t at;
    had_busy_ends = true;
    const err_t err = end->capacity < PIPE_ATOMIC_BYTES
                          ? E_BAD_MESSAGE
                          : os_vm_map(os_process(), memory, 0, PAGE_BYTES + end->capacity, 0, VM_READ | VM_WRITE, &at);
    if (!err)
        end->ring = (struct pipe_ring *)at;
    os_handle_close(memory);
    return err;
}

static err_t attach(struct open_file *file)
{
    handle_t memory;
    const err_t err = pipe_ring_attach(file->handle, DEADLINE_NEVER, file->pipe.ticket, &memory, &file->pipe.capacity);
    return err ? err : pipe_end_map(&file->pipe, memory);
}

static err_t await_change(struct pipe_end *end, uint32_t *counter, uint32_t seen)
{
    if (signal_control_of(os_ipc_buffer())->due)
        return E_INTERRUPTED;
    if (!__atomic_compare_exchange_n(counter, &seen, seen | PIPE_RING_AWAITED, false, __ATOMIC_SEQ_CST,
                                     __ATOMIC_SEQ_CST))
        return E_OK;
    const err_t err = os_futex_wait(counter, seen | PIPE_RING_AWAITED,
                                    end->patience_ms ? os_deadline_ms(end->patience_ms) : end->idle_at);
    if (err != E_TIMED_OUT || !end->was_busy || end->patience_ms)
        return err == E_AGAIN ? E_OK : err;
    end->was_busy = false;
    end->idle_at = os_deadline_ms(IDLE_MS);
    return E_OK;
}

static void copy(const struct pipe_end *end, uint32_t counter, uint8_t *data, uint32_t count)
{
    for (uint32_t done = 0, run; done < count; done += run) {
        uint8_t *at = pipe_ring_bytes(end->ring) + (counter + done) % end->capacity;
        run = pipe_ring_run(end->capacity, counter + done, count - done);
        if (end->writes)
            memcpy(at, data + done, run);
        else
            memcpy(data + done, at, run);
    }
}

static err_t commit(uint32_t *counter, uint32_t seen, uint32_t count)
{
    const uint32_t next = (seen + count) & PIPE_RING_POSITION, awaited = seen | PIPE_RING_AWAITED;
    while (!__atomic_compare_exchange_n(counter, &seen, next, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
        if (seen != awaited)
            return E_GONE;
    if (seen == awaited)
        os_futex_wake(counter, 1);
    return E_OK;
}

/* After an error nothing has been moved. */
static err_t move_in_ring(struct pipe_end *end, void *data, size_t bytes, uint32_t *count_out)
{
    uint32_t *own = end->writes ? &end->ring->written : &end->ring->taken;
    uint32_t *other = end->writes ? &end->ring->taken : &end->ring->written;
    const size_t least = end->writes && bytes <= PIPE_ATOMIC_BYTES ? bytes : 1;
    end->was_busy = true;
    for (;;) {
        const uint32_t mine = __atomic_load_n(own, __ATOMIC_SEQ_CST), theirs = __atomic_load_n(other, __ATOMIC_SEQ_CST);
        const uint32_t filled = (end->writes ? mine - theirs : theirs - mine) & PIPE_RING_POSITION;
        if ((mine | theirs) & PIPE_RING_CLOSED || filled > end->capacity)
            return E_GONE;
        const uint32_t most = end->writes ? end->capacity - filled : filled;
        if (most >= least) {
            *count_out = bytes < most ? (uint32_t)bytes : most;
            copy(end, mine, data, *count_out);
            return commit(own, mine, *count_out);
        }
        const err_t err = await_change(end, other, theirs);
        if (err)
            return err;
    }
}

err_t pipe_end_use_ring(struct pipe_end *end, void *data, size_t bytes, uint32_t *count_out)
{
    const err_t err = end->ring ? move_in_ring(end, data, bytes, count_out) : E_GONE;
    if (err == E_OK || err == E_INTERRUPTED)
        return err;
    *count_out = 0;
    pipe_end_detach(end);
    return E_GONE;
}

static err_t move_with_ticket(struct open_file *file, void *data, size_t bytes, uint32_t *count_out)
{
    struct pipe_end *end = &file->pipe;
    err_t err = E_OK;
    if (!end->ring) {
        err = file_move_some(file, end->ticket, data, bytes, end->writes, count_out);
        if (err == E_BUSY)
            err = attach(file);
        else if (err == E_INVALID) /* the process has moved to a node of an older release */
            end->ticket = 0;
        else
            return err;
    }
    if (end->ring)
        err = pipe_end_use_ring(end, data, bytes, count_out);
    if (err == E_OK || err == E_INTERRUPTED)
        return err;
    return file_move_some(file, FILE_OFFSET_OWN, data, bytes, end->writes, count_out);
}

static void count_traffic(struct open_file *file, uint32_t bytes)
{
    struct pipe_end *end = &file->pipe;
    if (end->traffic >= TICKET_TRAFFIC || (end->traffic += CALL_TRAFFIC + bytes) < TICKET_TRAFFIC)
        return;
    had_busy_ends = true;
    if (pipe_ring_ticket(file->handle, DEADLINE_NEVER, &end->ticket, &end->writes) != E_OK)
        end->ticket = 0;
}

err_t pipe_end_move(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out)
{
    struct pipe_end *end = &file->pipe;
    if (!os_mutex_try(&end->lock))
        return file_move_some(file, FILE_OFFSET_OWN, data, bytes, writes, count_out);
    const err_t err = end->ticket && writes == end->writes
                          ? move_with_ticket(file, data, bytes, count_out)
                          : file_move_some(file, FILE_OFFSET_OWN, data, bytes, writes, count_out);
    if (!err)
        count_traffic(file, *count_out);
    os_mutex_unlock(&end->lock);
    return err;
}
