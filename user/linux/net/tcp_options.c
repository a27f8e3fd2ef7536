/* TCP_INFO and TCP_CONGESTION, which the C library does not have. */
#include <abi/socket.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <shoal/fd.h>
#include <string.h>
#include <sys/param.h>

#include "sockets.h"

enum { LINUX_TCP_INFO = 11, LINUX_TCP_CONGESTION = 13 };

static const char algorithm[16] = "cubic";

/* Counts are in segments. */
struct linux_tcp_info {
    uint8_t state, flags[7];
    uint32_t rto, ato, snd_mss, rcv_mss, unacked, sacked, unused[7];
    uint32_t pmtu, rcv_ssthresh, rtt, rttvar, snd_ssthresh, snd_cwnd, advmss, reordering, rcv_rtt, rcv_space;
    uint32_t total_retrans, statistics[31], snd_wnd;
};
static_assert(sizeof(struct linux_tcp_info) == 232, "as in Linux 6.1");

bool is_extra_tcp_option(int level, int name)
{
    return level == IPPROTO_TCP && (name == LINUX_TCP_INFO || name == LINUX_TCP_CONGESTION);
}

static struct socket_tcp_status status_of(int fd)
{
    struct socket_tcp_status status = {0};
    if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &(int){0}, &(socklen_t){sizeof(int)}) != 0)
        call_fail(errno);
    if (socket_tcp_status(shoal_fd_handle(fd), DEADLINE_NEVER, &status, sizeof status, NULL) != E_OK)
        call_fail(ENOPROTOOPT);
    return status;
}

static struct linux_tcp_info info_from(struct socket_tcp_status s)
{
    const uint32_t mss = MAX(s.segment_bytes, 1);
    return (struct linux_tcp_info){.state = (uint8_t)s.state,
                                   .rto = s.timeout_us,
                                   .snd_mss = mss,
                                   .rcv_mss = mss,
                                   .unacked =
                                       s.state == SOCKET_TCP_LISTEN ? s.unaccepted : (s.in_flight + mss - 1) / mss,
                                   .sacked = s.backlog,
                                   .pmtu = s.mtu,
                                   .rcv_ssthresh = s.receive_window,
                                   .rtt = s.round_trip_us,
                                   .rttvar = s.variation_us,
                                   .snd_ssthresh = s.threshold / mss,
                                   .snd_cwnd = s.congestion_window / mss,
                                   .advmss = mss,
                                   .rcv_space = s.receive_window,
                                   .total_retrans = s.repeated_segments,
                                   .snd_wnd = s.send_window};
}

long extra_tcp_option_get(int fd, int name, void *value, int *bytes)
{
    const struct linux_tcp_info info = info_from(status_of(fd));
    const size_t count = MIN((size_t)*bytes, name == LINUX_TCP_INFO ? sizeof info : sizeof algorithm);
    memcpy(writable(value, count), name == LINUX_TCP_INFO ? (const void *)&info : algorithm, count);
    *bytes = (int)count;
    return 0;
}

long extra_tcp_option_set(int fd, int name, const void *value, int bytes)
{
    char wanted[sizeof algorithm] = "";
    (void)status_of(fd);
    if (name == LINUX_TCP_INFO)
        return -ENOPROTOOPT;
    if (bytes < 1)
        return -EINVAL;
    const size_t count = MIN((size_t)bytes, sizeof wanted - 1);
    memcpy(wanted, readable(value, count), count);
    return strcmp(wanted, algorithm) == 0 ? 0 : -ENOENT;
}
