/* Creating, naming and connecting sockets. All of a socket's state is in the network server, so an inherited
 * descriptor needs only its handle. */
#include <base/format.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/net.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdlib.h>
#include <unistd.h>

#include "socket_private.h"

#define DESCRIPTOR_FLAGS (SOCK_NONBLOCK | SOCK_CLOEXEC)

_Static_assert(AF_UNIX == SOCKET_UNIX && AF_INET == SOCKET_IPV4 && AF_INET6 == SOCKET_IPV6, "families");
_Static_assert(SOCK_STREAM == SOCKET_STREAM && SOCK_DGRAM == SOCKET_DATAGRAM && SOCK_SEQPACKET == SOCKET_PACKETS,
               "types");

static int fail(int error)
{
    errno = error;
    return -1;
}

int socket_errno(err_t err)
{
    static const uint8_t numbers[E_COUNT] = {
        [E_SOCKET_IN_PROGRESS] = EINPROGRESS,
        [E_SOCKET_CONNECTING] = EALREADY,
        [E_SOCKET_CONNECTED] = EISCONN,
        [E_SOCKET_NOT_LOCAL] = EADDRNOTAVAIL,
        [E_SOCKET_NO_DESTINATION] = EDESTADDRREQ,
        [E_SOCKET_FAMILY] = EAFNOSUPPORT,
        [E_WRONG_TYPE] = EPROTOTYPE,
        [E_TOO_LONG] = EMSGSIZE,
        [E_FULL] = ENOBUFS,
        [E_NOT_SUPPORTED] = EOPNOTSUPP,
        [E_UNREACHABLE] = ENETUNREACH,
    };
    if (err == E_OK)
        return 0;
    return err < E_COUNT && numbers[err] ? numbers[err] : libc_errno(err);
}

struct open_file *socket_of(int fd)
{
    struct open_file *file = file_for_io(fd);
    if (file && file_kind(file) != FILE_SOCKET) {
        socket_finish(file, ENOTSOCK);
        return NULL;
    }
    return file;
}

int socket_finish(struct open_file *file, int error)
{
    file_release(file);
    return error ? fail(error) : 0;
}

uint32_t socket_wait_flags(const struct open_file *file)
{
    return file->flags & O_NONBLOCK ? SOCKET_NO_WAIT : 0;
}

static int descriptor_for(handle_t handle, int flags)
{
    return fd_open(handle, FILE_SOCKET,
                   O_RDWR | (flags & SOCK_NONBLOCK ? O_NONBLOCK : 0) | (flags & SOCK_CLOEXEC ? O_CLOEXEC : 0), 0);
}

/* Creates one socket, or a pair if `second_out` is given. Returns 0 or an errno value. */
static int create(int domain, int type, int protocol, handle_t *first_out, handle_t *second_out)
{
    handle_t net;
    if (domain != AF_UNIX && domain != AF_INET && domain != AF_INET6)
        return EAFNOSUPPORT;
    if (type < SOCK_STREAM || type > SOCK_SEQPACKET || protocol < 0)
        return EINVAL;
    const int usual = type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP;
    if (type == SOCK_RAW || (protocol && protocol != (domain == AF_UNIX ? PF_UNIX : usual)))
        return EPROTONOSUPPORT;
    if (second_out && domain != AF_UNIX)
        return EOPNOTSUPP;
    if (shoal_network(&net) != E_OK)
        return ENETDOWN;
    err_t err = second_out ? net_pair(net, DEADLINE_NEVER, (uint32_t)type, first_out, second_out)
                           : net_open(net, DEADLINE_NEVER, (uint32_t)domain, (uint32_t)type, first_out);
    os_handle_close(net);
    return err == E_NOT_SUPPORTED ? EPROTONOSUPPORT : socket_errno(err);
}

/* For SO_PEERCRED. Another kind of socket, or an older server, refuses it. */
static void introduce(handle_t socket)
{
    (void)socket_introduce(socket, DEADLINE_NEVER, (uint32_t)getpid(), geteuid(), getegid());
}

int socket(int domain, int type, int protocol)
{
    handle_t handle = HANDLE_NONE;
    int error = create(domain, type & ~DESCRIPTOR_FLAGS, protocol, &handle, NULL);
    return error ? fail(error) : descriptor_for(handle, type);
}

int socketpair(int domain, int type, int protocol, int fds[2])
{
    handle_t handles[2] = {0};
    int error = create(domain, type & ~DESCRIPTOR_FLAGS, protocol, &handles[0], &handles[1]);
    if (error)
        return fail(error);
    introduce(handles[0]);
    int first = descriptor_for(handles[0], type), second = descriptor_for(handles[1], type);
    if (first < 0 || second < 0) {
        error = errno;
        close(first < 0 ? second : first);
        return fail(error);
    }
    fds[0] = first;
    fds[1] = second;
    return 0;
}

uint32_t socket_setting(const struct open_file *file, enum socket_setting which)
{
    uint32_t value;
    return socket_get(file->handle, DEADLINE_NEVER, which, &value) ? 0 : value;
}

/* Gives a Unix socket an abstract name that no other has. */
static err_t bind_unused_name(handle_t socket)
{
    enum { TRIES = 100, DIGITS = 5 };
    struct socket_address name = {.family = SOCKET_UNIX, .length = 1 + DIGITS};
    err_t err = E_ADDR_IN_USE;
    for (int tries = 0; tries < TRIES && err == E_ADDR_IN_USE; tries++) {
        base_format(name.name + 1, DIGITS + 1, "%05x", arc4random() >> (32 - 4 * DIGITS));
        err = socket_bind_to(socket, DEADLINE_NEVER, &name, sizeof name);
    }
    return err;
}

int bind(int fd, const struct sockaddr *address, socklen_t length)
{
    struct socket_address local;
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    int error = socket_address_import(address, length, &local);
    if (!error && local.family == SOCKET_UNIX && !local.length)
        return socket_finish(file, socket_errno(bind_unused_name(file->handle)));
    if (!error)
        error = socket_create_path(file, &local);
    if (!error)
        error = socket_errno(socket_bind_to(file->handle, DEADLINE_NEVER, &local, sizeof local));
    return socket_finish(file, error);
}

int listen(int fd, int backlog)
{
    struct open_file *file = socket_of(fd);
    if (file)
        introduce(file->handle);
    return file ? socket_finish(file, socket_errno(socket_listen(file->handle, DEADLINE_NEVER, (uint32_t)backlog)))
                : -1;
}

int connect(int fd, const struct sockaddr *address, socklen_t length)
{
    struct socket_address to;
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    int error = socket_destination(file, address, length, &to);
    if (error)
        return socket_finish(file, error);
    if (to.family == SOCKET_UNIX)
        introduce(file->handle);
    uint32_t flags = socket_wait_flags(file);
    err_t err;
    do {
        blocking_begin();
        err = socket_connect_to(file->handle, DEADLINE_NEVER, flags, &to, sizeof to);
        flags |= SOCKET_RESUME;
    } while (blocking_end(err));
    if (err == E_NOT_SUPPORTED && socket_setting(file, SOCKET_IS_LISTENING))
        err = to.family == SOCKET_UNIX ? E_INVALID : E_SOCKET_CONNECTED;
    return socket_finish(file, socket_errno(err));
}

int accept4(int fd, struct sockaddr *restrict address, socklen_t *restrict length, int flags)
{
    struct socket_address peer;
    handle_t connection;
    err_t err;
    if (flags & ~DESCRIPTOR_FLAGS)
        return fail(EINVAL);
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    if (!fd_available()) /* the connection stays in the queue */
        return socket_finish(file, EMFILE);
    do {
        blocking_begin();
        err = socket_accept_from(file->handle, DEADLINE_NEVER, socket_wait_flags(file), &connection, &peer, sizeof peer,
                                 NULL);
    } while (blocking_end(err));
    if (socket_finish(file, socket_errno(err)))
        return -1;
    socket_address_export(&peer, address, length);
    return descriptor_for(connection, flags);
}

int accept(int fd, struct sockaddr *restrict address, socklen_t *restrict length)
{
    return accept4(fd, address, length, 0);
}

int shutdown(int fd, int how)
{
    struct open_file *file = socket_of(fd);
    return file ? socket_finish(file, socket_errno(socket_shutdown(file->handle, DEADLINE_NEVER, (uint32_t)how))) : -1;
}

static int name_of(int fd, struct sockaddr *address, socklen_t *length, bool peer)
{
    struct socket_address name;
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    err_t err =
        length ? socket_address_of(file->handle, DEADLINE_NEVER, peer, &name, sizeof name, NULL) : E_BAD_POINTER;
    if (err == E_OK && (int)*length < 0)
        err = E_INVALID;
    if (err == E_OK)
        socket_address_export(&name, address, length);
    return socket_finish(file, socket_errno(err));
}

int getsockname(int fd, struct sockaddr *restrict address, socklen_t *restrict length)
{
    return name_of(fd, address, length, false);
}

int getpeername(int fd, struct sockaddr *restrict address, socklen_t *restrict length)
{
    return name_of(fd, address, length, true);
}
