/* getsockopt and setsockopt: a table from POSIX options to the network server's settings. */
#define _GNU_SOURCE
#include <errno.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/param.h>
#include <sys/time.h>

#include "socket_private.h"

enum format { NUMBER, TIME, LINGER, ERROR_NUMBER, CONSTANT /* `setting` is its only value */ };

static const struct socket_option {
    int level, name;
    uint32_t setting;
    enum format format;
} options[] = {
    {SOL_SOCKET, SO_KEEPALIVE, SOCKET_KEEP_ALIVE, NUMBER},
    {SOL_SOCKET, SO_REUSEADDR, SOCKET_REUSE_ADDRESS, NUMBER},
    {SOL_SOCKET, SO_REUSEPORT, SOCKET_REUSE_PORT, NUMBER},
    {SOL_SOCKET, SO_PASSCRED, SOCKET_PASS_SENDER, NUMBER},
    {SOL_SOCKET, SO_BROADCAST, SOCKET_BROADCAST, NUMBER},
    {SOL_SOCKET, SO_RCVTIMEO, SOCKET_RECEIVE_MS, TIME},
    {SOL_SOCKET, SO_SNDTIMEO, SOCKET_SEND_MS, TIME},
    {SOL_SOCKET, SO_RCVBUF, SOCKET_RECEIVE_BYTES, NUMBER},
    {SOL_SOCKET, SO_SNDBUF, SOCKET_SEND_BYTES, NUMBER},
    {SOL_SOCKET, SO_LINGER, SOCKET_LINGER, LINGER},
    {SOL_SOCKET, SO_ERROR, SOCKET_ERROR, ERROR_NUMBER},
    {SOL_SOCKET, SO_TYPE, SOCKET_TYPE, NUMBER},
    {SOL_SOCKET, SO_DOMAIN, SOCKET_FAMILY, NUMBER},
    {SOL_SOCKET, SO_PROTOCOL, SOCKET_PROTOCOL, NUMBER},
    {SOL_SOCKET, SO_ACCEPTCONN, SOCKET_IS_LISTENING, NUMBER},
    {SOL_SOCKET, SO_DEBUG, 0, CONSTANT},
    {SOL_SOCKET, SO_DONTROUTE, 0, CONSTANT},
    {SOL_SOCKET, SO_OOBINLINE, 1, CONSTANT},
    {SOL_SOCKET, SO_RCVLOWAT, 1, CONSTANT},
    {SOL_SOCKET, SO_SNDLOWAT, 1, CONSTANT},
    {IPPROTO_TCP, TCP_NODELAY, SOCKET_NO_DELAY, NUMBER},
    {IPPROTO_TCP, TCP_MAXSEG, SOCKET_SEGMENT_BYTES, NUMBER},
    {IPPROTO_TCP, TCP_KEEPIDLE, SOCKET_KEEP_IDLE_S, NUMBER},
    {IPPROTO_TCP, TCP_KEEPINTVL, SOCKET_KEEP_INTERVAL_S, NUMBER},
    {IPPROTO_TCP, TCP_KEEPCNT, SOCKET_KEEP_COUNT, NUMBER},
    {IPPROTO_TCP, TCP_DEFER_ACCEPT, SOCKET_DEFER_ACCEPT_S, NUMBER},
    {IPPROTO_TCP, TCP_USER_TIMEOUT, SOCKET_USER_TIMEOUT_MS, NUMBER},
    {IPPROTO_TCP, TCP_PEER_IS_OWN, SOCKET_PEER_IS_OWN, NUMBER},
    {IPPROTO_IP, IP_TTL, SOCKET_HOPS, NUMBER},
    {IPPROTO_IP, IP_TOS, SOCKET_TRAFFIC_CLASS, NUMBER},
    {IPPROTO_IP, IP_RECVERR, SOCKET_REPORT_ERRORS, NUMBER},
    {IPPROTO_IP, IP_PKTINFO, SOCKET_REPORT_LOCAL, NUMBER},
    {IPPROTO_IP, IP_RECVTTL, SOCKET_REPORT_HOPS, NUMBER},
    {IPPROTO_IP, IP_RECVTOS, SOCKET_REPORT_CLASS, NUMBER},
    {IPPROTO_IPV6, IPV6_RECVPKTINFO, SOCKET_REPORT_LOCAL, NUMBER},
    {IPPROTO_IPV6, IPV6_RECVHOPLIMIT, SOCKET_REPORT_HOPS, NUMBER},
    {IPPROTO_IPV6, IPV6_RECVTCLASS, SOCKET_REPORT_CLASS, NUMBER},
    {IPPROTO_IPV6, IPV6_RECVERR, SOCKET_REPORT_ERRORS, NUMBER},
    {IPPROTO_IPV6, IPV6_UNICAST_HOPS, SOCKET_HOPS, NUMBER},
    {IPPROTO_IPV6, IPV6_TCLASS, SOCKET_TRAFFIC_CLASS, NUMBER},
    {IPPROTO_IPV6, IPV6_V6ONLY, SOCKET_IPV6_ONLY, NUMBER},
};

union option_value {
    struct timeval time;
    struct linger linger;
    int number;
};

static const struct socket_option *find(int level, int name)
{
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (options[i].level == level && options[i].name == name)
            return &options[i];
    return NULL;
}

static socklen_t size_of(enum format format)
{
    if (format == TIME)
        return sizeof(struct timeval);
    return format == LINGER ? sizeof(struct linger) : sizeof(int);
}

static int option_errno(err_t err)
{
    if (err == E_NOT_SUPPORTED)
        return ENOPROTOOPT;
    return socket_errno(err);
}

static int set(const struct open_file *file, const struct socket_option *option, const void *from, socklen_t length)
{
    union option_value value = {0};
    const bool is_byte = option->level == IPPROTO_IP && length < sizeof(int);
    const socklen_t bytes = is_byte ? 1 : size_of(option->format);
    if (length < bytes)
        return EINVAL;
    if (!from)
        return EFAULT;
    memcpy(&value, from, bytes);
    uint32_t number = (uint32_t)value.number;
    if (option->format == NUMBER && option->setting == SOCKET_HOPS && value.number == -1) /* the default */
        number = IPDEFTTL;
    if (option->format == CONSTANT)
        return number == option->setting ? 0 : ENOPROTOOPT;
    if (option->format == LINGER)
        number = value.linger.l_onoff ? MIN((uint32_t)value.linger.l_linger, INT32_MAX) + 1 : 0;
    if (option->format == TIME) {
        if (value.time.tv_sec < 0 || value.time.tv_usec < 0 || value.time.tv_usec >= 1000000)
            return EDOM;
        number = (uint32_t)(MIN(value.time.tv_sec, INT32_MAX / 1000) * 1000 + (value.time.tv_usec + 999) / 1000);
    }
    return option_errno(socket_set(file->handle, DEADLINE_NEVER, option->setting, number));
}

static int get(const struct open_file *file, const struct socket_option *option, void *to, socklen_t *length)
{
    union option_value value;
    uint32_t number = option->setting;
    if (!to || !length)
        return EFAULT;
    if ((int)*length < 0)
        return EINVAL;
    err_t err = E_OK;
    if (option->format != CONSTANT)
        err = socket_get(file->handle, DEADLINE_NEVER, option->setting, &number);
    if (err != E_OK)
        return option_errno(err);
    if (option->format == TIME)
        value.time = (struct timeval){number / 1000, number % 1000 * 1000L};
    else if (option->format == LINGER)
        value.linger = (struct linger){number != 0, number ? (int)number - 1 : 0};
    else
        value.number = option->format == ERROR_NUMBER ? socket_errno(number) : (int)number;
    *length = MIN(*length, size_of(option->format));
    memcpy(to, &value, *length);
    return 0;
}

static int get_peer(const struct open_file *file, void *to, socklen_t *length)
{
    struct ucred peer = {0, (uid_t)-1, (gid_t)-1}; /* what Linux gives without a peer */
    uint32_t pid, user, group, owner;
    if (!to || !length)
        return EFAULT;
    const err_t err = socket_peer(file->handle, DEADLINE_NEVER, &pid, &user, &group, &owner);
    if (err && err != E_NOT_CONNECTED) {
        if (err == E_BAD_SYSCALL)
            return ENOPROTOOPT;
        return socket_errno(err);
    }
    if (!err)
        peer = (struct ucred){socket_checked_pid(pid, owner), user, group};
    *length = MIN(*length, sizeof peer);
    memcpy(to, &peer, *length);
    return 0;
}

int setsockopt(int fd, int level, int option, const void *value, socklen_t length)
{
    const struct socket_option *known = find(level, option);
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    return socket_finish(file, known ? set(file, known, value, length) : ENOPROTOOPT);
}

int getsockopt(int fd, int level, int option, void *restrict value, socklen_t *restrict length)
{
    const struct socket_option *known = find(level, option);
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    if (level == SOL_SOCKET && option == SO_PEERCRED)
        return socket_finish(file, get_peer(file, value, length));
    return socket_finish(file, known ? get(file, known, value, length) : ENOPROTOOPT);
}

int socket_pending(struct open_file *file, int *bytes_out)
{
    return libc_result(socket_get(file->handle, DEADLINE_NEVER, SOCKET_UNREAD_BYTES, (uint32_t *)bytes_out));
}
