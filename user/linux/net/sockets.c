/* Sockets. Families, types and the addresses behind their first two bytes are the same on both sides. */
#include <netinet/in.h>
#include <shoal/socket_credentials.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "sockets.h"

#define CONTROL_BYTES 1024u /* holds more descriptors than a message may carry */

/* ---- addresses ---- */

static socklen_t address_from_linux(const void *from, int bytes, struct sockaddr_storage *to)
{
    uint16_t family = AF_UNSPEC;
    if (bytes < (int)sizeof family || bytes > (int)sizeof *to)
        call_fail(EINVAL);
    memcpy(to, readable(from, (size_t)bytes), (size_t)bytes);
    memcpy(&family, to, sizeof family);
    if (family > UINT8_MAX)
        call_fail(EAFNOSUPPORT);
    to->ss_family = (sa_family_t)family;
    return (socklen_t)bytes;
}

/* Before the call, so that nothing is received and then lost. */
static void check_address_buffer(void *to, int *bytes)
{
    if (to && *OUT(bytes) < 0)
        call_fail(EINVAL);
    if (to)
        writable(to, MIN((size_t)*bytes, sizeof(struct sockaddr_storage)));
}

static void address_to_linux(struct sockaddr_storage *from, socklen_t from_bytes, void *to, int *bytes)
{
    const uint16_t family = from->ss_family;
    if (!to)
        return;
    memcpy(from, &family, sizeof family);
    memcpy(to, from, MIN(from_bytes, (socklen_t)*bytes));
    *bytes = (int)from_bytes;
}

/* ---- creating and connecting ---- */

static int socket_flags(int flags)
{
    static const struct flag_pair pairs[] = {{LINUX_O_NONBLOCK, SOCK_NONBLOCK}, {LINUX_O_CLOEXEC, SOCK_CLOEXEC}, {0}};
    return flags_from_linux(pairs, (unsigned)flags);
}

static int socket_type(int type)
{
    enum { TYPE_BITS = 0xf };
    return (type & TYPE_BITS) | socket_flags(type & ~TYPE_BITS);
}

LINUX_CALL(socket, int family, int type, int protocol)
{
    if (family == LINUX_AF_NETLINK)
        return netlink_open(socket_type(type), protocol);
    return result(socket(family, socket_type(type), protocol));
}

LINUX_CALL(socketpair, int family, int type, int protocol, int *ends)
{
    return result(socketpair(family, socket_type(type), protocol, writable(ends, 2 * sizeof *ends)));
}

LINUX_CALL(bind, int fd, const void *address, int bytes)
{
    struct sockaddr_storage native;
    const socklen_t length = address_from_linux(address, bytes, &native);
    if (is_netlink(fd))
        return netlink_bind(address, length);
    return result(bind(fd, (struct sockaddr *)&native, length));
}

LINUX_CALL(connect, int fd, const void *address, int bytes)
{
    struct sockaddr_storage native;
    const socklen_t length = address_from_linux(address, bytes, &native);
    if (is_netlink(fd))
        return netlink_bind(address, length);
    return result(connect(fd, (struct sockaddr *)&native, length));
}

LINUX_CALL(listen, int fd, int backlog)
{
    return result(listen(fd, backlog));
}

LINUX_CALL(accept4, int fd, void *address, int *bytes, int flags)
{
    struct sockaddr_storage peer = {0};
    socklen_t length = sizeof peer;
    check_address_buffer(address, bytes);
    const int connection = accept4(fd, (struct sockaddr *)&peer, &length, socket_flags(flags));
    if (connection >= 0)
        address_to_linux(&peer, length, address, bytes);
    return result(connection);
}

LINUX_CALL(accept, int fd, void *address, int *bytes)
{
    return linux_accept4(fd, address, bytes, 0);
}

LINUX_CALL(shutdown, int fd, int how)
{
    return result(shutdown(fd, how));
}

static long give_name(int (*get)(int, struct sockaddr *, socklen_t *), int fd, void *address, int *bytes)
{
    struct sockaddr_storage name = {0};
    socklen_t length = sizeof name;
    check_address_buffer(address, bytes);
    if (get(fd, (struct sockaddr *)&name, &length))
        return -errno;
    if (is_netlink(fd))
        length = netlink_address(&name, get == getsockname);
    address_to_linux(&name, length, address, bytes);
    return address ? 0 : -EFAULT;
}

LINUX_CALL(getsockname, int fd, void *address, int *bytes)
{
    return give_name(getsockname, fd, address, bytes);
}

LINUX_CALL(getpeername, int fd, void *address, int *bytes)
{
    return give_name(getpeername, fd, address, bytes);
}

/* ---- options ---- */

enum { LINUX_SOL_SOCKET = 1, LINUX_SO_ERROR = 4 };

/* The options of the other levels have Linux's numbers. */
static void translate_option(int *level, int *name)
{
    static const struct flag_pair options[] = {{1, SO_DEBUG},      {2, SO_REUSEADDR},
                                               {3, SO_TYPE},       {LINUX_SO_ERROR, SO_ERROR},
                                               {5, SO_DONTROUTE},  {6, SO_BROADCAST},
                                               {7, SO_SNDBUF},     {8, SO_RCVBUF},
                                               {9, SO_KEEPALIVE},  {10, SO_OOBINLINE},
                                               {13, SO_LINGER},    {18, SO_RCVLOWAT},
                                               {19, SO_SNDLOWAT},  {20, SO_RCVTIMEO},
                                               {21, SO_SNDTIMEO},  {30, SO_ACCEPTCONN},
                                               {15, SO_REUSEPORT}, {38, SO_PROTOCOL},
                                               {39, SO_DOMAIN},    {16, SO_PASSCRED},
                                               {17, SO_PEERCRED},  {0}};
    const struct flag_pair *option = options;
    if (*level != LINUX_SOL_SOCKET)
        return;
    while (option->linux && option->linux != (unsigned)*name)
        option++;
    *level = SOL_SOCKET;
    *name = (int)option->native;
}

static int setting_of(int fd, int name)
{
    int value = -1;
    (void)getsockopt(fd, SOL_SOCKET, name, &value, &(socklen_t){sizeof value});
    return value;
}

/* Linux has another error for a level that the socket lacks. */
static bool lacks_level(int fd, int level, bool reads)
{
    const int family = level == LINUX_SOL_SOCKET || is_netlink(fd) ? AF_UNSPEC : setting_of(fd, SO_DOMAIN);
    return family == AF_UNIX ||
           (reads && family == AF_INET && level != IPPROTO_IP && level != setting_of(fd, SO_PROTOCOL));
}

static long option_result(int outcome, int fd, int level, int name, bool reads)
{
    if (outcome && errno == ENOPROTOOPT && lacks_level(fd, level, reads))
        return -EOPNOTSUPP;
    if (outcome && errno == ENOPROTOOPT)
        return unsupported(ENOPROTOOPT, "level << 16 | option", (unsigned)(level << 16 | name));
    return result(outcome);
}

LINUX_CALL(setsockopt, int fd, int level, int option, const void *value, int bytes)
{
    int native_level = level, native = option;
    if (bytes < 0)
        return -EINVAL;
    if (is_extra_tcp_option(level, option))
        return extra_tcp_option_set(fd, option, value, bytes);
    translate_option(&native_level, &native);
    if (native_level == SOL_SOCKET && native == SO_PASSCRED && is_netlink(fd)) /* its answers come from this process */
        return -ENOPROTOOPT;
    return option_result(setsockopt(fd, native_level, native, readable(value, (size_t)bytes), (socklen_t)bytes), fd,
                         level, option, false);
}

LINUX_CALL(getsockopt, int fd, int level, int option, void *value, int *bytes)
{
    int native_level = level, native = option, *number = value;
    if (*OUT(bytes) < 0)
        call_fail(EINVAL);
    if (is_extra_tcp_option(level, option))
        return extra_tcp_option_get(fd, option, value, bytes);
    translate_option(&native_level, &native);
    const int outcome = getsockopt(fd, native_level, native, writable(value, (size_t)*bytes), (socklen_t *)bytes);
    if (!outcome && level == LINUX_SOL_SOCKET && option == LINUX_SO_ERROR && *bytes == sizeof *number && *number)
        *number = linux_errno(*number);
    return option_result(outcome, fd, level, option, true);
}

/* ---- messages ---- */

struct linux_message {
    void *name;
    int name_bytes;
    struct iovec *pieces;
    size_t piece_count;
    void *control;
    size_t control_bytes;
    int flags;
};

/* Its data follows at the same offset as after a struct cmsghdr. */
struct linux_control {
    uint64_t bytes;
    int level, type;
};
static_assert(sizeof(struct linux_control) == CMSG_LEN(0), "struct cmsghdr");

static const struct flag_pair message_flags[] = {{1, MSG_OOB},
                                                 {2, MSG_PEEK},
                                                 {4, MSG_DONTROUTE},
                                                 {8, MSG_CTRUNC},
                                                 {0x20, MSG_TRUNC},
                                                 {0x40, MSG_DONTWAIT},
                                                 {0x80, MSG_EOR},
                                                 {0x100, MSG_WAITALL},
                                                 {0x2000, MSG_ERRQUEUE},
                                                 {0x4000, MSG_NOSIGNAL},
                                                 {0x8000, MSG_MORE},
                                                 {0x800, MSG_CONFIRM},
                                                 {0x10000, MSG_WAITFORONE},
                                                 {0x40000000, MSG_CMSG_CLOEXEC},
                                                 {0}};

static socklen_t control_from_linux(const struct linux_message *message, uint8_t to[CONTROL_BYTES])
{
    const size_t bytes = message->control_bytes;
    if (bytes > CONTROL_BYTES)
        call_fail(ENOBUFS);
    memcpy(to, readable(message->control, bytes), bytes);
    for (size_t at = 0; at + CMSG_LEN(0) <= bytes;) {
        const struct linux_control c = *(struct linux_control *)(to + at);
        if (c.bytes < CMSG_LEN(0) || c.bytes > bytes - at)
            call_fail(EINVAL);
        const bool is_unknown = c.level == LINUX_SOL_SOCKET ? c.type != SCM_RIGHTS && c.type != SCM_CREDENTIALS
                                                            : c.level != IPPROTO_IP && c.level != IPPROTO_IPV6;
        if (is_unknown)
            call_fail((int)-unsupported(EINVAL, "control message", (unsigned)c.type));
        *(struct cmsghdr *)(to + at) =
            (struct cmsghdr){(socklen_t)c.bytes, c.level == LINUX_SOL_SOCKET ? SOL_SOCKET : c.level, c.type};
        at += CMSG_ALIGN(c.bytes);
    }
    return (socklen_t)bytes;
}

static struct msghdr message_from_linux(const struct linux_message *message, bool receives)
{
    enum { PIECES_MAX = 1024 };
    if (message->piece_count > PIECES_MAX)
        call_fail(EMSGSIZE);
    return (struct msghdr){.msg_iov = guest_pieces(message->pieces, (long)message->piece_count, receives),
                           .msg_iovlen = (int)message->piece_count};
}

/* For a socket without a peer, Linux's errors are not those of POSIX. */
static long send_error(int fd, int error, int flags)
{
    if (error == EDESTADDRREQ && setting_of(fd, SO_DOMAIN) == AF_UNIX)
        return -ENOTCONN;
    if (error != ENOTCONN || setting_of(fd, SO_PROTOCOL) != IPPROTO_TCP)
        return -error;
    if (!(flags & MSG_NOSIGNAL))
        (void)shoal_signal_thread(task.thread, SIGPIPE, 0);
    return -EPIPE;
}

static long receive_error(int fd, int error, int flags)
{
    const bool lacks_urgent_data = error == EOPNOTSUPP && flags & MSG_OOB;
    const bool lacks_peer = error == ENOTCONN && setting_of(fd, SO_DOMAIN) == AF_UNIX;
    return (lacks_urgent_data || lacks_peer) && setting_of(fd, SO_TYPE) == SOCK_STREAM ? -EINVAL : -error;
}

static long send_message(int fd, const struct linux_message *message, int flags)
{
    alignas(8) uint8_t control[CONTROL_BYTES];
    struct sockaddr_storage to;
    struct msghdr native = message_from_linux(message, false);
    if (is_netlink(fd))
        return netlink_request(fd, native.msg_iov, native.msg_iovlen);
    if (message->name && message->name_bytes) {
        native.msg_name = &to;
        native.msg_namelen = address_from_linux(message->name, message->name_bytes, &to);
    }
    native.msg_control = control;
    native.msg_controllen = control_from_linux(message, control);
    const ssize_t sent = sendmsg(fd, &native, flags);
    return sent < 0 ? send_error(fd, errno, flags) : sent;
}

/* Returns the distance to the next one. Only an error, with its sender's address, has data that differs. */
static size_t control_to_linux(void *control)
{
    const struct cmsghdr c = *(struct cmsghdr *)control;
    *(struct linux_control *)control =
        (struct linux_control){c.cmsg_len, c.cmsg_level == SOL_SOCKET ? LINUX_SOL_SOCKET : c.cmsg_level, c.cmsg_type};
    if (c.cmsg_level == SOL_SOCKET || c.cmsg_type != (c.cmsg_level == IPPROTO_IP ? IP_RECVERR : IPV6_RECVERR))
        return CMSG_ALIGN(c.cmsg_len);
    struct sock_extended_err *error = (struct sock_extended_err *)CMSG_DATA(control);
    const uint16_t family = SO_EE_OFFENDER(error)->sa_family;
    error->ee_errno = (uint32_t)linux_errno((int)error->ee_errno);
    memcpy(SO_EE_OFFENDER(error), &family, sizeof family);
    return CMSG_ALIGN(c.cmsg_len);
}

static long receive_message(int fd, struct linux_message *message, int flags)
{
    struct sockaddr_storage from = {0};
    struct msghdr native = message_from_linux(message, true);
    const size_t capacity = message->control ? MIN(message->control_bytes, CONTROL_BYTES) : 0;
    check_address_buffer(message->name, &message->name_bytes);
    native.msg_name = &from;
    native.msg_namelen = sizeof from;
    native.msg_control = writable(message->control, capacity);
    native.msg_controllen = (socklen_t)capacity;
    const ssize_t received = recvmsg(fd, &native, flags);
    if (received < 0)
        return receive_error(fd, errno, flags);
    if (message->name && is_netlink(fd))
        native.msg_namelen = netlink_address(&from, false);
    else if (from.ss_family == AF_UNIX && native.msg_namelen == offsetof(struct sockaddr_un, sun_path))
        native.msg_namelen = 0; /* the sender has no name */
    address_to_linux(&from, native.msg_namelen, message->name, &message->name_bytes);
    for (size_t at = 0; at < native.msg_controllen;)
        at += control_to_linux((char *)message->control + at);
    message->control_bytes = MIN(CMSG_ALIGN(native.msg_controllen), capacity);
    message->flags = flags_to_linux(message_flags, (unsigned)native.msg_flags);
    return received;
}

LINUX_CALL(sendmsg, int fd, const struct linux_message *message, unsigned flags)
{
    return send_message(fd, IN(message), flags_from_linux(message_flags, flags));
}

LINUX_CALL(recvmsg, int fd, struct linux_message *message, unsigned flags)
{
    return receive_message(fd, OUT(message), flags_from_linux(message_flags, flags));
}

LINUX_CALL(sendto, int fd, const void *from, size_t bytes, unsigned flags, void *address, int address_bytes)
{
    struct iovec piece = {(void *)from, bytes};
    return send_message(fd, &(struct linux_message){address, address_bytes, &piece, 1, NULL, 0, 0},
                        flags_from_linux(message_flags, flags));
}

LINUX_CALL(recvfrom, int fd, void *to, size_t bytes, unsigned flags, void *address, int *address_bytes)
{
    struct iovec piece = {to, bytes};
    struct linux_message message = {address, address ? *OUT(address_bytes) : 0, &piece, 1, NULL, 0, 0};
    const long received = receive_message(fd, &message, flags_from_linux(message_flags, flags));
    if (received >= 0 && address)
        *address_bytes = message.name_bytes;
    return received;
}

struct counted_message {
    struct linux_message message;
    unsigned bytes;
};

/* A bad pointer ends only this message, so that the call can count those before it. */
static int move_counted(int fd, struct counted_message *counted, int flags, bool sends)
{
    jmp_buf outer;
    memcpy(outer, task.call_failed, sizeof outer);
    long bytes = -setjmp(task.call_failed);
    if (!bytes) {
        struct linux_message *message = &OUT(counted)->message;
        bytes = sends ? send_message(fd, message, flags) : receive_message(fd, message, flags);
    }
    memcpy(task.call_failed, outer, sizeof outer);
    if (bytes < 0) {
        errno = (int)-bytes;
        return -1;
    }
    counted->bytes = (unsigned)bytes;
    return 0;
}

static int send_counted(int fd, void *messages, unsigned index, int flags)
{
    return move_counted(fd, (struct counted_message *)messages + index, flags, true);
}

static int receive_counted(int fd, void *messages, unsigned index, int flags)
{
    return move_counted(fd, (struct counted_message *)messages + index, flags, false);
}

LINUX_CALL(sendmmsg, int fd, struct counted_message *messages, unsigned count, unsigned flags)
{
    const struct shoal_messages batch = {messages, count, send_counted};
    return result(shoal_move_messages(fd, batch, flags_from_linux(message_flags, flags), NULL));
}

LINUX_CALL(recvmmsg, int fd, struct counted_message *messages, unsigned count, unsigned flags, struct timespec *timeout)
{
    const struct shoal_messages batch = {messages, count, receive_counted};
    return result(shoal_move_messages(fd, batch, flags_from_linux(message_flags, flags), OUT_OPTIONAL(timeout)));
}
