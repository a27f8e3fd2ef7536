/* The members of a job whose tasks are saved together, as the network server knows them. Checkpoints store these
 * records from level 9 on, and the greeting passes between nodes of different releases. */
#pragma once

#include <abi/saved.h>

#define MEMBERS_MAX         64u
#define MEMBER_SECRET_BYTES 16u
#define MEMBER_FIRST_PORT   7412u /* of the nodes' TCP ports that carry connections between members */
#define MEMBER_PORTS        8u

/* Where a member has first run. */
struct member_host {
    uint32_t node;
    char name[36];
};

/* What a member's programs see. It never changes, wherever the job moves. */
struct member_identity {
    uint32_t rank, count;
    uint32_t network, netmask; /* host byte order */
    uint64_t boot_id[2];
    struct member_host hosts[MEMBERS_MAX];
};

static inline uint32_t member_address(const struct member_identity *identity, uint32_t rank)
{
    return identity->network + 1 + rank;
}

/* ---- the first bytes of a connection between members, little-endian ---- */

#define MEMBER_GREETING_MAGIC 0x314d4853u /* "SHM1" */

struct member_greeting {
    uint32_t magic;
    uint32_t resumes;  /* 0: a new stream. 1: both ends were restored */
    uint64_t task;     /* of the member that is called */
    uint64_t stream;   /* the caller's random choice, for the stream's whole life */
    uint32_t rank;     /* of the caller */
    uint32_t received; /* the offset that the caller needs next */
    uint16_t from_port, to_port;
    uint32_t reserved;
    uint8_t secret[MEMBER_SECRET_BYTES];
};

struct member_answer {
    uint32_t magic;
    uint32_t accepts;
    uint32_t received;
};

/* ---- checkpoints ---- */

enum saved_member_kind {
    /* On the net service. The subject is the member's task. */
    SAVED_IDENTITY = 160, /* struct member_identity. E_NOT_FOUND: the task is no member */
    SAVED_SENDERS,        /* save: a struct saved_stream for each that connects or has unacknowledged bytes */
    SAVED_CLOSED,         /* save: a struct saved_stream for each that the program has closed */

    /* save, on the net service: a struct saved_unsent of the socket whose badge is the subject, from the offset in the
     * index or a later one. load, on a restored stream: appends plain bytes. */
    SAVED_UNSENT,

    /* load, on a new socket. */
    SAVED_MEMBERSHIP, /* it belongs to the member whose task is the subject */
    SAVED_JOB_PORT    /* binds it to a struct socket_address, without the node's port */
};

/* What SAVED_CONNECTION has for one end of a connection between members. Offsets count the bytes of one direction,
 * modulo 2^32. SAVED_STREAM reads its input, of which only the first `unread` bytes belong to this record. */
struct saved_stream {
    struct saved_connection connection;
    uint64_t id;
    uint32_t peer_rank;
    uint32_t acknowledged, written; /* the bytes between these are kept for the peer */
    uint32_t received, unread;
    uint8_t is_caller, is_connecting, reserved[2];
};

struct saved_unsent {
    uint32_t offset;
    uint8_t data[3584];
};
