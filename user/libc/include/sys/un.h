/* Addresses of Unix-domain sockets. */
#pragma once

#include <sys/socket.h>

struct sockaddr_un {
    uint8_t sun_len;
    sa_family_t sun_family;
    char sun_path[108]; /* a path, or a zero byte followed by an abstract name */
};

#define SUN_LEN(address) (2 + __builtin_strlen((address)->sun_path))
