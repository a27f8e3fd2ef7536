/* The server against this host's TCP, behind a TUN device in a network namespace of the test's own.
 * Simulated time follows the real clock. */
#define _GNU_SOURCE
#include "streams.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <time.h>

static int tunnel, linux_listener;

static bool make_tunnel(void)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    const struct sockaddr_in address = {AF_INET, htons(PORT), {htonl(OTHER_IPV4)}, {0}};
    const struct sockaddr_in peer = {.sin_family = AF_INET, .sin_addr = {htonl(OWN_IPV4)}};
    if (unshare(CLONE_NEWNET | (geteuid() ? CLONE_NEWUSER : 0)) != 0)
        return false;
    tunnel = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (tunnel < 0 || ioctl(tunnel, TUNSETIFF, &request) != 0)
        return false;
    linux_listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    memcpy(&request.ifr_addr, &address, sizeof address);
    CHECK(ioctl(linux_listener, SIOCSIFADDR, &request) == 0);
    memcpy(&request.ifr_dstaddr, &peer, sizeof peer);
    CHECK(ioctl(linux_listener, SIOCSIFDSTADDR, &request) == 0);
    request.ifr_flags = IFF_UP;
    CHECK(ioctl(linux_listener, SIOCSIFFLAGS, &request) == 0);
    CHECK(bind(linux_listener, (const struct sockaddr *)&address, sizeof address) == 0 &&
          listen(linux_listener, 1) == 0);
    return true;
}

static void allow_sack(bool allowed)
{
    FILE *setting = fopen("/proc/sys/net/ipv4/tcp_sack", "w");
    if (setting) /* a container may not allow it */
        CHECK(fputs(allowed ? "1" : "0", setting) >= 0 && fclose(setting) == 0);
}

static void carry_packets(void)
{
    static uint64_t last_ms;
    uint8_t packet[FRAME_MAX];
    struct timespec now;
    (void)poll(&(struct pollfd){.fd = tunnel, .events = POLLIN}, 1, 1);
    for (ssize_t bytes = read(tunnel, packet, sizeof packet); bytes > 0; bytes = read(tunnel, packet, sizeof packet))
        if (packet[0] >> 4 == 4)
            path_send(packet, (uint32_t)bytes);
    clock_gettime(CLOCK_MONOTONIC, &now);
    const uint64_t now_ms = now.tv_sec * 1000ull + now.tv_nsec / 1000000;
    machine_run(last_ms ? now_ms - last_ms : 0);
    last_ms = now_ms;
}

static void linux_send(int connection, struct stream *s)
{
    const uint32_t left = s->total - s->sent;
    if (!left)
        return;
    const ssize_t count = write(connection, pattern_at(s->sent), left < LENT_BYTES ? left : LENT_BYTES);
    CHECK(count > 0 || errno == EAGAIN);
    s->sent += count > 0 ? count : 0;
    if (s->sent == s->total)
        CHECK(shutdown(connection, SHUT_WR) == 0);
}

static void linux_receive(int connection, struct stream *s)
{
    static uint8_t bytes[LENT_BYTES];
    ssize_t count;
    for (;; s->received += count) {
        count = read(connection, bytes, sizeof bytes);
        if (count <= 0)
            break;
        CHECK(memcmp(bytes, pattern_at(s->received), count) == 0);
    }
    CHECK(count == 0 || errno == EAGAIN);
    s->has_ended = count == 0;
}

static void exchange(uint32_t total)
{
    const handle_t own = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    struct stream out = {.from = own, .total = total}, in = {.to = own, .total = total};
    int connection;
    CHECK_EQUAL(socket_connect(own, IN_BACKGROUND, OTHER_IPV4, PORT), E_TIMED_OUT);
    for (;;) {
        connection = accept4(linux_listener, NULL, NULL, SOCK_NONBLOCK);
        if (connection >= 0)
            break;
        carry_packets();
    }
    for (bool is_shut = false; !out.has_ended || !in.has_ended; carry_packets()) {
        stream_send(&out);
        if (out.sent == total && !is_shut)
            OK(socket_shutdown(own, WAIT, 1));
        is_shut = out.sent == total;
        stream_receive(&in);
        linux_send(connection, &in);
        linux_receive(connection, &out);
    }
    CHECK(out.received == total && in.received == total);
    os_handle_close(own);
    close(connection);
}

static void test_streams_survive_loss_delay_and_reordering(void)
{
    const char *seeds = getenv("SEEDS");
    machine_budget_bytes = 64 << 20;
    START(FIXED_ADDRESS);
    for (unsigned seed = 0; seed < (seeds ? strtoul(seeds, NULL, 10) : 6); seed++) {
        printf("seed %u\n", seed);
        path = (struct path){.tunnel = tunnel, .seed = seed, .delay_ms = 1 + seed % 4};
        path.lost = seed * 7 % 30;
        path.late = rand_r(&path.seed) % 100;
        path.doubled = rand_r(&path.seed) % 20;
        allow_sack(seed % 4 != 1);
        exchange(500000);
    }
}

int main(void)
{
    if (!make_tunnel()) {
        perror("skipped: no network namespace with a TUN device");
        return 0;
    }
    RUN(test_streams_survive_loss_delay_and_reordering);
    return 0;
}
