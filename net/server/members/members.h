/* The members of jobs that are saved together. Their addresses and ports belong to the job, and not to a node.
 *
 *   1. A socket belongs to the member whose task has created it. Other sockets never enter this folder.
 *   2. A member's address appears in no packet. A *stream* between two members is carried by a TCP connection between
 *      their nodes, which begins with a greeting and its answer (abi/members.h). The rest is the programs' bytes.
 *   3. A greeting needs the secret of the job's present placement, so an old copy of a member reaches no new one.
 *   4. A stream without a carrier is *detached*: it connects for the first time, or was restored. Its input can be
 *      read, and sends wait. The end that has first called does so again, but only after net.reconnect.
 *   5. The greeting and the answer say what each end has received. Each end then sends the rest of what it has saved,
 *      and repeats the end of its output. Nothing can fail after an end has accepted.
 *   6. An end exists until the stream is reset or both directions are complete, also if its socket is closed. So a
 *      consistent cut has both ends of a stream or neither, and the unsent bytes of a closed socket can be saved.
 *   7. If all senders are saved before any receiver, each byte that a receiver lacks is among its sender's. */
#pragma once

#include "../sockets/socket.h"

#include <abi/members.h>

struct member {
    struct member *next;  /* the newest is first */
    uint64_t task, badge; /* the badge of its membership is 0 once it has left */
    struct chain sockets; /* by rising badge */
    struct chain to_call; /* streams that wait for their turn */
    uint32_t calls;       /* that are in flight */
    bool may_call;        /* its restored streams */
    struct timer turn, farewell;
    uint8_t secret[MEMBER_SECRET_BYTES];
    ip4_addr_t nodes[MEMBERS_MAX];
    struct member_identity identity;
};

enum member_key { KEY_NONE, KEY_PORT, KEY_STREAM };

struct member_socket {
    struct sock *sock;
    struct member *member;
    struct chain in_member, in_to_call;
    struct hash_link by_key;
    enum member_key key;
    bool lacks_node_port; /* its pcb has an address, but is not bound */
    /* Of a stream. */
    bool is_caller, is_closed, awaits_last_ack;
    uint16_t peer_port;
    uint32_t peer_rank;
    uint64_t id;
    uint32_t send_base, receive_base; /* attached: the sequence numbers of offset 0 */
    uint32_t received;                /* detached */
    struct flow_backlog unsent;       /* detached */
    struct greeting *call;
};

#define MEMBER_SOCKET_OF(link, field) ((struct member_socket *)((char *)(link) - offsetof(struct member_socket, field)))

static inline bool member_has_left(const struct member *m)
{
    return !m->badge;
}

static inline bool sock_is_stream(const struct sock *s)
{
    return s->in_job && s->in_job->key == KEY_STREAM && s->state != SOCKET_ENDED;
}

/* members.c */
struct member *member_of_task(uint64_t task);
struct member *member_of_greeting(const struct member_greeting *greeting); /* it may have left */
err_t member_add_socket(struct member *m, struct sock *s);
void member_remove_socket(struct sock *s);
/* Iterates from the first whose badge is at least `badge`. */
struct member_socket *member_socket_from(struct member *m, uint64_t badge);
struct member_socket *member_socket_after(const struct member_socket *j);
void member_set_key(struct member_socket *j, enum member_key key, uint64_t value);
/* Iterates, from NULL to NULL. */
struct member_socket *member_next_keyed(const struct member *m, enum member_key key, uint64_t value,
                                        const struct member_socket *after);
bool member_identity_is_valid(const struct member_identity *identity, uint32_t bytes);
ip_addr_t member_ip(const struct member *m, uint32_t rank);
/* These two are false for a socket of no member. */
bool member_range_has(const struct sock *s, const ip_addr_t *ip);
bool member_address_is(const struct sock *s, const ip_addr_t *ip);

/* member_ports.c */
err_t member_bind(struct sock *s, const struct socket_address *address);
err_t member_bind_in_job(struct sock *s, const struct socket_address *address);
void member_unbind(struct sock *s);                                                       /* it is about to connect */
struct sock *member_listener(const struct member *m, const ip_addr_t *ip, uint16_t port); /* or NULL */

/* streams.c */
err_t stream_connect(struct sock *s, struct operation *op, const ip_addr_t *ip);
void stream_detach(struct sock *s, uint64_t id, uint32_t peer_rank, bool is_caller);
bool stream_can_continue(const struct sock *s, uint32_t peer_received); /* it logs why not */
/* `first_input` is the sequence number that follows the greeting or the answer. */
void stream_attach(struct sock *s, struct tcp_pcb *carrier, uint32_t first_input, uint32_t peer_received);
void stream_fail(struct sock *s, err_t err); /* a detached one */
bool stream_lingers(struct sock *s);         /* its last handle is closed. True: it must be kept */
void stream_review(struct sock *s);          /* after sock_touch; it may destroy a closed socket */

/* greetings.c */
err_t greetings_listen(void);          /* may be repeated */
err_t greeting_call(struct sock *s);   /* at once */
void greeting_enqueue(struct sock *s); /* a restored stream, which calls until it is answered */
void greetings_take_turns(struct timer *turn);
void greeting_cancel(struct sock *s);
void greeting_withdraw(struct sock *s); /* the same for a socket that its program has closed */

/* checkpoints/saved_members.c */
void saved_stream_describe(const struct sock *s, struct saved_stream *saved_out);
err_t saved_stream_load(struct sock *s, const struct saved_stream *saved);
err_t saved_members_save(const struct capture_save_in *in, struct capture_save_out *out);
err_t saved_members_load(struct sock *s, const struct capture_load_in *in); /* `s` is NULL for the service */
