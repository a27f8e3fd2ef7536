/* Sockets: TCP and UDP over IPv4 and IPv6, and Unix-domain sockets. */
#pragma once

#include <stdint.h>
#include <sys/cdefs.h>
#include <sys/types.h>
#include <sys/uio.h>

typedef uint32_t socklen_t;
typedef uint8_t sa_family_t;

struct sockaddr {
    uint8_t sa_len; /* set in results, ignored in arguments */
    sa_family_t sa_family;
    char sa_data[14];
};

struct sockaddr_storage {
    uint8_t ss_len;
    sa_family_t ss_family;
    char ss_data[126];
} __attribute__((__aligned__(8)));

struct linger {
    int l_onoff, l_linger;
};

struct msghdr {
    void *msg_name;
    socklen_t msg_namelen;
    struct iovec *msg_iov;
    int msg_iovlen;
    void *msg_control;
    socklen_t msg_controllen;
    int msg_flags;
};

struct cmsghdr {
    socklen_t cmsg_len;
    int cmsg_level, cmsg_type;
};

#define CMSG_ALIGN(bytes) (((size_t)(bytes) + 7) & ~(size_t)7)
#define CMSG_LEN(bytes)   (CMSG_ALIGN(sizeof(struct cmsghdr)) + (bytes))
#define CMSG_SPACE(bytes) CMSG_LEN(CMSG_ALIGN(bytes))
#define CMSG_DATA(header) ((unsigned char *)(header) + CMSG_LEN(0))
#define __CMSG_AT(m, offset)                                                                                           \
    ((offset) + CMSG_LEN(0) <= (m)->msg_controllen ? (struct cmsghdr *)(void *)((char *)(m)->msg_control + (offset))   \
                                                   : (struct cmsghdr *)0)
#define CMSG_FIRSTHDR(m) __CMSG_AT(m, 0)
#define CMSG_NXTHDR(m, header)                                                                                         \
    ((header)->cmsg_len < CMSG_LEN(0)                                                                                  \
         ? (struct cmsghdr *)0                                                                                         \
         : __CMSG_AT(m, (size_t)((char *)(header) - (char *)(m)->msg_control) + CMSG_ALIGN((header)->cmsg_len)))

#define SCM_RIGHTS 1

#define AF_UNSPEC 0
#define AF_UNIX   1
#define AF_LOCAL  AF_UNIX
#define AF_INET   2
#define AF_INET6  10
#define PF_UNSPEC AF_UNSPEC
#define PF_UNIX   AF_UNIX
#define PF_LOCAL  AF_UNIX
#define PF_INET   AF_INET
#define PF_INET6  AF_INET6

#define SOCK_STREAM    1
#define SOCK_DGRAM     2
#define SOCK_RAW       3
#define SOCK_RDM       4
#define SOCK_SEQPACKET 5
#define SOCK_NONBLOCK  0x4000
#define SOCK_CLOEXEC   0x8000

#define SOL_SOCKET    0xfff
#define SO_DEBUG      0x0001
#define SO_ACCEPTCONN 0x0002
#define SO_REUSEADDR  0x0004
#define SO_KEEPALIVE  0x0008
#define SO_DONTROUTE  0x0010
#define SO_BROADCAST  0x0020
#define SO_LINGER     0x0080
#define SO_OOBINLINE  0x0100
#define SO_REUSEPORT  0x0200
#define SO_SNDBUF     0x1001
#define SO_RCVBUF     0x1002
#define SO_SNDLOWAT   0x1003
#define SO_RCVLOWAT   0x1004
#define SO_SNDTIMEO   0x1005
#define SO_RCVTIMEO   0x1006
#define SO_ERROR      0x1007
#define SO_TYPE       0x1008
#define SO_DOMAIN     0x1009
#define SO_PROTOCOL   0x100a
#define SOMAXCONN     4096

#define MSG_PEEK         0x001
#define MSG_DONTROUTE    0x002
#define MSG_OOB          0x004
#define MSG_DONTWAIT     0x008
#define MSG_WAITALL      0x010
#define MSG_NOSIGNAL     0x020
#define MSG_TRUNC        0x040
#define MSG_CTRUNC       0x080
#define MSG_EOR          0x100
#define MSG_CMSG_CLOEXEC 0x200
#define MSG_ERRQUEUE     0x400
#define MSG_MORE         0x800
#define MSG_CONFIRM      0x1000
#define MSG_WAITFORONE   0x2000

#define SHUT_RD   0
#define SHUT_WR   1
#define SHUT_RDWR 2

__BEGIN_DECLS
int socket(int domain, int type, int protocol);
int socketpair(int domain, int type, int protocol, int fds[2]);
int bind(int fd, const struct sockaddr *address, socklen_t length);
int listen(int fd, int backlog);
int accept(int fd, struct sockaddr *__restrict address, socklen_t *__restrict length);
int accept4(int fd, struct sockaddr *__restrict address, socklen_t *__restrict length, int flags);
int connect(int fd, const struct sockaddr *address, socklen_t length);
ssize_t send(int fd, const void *data, size_t bytes, int flags);
ssize_t recv(int fd, void *data, size_t bytes, int flags);
ssize_t sendto(int fd, const void *data, size_t bytes, int flags, const struct sockaddr *to, socklen_t to_length);
ssize_t recvfrom(int fd, void *__restrict data, size_t bytes, int flags, struct sockaddr *__restrict from,
                 socklen_t *__restrict from_length);
ssize_t sendmsg(int fd, const struct msghdr *message, int flags);
ssize_t recvmsg(int fd, struct msghdr *message, int flags);
int shutdown(int fd, int how);
int getsockname(int fd, struct sockaddr *__restrict address, socklen_t *__restrict length);
int getpeername(int fd, struct sockaddr *__restrict address, socklen_t *__restrict length);
int getsockopt(int fd, int level, int option, void *__restrict value, socklen_t *__restrict length);
int setsockopt(int fd, int level, int option, const void *value, socklen_t length);
__END_DECLS

#define SO_PEERCRED 0x1022
#ifdef _GNU_SOURCE
struct ucred {
    pid_t pid;
    uid_t uid;
    gid_t gid;
};

struct mmsghdr {
    struct msghdr msg_hdr;
    unsigned msg_len;
};

struct timespec;
__BEGIN_DECLS
int sendmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags);
int recvmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags, struct timespec *timeout);
__END_DECLS
#endif
