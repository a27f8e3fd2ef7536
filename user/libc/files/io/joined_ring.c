#include "joined_ring.h"

#include <base/try.h>
#include <idl/ring_end.h>
#include <os/own_maps.h>
#include <os/service.h>
#include <sys/param.h>

#include "process/process.h"

enum { IDLE_MS = 2000 }; /* then an end waits at the server, which frees the ring, or learns that it is gone */

struct joined_ring *ring_join(handle_t file, bool writes, uint64_t ticket)
{
    handle_t memory;
    uint32_t capacity;
    uint64_t serial, at;
    if (ring_end_join(file, DEADLINE_NEVER, writes, ticket, &memory, &capacity, &serial) != E_OK)
        return NULL;
    struct joined_ring *r = capacity >= PIPE_ATOMIC_BYTES ? libc_malloc(sizeof *r) : NULL;
    if (r && os_map_own(memory, 0, PAGE_BYTES + capacity, VM_READ | VM_WRITE, &at) == E_OK) {
        *r = (struct joined_ring){
            .side = {(struct pipe_ring *)at, capacity, writes}, .serial = serial, .file = file, .refs = 1};
    } else {
        libc_free(r);
        r = NULL;
    }
    os_handle_close(memory);
    return r;
}

/* No signal may cancel it, since a wake-up would be lost. */
__attribute__((noinline)) static err_t report(struct joined_ring *r, bool wakes, uint64_t bits)
{
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    const uint32_t before = control->interrupt;
    handle_t other = HANDLE_NONE;
    control->interrupt = INTERRUPT_NEVER;
    const err_t err = ring_end_report(r->file, DEADLINE_NEVER, r->side.writes, r->serial, wakes, bits, &other);
    control->interrupt = before;
    if (!err && other)
        r->other = other;
    return err;
}

void ring_report_wait(struct joined_ring *r)
{
    (void)report(r, false, 0);
}

void ring_leave(struct joined_ring *r)
{
    uint32_t taken;
    pipe_ring_close(r->side.ring, &taken);
    if (!__atomic_exchange_n(&r->has_left, true, __ATOMIC_SEQ_CST))
        (void)report(r, false, 0);
}

void ring_free(struct joined_ring *r)
{
    os_vm_unmap(os_process(), (uint64_t)r->side.ring, PAGE_BYTES + r->side.capacity);
    if (r->other)
        os_handle_close(r->other);
    libc_free(r);
}

void ring_release(struct joined_ring *r)
{
    if (__atomic_sub_fetch(&r->refs, 1, __ATOMIC_ACQ_REL) == 0)
        ring_free(r);
}

bool ring_is_current(struct joined_ring *r)
{
    if (!trust_holds(&r->trust)) {
        if (report(r, false, 0) != E_OK)
            return false;
        trust_renew(&r->trust);
    }
    return !pipe_ring_is_closed(r->side.ring);
}

bool ring_listen(struct joined_ring *r, handle_t notification)
{
    if (!r->own) {
        r->own = notification;
        r->listens = ring_end_listen(r->file, DEADLINE_NEVER, r->side.writes, r->serial, notification) == E_OK;
    }
    return r->listens && r->own == notification;
}

static inline err_t await_change(struct joined_ring *r, const struct ring_side *side, const struct ring_move *m)
{
    if (!side->writes)
        ring_before_wait(r);
    if (signal_control_of(os_ipc_buffer())->due)
        return E_INTERRUPTED;
    const err_t err = pipe_ring_await(side, m, r->idle_at);
    if (err == E_OK || err == E_INTERRUPTED)
        return err;
    if (err != E_TIMED_OUT || !r->was_busy)
        return E_GONE;
    r->was_busy = false;
    r->idle_at = os_deadline_ms(IDLE_MS);
    return E_OK;
}

__attribute__((noinline)) static void copy_pieces(const struct ring_side *side, uint32_t counter, uint32_t count,
                                                  const struct ring_transfer *t)
{
    const struct iovec *piece = t->pieces;
    size_t skip = t->skip;
    for (uint32_t done = 0; done < count; piece++) {
        const size_t skipped = MIN(skip, piece->iov_len);
        const uint32_t part = (uint32_t)MIN(piece->iov_len - skipped, count - done);
        pipe_ring_copy(side, counter + done, (uint8_t *)piece->iov_base + skipped, part);
        skip -= skipped;
        done += part;
    }
}

static inline void wake(struct joined_ring *r, struct ring_duties duties)
{
    if (duties.bits && r->other) {
        os_signal(r->other, duties.bits);
        duties.bits = 0;
    }
    if ((duties.bits || duties.wakes_server || duties.reports_full) &&
        report(r, duties.wakes_server, duties.bits) != E_OK)
        ring_leave(r);
}

__attribute__((always_inline)) static inline err_t move(struct joined_ring *r, bool writes,
                                                        const struct ring_transfer *t, uint32_t *count_out)
{
    const struct ring_side side = {r->side.ring, r->side.capacity, writes};
    struct ring_move m;
    err_t err;
    r->was_busy = true;
    for (err = pipe_ring_begin(&side, t->bytes, &m); err == E_AGAIN; err = pipe_ring_begin(&side, t->bytes, &m)) {
        if (!t->waits)
            return ring_is_current(r) ? E_AGAIN : E_GONE;
        err = await_change(r, &side, &m);
        if (err)
            return err;
    }
    if (err)
        return err;
    if (t->skip + m.count <= t->pieces->iov_len)
        pipe_ring_copy(&side, m.own, (uint8_t *)t->pieces->iov_base + t->skip, m.count);
    else
        copy_pieces(&r->side, m.own, m.count, t);
    TRY(pipe_ring_commit(&side, &m));
    wake(r, pipe_ring_duties(&side, &m));
    *count_out = m.count;
    return E_OK;
}

/* The compiler makes a version for each direction. */
err_t ring_move(struct joined_ring *r, const struct ring_transfer *t, uint32_t *count_out)
{
    if (r->side.writes)
        return move(r, true, t, count_out);
    return move(r, false, t, count_out);
}
