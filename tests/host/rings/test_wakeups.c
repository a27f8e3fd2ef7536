/* The steps of os/pipe_ring.h and epoll's claims, in seeded interleavings, against a model of the server and the
 * kernel. Another actor may run before each access to a shared word. No wait has a timeout, so a lost wake-up is a
 * deadlock. */
#include <idl/ring_end.h>
#include <os/syscall.h>
#include <test/check.h>
#include <ucontext.h>

static void interleave(void);
static err_t futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline);
static void futex_wake(const uint32_t *word, uint32_t count);
#define __atomic_load_n(...)             (interleave(), __atomic_load_n(__VA_ARGS__))
#define __atomic_store_n(...)            (interleave(), __atomic_store_n(__VA_ARGS__))
#define __atomic_fetch_or(...)           (interleave(), __atomic_fetch_or(__VA_ARGS__))
#define __atomic_exchange_n(...)         (interleave(), __atomic_exchange_n(__VA_ARGS__))
#define __atomic_compare_exchange_n(...) (interleave(), __atomic_compare_exchange_n(__VA_ARGS__))
#define os_futex_wait                    futex_wait
#define os_futex_wake                    futex_wake
#include "files/readiness/claims.c"

enum { SEEDS = 6000, CAPACITY_MAX = 16384, STREAM = 40000, STACK = 32768 };
enum { READER, WRITER, TIMER, INTRUDER, ACTORS };
enum style { BLOCKS, POLLS, ASKS_SERVER, CLAIMS_LEVEL, CLAIMS_EDGES, STYLES };

static struct actor {
    ucontext_t context;
    const void *sleeps_on;
    bool has_ended, is_watcher;
    enum style style;
    uint64_t notification;
    uint32_t moved, goal;
    struct joined_ring joined;
    struct claims claims;
} actors[ACTORS], *self;

static struct {
    bool is_busy, has_recalled, has_timer;
    uint32_t rest, rest_at;
} server;

static _Alignas(PAGE_BYTES) uint8_t memory[PAGE_BYTES + CAPACITY_MAX];
static struct pipe_ring *const shared = (void *)memory;
static uint8_t stream[STREAM], received[STREAM];
static ucontext_t scheduler;
static uint64_t random_state;
static uint32_t switch_odds, sleeps[2][STYLES];

static uint32_t below(uint32_t bound)
{
    random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(random_state >> 33) % bound;
}

/* ---- the kernel ---- */

/* The sanitizer's swapcontext is slow, and prints a warning. */
static __attribute__((noinline, no_sanitize("address"))) void switch_context(ucontext_t *from, const ucontext_t *to)
{
    volatile bool is_back = false;
    getcontext(from);
    if (is_back)
        return;
    is_back = true;
    setcontext(to);
}

static void sleep_on(const void *channel)
{
    self->sleeps_on = channel;
    switch_context(&self->context, &scheduler);
}

static void wake_all(const void *channel)
{
    for (struct actor *a = actors; a < actors + ACTORS; a++)
        if (a->sleeps_on == channel)
            a->sleeps_on = NULL;
}

static void interleave(void)
{
    if (self && !below(switch_odds))
        sleep_on(NULL);
}

static err_t futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline)
{
    interleave();
    if (*word != expected)
        return E_AGAIN;
    sleeps[self - actors][self->style]++;
    sleep_on(word);
    return E_OK;
}

static void futex_wake(const uint32_t *word, uint32_t count)
{
    interleave();
    wake_all(word);
}

static void notify(struct actor *a, uint64_t bits)
{
    interleave();
    a->notification |= bits;
    wake_all(&a->notification);
}

static uint64_t await_bits(void)
{
    interleave();
    if (!self->notification) {
        sleeps[self - actors][self->style]++;
        sleep_on(&self->notification);
    }
    const uint64_t bits = self->notification;
    self->notification = 0;
    return bits;
}

/* ---- the server, which does one thing at a time ---- */

static void in_server(void (*serve)(void))
{
    interleave();
    while (server.is_busy)
        sleep_on(&server);
    server.is_busy = true;
    if (!server.has_recalled)
        serve();
    server.is_busy = false;
    wake_all(&server);
}

static void recall(void)
{
    server.rest = pipe_ring_close(shared, &server.rest_at);
    server.has_recalled = true;
    notify(&actors[READER], PIPE_RING_ALL_BITS);
    notify(&actors[WRITER], PIPE_RING_ALL_BITS);
}

static void serve_poll(void)
{
    pipe_ring_want_edges(shared, self->joined.side.writes, true);
    self->is_watcher = !pipe_ring_is_ready(&self->joined.side);
}

static void serve_edge(void)
{
    struct actor *other = &actors[!self->joined.side.writes];
    if (other->is_watcher && pipe_ring_is_ready(&other->joined.side)) {
        other->is_watcher = false;
        notify(other, 1);
    }
    pipe_ring_want_edges(shared, other->joined.side.writes, other->is_watcher);
}

static void serve_full(void)
{
    if (pipe_ring_is_ready(&actors[WRITER].joined.side))
        return;
    pipe_ring_want_full(shared, false);
    server.has_timer = true;
    wake_all(&server.has_timer);
}

static void serve_timer(void)
{
    server.has_timer = false;
    pipe_ring_want_full(shared, true);
    if (pipe_ring_is_ready(&actors[WRITER].joined.side))
        return;
    if (actors[READER].has_ended)
        recall();
    else
        serve_full();
}

/* ---- what claims.c needs of libc ---- */

static uint32_t subscribed_events(void)
{
    return pipe_ring_event(self->joined.side.writes) | (self->style == CLAIMS_EDGES ? WATCH_EDGE : 0u);
}

err_t ring_end_claim(handle_t file, uint64_t deadline, uint64_t token, uint32_t key, uint64_t input_serial,
                     uint64_t output_serial, uint32_t *events_out, uint64_t *data_out)
{
    *events_out = subscribed_events();
    return E_OK;
}

uint32_t pipe_ends_deciding(const struct open_file *file, uint32_t events)
{
    return pipe_ring_directions(events);
}
bool ring_listen(struct joined_ring *r, handle_t notification)
{
    return true;
}
void ring_leave(struct joined_ring *r)
{
    r->has_left = true;
}
void ring_report_wait(struct joined_ring *r)
{
    pipe_ring_want_wait(shared, false);
}
void ring_release(struct joined_ring *r)
{
    r->refs--;
}
bool os_mutex_try(struct os_mutex *m)
{
    return !m->state++;
}
void os_mutex_unlock(struct os_mutex *m)
{
    CHECK(m->state--);
}
void *libc_malloc(size_t bytes)
{
    return malloc(bytes);
}
void libc_free(void *block)
{
    free(block);
}
struct open_file *file_for_reading(int fd)
{
    return NULL;
}
void file_release(struct open_file *file)
{
    abort();
}
void pipe_ends_trim(struct open_file *file)
{
    abort();
}

/* ---- the actors ---- */

static void await_claim(void)
{
    struct claims *claims = &self->claims;
    if (!claims->made) {
        struct open_file file = {0};
        file.ends[self->joined.side.writes].ring = &self->joined;
        claims_try(claims, &file, &(struct claim_request){.events = subscribed_events(), .names = {EPOLLIN, EPOLLOUT}});
        CHECK_EQUAL(claims->count, 1);
    }
    if (below(2))
        (void)claims_are_ready(claims);
    while (!claims_collect(claims, claims->made, &(struct epoll_event){0}, 1) && claims->count)
        claims_signalled(claims, await_bits());
}

static void await_ready(const struct ring_move *m)
{
    if (self->style == BLOCKS) {
        CHECK_EQUAL(pipe_ring_await(&self->joined.side, m, DEADLINE_NEVER), E_OK);
    } else if (self->style == POLLS) {
        if (!pipe_ring_arm(&self->joined.side, 1))
            await_bits();
    } else if (self->style == ASKS_SERVER) {
        in_server(serve_poll);
        if (self->is_watcher && !server.has_recalled)
            await_bits();
    } else {
        await_claim();
    }
}

static err_t move_some(void)
{
    const struct ring_side *side = &self->joined.side;
    const uint32_t wanted = 1 + below(below(3) ? PIPE_ATOMIC_BYTES : 2 * CAPACITY_MAX), left = self->goal - self->moved;
    struct ring_move m;
    err_t err;
    for (;;) {
        err = pipe_ring_begin(side, wanted < left ? wanted : left, &m);
        if (err != E_AGAIN)
            break;
        await_ready(&m);
    }
    if (err)
        return err;
    pipe_ring_copy(side, m.own, (side->writes ? stream : received) + self->moved, m.count);
    if (side->writes && !below(4)) /* as a server that is the writer */
        pipe_ring_want_wait(shared, true);
    err = pipe_ring_commit(side, &m);
    if (err)
        return err;
    self->moved += m.count;
    const struct ring_duties duties = pipe_ring_duties(side, &m);
    if (duties.bits)
        notify(&actors[!side->writes], duties.bits);
    if (duties.wakes_server)
        in_server(serve_edge);
    if (duties.reports_full)
        in_server(serve_full);
    return E_OK;
}

static void act(void)
{
    if (self == &actors[INTRUDER]) {
        for (uint32_t turns = below(40); turns; turns--)
            sleep_on(NULL);
        in_server(recall);
    }
    while (self == &actors[TIMER] && !server.has_recalled) {
        sleep_on(server.has_timer ? NULL : &server.has_timer);
        in_server(serve_timer);
    }
    while (self->moved < self->goal && move_some() == E_OK)
        continue;
    self->has_ended = true;
}

/* ---- one seed ---- */

static void start(int index)
{
    static uint8_t stacks[ACTORS][STACK];
    ucontext_t *context = &actors[index].context;
    getcontext(context);
    context->uc_stack = (stack_t){.ss_sp = stacks[index], .ss_size = STACK};
    context->uc_link = &scheduler;
    makecontext(context, act, 0);
}

/* With a socket's timer, the reader may stop early, and the writer must still come to an end. */
static void set_up(uint32_t seed)
{
    random_state = seed * 0x9e3779b97f4a7c15ull;
    switch_odds = 1u << below(5);
    memset(&server, 0, sizeof server);
    memset(memory, 0, sizeof memory);
    memset(received, 0, sizeof received);
    shared->written = shared->taken = PIPE_RING_POSITION - below(STREAM);
    const uint32_t capacity = CAPACITY_MAX >> below(3), bytes = 1 + below(STREAM);
    for (int i = 0; i < ACTORS; i++) {
        actors[i] = (struct actor){
            .style = below(STYLES), .goal = i <= WRITER ? bytes : 0, .joined.side = {shared, capacity, i == WRITER}};
        start(i);
    }
    actors[INTRUDER].has_ended = below(4);
    if (!below(4)) {
        pipe_ring_want_full(shared, true);
        actors[READER].goal = below(bytes);
    }
}

static bool run_to_the_end(void)
{
    for (uint32_t turn = 0; turn < 100000; turn++) {
        struct actor *runnable[ACTORS];
        uint32_t count = 0;
        for (struct actor *a = actors; a < actors + ACTORS; a++)
            if (!a->has_ended && !a->sleeps_on)
                runnable[count++] = a;
        if (!count)
            break;
        self = runnable[below(count)];
        switch_context(&scheduler, &self->context);
    }
    self = NULL;
    return actors[READER].has_ended && actors[WRITER].has_ended;
}

static bool has_every_byte(void)
{
    const struct actor *reader = &actors[READER], *writer = &actors[WRITER];
    if (!server.has_recalled && (reader->moved != reader->goal || writer->moved != writer->goal))
        return false;
    if (!server.has_recalled)
        recall();
    if (reader->moved + server.rest != writer->moved)
        return false;
    pipe_ring_copy(&reader->joined.side, server.rest_at, received + reader->moved, server.rest);
    return memcmp(received, stream, writer->moved) == 0;
}

static void test_no_wake_up_and_no_byte_is_lost(void)
{
    const uint32_t seeds = getenv("RING_SEEDS") ? (uint32_t)strtoul(getenv("RING_SEEDS"), NULL, 10) : SEEDS;
    for (uint32_t i = 0; i < STREAM; i++)
        stream[i] = (uint8_t)below(256);
    for (uint32_t seed = 1; seed <= seeds; seed++) {
        set_up(seed);
        const bool has_ended = run_to_the_end();
        if (!has_ended || !has_every_byte()) {
            fprintf(stderr, "seed %u loses a %s\n", seed, has_ended ? "byte" : "wake-up");
            exit(1);
        }
        for (int i = READER; i <= WRITER; i++) {
            claims_end(&actors[i].claims);
            CHECK_EQUAL(actors[i].joined.refs, 0);
        }
    }
    for (int style = 0; style < STYLES; style++)
        CHECK(sleeps[READER][style] > seeds / 20 && sleeps[WRITER][style] > seeds / 20);
}

static void test_a_sweep_ends_only_idle_claims(void)
{
    struct actor *reader = &actors[READER];
    struct open_file file = {.ends[0].ring = &reader->joined};
    set_up(1);
    self = reader;
    switch_odds = UINT32_MAX;
    claims_try(&reader->claims, &file, &(struct claim_request){.events = subscribed_events(), .names = {EPOLLIN}});
    claims_sweep(&reader->claims, SWEEP_NS);
    shared->written = ++shared->taken;
    claims_sweep(&reader->claims, 2 * SWEEP_NS);
    claims_sweep(&reader->claims, 3 * SWEEP_NS - 1);
    CHECK(!reader->joined.has_left);
    claims_sweep(&reader->claims, 3 * SWEEP_NS);
    CHECK(reader->joined.has_left);
    claims_end(&reader->claims);
}

int main(void)
{
    RUN(test_no_wake_up_and_no_byte_is_lost);
    RUN(test_a_sweep_ends_only_idle_claims);
    return 0;
}
