/* - A claim is queued, or else all its rings were armed and the next edge signals the bit of its group.
 * - A level-triggered claim stays queued while it is ready. An edge-triggered one leaves when it is reported.
 *   If its server wants to know when the program waits, it stays until the next call instead, without events.
 * - A claim ends with the first of its rings, and closes the other. The server then reports the subscription again. */
#include "claims.h"

#include <base/assert.h>
#include <idl/ring_end.h>
#include <sys/epoll.h>

#include "files/io/joined_ring.h"
#include "libc.h"

#define CLAIMS_MAX 1024u /* bounds the search of a group */
#define SWEEP_NS   3000000000ull

struct claim {
    struct claim *next_in_group, *next_queued;
    struct claimed_ring {
        struct joined_ring *ring;
        uint32_t events; /* of epoll; 0 if only the end of the input is subscribed to */
    } rings[2], *end;
    uint64_t data, number, bit;
    uint32_t fd;
    uint32_t progress; /* at the last sweep */
    bool is_queued, is_edge_triggered;
    bool is_reported; /* edge-triggered, and there has been no edge since */
};

static void enqueue(struct claims *all, struct claim *c)
{
    if (c->is_queued)
        return;
    c->is_queued = true;
    c->next_queued = NULL;
    *(all->first ? &all->last->next_queued : &all->first) = c;
    all->last = c;
}

static struct claim *dequeue(struct claims *all)
{
    struct claim *c = all->first;
    ASSERT(c->is_queued);
    all->first = c->next_queued;
    c->is_queued = false;
    return c;
}

static void leave_rings(const struct claim *c)
{
    for (const struct claimed_ring *r = c->rings; r < c->end; r++)
        ring_leave(r->ring);
}

static void claim_free(struct claim *c)
{
    for (const struct claimed_ring *r = c->rings; r < c->end; r++)
        ring_release(r->ring);
    libc_free(c);
}

/* It is not queued. Its descriptor may belong to another file by now, which trimming does not harm. */
__attribute__((noinline)) static void claim_end(struct claims *all, struct claim *c)
{
    struct claim **link = &all->groups[c->number % CLAIM_GROUPS];
    while (*link && *link != c)
        link = &(*link)->next_in_group;
    ASSERT(*link && all->count > 0 && !c->is_queued);
    *link = c->next_in_group;
    all->count--;
    leave_rings(c);
    struct open_file *file = file_for_reading((int)c->fd);
    if (file) {
        pipe_ends_trim(file);
        file_release(file);
    }
    claim_free(c);
}

/* ---- claiming ---- */

/* With the locks of the ends. */
static bool ask_server(struct claim *c, struct open_file *file, uint32_t directions,
                       const struct claim_request *request)
{
    uint64_t serials[2] = {0, 0};
    uint32_t events;
    for (int writes = 0; writes < 2; writes++) {
        struct joined_ring *ring = file->ends[writes].ring;
        if (!(directions & pipe_ring_event(writes)))
            continue;
        if (!ring || ring->claim_asked || !ring_listen(ring, request->notification))
            return false;
        __atomic_add_fetch(&ring->refs, 1, __ATOMIC_RELAXED);
        *c->end++ = (struct claimed_ring){ring, request->names[writes]};
        serials[writes] = ring->serial;
    }
    for (const struct claimed_ring *r = c->rings; r < c->end; r++)
        r->ring->claim_asked = true;
    if (ring_end_claim(file->handle, DEADLINE_NEVER, request->token, request->fd, serials[0], serials[1], &events,
                       &c->data) != E_OK)
        return false;
    if (events != request->events) /* a child has changed the subscription */
        leave_rings(c);
    return true;
}

void claims_try(struct claims *all, struct open_file *file, const struct claim_request *request)
{
    const uint32_t directions = pipe_ends_deciding(file, request->events);
    const bool is_possible = directions && !(request->events & WATCH_ONCE) && all->count < CLAIMS_MAX;
    struct claim *c = is_possible ? libc_malloc(sizeof *c) : NULL;
    if (!c)
        return;
    *c = (struct claim){.end = c->rings, .fd = request->fd, .is_edge_triggered = request->events & WATCH_EDGE};
    uint32_t locked = 0;
    for (int writes = 0; writes < 2; writes++)
        if (directions & pipe_ring_event(writes) && os_mutex_try(&file->ends[writes].lock))
            locked |= pipe_ring_event(writes);
    const bool is_granted = locked == directions && ask_server(c, file, directions, request);
    for (int writes = 0; writes < 2; writes++)
        if (locked & pipe_ring_event(writes))
            os_mutex_unlock(&file->ends[writes].lock);
    if (!is_granted) {
        claim_free(c);
        return;
    }
    ASSERT(c->end - c->rings == __builtin_popcount(directions));
    c->number = all->made++;
    c->bit = 1ull << (CLAIM_FIRST_BIT + c->number % CLAIM_GROUPS);
    c->next_in_group = all->groups[c->number % CLAIM_GROUPS];
    all->groups[c->number % CLAIM_GROUPS] = c;
    all->count++;
    enqueue(all, c);
}

/* ---- events ---- */

static bool has_changed(const struct claim *c)
{
    for (const struct claimed_ring *r = c->rings; r < c->end; r++)
        if ((r->events && !pipe_ring_is_armed(&r->ring->side)) || pipe_ring_is_closed(r->ring->side.ring))
            return true;
    return false;
}

void claims_signalled(struct claims *all, uint64_t bits)
{
    for (uint64_t groups = (bits & CLAIM_BITS) >> CLAIM_FIRST_BIT; groups; groups &= groups - 1)
        for (struct claim *c = all->groups[__builtin_ctzll(groups)]; c; c = c->next_in_group)
            if (has_changed(c)) {
                c->is_reported = false;
                enqueue(all, c);
            }
}

/* The events of the first queued claim. Without any it leaves the queue. */
__attribute__((always_inline)) static inline uint32_t test_first(struct claims *all)
{
    const struct claim *c = all->first;
    uint32_t events = 0;
    for (const struct claimed_ring *r = c->rings; r < c->end; r++) {
        const struct ring_side side = r->ring->side;
        if (pipe_ring_is_closed(side.ring)) {
            claim_end(all, dequeue(all));
            return 0;
        }
        if (!r->events || c->is_reported)
            continue;
        if ((!c->is_edge_triggered && pipe_ring_is_ready(&side)) || pipe_ring_arm(&side, c->bit))
            events |= r->events;
    }
    if (!events)
        ring_before_wait(dequeue(all)->rings->ring);
    return events;
}

bool claims_are_ready(struct claims *all)
{
    while (all->first)
        if (test_first(all))
            return true;
    return false;
}

/* Reported claims go to the back, so that none starves when more are ready than the caller takes. */
int claims_collect(struct claims *all, uint64_t made, struct epoll_event *events, int most)
{
    const struct claim *first_kept = NULL;
    int count = 0;
    while (count < most && all->first != first_kept) {
        const uint32_t ready = test_first(all);
        if (!ready)
            continue;
        struct claim *c = all->first;
        if (c->number < made) {
            events[count++] = (struct epoll_event){ready, {.u64 = c->data}};
            c->is_reported = c->is_edge_triggered;
            if (c->is_reported && !pipe_ring_wants_wait(c->rings->ring->side.ring)) {
                dequeue(all);
                continue;
            }
        }
        if (c == all->last)
            break;
        enqueue(all, dequeue(all));
        if (!first_kept)
            first_kept = c;
    }
    return count;
}

/* ---- ending ---- */

/* The rules that this process alone keeps. Whether a ring is armed is up to the other end too. */
static void assert_rules(const struct claims *all)
{
    uint32_t count = 0, queued = 0;
    for (uint32_t group = 0; group < CLAIM_GROUPS; group++) {
        for (const struct claim *c = all->groups[group]; c; c = c->next_in_group, count++) {
            ASSERT(c->bit == 1ull << (CLAIM_FIRST_BIT + group) && (c->is_edge_triggered || !c->is_reported));
            if (c->is_queued)
                queued++;
        }
    }
    for (const struct claim *c = all->first; c; c = c->next_queued, queued--)
        ASSERT(queued > 0 && c->is_queued && (c->next_queued || c == all->last));
    ASSERT(count == all->count && count <= CLAIMS_MAX && !queued);
}

void claims_sweep(struct claims *all, uint64_t now_ns)
{
    if (now_ns - all->swept_ns < SWEEP_NS)
        return;
    all->swept_ns = now_ns;
    assert_rules(all);
    for (uint32_t group = 0; group < CLAIM_GROUPS; group++) {
        for (struct claim *c = all->groups[group]; c; c = c->next_in_group) {
            uint32_t progress = 1; /* a new claim has 0 */
            for (const struct claimed_ring *r = c->rings; r < c->end; r++)
                progress += pipe_ring_position(r->ring->side.ring, false);
            if (progress == c->progress) {
                leave_rings(c);
                enqueue(all, c);
            }
            c->progress = progress;
        }
    }
}

void claims_end(struct claims *all)
{
    assert_rules(all);
    while (all->first)
        dequeue(all);
    for (uint32_t group = 0; group < CLAIM_GROUPS; group++)
        while (all->groups[group])
            claim_end(all, all->groups[group]);
}
