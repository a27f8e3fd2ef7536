/* Many TCP connections at once, on a small heap or a slow NIC. All times are simulated. */
#include "streams.h"

#include <abi/roles.h>

enum { MIB = 1 << 20, CONNECTIONS_MAX = 200, HANG_MS = 3000000 };

static unsigned seed;
static handle_t listener;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)rand_r(&path.seed) % limit;
}

static uint32_t from_environment(const char *name, uint32_t usual)
{
    const char *text = getenv(name);
    return text ? (uint32_t)strtoul(text, NULL, 10) : usual;
}

static void start(uint32_t budget_mib, const char *mtu)
{
    machine_budget_bytes = (uint64_t)budget_mib * MIB;
    START(FIXED_ADDRESS, mtu);
    nic.mirrors = path.merges = true;
    listener = listen_on(PORT);
}

/* One direction of a connection. Its reader pauses once, and its writer ends with a shutdown. */
struct transfer {
    struct stream stream;
    uint32_t pause_at, pause_ms, resume_ms;
    bool is_shut;
};

static bool advance(struct transfer *t, uint32_t ms)
{
    struct stream *s = &t->stream;
    const uint32_t before = s->sent + s->received;
    stream_send(s);
    if (s->sent == s->total && !t->is_shut)
        OK(socket_shutdown(s->from, WAIT, 1));
    t->is_shut = s->sent == s->total;
    if (!t->resume_ms && s->received >= t->pause_at)
        t->resume_ms = ms + t->pause_ms;
    if (ms >= t->resume_ms)
        stream_receive(s);
    CHECK(!s->has_ended || s->received == s->total);
    return s->sent + s->received != before;
}

static void test_a_crowd_loses_nothing(void)
{
    static const uint32_t counts[] = {1, 3, 12, 50, CONNECTIONS_MAX}, pauses_ms[] = {0, 0, 3000, 1500000};
    static struct transfer all[2 * CONNECTIONS_MAX];
    const uint32_t count = 2 * counts[seed % 5];
    printf("seed %u\n", seed);
    path.seed = seed;
    start((6 << below(4)) + count / 64, below(3) ? "mtu=1500" : "mtu=9000");
    for (uint32_t i = 0; i < count; i += 2) {
        struct stream *s = &all[i].stream;
        connect_pair(listener, below(8) ? OTHER_IPV4 : OWN_IPV4, PORT, &s->from, &s->to);
        all[i + 1].stream = (struct stream){.from = s->to, .to = s->from};
    }
    for (struct transfer *t = all; t < all + count; t++) {
        t->stream.total = 1 + below(below(4) ? 16 * MIB / count + 100000 : 3000);
        t->stream.write_bytes = below(2) ? 0 : 3000 + below(40000);
        t->pause_at = below(t->stream.total);
        t->pause_ms = pauses_ms[below(4)];
    }
    path.delay_ms = below(20);
    path.lost = below(2) ? below(3) : below(60);
    path.late = below(2) * below(100);
    path.doubled = below(20);
    for (uint32_t ms = 0, step_ms = 0, ended = 0; ended < count; ms += step_ms) {
        bool moved = false;
        ended = 0;
        for (struct transfer *t = all; t < all + count; t++) {
            moved |= advance(t, ms);
            if (t->stream.has_ended)
                ended++;
        }
        CHECK(ms < HANG_MS);
        nic.cards[0].has_ended |= moved && below(500) == 0;
        step_ms = moved ? 20 : step_ms + step_ms / 4 + 1;
        machine_run(step_ms);
    }
}

/* Sequence numbers wrap after 4096 MiB. */
static void test_a_long_stream_stays_intact(void)
{
    enum { PART_MIB = 16 };
    handle_t from, to;
    start(128, "mtu=9000");
    path.delay_ms = 2;
    connect_pair(listener, OTHER_IPV4, PORT, &from, &to);
    for (uint32_t mib = 0; mib < from_environment("STREAM_MIB", PART_MIB); mib += PART_MIB) {
        path.lost = path.doubled = mib % 2112 ? 0 : 5;
        CHECK(stream(from, to, PART_MIB * MIB) < 5000);
    }
    stream(to, from, MIB);
}

static void test_a_flood_of_datagrams_shares_the_nic(void)
{
    enum { BYTES_PER_MS = 12000, ROUNDS = 400 };
    static const uint8_t data[1000];
    struct stream s = {.total = 64 * MIB};
    start(64, NULL);
    connect_pair(listener, OTHER_IPV4, PORT, &s.from, &s.to);
    const handle_t flood = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
    nic.cards[0].is_stalled = true;
    for (int round = 0; round < ROUNDS; round++) {
        while (socket_send_to(flood, WAIT, OTHER_IPV4 + 1, PORT, data, sizeof data) == E_OK && round > 0)
            continue;
        stream_send(&s);
        stream_receive(&s);
        nic.credit_bytes += BYTES_PER_MS;
        machine_run(1);
    }
    CHECK(s.received > ROUNDS * BYTES_PER_MS / 8 && nic.datagrams * sizeof data > ROUNDS * BYTES_PER_MS / 8);
}

static struct stream connect_as(uint32_t account, uint32_t ipv4, uint16_t port)
{
    struct stream s = {.total = MIB};
    OK(os_handle_mint(process_endpoint, badge_of_user(OWNER_ACCOUNT_FIRST + account), RIGHTS_ALL, &server));
    const handle_t own_listener = listen_on(port);
    connect_pair(own_listener, ipv4, port, &s.from, &s.to);
    os_handle_close(own_listener);
    os_handle_close(server);
    return s;
}

static void fill(struct stream *s)
{
    for (int round = 0; round < 3; round++) {
        stream_send(s);
        machine_run(50);
    }
}

/* The first account offers several times what the heap holds, and reads nothing. */
static void test_an_account_leaves_buffers_for_its_colleagues(void)
{
    enum { COUNT = 100, FIRST_PORT = 2000 };
    static struct stream hoard[COUNT];
    start(16, NULL);
    for (int i = 0; i < COUNT; i++) {
        hoard[i] = connect_as(0, i % 2 ? OWN_IPV4 : OTHER_IPV4, (uint16_t)(FIRST_PORT + i));
        fill(&hoard[i]);
    }
    CHECK(hoard[COUNT - 1].sent < 10000 && hoard[COUNT - 2].sent < hoard[0].sent / 10);
    for (int i = 0; i < 2; i++) {
        struct stream colleague = connect_as(1, i ? OWN_IPV4 : OTHER_IPV4, (uint16_t)(FIRST_PORT + COUNT + i));
        fill(&colleague);
        CHECK(colleague.sent > 200000);
    }
    for (struct stream *s = hoard; s < hoard + COUNT; s++)
        s->total = s->sent + 20000;
    streams_finish(hoard, COUNT);
}

int main(void)
{
    RUN_APART(test_a_long_stream_stays_intact);
    RUN_APART(test_an_account_leaves_buffers_for_its_colleagues);
    RUN_APART(test_a_flood_of_datagrams_shares_the_nic);
    for (seed = 0; seed < from_environment("SEEDS", 5); seed++)
        RUN_APART(test_a_crowd_loses_nothing);
    return 0;
}
