/* While a pipe has a ring, it has no waiters and no watchers. It keeps pages for its whole capacity, so that taking the
 * bytes back cannot fail. */
#include "names.h"

#include <abi/paging.h>
#include <abi/sizes.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <os/startup.h>
#include <string.h>

#define POOL_SHARE  32u                 /* all rings together are at most this fraction of the pool */
#define RINGS_MAX   (HANDLES_BOUND / 8) /* each takes a handle */
#define STREAK_STEP 32u
#define STREAK_MAX  1024u

static uint32_t ring_count;
static uint64_t ring_bytes;

static uint64_t bytes_of_ring(const struct pipe_state *p)
{
    return PAGE_BYTES + pipe_capacity(&p->pipe);
}

static void ring_free(struct pipe_state *p)
{
    os_memory_destroy(&(struct os_memory){p->ring.memory, p->ring.at, bytes_of_ring(p)});
    p->ring = (struct ring_state){.least_streak = p->ring.least_streak};
    pipe_trim(&p->pipe, &names.pages);
}

/* Every page is resident, so no end faults for lack of memory. */
static bool ring_allocate(struct pipe_state *p)
{
    const uint64_t bytes = bytes_of_ring(p);
    uint64_t at;
    if (ring_count == RINGS_MAX || ring_bytes + bytes > names.pages.limit / POOL_SHARE * PAGE_BYTES ||
        os_create(names.contents_budget, OBJECT_MEMORY, bytes, MEMORY_SHARED, 0, &p->ring.memory) ||
        os_vm_map(os_process(), p->ring.memory, 0, bytes, 0, VM_READ | VM_WRITE, &at))
        return false;
    p->ring.at = (struct pipe_ring *)at;
    return os_pages_commit(p->ring.at, bytes) == E_OK && pipe_reserve(&p->pipe, &names.pages);
}

static bool ring_open(struct pipe_state *p)
{
    if (p->ring.least_streak < STREAK_MAX)
        p->ring.least_streak += STREAK_STEP;
    if (!ring_allocate(p)) {
        ring_free(p);
        return false;
    }
    for (uint32_t done = 0, part; done < pipe_filled(&p->pipe); done += part) {
        const void *from = pipe_peek(&p->pipe, &names.pages, done, &part);
        memcpy(pipe_ring_bytes(p->ring.at) + done, from, part);
    }
    p->ring.at->written = pipe_filled(&p->pipe);
    p->pipe.written = p->pipe.taken;
    ring_count++;
    ring_bytes += bytes_of_ring(p);
    return true;
}

void rings_recall(struct pipe_state *p)
{
    p->ring.tickets[0] = p->ring.tickets[1] = 0;
    if (!p->ring.at)
        return;
    const uint8_t *bytes = pipe_ring_bytes(p->ring.at);
    const uint32_t capacity = pipe_capacity(&p->pipe);
    uint32_t taken;
    const uint32_t filled = pipe_ring_close(p->ring.at, &taken);
    if (filled <= capacity) {
        const uint32_t run = pipe_ring_run(capacity, taken, filled);
        pipe_put(&p->pipe, &names.pages, bytes + taken % capacity, run);
        pipe_put(&p->pipe, &names.pages, bytes, filled - run);
        OS_ASSERT(pipe_filled(&p->pipe) == filled);
    }
    ring_count--;
    ring_bytes -= bytes_of_ring(p);
    ring_free(p);
}

bool rings_recall_all(void)
{
    const bool had_any = ring_count > 0;
    for (uint32_t i = 0; ring_count > 0; i++)
        if (names.pipes[i].ring.at)
            rings_recall(&names.pipes[i]);
    return had_any;
}

static bool has_earned_ring(const struct pipe_state *p)
{
    const struct ring_state *ring = &p->ring;
    if (!ring->tickets[0] || !ring->tickets[1] || ring->streak < ring->least_streak || p->watchers.first ||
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
    if (ring->at && ticket == ring->tickets[writes] && !ring->attached[writes])
        return true;
    if (ring->at)
        rings_recall(p);
    if (ticket != ring->tickets[writes]) {
        ring->tickets[writes] = ticket;
        ring->streak = 0;
        ring->foreign_end = writes ? p->pipe.written : ring->foreign_end;
    }
    ring->streak++;
    return has_earned_ring(p) && ring_open(p);
}

void rings_note_late_write(struct pipe_state *p, uint64_t ticket)
{
    if (ticket != p->ring.tickets[1])
        p->ring.foreign_end = p->pipe.written;
}

/* NULL unless the caller may use a ring. A ring would bypass the fence of a cluster lock. */
static const struct open_file *end_of(const struct request *r)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_PIPE || r->remote || r->fence.value)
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
    struct pipe_state *p = &names.pipes[file->index];
    const bool writes = file->flags & OPEN_WRITE;
    if (!p->ring.at || p->ring.attached[writes] || in->ticket != p->ring.tickets[writes])
        return E_NOT_FOUND;
    p->ring.attached[writes] = true;
    out->capacity = pipe_capacity(&p->pipe);
    out->memory_give = true;
    return os_handle_dup(p->ring.memory, RIGHT_READ | RIGHT_WRITE | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER,
                         &out->memory);
}

static err_t serve_read_ahead(struct request *r, const struct pipe_ring_read_ahead_in *in,
                              struct pipe_ring_read_ahead_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_PIPE || !(file->flags & OPEN_READ))
        return E_NOT_SUPPORTED;
    out->end_give = true;
    return pipes_open_ahead(file, &out->end);
}

const struct pipe_ring_server ring_handlers = {
    .ticket = serve_ticket, .attach = serve_attach, .read_ahead = serve_read_ahead};
