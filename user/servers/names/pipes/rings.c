/* Decides when a pipe gets a ring, and takes its bytes back. Rules 4 and 5 of pipes.h apply.
 *
 * - A ring also closes when an end has waited for several seconds. Each further ring needs more undisturbed calls.
 * - A program of release 0.5 has a ring only while both ends use blocking calls.
 * - Rings use at most 1/32 of the memory for /tmp, and reserve as much again for the return of their bytes. */
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"

#include <abi/sizes.h>
#include <base/assert.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <os/service.h>
#include <os/startup.h>
#include <string.h>

#define POOL_SHARE  32u                 /* all rings together are at most this fraction of the pool */
#define RINGS_MAX   (HANDLES_BOUND / 8) /* each takes a handle */
#define STREAK_STEP 32u
#define STREAK_MAX  1024u

static uint32_t ring_count;
static uint64_t ring_bytes;
static uint64_t audit_ns;

void rings_alarm(void)
{
    if (!ring_count)
        return;
    if (os_clock(CLOCK_ID_MONOTONIC_NS) >= audit_ns && ring_server_audit())
        audit_ns = os_deadline_ms(RING_AUDIT_MS);
    names_alarm_by(audit_ns);
}

static uint64_t bytes_of_ring(const struct pipe_state *p)
{
    return PAGE_BYTES + pipe_capacity(&p->pipe);
}

static void ring_free(struct pipe_state *p)
{
    served_ring_free(&p->ring.served);
    p->ring = (struct ring_state){.least_streak = p->ring.least_streak};
    pipe_trim(&p->pipe, &page_pool);
}

static bool ring_allocate(struct pipe_state *p)
{
    const uint64_t bytes = bytes_of_ring(p);
    return ring_count < RINGS_MAX && ring_bytes + bytes <= page_pool.limit / POOL_SHARE * PAGE_BYTES &&
           shared_pages_create(memory_budget(), bytes, &p->ring.served.memory) && pipe_reserve(&p->pipe, &page_pool);
}

static bool ring_open(struct pipe_state *p)
{
    if (p->ring.least_streak < STREAK_MAX)
        p->ring.least_streak += STREAK_STEP;
    if (!ring_allocate(p)) {
        ring_free(p);
        return false;
    }
    struct pipe_ring *shared = p->ring.served.memory.at;
    for (uint32_t done = 0, part; done < pipe_filled(&p->pipe); done += part) {
        const void *from = pipe_peek(&p->pipe, &page_pool, done, &part);
        memcpy(pipe_ring_bytes(shared) + done, from, part);
    }
    shared->written = pipe_filled(&p->pipe);
    p->pipe.written = p->pipe.taken;
    for (int writes = 0; writes < 2; writes++)
        p->ring.served.ends[writes] = (struct served_end){.watchers = &p->watchers, .ticket = p->ring.tickets[writes]};
    served_ring_open(&p->ring.served);
    if (!ring_count++) {
        audit_ns = os_deadline_ms(RING_AUDIT_MS);
        names_alarm_by(audit_ns);
    }
    ring_bytes += bytes_of_ring(p);
    return true;
}

void rings_recall(struct pipe_state *p)
{
    p->ring.tickets[0] = p->ring.tickets[1] = 0;
    if (!ring_is_open(&p->ring))
        return;
    const struct ring_rest rest = served_ring_close(&p->ring.served);
    pipe_put(&p->pipe, &page_pool, rest.at[0], rest.bytes[0]);
    pipe_put(&p->pipe, &page_pool, rest.at[1], rest.bytes[1]);
    ASSERT(pipe_filled(&p->pipe) == rest.bytes[0] + rest.bytes[1]);
    ring_count--;
    ring_bytes -= bytes_of_ring(p);
    ring_free(p);
}

bool rings_recall_all(void)
{
    const bool had_any = ring_count > 0;
    for (uint32_t i = 0; ring_count > 0; i++)
        if (ring_is_open(&pipe_states[i].ring))
            rings_recall(&pipe_states[i]);
    return had_any;
}

static bool has_earned_ring(const struct pipe_state *p)
{
    const struct ring_state *ring = &p->ring;
    if (!ring->tickets[0] || !ring->tickets[1] || ring->streak < ring->least_streak || pipes_packets(p) ||
        p->pipe.taken < ring->foreign_end || pipe_filled(&p->pipe) > pipe_capacity(&p->pipe))
        return false;
    for (const struct waiter *w = p->first_waiter; w; w = w->next)
        if (w->ticket != ring->tickets[!waiter_reads(w)])
            return false;
    return true;
}

bool rings_divert(struct pipe_state *p, bool writes, uint64_t ticket)
{
    struct ring_state *ring = &p->ring;
    if (ring_is_open(ring) && ticket == ring->tickets[writes] && !ring->served.ends[writes].is_attached)
        return true;
    if (ring_is_open(ring))
        rings_recall(p);
    if (ticket != ring->tickets[writes]) {
        ring->tickets[writes] = ticket;
        ring->streak = 0;
        if (writes)
            ring->foreign_end = p->pipe.written;
    }
    ring->streak++;
    return has_earned_ring(p) && ring_open(p);
}

void rings_note_late_write(struct pipe_state *p, uint64_t ticket)
{
    if (ticket != p->ring.tickets[1])
        p->ring.foreign_end = p->pipe.written;
}

static struct served_ring *find(uint64_t badge, bool writes)
{
    const struct open_file *file = open_of_badge(badge);
    if (!file || file->kind != OPEN_PIPE || !(file->flags & (writes ? OPEN_WRITE : OPEN_READ)))
        return NULL;
    struct ring_state *ring = &pipe_states[file->index].ring;
    return ring_is_open(ring) ? &ring->served : NULL;
}

static void recall(struct served_ring *ring)
{
    rings_recall((struct pipe_state *)((char *)ring - offsetof(struct pipe_state, ring.served)));
}

const struct ring_server_ops rings_ops = {.find = find, .recall = recall};

/* NULL unless the caller may use a ring. */
static const struct open_file *end_of(const struct request *r)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_PIPE || !request_may_share(r))
        return NULL;
    return file->flags & OPEN_READ && file->flags & OPEN_WRITE ? NULL : file;
}

static err_t serve_ticket(struct request *r, const struct pipe_ring_ticket_in *in, struct pipe_ring_ticket_out *out)
{
    const struct open_file *file = end_of(r);
    uint64_t random = 0;
    if (!file ||
        os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)&random, sizeof random, 0, 0).err)
        return E_NOT_SUPPORTED;
    out->ticket = PIPE_TICKET_BIT | random % PIPE_TICKET_BIT;
    out->writes = (file->flags & OPEN_WRITE) != 0;
    return E_OK;
}

static err_t serve_attach(struct request *r, const struct pipe_ring_attach_in *in, struct pipe_ring_attach_out *out)
{
    const struct open_file *file = end_of(r);
    if (!file)
        return E_NOT_FOUND;
    out->memory_give = true;
    return ring_server_attach(r, file->flags & OPEN_WRITE, in->ticket, &out->memory, &out->capacity);
}

static err_t serve_read_ahead(struct request *r, const struct pipe_ring_read_ahead_in *in,
                              struct pipe_ring_read_ahead_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_PIPE || !(file->flags & OPEN_READ) || pipes_packets(&pipe_states[file->index]))
        return E_NOT_SUPPORTED;
    out->end_give = true;
    return pipes_open_ahead(file, &out->end);
}

static err_t serve_expect_more(struct request *r, const struct pipe_ring_expect_more_in *in,
                               struct pipe_ring_expect_more_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_PIPE || !(file->flags & OPEN_WRITE))
        return E_NOT_SUPPORTED;
    pipe_states[file->index].expects_more = in->is_expected;
    return E_OK;
}

const struct pipe_ring_server ring_handlers = {
    .ticket = serve_ticket, .attach = serve_attach, .read_ahead = serve_read_ahead, .expect_more = serve_expect_more};
