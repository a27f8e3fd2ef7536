/* A socket: what the server keeps for a badge.
 *
 * Protocols only change a socket's state and call sock_touch. Waiting callers are served afterwards, by
 * sockets_progress, so no lwIP callback re-enters lwIP and a batch of frames wakes a reader once. */
#pragma once

#include "../server.h"
#include "../tcp/flow.h"
#include "chain.h"

#include <abi/socket.h>
#include <base/hash_table.h>
#include <idl/socket.h>
#include <idl/socket_view.h>
#include <os/memory.h>
#include <os/ring_server.h>
#include <os/watch.h>
#include <port/heap.h>
#include <port/timer.h>

#define SOCKET_SETTINGS    (SOCKET_PASS_SENDER + 1)
#define SOCKET_BACKLOG_MAX 4096u

enum socket_state { SOCKET_NEW, SOCKET_CONNECTING, SOCKET_CONNECTED, SOCKET_LISTENING, SOCKET_ENDED };

/* Received bytes: one message, or a piece of a stream. */
struct chunk {
    struct chunk *next;
    struct parcel *parcel;       /* descriptors sent with the first byte */
    struct socket_address *from; /* messages only; stored in the same block */
    uint64_t origin;             /* datagrams only; see clients.c. 0: it comes from a checkpoint */
    struct socket_sender sender; /* Unix sockets only */
    uint32_t start, end, capacity;
    struct pbuf *frame; /* holds the data; NULL if that follows in the same block */
    uint8_t *data;
};

struct sock;

/* A call that may have to wait. */
struct operation {
    /* Answers the caller and returns E_OK, or returns the error to answer with, or E_AGAIN to wait. */
    err_t (*attempt)(struct sock *s, struct operation *op);
    uint32_t message; /* the op of the request, which selects the format of the answer */
    uint32_t flags, bytes, parcel;
    const uint8_t *data;             /* to send; NULL if it is in lent Memory */
    const struct socket_address *to; /* or NULL */
    bool started;                    /* this call began a TCP handshake */
    handle_t reply;
    struct socket_sender sender; /* of a signed send, or the earlier one of a signed receive */
    struct sock *sock;
    struct operation *next;
};

enum direction { INPUT, OUTPUT };

struct protocol {
    err_t (*open)(struct sock *s);
    void (*close)(struct sock *s);
    err_t (*bind)(struct sock *s, const struct socket_address *address);
    err_t (*connect)(struct sock *s, struct operation *op);
    err_t (*send)(struct sock *s, struct operation *op, uint32_t *sent_out);
    bool (*writable)(struct sock *s);
    /* The rest may be NULL. */
    err_t (*listen)(struct sock *s);
    err_t (*end_output)(struct sock *s);
    void (*consumed)(struct sock *s, uint32_t bytes); /* input was read, or a connection accepted */
    void (*starved)(struct sock *s);                  /* the program waits for input */
    void (*configure)(struct sock *s);                /* a setting changed */
};

extern const struct protocol tcp_protocol, tcp_pair_protocol, tcp_detached_protocol, udp_protocol, unix_protocol;

struct sock {
    const struct protocol *protocol;
    uint64_t badge;
    uint64_t inode;      /* the badge that it had on its first node */
    uint32_t user;       /* who created it, or its listener */
    struct share *payer; /* that user's; it pays for the socket and its queues */
    struct hash_link by_badge, by_name;
    struct chain in_touched;
    struct chain awaiting, in_awaiting; /* the sockets that wait for space in its queue; its own place among such */
    enum socket_family family;
    enum socket_type type;
    enum socket_state state;
    err_t error; /* pending; reported once */
    bool is_named, bound, input_ended, output_ended, end_told;
    bool outlives_handle; /* the mover has put it into a listener's queue, and has yet to close its own handle */
    bool port_is_unseen;  /* TCP: `bind` has chosen its port, and no program has asked which */
    bool is_queued;       /* it is not accepted yet */
    bool serves;          /* datagrams: it gets requests, and not only answers */
    uint64_t sender;      /* the origin of what it sends; 0: it has not connected or sent yet */
    uint64_t origin;      /* of a connection that is not accepted yet, as in struct chunk */
    struct socket_address local, peer;
    struct socket_sender own, other; /* Unix sockets: a pid of 0 means that nobody has introduced itself */
    uint32_t settings[SOCKET_SETTINGS];
    union {
        struct tcp_pcb *tcp;
        struct udp_pcb *udp;
        struct {
            uint64_t token;
            uint64_t awaited_badge; /* of the socket among whose `awaiting` it is */
            bool awaited;           /* by a sender that is not its peer */
        };
    };
    uint64_t peer_badge; /* Unix sockets, and TCP within the node */
    struct timer timer;  /* TCP within the node */
    struct chunk *input, *input_last;
    uint32_t input_bytes, input_chunks;
    uint32_t stalled_polls;       /* TCP: how often it was polled since its data was last acknowledged */
    struct operation *waiting[2]; /* by direction, oldest first */
    struct report *reports;       /* UDP: ICMP errors, oldest first */
    struct watch_source watchers;
    struct view *view;
    struct served_ring *rings[2]; /* by direction */
    uint32_t ring_traffic, ring_doublings;
    bool has_bulk_input;                       /* it needs a large feed */
    struct timer hold;                         /* runs while its sends wait for a ring to open */
    uint32_t edges;                            /* POLL_* that count as new when the watchers are next told */
    struct parcel *parcels;                    /* being packed or unpacked */
    struct sock *unaccepted, *unaccepted_last; /* a listener's queue; its members link through `unaccepted` */
    uint32_t unaccepted_count, backlog;
    uint64_t turn, share; /* SO_REUSEPORT: when it last got a connection; the session or task that set the option */
    uint64_t moved_task;  /* a listener's: this task reaches it by `local`, which may be another node's address */
    struct member_socket *in_job; /* NULL unless it is a member's; see members/members.h */
};

static inline bool sock_is_tcp(const struct sock *s)
{
    return s->protocol == &tcp_protocol || s->protocol == &tcp_pair_protocol || s->protocol == &tcp_detached_protocol;
}

static inline struct sock *sock_of_timer(struct timer *t)
{
    return (void *)((char *)t - offsetof(struct sock, timer));
}

static inline bool senders_differ(struct socket_sender a, struct socket_sender b)
{
    return a.pid != b.pid || a.user != b.user || a.group != b.group || a.owner != b.owner;
}

static inline bool sock_is_held(const struct sock *s)
{
    return s->hold.link != NULL;
}

/* sockets.c */
struct sock *sock_new(uint32_t user, enum socket_family family, enum socket_type type); /* NULL: out of memory */
struct sock *sock_of(uint64_t badge);
struct sock *sock_polled(const struct request *r); /* the same, with its views withdrawn */
struct sock *sock_called(const struct request *r); /* the same, with nothing of it left in shared memory */
/* A socket is named while new peers can find it, by its port or by the hash of its Unix address. */
void sock_name(struct sock *s, uint64_t hash);
void sock_unname(struct sock *s);
struct sock *sock_next_named(uint64_t hash, const struct sock *after); /* from NULL to NULL */
void sock_close(struct sock *s);
uint64_t sock_new_badge(void);
err_t sock_mint(uint64_t badge, handle_t *handle_out);
/* False unless the handle is one with which a program creates sockets here. */
bool sockets_user_of(handle_t service, uint32_t *user_out);
void sock_touch(struct sock *s);
void sock_note_input(struct sock *s); /* touches it for new data or a new connection */
err_t sock_take_error(struct sock *s);
struct sock *sock_add_connection(struct sock *listener); /* NULL: out of memory */
void sock_queue_connection(struct sock *listener, struct sock *s);
struct sock *sock_take_connection(struct sock *listener);

/* input.c */
/* Returns a chunk with space for `bytes` at its end, or NULL. Follow with input_commit or input_abandon. */
struct chunk *input_reserve(struct sock *s, uint32_t bytes, bool separate);
void input_commit(struct sock *s, struct chunk *chunk, uint32_t bytes);
void input_prepend(struct sock *s, struct chunk *chunk, uint32_t bytes); /* commits a separate chunk as the first */
void input_abandon(struct sock *s, struct chunk *chunk);
/* Takes the buffer of a large segment instead of copying it. False if it does not. */
bool input_adopt(struct sock *s, struct pbuf *frame);
uint32_t input_space(const struct sock *s);
/* What one read of `count` bytes covers: the length of the next message, or at most `count` bytes of a stream. */
uint32_t input_span(const struct sock *s, uint32_t count);
/* Copies without consuming, to `to`, or if that is NULL to the Memory lent with `reply`. */
err_t input_copy(const struct sock *s, uint8_t *to, handle_t reply, uint32_t bytes);
void input_consume(struct sock *s, uint32_t bytes);
void input_clear(struct sock *s);

/* waiting.c */
err_t operation_run(struct request *r, enum direction direction, struct operation *op);
err_t operation_data(const struct operation *op, void *to, uint32_t bytes);
err_t waiting_poll(struct sock *s, struct request *r, const struct file_poll_in *in, uint32_t *ready_out);
uint32_t waiting_readiness(struct sock *s);
void waiting_serve(struct sock *s);
void waiting_end(struct sock *s);

/* shared_memory.c */
enum shared_kind { SHARED_VIEW, SHARED_RING, SHARED_FEED };
bool shared_memory_create(enum shared_kind kind, uint64_t bytes, struct os_memory *memory_out);

/* rings.c */
extern const struct ring_server_ops rings_ops;
/* Before each operation. True: the caller is to use the ring. False: the server has the bytes of that direction. */
bool rings_divert(struct sock *s, enum direction direction, const struct operation *op);
void rings_recall(struct sock *s); /* of both directions */
void rings_review(struct sock *s); /* after sock_touch */
err_t ring_attach_end(struct request *r, const struct socket_view_ring_in *in, struct socket_view_ring_out *out);

/* feeds.c: for sockets of tcp_protocol */
bool feed_write(struct sock *s, uint8_t *data, uint32_t bytes); /* all, or else none: they have to be queued */
void feed_note_ack(struct sock *s);                             /* the delayed acknowledgement is about to leave */

/* views.c */
err_t view_open(struct request *r, const struct socket_view_open_in *in, struct socket_view_open_out *out);
void views_withdraw(struct sock *s); /* its own, and those of the sets that watch it */
void view_close(struct view *v);     /* or NULL */

/* transfer.c: the `attempt` functions */
err_t attempt_receive(struct sock *s, struct operation *op);
err_t attempt_send(struct sock *s, struct operation *op);
err_t attempt_accept(struct sock *s, struct operation *op);
err_t attempt_connect(struct sock *s, struct operation *op);

/* clients.c */
void clients_note_sender(struct sock *s, const struct operation *op);
uint64_t clients_origin(const struct sock *sender); /* NULL: it is not on this node */
bool clients_is_local(const ip_addr_t *from, const ip_addr_t *to);
/* False: the call is taken back, and will be repeated. */
bool clients_may_accept(const struct sock *listener, const struct operation *op);
bool clients_may_receive(struct sock *s, const struct operation *op);

/* settings.c */
void settings_init(struct sock *s);
err_t settings_set(struct sock *s, uint32_t which, uint32_t value);
err_t settings_get(struct sock *s, uint32_t which, uint32_t *value_out);

/* parcel.c */
err_t parcel_attach(struct sock *s, uint32_t *number, handle_t file, uint64_t properties);
err_t parcel_detach(struct sock *s, uint32_t number, handle_t *file_out, uint64_t *properties_out);
struct parcel *parcel_take(struct sock *s, uint32_t number);
void parcel_give(struct sock *s, struct parcel *parcel);
uint32_t parcel_number(const struct parcel *parcel);
void parcels_free(struct parcel *list);

/* inet.c */
struct socket_address inet_ipv4_address(uint32_t ipv4, uint16_t port); /* host byte order */
uint32_t inet_ipv4_of(const struct socket_address *address);
void inet_export(const struct sock *s, const ip_addr_t *ip, uint16_t port, struct socket_address *address_out);
bool inet_is_own(const ip_addr_t *ip);
err_t inet_local(const struct sock *s, const struct socket_address *address, ip_addr_t *ip_out);
err_t inet_destination(const struct sock *s, const struct socket_address *address, ip_addr_t *ip_out);
void inet_configure(const struct sock *s, struct ip_pcb *pcb);

/* ports.c */
static inline bool is_login_port(uint16_t port)
{
    enum { SSH_PORT = 22, HTTPS_PORT = 443 };
    return port == SSH_PORT || port == HTTPS_PORT;
}
/* Iterates, from NULL, over the named sockets that have a port. */
struct sock *ports_next(const struct protocol *protocol, uint16_t port, struct sock *after);
bool ports_overlap(const ip_addr_t *a, const ip_addr_t *b);
/* Whether the socket's user may bind this address, or send from it. E_ADDR_IN_USE, E_ACCESS. */
err_t ports_check(const struct sock *s, const ip_addr_t *ip, uint16_t port);
/* Whether a server would take this source port as proof of the admin role, which the socket lacks. */
bool ports_would_vouch(const struct sock *s, uint16_t port);
bool ports_is_rpc_call(const void *datagram, uint32_t bytes);

/* icmp_errors.c */
err_t icmp_errors_start(void); /* may be repeated */
err_t icmp_errors_take(struct sock *s, struct socket_report *report_out);

/* tcp.c */
bool tcp_delays_ack(const struct sock *s); /* until the program answers or waits */
void tcp_end(struct sock *s);              /* the connection, or the attempt to make one, is over */
void tcp_adopt(struct sock *s, struct tcp_pcb *pcb);
err_t tcp_bind_on_node(struct sock *s, const struct socket_address *address);
void tcp_give_up_port(struct sock *s);

/* tcp_status.c */
struct socket_tcp_status tcp_status(const struct sock *s);

/* tcp_listeners.c */
/* With SO_REUSEADDR lwIP would let a second socket bind the address of a listener. */
bool listeners_exclude(const struct sock *s, const ip_addr_t *ip, uint16_t port);
/* Listeners that share an address get connections in turn, unless a queue is full. */
struct sock *listeners_take_turn(struct sock *found);
struct sock *listeners_find(const ip_addr_t *ip, uint16_t port); /* whose turn it is, or NULL */
/* A task that has moved still reaches its own listener by the address to which it has bound that. */
void listeners_follow_moved(const struct operation *op, ip_addr_t *ip);

/* tcp_local.c */
void tcp_local_connect(struct sock *s, const ip_addr_t *ip, uint16_t port); /* it is bound already */
void tcp_local_admit(struct sock *listener); /* its queue has become shorter, or its input has ended */

/* tcp_pair.c: a peer is NULL if it has closed */
void tcp_pair_begin(struct sock *s, const struct sock *peer);
struct sock *tcp_pair_peer(const struct sock *s);

/* saved.c, saved_tcp.c */
struct saved_socket;
void saved_describe(const struct sock *s, struct saved_socket *saved_out);
err_t saved_tcp_describe(const struct sock *holder, uint64_t place, struct capture_save_out *out);
err_t saved_tcp_read(const struct sock *holder, uint64_t place, uint64_t offset, struct capture_save_out *out);
err_t saved_tcp_load(struct sock *s, const struct capture_load_in *in);

/* unix.c */
struct socket_sender unix_next_sender(const struct sock *s); /* of its input, as far as it is believed */
void unix_join(struct sock *a, struct sock *b);
err_t unix_reference(struct sock *s, handle_t *reference_out);
err_t unix_token(uint64_t reference_badge, uint64_t *token_out);
err_t unix_introduce(struct request *r, const struct socket_introduce_in *in, struct socket_introduce_out *out);
err_t unix_peer(struct request *r, const struct socket_peer_in *in, struct socket_peer_out *out);
