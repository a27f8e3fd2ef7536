/* Between the files of this folder. The functions that return a long return a call's result. */
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include "../files/files.h"

#define LINUX_AF_NETLINK 16

bool is_extra_tcp_option(int level, int name);
long extra_tcp_option_get(int fd, int name, void *value, int *bytes);
long extra_tcp_option_set(int fd, int name, const void *value, int bytes);

long netlink_open(int type, int protocol);
bool is_netlink(int fd);
long netlink_bind(const void *address, socklen_t bytes);
/* The socket's own address, or the kernel's, with this system's first two bytes. Returns its length. */
socklen_t netlink_address(struct sockaddr_storage *address, bool own);
long netlink_request(int fd, const struct iovec *pieces, int count);
