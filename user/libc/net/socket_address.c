/* Conversion between struct sockaddr and the network server's addresses, and the paths of Unix sockets. */
#include <errno.h>
#include <fcntl.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <os/syscall.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "files/paths/request_ids.h"
#include "socket_private.h"

#define HEADER_BYTES offsetof(struct sockaddr_un, sun_path)

union any_address {
    struct sockaddr any;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
    struct sockaddr_un un;
    struct sockaddr_storage storage;
};

int socket_address_import(const struct sockaddr *address, socklen_t length, struct socket_address *address_out)
{
    union any_address from = {.storage = {0}};
    memset(address_out, 0, sizeof *address_out);
    if (length < HEADER_BYTES || length > sizeof from)
        return EINVAL;
    if (!address)
        return EFAULT;
    memcpy(&from, address, length);
    address_out->family = from.any.sa_family;
    switch (from.any.sa_family) {
    case AF_INET:
        address_out->port = ntohs(from.in.sin_port);
        memcpy(address_out->ip, &from.in.sin_addr, sizeof from.in.sin_addr);
        return length < sizeof from.in ? EINVAL : 0;
    case AF_INET6:
        address_out->port = ntohs(from.in6.sin6_port);
        address_out->scope = from.in6.sin6_scope_id;
        memcpy(address_out->ip, &from.in6.sin6_addr, sizeof from.in6.sin6_addr);
        return length < sizeof from.in6 ? EINVAL : 0;
    case AF_UNIX:
        if (length > sizeof from.un)
            return EINVAL;
        address_out->length =
            (uint8_t)(from.un.sun_path[0] ? strnlen(from.un.sun_path, SOCKET_NAME_BYTES) : length - HEADER_BYTES);
        memcpy(address_out->name, from.un.sun_path, address_out->length);
        return 0;
    default:
        return from.any.sa_family == AF_UNSPEC ? 0 : EAFNOSUPPORT;
    }
}

static bool has_path(const struct socket_address *address)
{
    return address->family == SOCKET_UNIX && address->name[0];
}

void socket_address_export(const struct socket_address *address, struct sockaddr *to, socklen_t *length)
{
    union any_address made = {.storage = {.ss_family = address->family}};
    if (!to || !length)
        return;
    if (address->family == SOCKET_IPV4) {
        made.any.sa_len = sizeof made.in;
        made.in.sin_port = htons(address->port);
        memcpy(&made.in.sin_addr, address->ip, sizeof made.in.sin_addr);
    } else if (address->family == SOCKET_IPV6) {
        made.any.sa_len = sizeof made.in6;
        made.in6.sin6_port = htons(address->port);
        made.in6.sin6_scope_id = address->scope;
        memcpy(&made.in6.sin6_addr, address->ip, sizeof made.in6.sin6_addr);
    } else if (address->family == SOCKET_UNIX && address->length <= SOCKET_NAME_BYTES) {
        made.any.sa_len = (uint8_t)(HEADER_BYTES + address->length + has_path(address));
        memcpy(made.un.sun_path, address->name, address->length);
    }
    memcpy(to, &made, *length < made.any.sa_len ? *length : made.any.sa_len);
    *length = made.any.sa_len;
}

static const char *path_of(const struct socket_address *address, char path[SOCKET_NAME_BYTES + 1])
{
    path[address->length] = 0;
    return memcpy(path, address->name, address->length);
}

int socket_create_path(struct open_file *file, const struct socket_address *address)
{
    struct making name = {.kind = FILE_SOCKET, .mode = file_creation_mode(0777), .target = ""};
    char path[SOCKET_NAME_BYTES + 1];
    if (!has_path(address))
        return 0;
    err_t err = socket_reference(file->handle, DEADLINE_NEVER, &name.endpoint);
    if (err != E_OK) {
        if (socket_setting(file, SOCKET_FAMILY) > SOCKET_UNIX)
            return EAFNOSUPPORT;
        return socket_errno(err);
    }
    err = file_make(AT_FDCWD, path_of(address, path), name);
    os_handle_close(name.endpoint);
    if (err == E_OK)
        return 0;
    if (err == E_NOT_SUPPORTED)
        return EOPNOTSUPP;
    if (err == E_EXISTS)
        return EADDRINUSE;
    return libc_errno(err);
}

static bool is_remote(handle_t handle)
{
    struct handle_info info;
    return os_handle_info(handle, &info) == E_OK && info.remote;
}

/* Programs remove a socket that gives ECONNREFUSED, so one that is open on another node must give another error. */
int socket_destination(const struct open_file *file, const struct sockaddr *address, socklen_t length,
                       struct socket_address *address_out)
{
    struct opening reference = {.flags = OPEN_READ | OPEN_NO_WAIT};
    int error = socket_address_import(address, length, address_out);
    if (error || !has_path(address_out))
        return error;
    char text[SOCKET_NAME_BYTES + 1];
    const struct path_at path = {AT_FDCWD, path_of(address_out, text), FINAL_TARGET};
    err_t err = path_call(path, FILE_IDS_WANT_WRITE, path_send_open, &reference);
    if (err != E_OK) {
        if (err == E_NO_DEVICE || err == E_GONE || err == E_NODE_BOUND)
            return ECONNREFUSED;
        return libc_errno(err);
    }
    err = socket_token(reference.handle, DEADLINE_NEVER, &address_out->token);
    const bool is_elsewhere = is_remote(reference.handle) && !is_remote(file->handle);
    os_handle_close(reference.handle);
    if (err != E_OK)
        return ECONNREFUSED;
    return is_elsewhere ? EHOSTUNREACH : 0;
}
