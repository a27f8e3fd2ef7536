/* Two servers, each in a process with one member of a job. Their streams cross a lossy path, are cut at random, and go
 * back to the last cut. Every byte and every end of a stream must arrive exactly once.
 *
 * The processes advance in steps of a millisecond, and exchange their packets between two steps. */
#include "members.h"

#include <sys/socket.h>

enum { STREAMS = 8, SEEDS = 12, BYTES_MAX = 600000, STEPS_MAX = 400000, ENDS_MAX = 2 * STREAMS };

/* Both servers draw the same random numbers here. One begins so far ahead that their streams get different ids. */
#define RANDOM_LEAD 50000u

uint32_t port_random(void);

/* ---- the two processes ---- */

static struct side {
    uint32_t barriers, packet_bytes;
    uint64_t word;
} own, other;
static uint32_t rank;
static int wire;
static struct bytes outbox;
static unsigned common_seed, own_seed;

static uint32_t below(unsigned *seed, uint32_t limit)
{
    return (uint32_t)rand_r(seed) % limit;
}

static bool collect(uint8_t *packet, uint32_t bytes)
{
    bytes_append(&outbox, &bytes, sizeof bytes);
    bytes_append(&outbox, packet, bytes);
    return false;
}

static void tell(void)
{
    own.packet_bytes = outbox.count;
    CHECK(write(wire, &own, sizeof own) == sizeof own);
    CHECK(!outbox.count || write(wire, outbox.at, outbox.count) == outbox.count);
    outbox.count = 0;
}

static void hear(void)
{
    CHECK(recv(wire, &other, sizeof other, MSG_WAITALL) == sizeof other);
    uint8_t *packets = malloc(other.packet_bytes + 1);
    CHECK(!other.packet_bytes || recv(wire, packets, other.packet_bytes, MSG_WAITALL) == other.packet_bytes);
    path.passes = NULL;
    for (uint32_t at = 0, bytes; at < other.packet_bytes; at += sizeof bytes + bytes) {
        memcpy(&bytes, packets + at, sizeof bytes);
        path_send(packets + at + sizeof bytes, bytes);
    }
    path.passes = collect;
    free(packets);
}

static void step(void)
{
    static uint32_t steps;
    CHECK(++steps < STEPS_MAX);
    if (rank == 0)
        tell();
    hear();
    if (rank == 1)
        tell();
    machine_run(1);
}

static void perhaps_step(void)
{
    if (!below(&own_seed, 8))
        step();
}

/* Returns the other's word. */
static uint64_t barrier(uint64_t word)
{
    own.barriers++;
    own.word = word;
    do
        step();
    while (other.barriers < own.barriers);
    return other.word;
}

/* ---- the program ---- */

/* Stream n is called by member n % 2, on port PORT + n. One that sends alone closes without waiting for its peer. */
static struct plan {
    uint32_t bytes[2];
    uint32_t sloth; /* it acts in one of so many steps */
} plans[STREAMS];

static struct progress {
    enum { UNBORN, OPEN, CLOSED } state;
    uint32_t sent, received;
    bool has_shut, has_seen_end;
} progress[STREAMS];
static handle_t sockets[STREAMS], listeners[STREAMS], membership;

static bool calls(uint32_t n)
{
    return n % 2 == rank;
}

static void open_stream(uint32_t n)
{
    const struct socket_address to = ipv4_address(address_of(1 - rank), (uint16_t)(PORT + n));
    caller_mark.task = TASK(rank);
    if (calls(n)) {
        sockets[n] = socket_of_task(TASK(rank), SOCKET_STREAM);
        CHECK_EQUAL(socket_connect_to(sockets[n], WAIT, SOCKET_NO_WAIT, &to, sizeof to), E_SOCKET_IN_PROGRESS);
    } else if (is_ready(listeners[n], POLL_READABLE)) {
        uint32_t from;
        OK(socket_accept(listeners[n], WAIT, &sockets[n], &from, NULL));
        CHECK_EQUAL(from, address_of(1 - rank));
    } else {
        return;
    }
    progress[n].state = OPEN;
}

static void use_stream(uint32_t n)
{
    struct progress *p = &progress[n];
    const uint32_t shift = 1000 * n, total = plans[n].bytes[rank], expected = plans[n].bytes[1 - rank];
    const uint32_t most = p->sent + 1 + below(&own_seed, LENT_BYTES);
    struct stream out = {.from = sockets[n], .total = shift + (most < total ? most : total), .sent = shift + p->sent};
    struct stream in = {.to = sockets[n], .total = shift + expected, .received = shift + p->received};
    stream_send(&out);
    p->sent = out.sent - shift;
    if (p->sent == total && !p->has_shut && expected && is_ready(sockets[n], POLL_WRITABLE)) {
        OK(socket_shutdown(sockets[n], WAIT, SHUT_WRITING));
        p->has_shut = true;
    }
    if (!below(&own_seed, plans[n].sloth)) {
        stream_receive(&in);
        p->received = in.received - shift;
        p->has_seen_end |= in.has_ended;
        CHECK(!in.has_ended || p->received == expected);
    }
    if (p->sent == total && (p->has_seen_end || !expected)) {
        os_handle_close(sockets[n]);
        p->state = CLOSED;
    }
}

static void run(uint32_t steps)
{
    for (; steps; steps--, step()) {
        const uint32_t n = below(&own_seed, STREAMS);
        if (progress[n].state == OPEN)
            use_stream(n);
        else if (progress[n].state == UNBORN && !below(&own_seed, plans[n].sloth))
            open_stream(n);
    }
}

static bool has_finished(void)
{
    for (uint32_t n = 0; n < STREAMS; n++)
        if (progress[n].state != CLOSED)
            return false;
    return true;
}

/* ---- checkpoints ---- */

enum holder { IN_PROGRAM, IN_QUEUE, IN_SERVER };

static struct image {
    struct progress progress[STREAMS];
    struct {
        enum holder holder;
        uint32_t n;
        struct end end;
    } ends[ENDS_MAX];
    uint32_t count;
} last;

/* What the restores have met. */
enum feat { UNSENT = 1, UNREAD = 2, CLOSED_UNSENT = 4, QUEUED = 8, REPEATED = 16, ALL_FEATS = 31 };
static uint32_t feats;

static void image_free(struct image *image)
{
    while (image->count)
        end_free(&image->ends[--image->count].end);
}

static void add_end(struct image *image, enum holder holder, uint32_t n, struct end end)
{
    CHECK(image->count < ENDS_MAX);
    image->ends[image->count].holder = holder;
    image->ends[image->count].n = n;
    image->ends[image->count++].end = end;
}

static void save_receivers(struct image *image)
{
    struct end end = {0};
    for (uint64_t index = 0; save(server, SAVED_CLOSED, TASK(rank), &index, &end.stream, sizeof end.stream);)
        add_end(image, IN_SERVER, 0, end);
    for (uint32_t n = 0; n < STREAMS; n++) {
        if (progress[n].state == OPEN && save_receiver(sockets[n], 0, &end))
            add_end(image, IN_PROGRAM, n, end);
        if (!calls(n) && save_receiver(listeners[n], 1, &end))
            add_end(image, IN_QUEUE, n, end);
    }
}

/* Each member freezes at its own time. */
static void cut(void)
{
    struct sender senders[ENDS_MAX];
    struct image image = {0};
    uint64_t checksum = 0;
    run(below(&own_seed, 20));
    memcpy(image.progress, progress, sizeof progress);
    between_calls = below(&own_seed, 2) ? perhaps_step : NULL;
    const uint32_t count = save_senders(TASK(rank), senders);
    barrier(0);
    for (uint32_t delay = below(&own_seed, 10); delay; delay--)
        step();
    save_receivers(&image);
    for (uint32_t i = 0; i < image.count; i++) {
        struct end *e = &image.ends[i].end;
        if (e->stream.id)
            add_unsent(e, senders, count);
        checksum ^= e->stream.is_connecting ? e->stream.id + 1 : e->stream.id;
    }
    for (uint32_t i = 0; i < count; i++)
        free(senders[i].unsent.at);
    if (barrier(checksum) == checksum) {
        image_free(&last);
        last = image;
    } else {
        image_free(&image);
        feats |= REPEATED;
    }
}

static void end_member(void)
{
    for (uint32_t n = 0; n < STREAMS; n++) {
        if (progress[n].state == OPEN)
            os_handle_close(sockets[n]);
        if (listeners[n])
            os_handle_close(listeners[n]);
    }
    os_handle_close(membership);
}

static void start_member(void)
{
    static uint8_t placement;
    membership = join(TASK(rank), ++placement);
    memcpy(progress, last.progress, sizeof progress);
    for (uint32_t n = 0; n < STREAMS; n++)
        if (!calls(n))
            listeners[n] = listener_of_task(TASK(rank), address_of(rank), (uint16_t)(PORT + n));
    for (uint32_t i = 0; i < last.count; i++) {
        const struct end *e = &last.ends[i].end;
        const enum holder holder = last.ends[i].holder;
        const handle_t socket =
            restore_end(TASK(rank), e, holder == IN_QUEUE ? listeners[last.ends[i].n] : HANDLE_NONE);
        if (holder == IN_PROGRAM)
            sockets[last.ends[i].n] = socket;
        else
            os_handle_close(socket);
        if (e->unsent.count)
            feats |= holder == IN_SERVER ? CLOSED_UNSENT : UNSENT;
        if (e->input.count)
            feats |= holder == IN_QUEUE ? QUEUED : UNREAD;
    }
    barrier(0);
    for (uint32_t delay = below(&own_seed, 30); delay; delay--)
        step();
    OK(net_reconnect(membership, WAIT));
}

static void make_plans(void)
{
    for (uint32_t n = 0; n < STREAMS; n++) {
        const uint32_t silent = below(&common_seed, 4);
        for (uint32_t side = 0; side < 2; side++)
            plans[n].bytes[side] = side == silent ? 0 : 1 + below(&common_seed, BYTES_MAX >> below(&common_seed, 3));
        plans[n].sloth = 1 + below(&common_seed, 40);
    }
}

/* Returns its feats. */
static uint32_t be_member(unsigned seed)
{
    enum { CUTS = 25 };
    common_seed = seed;
    own_seed = 2 * seed + rank;
    start_node();
    for (uint32_t i = 0; i < rank * RANDOM_LEAD; i++)
        (void)port_random();
    const uint32_t lost = 10 * below(&common_seed, 5);
    path = (struct path){.delay_ms = 2,
                         .lost = lost,
                         .late = 30,
                         .doubled = 10,
                         .seed = own_seed,
                         .merges = seed % 2,
                         .passes = collect};
    make_plans();
    start_member();
    for (uint32_t cuts = 0; cuts < CUTS; cuts++) {
        run(below(&common_seed, 3) ? below(&common_seed, 300) : 0);
        cut();
        if (below(&common_seed, 2))
            continue;
        run(below(&common_seed, 30));
        barrier(0); /* what the programs would see of this is never used */
        end_member();
        start_member();
    }
    for (bool have_finished = false; !have_finished; run(100)) {
        const bool own_has = has_finished();
        have_finished = barrier(own_has) && own_has;
    }
    image_free(&last);
    return feats;
}

static void test_streams_continue_exactly_from_any_cut(void)
{
    enum { PASSED = 64 };
    const char *wanted = getenv("SEEDS");
    const unsigned seeds = wanted ? (unsigned)atoi(wanted) : SEEDS;
    int met = 0;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        int ends[2], status;
        CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
        for (rank = 0; rank < 2; rank++) {
            if (fork() == 0) {
                close(ends[1 - rank]);
                wire = ends[rank];
                exit(PASSED | (int)be_member(seed));
            }
        }
        close(ends[0]);
        close(ends[1]);
        for (int count = 0; count < 2; count++) {
            CHECK(wait(&status) > 0);
            const bool has_passed = WIFEXITED(status) && (WEXITSTATUS(status) & ~ALL_FEATS) == PASSED;
            if (!has_passed)
                fprintf(stderr, "seed %u\n", seed);
            CHECK(has_passed);
            met |= WEXITSTATUS(status) & ALL_FEATS;
        }
    }
    CHECK_EQUAL(met, ALL_FEATS);
}

int main(void)
{
    RUN(test_streams_continue_exactly_from_any_cut);
    return 0;
}
