/* When the ends of pipes and sockets get and lose their rings. End of file and all errors come from the server. */
#include <fcntl.h>
#include <idl/pipe_ring.h>

#include "joined_ring.h"
#include "process/process.h"

enum {
    TICKET_TRAFFIC = 12 * 1024, /* in bytes */
    CALL_TRAFFIC = 512          /* what a call counts for beside its bytes */
};

uint32_t trust_epoch;
static bool had_busy_ends;

/* Another thread may fork at any point, so the pointer goes first. */
__attribute__((noinline)) static void detach(struct pipe_end *end)
{
    struct joined_ring *ring = __atomic_exchange_n(&end->ring, NULL, __ATOMIC_SEQ_CST);
    signals_hold();
    ring_leave(ring);
    ring_release(ring);
    signals_release();
}

void pipe_ends_close(struct open_file *file)
{
    for (struct pipe_end *end = file->ends; end < file->ends + 2; end++)
        if (end->ring)
            detach(end);
}

void pipe_ends_trim(struct open_file *file)
{
    for (struct pipe_end *end = file->ends; end < file->ends + 2; end++) {
        if (!os_mutex_try(&end->lock))
            continue;
        if (end->ring && pipe_ring_is_closed(end->ring->side.ring))
            detach(end);
        os_mutex_unlock(&end->lock);
    }
}

void pipe_ends_forked(void)
{
    const int error = errno;
    for (int fd = 0; had_busy_ends && fd < fd_end(); fd++) {
        struct open_file *file = file_for_reading(fd);
        if (!file)
            continue;
        for (struct pipe_end *end = file->ends; end < file->ends + 2; end++) {
            if (end->ring)
                ring_free(end->ring);
            *end = (struct pipe_end){0};
        }
        file_release(file);
    }
    had_busy_ends = false;
    trust_end_all();
    errno = error;
}

/* ---- reads and writes ---- */

/* With the lock. E_GONE: nothing was moved, and the end has no ring. */
static inline err_t use_ring(struct open_file *file, bool writes, const struct ring_transfer *t, uint32_t *count_out)
{
    struct pipe_end *end = &file->ends[writes];
    if (!end->ring) {
        had_busy_ends = true;
        end->ring = ring_join(file->handle, writes, end->ticket);
        if (!end->ring)
            return E_GONE;
    }
    const err_t err = ring_move(end->ring, t, count_out);
    if (err == E_GONE)
        detach(end);
    return err;
}

err_t socket_end_move(struct open_file *file, bool writes, const struct ring_transfer *t, uint32_t *count_out)
{
    if (!os_mutex_try(&file->ends[writes].lock))
        return E_GONE;
    const err_t err = use_ring(file, writes, t, count_out);
    os_mutex_unlock(&file->ends[writes].lock);
    return err;
}

static err_t move_plainly(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out)
{
    const uint64_t offset = file->flags & O_NONBLOCK ? FILE_OFFSET_NO_WAIT : FILE_OFFSET_OWN;
    return file_move_some(file, offset, data, bytes, writes, count_out);
}

static err_t move_with_ticket(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out)
{
    const struct ring_transfer t = {&(struct iovec){data, bytes}, 0, bytes, !(file->flags & O_NONBLOCK)};
    struct pipe_end *end = &file->ends[writes];
    err_t err = E_BUSY;
    if (!end->ring)
        err = file_move_some(file, end->ticket + (t.waits ? 0 : PIPE_TICKET_NO_WAIT), data, bytes, writes, count_out);
    if (err != E_BUSY)
        return err;
    err = use_ring(file, writes, &t, count_out);
    if (err != E_GONE)
        return err;
    return move_plainly(file, data, bytes, writes, count_out);
}

static void count_traffic(struct open_file *file, struct pipe_end *end, uint32_t bytes)
{
    bool writes;
    if (end->traffic >= TICKET_TRAFFIC)
        return;
    end->traffic += CALL_TRAFFIC + bytes;
    if (end->traffic < TICKET_TRAFFIC)
        return;
    had_busy_ends = true;
    if (pipe_ring_ticket(file->handle, DEADLINE_NEVER, &end->ticket, &writes) != E_OK)
        end->ticket = 0;
}

err_t pipe_end_move(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out)
{
    struct pipe_end *end = &file->ends[writes];
    if (!os_mutex_try(&end->lock))
        return move_plainly(file, data, bytes, writes, count_out);
    err_t err;
    if (end->ticket)
        err = move_with_ticket(file, data, bytes, writes, count_out);
    else
        err = move_plainly(file, data, bytes, writes, count_out);
    if (!err)
        count_traffic(file, end, *count_out);
    os_mutex_unlock(&end->lock);
    return err;
}

/* ---- readiness ---- */

/* The end of a pipe that has a ring is open in only that direction. */
uint32_t pipe_ends_deciding(const struct open_file *file, uint32_t events)
{
    const uint32_t present = (file->ends[0].ring ? POLL_READABLE : 0u) | (file->ends[1].ring ? POLL_WRITABLE : 0u);
    const uint32_t needed = pipe_ring_directions(events);
    return file->kind == FILE_PIPE || !(needed & ~present) ? needed & present : 0;
}

/* With the lock. */
static bool poll_end(struct pipe_end *end, uint32_t event, uint64_t bits, handle_t notification, uint32_t *ready)
{
    struct joined_ring *ring = end->ring;
    if (!ring)
        return false;
    if (!ring_is_current(ring)) {
        detach(end);
        return false;
    }
    if (pipe_ring_is_ready(&ring->side))
        *ready |= event;
    if (*ready || !notification)
        return true;
    if (!ring_listen(ring, notification))
        return false;
    if (event && pipe_ring_arm(&ring->side, bits))
        *ready |= event;
    else
        ring_before_wait(ring);
    return true;
}

bool pipe_ends_poll(struct open_file *file, uint32_t events, uint64_t bits, handle_t notification, uint32_t *ready_out)
{
    const uint32_t directions = pipe_ends_deciding(file, events);
    bool is_known = directions != 0;
    uint32_t ready = 0;
    for (int writes = 0; is_known && writes < 2; writes++) {
        struct pipe_end *end = &file->ends[writes];
        if (!(directions & pipe_ring_event(writes)))
            continue;
        if (!os_mutex_try(&end->lock))
            return false;
        is_known = poll_end(end, events & pipe_ring_event(writes), bits, notification, &ready);
        os_mutex_unlock(&end->lock);
    }
    if (is_known)
        *ready_out = ready;
    return is_known;
}
