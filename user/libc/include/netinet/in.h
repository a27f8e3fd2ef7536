/* IPv4 and IPv6 addresses, and network byte order. */
#pragma once

#include <sys/socket.h>

typedef uint32_t in_addr_t;
typedef uint16_t in_port_t;

struct in_addr {
    in_addr_t s_addr;
};

struct in6_addr {
    __extension__ union {
        uint8_t s6_addr[16];
        uint16_t s6_addr16[8];
        uint32_t s6_addr32[4];
    };
};

struct sockaddr_in {
    uint8_t sin_len;
    sa_family_t sin_family;
    in_port_t sin_port;      /* network byte order */
    struct in_addr sin_addr; /* network byte order */
    char sin_zero[8];
};

struct sockaddr_in6 {
    uint8_t sin6_len;
    sa_family_t sin6_family;
    in_port_t sin6_port;
    uint32_t sin6_flowinfo;
    struct in6_addr sin6_addr;
    uint32_t sin6_scope_id;
};

#define IPPROTO_IP     0
#define IPPROTO_ICMP   1
#define IPPROTO_TCP    6
#define IPPROTO_UDP    17
#define IPPROTO_IPV6   41
#define IPPROTO_ICMPV6 58
#define IPPROTO_RAW    255

#define IP_TOS            1
#define IP_TTL            2
#define IP_PKTINFO        8
#define IP_RECVERR        11
#define IP_RECVTTL        12
#define IP_RECVTOS        13
#define IPV6_UNICAST_HOPS 16
#define IPV6_RECVERR      25
#define IPV6_V6ONLY       26
#define IPV6_RECVPKTINFO  49
#define IPV6_PKTINFO      50
#define IPV6_RECVHOPLIMIT 51
#define IPV6_HOPLIMIT     52
#define IPV6_RECVTCLASS   66
#define IPV6_TCLASS       67

struct in_pktinfo {
    int ipi_ifindex;
    struct in_addr ipi_spec_dst, ipi_addr; /* the source of a datagram to send; the destination of a received one */
};

struct in6_pktinfo {
    struct in6_addr ipi6_addr;
    unsigned ipi6_ifindex;
};

/* What recvmsg gives with MSG_ERRQUEUE. The address of the error's sender follows. */
struct sock_extended_err {
    uint32_t ee_errno;
    uint8_t ee_origin, ee_type, ee_code, ee_pad;
    uint32_t ee_info, ee_data;
};
#define SO_EE_ORIGIN_ICMP     2
#define SO_EE_ORIGIN_ICMP6    3
#define SO_EE_OFFENDER(error) ((struct sockaddr *)((error) + 1))

#define INADDR_ANY       ((in_addr_t)0)
#define INADDR_LOOPBACK  ((in_addr_t)0x7f000001)
#define INADDR_BROADCAST ((in_addr_t)0xffffffff)
#define INADDR_NONE      ((in_addr_t)0xffffffff)
#define INET_ADDRSTRLEN  16
#define INET6_ADDRSTRLEN 46
#define IPPORT_RESERVED  1024
#define IN_LOOPBACKNET   127
#define IN_MULTICAST(a)  ((in_addr_t)(a) >> 28 == 14)

/* clang-format off */
#define IN6ADDR_ANY_INIT      {{{0}}}
#define IN6ADDR_LOOPBACK_INIT {{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}}}
/* clang-format on */

#define __IN6_WORD(a, n)           ntohl(((const struct in6_addr *)(a))->s6_addr32[n])
#define __IN6_PREFIX(a, third)     (!__IN6_WORD(a, 0) && !__IN6_WORD(a, 1) && __IN6_WORD(a, 2) == (third))
#define IN6_IS_ADDR_UNSPECIFIED(a) (__IN6_PREFIX(a, 0) && __IN6_WORD(a, 3) == 0)
#define IN6_IS_ADDR_LOOPBACK(a)    (__IN6_PREFIX(a, 0) && __IN6_WORD(a, 3) == 1)
#define IN6_IS_ADDR_V4COMPAT(a)    (__IN6_PREFIX(a, 0) && __IN6_WORD(a, 3) > 1)
#define IN6_IS_ADDR_V4MAPPED(a)    __IN6_PREFIX(a, 0xffff)
#define IN6_IS_ADDR_MULTICAST(a)   (__IN6_WORD(a, 0) >> 24 == 0xff)
#define IN6_IS_ADDR_LINKLOCAL(a)   ((__IN6_WORD(a, 0) & 0xffc00000) == 0xfe800000)
#define IN6_IS_ADDR_SITELOCAL(a)   ((__IN6_WORD(a, 0) & 0xffc00000) == 0xfec00000)
#define IN6_ARE_ADDR_EQUAL(a, b)   (__builtin_memcmp(a, b, sizeof(struct in6_addr)) == 0)

__BEGIN_DECLS
extern const struct in6_addr in6addr_any, in6addr_loopback;
__END_DECLS

static __inline uint16_t htons(uint16_t x)
{
    return __builtin_bswap16(x);
}
static __inline uint16_t ntohs(uint16_t x)
{
    return __builtin_bswap16(x);
}
static __inline uint32_t htonl(uint32_t x)
{
    return __builtin_bswap32(x);
}
static __inline uint32_t ntohl(uint32_t x)
{
    return __builtin_bswap32(x);
}

#include <arpa/inet.h>
