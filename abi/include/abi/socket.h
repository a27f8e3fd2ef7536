/* Addresses, flags and options of the socket service (abi/idl/socket.msg). */
#pragma once

#include <abi/types.h>

enum socket_family { SOCKET_UNSPECIFIED = 0, SOCKET_UNIX = 1, SOCKET_IPV4 = 2, SOCKET_IPV6 = 10 };
enum socket_type { SOCKET_STREAM = 1, SOCKET_DATAGRAM = 2, SOCKET_PACKETS = 5 };

#define SOCKET_NAME_BYTES      108u
#define SOCKET_DESCRIPTORS_MAX 32u /* passed with one message */
#define SOCKET_POLL_ERROR      8u  /* in the result of file.poll: an error is pending */

enum socket_detail { SOCKET_DETAIL_LOCAL = 1, SOCKET_DETAIL_HOPS = 2, SOCKET_DETAIL_CLASS = 4 };

/* Of one UDP datagram: what its IP header said, or is to say. */
struct socket_details {
    uint8_t given; /* enum socket_detail: the fields that count */
    uint8_t hops, traffic_class;
    uint8_t interface; /* on which it arrived; with `local_ip` */
    uint8_t local_ip[16];
};

struct socket_address {
    uint8_t family; /* enum socket_family */
    uint8_t length; /* Unix: bytes of `name` */
    uint16_t port;  /* host byte order */
    union {
        struct {
            uint8_t ip[16]; /* IPv4 uses the first four */
            uint32_t scope;
            struct socket_details details;
        };
        char name[SOCKET_NAME_BYTES];
    };
    uint64_t token; /* Unix destination with a path: from socket.token */
};
_Static_assert(sizeof(struct socket_address) == 120, "socket_address");

/* Who has sent data on a Unix socket, as in socket.peer. With a pid of 0, that is not known. */
struct socket_sender {
    uint32_t pid, user, group, owner;
};

/* As enum saved_kind: the sender of the piece of input that the subject counts, if it is known. */
#define SAVED_SENDER 113u
struct saved_sender {
    uint64_t piece;
    struct socket_sender sender;
};

/* An ICMP error about a datagram that the socket sent. */
struct socket_report {
    struct socket_address destination, offender;
    uint32_t error; /* an err_t */
    uint8_t type, code, is_ipv6, reserved;
    uint64_t bytes; /* of the datagram's data that the error quotes */
    uint8_t data[512];
};

/* Linux has the same numbers. */
enum socket_tcp_state {
    SOCKET_TCP_ESTABLISHED = 1,
    SOCKET_TCP_SYN_SENT = 2,
    SOCKET_TCP_FIN_WAIT_1 = 4,
    SOCKET_TCP_FIN_WAIT_2 = 5,
    SOCKET_TCP_CLOSED = 7,
    SOCKET_TCP_CLOSE_WAIT = 8,
    SOCKET_TCP_LAST_ACK = 9,
    SOCKET_TCP_LISTEN = 10
};

/* Sizes are in bytes. What does not apply is 0. */
struct socket_tcp_status {
    uint32_t state, segment_bytes, mtu;
    uint32_t round_trip_us, variation_us, timeout_us;
    uint32_t receive_window, send_window, congestion_window, threshold, in_flight;
    uint32_t repeated_segments;
    uint32_t unaccepted, backlog;
};

enum socket_flags {
    SOCKET_NO_WAIT = 1,
    SOCKET_PEEK = 2,
    SOCKET_WAIT_ALL = 4,   /* with SOCKET_PEEK */
    SOCKET_RESUME = 8,     /* connect: wait for an interrupted handshake. Send: this is a rest, so keep any error */
    SOCKET_PARTIAL = 16,   /* send: only a part, which is an error except on a stream. Receive: keep any error */
    SOCKET_FLAGS_ALL = 31, /* those above */
    SOCKET_IF_FITS = 32,   /* receive: if more than the count is waiting, take nothing and fail with E_TOO_LONG */
    SOCKET_MAY_SHARE = 64, /* send and receive: the caller can use a ring instead; see socket_view.ring */
    SOCKET_MAY_SIGN = 128  /* send and receive: fail with E_SOCKET_SIGNED if the socket passes credentials */
};

enum socket_setting {
    SOCKET_NO_DELAY = 1,
    SOCKET_KEEP_ALIVE = 2,
    SOCKET_REUSE_ADDRESS = 3,
    SOCKET_BROADCAST = 4,
    SOCKET_RECEIVE_MS = 5, /* 0: no timeout */
    SOCKET_SEND_MS = 6,
    SOCKET_RECEIVE_BYTES = 7,
    SOCKET_SEND_BYTES = 8,
    SOCKET_LINGER = 9, /* 0: off; otherwise seconds + 1 */
    SOCKET_KEEP_IDLE_S = 10,
    SOCKET_KEEP_INTERVAL_S = 11,
    SOCKET_KEEP_COUNT = 12,
    SOCKET_HOPS = 13,
    SOCKET_TRAFFIC_CLASS = 14,
    SOCKET_IPV6_ONLY = 15,
    SOCKET_LATE_ACK = 16,      /* acknowledgements wait for the answer; for peers that set SOCKET_NO_DELAY */
    SOCKET_REPORT_ERRORS = 17, /* queue ICMP errors for socket.take_report */
    SOCKET_REUSE_PORT = 18,
    SOCKET_REPORT_LOCAL = 19, /* these three: give that detail with each received datagram */
    SOCKET_REPORT_HOPS = 20,
    SOCKET_REPORT_CLASS = 21,
    SOCKET_USER_TIMEOUT_MS = 22, /* TCP ends when its peer has not answered for so long; 0: lwIP's own limits */
    SOCKET_DEFER_ACCEPT_S = 23,  /* a hint */
    SOCKET_PASS_SENDER = 24,     /* Unix: data carries the credentials of its sender */
    /* Read-only. */
    SOCKET_ERROR = 64, /* an err_t; reading clears it */
    SOCKET_TYPE = 65,
    SOCKET_FAMILY = 66,
    SOCKET_IS_LISTENING = 67,
    SOCKET_UNREAD_BYTES = 68,
    SOCKET_SEGMENT_BYTES = 69,
    SOCKET_PROTOCOL = 70,   /* IP's number for it; 0 for a Unix socket */
    SOCKET_PEER_IS_OWN = 71 /* TCP: the other end is an open socket of the same user on this node */
};

/* What general errors mean when a socket returns them. */
#define E_SOCKET_IN_PROGRESS    E_CONFLICT
#define E_SOCKET_CONNECTING     E_BUSY
#define E_SOCKET_CONNECTED      E_EXISTS
#define E_SOCKET_NOT_LOCAL      E_NOT_FOUND
#define E_SOCKET_NO_DESTINATION E_NO_ENTRY
#define E_SOCKET_SIGNED         E_NO_SESSION /* use send_signed or receive_signed */
#define E_SOCKET_FAMILY         E_RANGE
