/* What a link is made of; for lib/link alone. */
#pragma once

#include <base/compare.h>
#include <string.h>

#include <base/assert.h>
#include <base/id_index.h>
#include <link/link.h>
#include <seal/random.h>
#include <seal/transport.h>
#include <wire/wire.h>

#define WINDOW        128u /* fragments of a channel under way, at most */
#define WINDOW_LEAST  4u
#define FRAGMENT_MAX  1336u          /* accepted: earlier releases send this */
#define QUEUE_MAX     (512u * 1024u) /* bytes queued on one channel of one session */
#define FEW_PEERS     8u             /* up to so many, no handshake waits for its turn */
#define DATAGRAMS_MAX 16u

/* With its chunk header, a fragment fills whole runs of 96 bytes, which AES-GCM handles in one pass.
 * The acknowledgements of all channels still fit beside it in LINK_FRAME_SENT_MAX. */
#define FRAGMENT_SENT 1140u

#define CHUNK_FRAGMENT_BYTES 12u
#define CHUNK_DATAGRAM_BYTES 3u

/* A data frame is a row of these. */
enum chunk {
    CHUNK_ACK = 1,      /* u8 channel, u32 next expected, u64 which of the 64 after it are here */
    CHUNK_FRAGMENT = 2, /* u8 channel, u16 bytes, u32 sequence, u32 message bytes (0: not the first of it), bytes */
    CHUNK_DATAGRAM = 3, /* u16 bytes, bytes */
    CHUNK_PROBE = 4     /* nothing was heard for a while: please answer */
};

struct fragment {
    struct fragment *next;
    uint64_t first_sent_ns, sent_ns;
    uint32_t sequence, number; /* number: of its message */
    uint32_t message_bytes;    /* 0: not the first of its message */
    uint16_t bytes;
    uint8_t times;  /* it was sent */
    uint8_t copies; /* see put_copies() */
    bool arrived, lost;
    uint8_t data[];
};

/* Of a channel in one direction, when it was last looked at. */
struct progress {
    uint32_t sequence; /* that it waited for */
    bool waits;
};

struct sending {
    struct fragment *first, *last; /* from the oldest not acknowledged */
    struct fragment *fresh;        /* first that was never sent */
    uint32_t next_sequence, next_number;
    uint32_t queued_bytes;
    struct progress progress;
};

struct held { /* a fragment that came before its turn */
    uint32_t message_bytes, bytes;
    uint8_t data[];
};

struct receiving {
    struct held *held[WINDOW]; /* by sequence */
    uint32_t held_count, next_sequence;
    uint8_t *message; /* being put together; NULL: none */
    uint32_t message_bytes, message_have;
    bool ack_owed;
    struct progress progress;
};

struct datagram {
    struct datagram *next;
    uint32_t bytes;
    uint8_t data[];
};

struct session {
    struct seal_session seal;
    uint32_t own, theirs; /* numbers; own 0: no session */
    uint32_t id;          /* what it is known by: its first `own` */
    uint64_t keyed_ns;    /* when its keys were agreed on */
    uint64_t key_id;      /* and the cluster key that was proven then */
    uint64_t end_ns;      /* its keys must have been replaced by then; UINT64_MAX: by their age alone */
    struct {              /* the keys before these, for what is still on its way; own 0: none */
        struct seal_session seal;
        uint32_t own;
        uint64_t until_ns;
    } before;
    uint64_t heard_ns, sent_ns, stall_look_ns;
    uint64_t room_ns;    /* when it is looked for again, if what came waits for it */
    uint64_t asked_ns;   /* whether it lives, since another boot of its node came; 0: never */
    bool has_twin;       /* it did */
    uint64_t doubted_ns; /* the last link_doubt; 0: none */
    uint64_t ack_due_ns; /* UINT64_MAX: nothing to acknowledge */
    uint32_t acks_owed;
    uint32_t ack_after, ack_credit; /* see pace_received() */
    struct sending sending[LINK_CHANNELS];
    struct receiving receiving[LINK_CHANNELS];
    struct datagram *datagrams;
    uint32_t datagram_count;
    /* pace */
    uint64_t rtt_ns, rtt_spread_ns, timeout_ns;
    uint64_t rtt_bound_ns, bound_taken_ns, bounded_timeout_ns; /* see pace_bounded() */
    uint32_t window, threshold, credit;                        /* in full fragments */
    uint32_t under_way;                                        /* bytes, with the chunks' headers */
    uint32_t lost;                                             /* fragments that wait to be sent again */
    uint64_t oldest_ns;                                        /* no fragment in flight was sent before this */
    uint64_t shrunk_ns;
};

/* A session that stands, by the numbers of both ends. A handshake that names one replaces its keys; own 0: it begins
 * another. */
struct standing {
    uint32_t own, theirs;
};

#define HANDSHAKE_PAYLOAD                                                                                              \
    (SEAL_IDENTITY_BYTES + 52u) /* identity, own session number, struct standing, for which node, boot and hello */
#define HANDSHAKE_FRAME (SEAL_HEADER_BYTES + SEAL_MESSAGE_BYTES + HANDSHAKE_PAYLOAD)

/* A handshake that we answered, until the peer shows that it has the keys; own 0: none. */
struct pending {
    struct seal_session seal;
    struct seal_identity identity;
    uint8_t log_key[32]; /* that it named */
    uint32_t own, theirs;
    uint64_t key_id, end_ns;
    struct standing renews;
    bool answer_owed;
    struct link_address to;
    uint8_t answer[HANDSHAKE_FRAME];
};

/* Handshakes of the boot that a session last proved, and of any other. */
enum boots { BOOT_PROVEN = 0, BOOT_OTHER = 1, BOOTS = 2 };

/* Hellos and handshakes that were looked at lately. */
struct rate {
    uint64_t since_ns;
    uint32_t spent;
};

struct peer {
    uint32_t slot;
    struct seal_identity identity;
    uint8_t log_key[32];         /* proven by the session */
    struct link_address address; /* of its session, the last one too; until there was one, of its hellos */
    struct session session;
    struct pending pending[BOOTS];
    struct { /* of the peer's handshakes: those that are old now, and those that are so for ever */
        uint64_t boot[2], highest, proven;
    } attempts[BOOTS];
    uint64_t first_hello; /* of ours: what follows an earlier one is of a boot before those that are known */
    struct {              /* a handshake that we began; own 0: none */
        struct noise state;
        uint32_t own, times;
        uint64_t key_id;
        struct standing renews;
        struct link_address to; /* where the hello came from that it follows */
        uint64_t next_ns;
        uint8_t frame[HANDSHAKE_FRAME];
    } attempt;
    struct { /* a handshake that waits for its turn; at_ns 0: none */
        uint64_t at_ns;
        struct link_address to;
        struct seal_identity them;
    } planned;
    struct rate rate;    /* of its address */
    struct rate answers; /* that give the number of our attempt */
    uint64_t key_id;     /* the newest of our keys that it was heard with; 0: not known */
    uint64_t heard_ns;   /* when a session last proved that it is there; 0: none did */
    uint64_t seen_ns;    /* the same, or a hello or handshake came, maybe an old one played again */
    uint64_t greeted_ns; /* when it last got a hello of its own */
    uint64_t shunned_boot[2], shunned_until_ns;
    bool hello_owed;
    struct link_address hello_to;
};

#define RATES           64u
#define RATE_PER_SECOND 20u /* of an address */
#define RATE_BURST      60u
#define RATE_SPARE      200u /* a second, of all that are beyond that together */

struct link {
    struct link_config config;
    struct seal_cluster cluster;
    struct seal_random random;
    struct link_statistics statistics;
    struct peer *peers[LINK_PEERS_MAX];
    uint32_t addresses[LINK_PEERS_MAX]; /* theirs as of the last link_output(), side by side for a quick search */
    uint32_t peer_end;                  /* the slots below have peers */
    uint32_t slot_count;                /* a power of two, for which `agenda` and `events` have room */
    struct id_index by_node;
    uint64_t *agenda;
    uint64_t stretch_ns; /* added to keepalive_ns and silence_ns */
    bool seeking;
    uint32_t hello_secret;     /* next: of the round */
    uint64_t broadcast_due_ns; /* before that, a slow round greets only the peers that are missing */
    uint64_t hello_due_ns, attempts, hellos;
    struct link_address old_at; /* who came with the key that was dropped and is to be told; port 0: nobody */
    struct {                    /* who began a handshake by an old hello, and is to be told */
        struct link_address to; /* port 0: nobody */
        uint32_t number;
        uint64_t key_id;
    } misled;
    struct rate rates[RATES]; /* of addresses that are no peer's */
    uint32_t rate_secret;     /* so that nobody can choose whose it shares */
    struct lottery {          /* of what came beyond the rates: in this second, and in the one before */
        uint64_t since_ns, seen, before, state;
    } spare;
    struct link_event *events;
    uint32_t event_first, event_count;
    uint8_t *reserve; /* LINK_MESSAGE_MAX bytes, see take_message() */
    bool reserve_used;
};

/* memory.c */
void *take(struct link *l, size_t bytes); /* not zeroed; NULL: none, or beyond the limit */
/* The same for what can wait or come again: it leaves room for new peers, and for short messages while a long one has
 * the reserve. */
void *take_spare(struct link *l, size_t bytes);
/* For a message that is put together: the reserve, if there is nothing else. So one can always come to its end, and
 * then the next, however full or fragmented the machine's memory is. */
void *take_message(struct link *l, size_t bytes);
void give(struct link *l, void *block, size_t bytes);

/* link.c */
void draw_secret(struct link *l, uint8_t secret_out[32]);
uint32_t link_spread(const struct link *l, uint32_t value); /* a hash that nobody else can predict */

/* agenda.c */
void agenda_set(struct link *l, uint32_t slot, uint64_t due_ns);
struct peer *agenda_touch(struct link *l, struct peer *p); /* returns `p`, which may be NULL */
void agenda_touch_all(struct link *l);
uint64_t agenda_deadline(const struct link *l);
struct peer *agenda_next(const struct link *l, uint64_t now_ns); /* the one that is due longest, or NULL */

/* events.c */
uint32_t events_capacity(uint32_t slot_count);
bool event_room(const struct link *l);
void event_put(struct link *l, const struct link_event *event); /* dropped without room; only LINK_REFUSED may be */

/* peers.c. These touch the peer that they find. */
bool peers_grow(struct link *l); /* false: no memory */
void peers_close(struct link *l);
struct peer *peer_find(struct link *l, const uint64_t node_id[2]);
struct peer *peer_make(struct link *l, const struct seal_identity *identity); /* found or new; NULL: no room */
struct peer *peer_at(struct link *l, uint32_t slot, uint32_t session);        /* NULL unless that session stands */
bool peer_acceptable(struct link *l, const struct seal_identity *identity);
bool peer_vetted(struct link *l, const struct seal_identity *identity, const uint8_t log_key[32]); /* and acceptable */
void peer_refuse(struct link *l, const struct seal_identity *identity, enum link_refusal reason);  /* an event */
uint32_t peer_new_number(struct link *l, const struct peer *p); /* of a session; says which slot it belongs to */
static inline struct peer *peer_by_number(struct link *l, uint32_t number)
{
    return agenda_touch(l, l->peers[number % LINK_PEERS_MAX]);
}

/* greet.c: hellos and handshakes */
void greet_take_hello(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_header *header,
                      const uint8_t *frame, size_t bytes);
void greet_take_first(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_header *header,
                      const uint8_t *frame, size_t bytes);
bool greet_awaits(struct link *l, uint32_t session); /* an answer to an attempt of that number */
void greet_take_second(struct link *l, uint64_t now_ns, struct link_address from, uint32_t session,
                       const uint8_t *frame, size_t bytes);
size_t greet_output(struct link *l, uint64_t now_ns, struct link_address *to, uint8_t *frame); /* the round of hellos */
size_t greet_output_peer(struct link *l, struct peer *p, uint64_t now_ns, struct link_address *to, uint8_t *frame);
uint64_t greet_deadline(const struct peer *p);
void greet_owe(struct peer *p, struct link_address to);            /* a hello of its own */
void greet_renew(struct link *l, struct peer *p, uint64_t now_ns); /* fresh keys for the session that stands */
void greet_abandon(struct peer *p, uint64_t key_id);               /* handshakes under that key are over */
void greet_abandon_all(struct peer *p);
void greet_vet_again(struct link *l, struct peer *p); /* those that were answered: nothing else would ask of them */
void greet_proven_attempt(struct peer *p, const struct seal_identity *identity); /* it was the peer's own */
void greet_check(struct peer *p, uint64_t now_ns);                            /* and answers that nobody came back to */
void greet_proven(struct link *l, struct peer *p, const uint64_t boot_id[2]); /* a session with that boot begins */

/* session.c */
void session_start(struct link *l, struct peer *p, uint64_t now_ns, const struct seal_session *seal, uint32_t own,
                   uint32_t theirs, const struct seal_identity *identity, const uint8_t log_key[32]);
void session_renew(struct link *l, struct peer *p, uint64_t now_ns, const struct seal_session *seal, uint32_t own,
                   uint32_t theirs);
/* Takes the handshake that was answered for proven: its session is the session. False: what it renews is over. */
bool session_confirm(struct link *l, struct peer *p, uint64_t now_ns, struct pending *answered);
bool session_stands(const struct peer *p, struct standing standing);
void session_key_dropped(struct link *l, struct peer *p, uint64_t now_ns, uint64_t key_id);
/* Ends the session or renews its keys, by their age. The keepalives see to it that this is asked. */
void session_check_keys(struct link *l, struct peer *p, uint64_t now_ns);
void session_end(struct link *l, struct peer *p);
/* Another boot of the node came. When a handshake with it should begin, so that what is asked now is known by then. */
uint64_t session_ask(struct peer *p, uint64_t now_ns, const struct seal_identity *another);
/* And when it proved itself: whether it takes this session's place. False: not yet, or the one before lives (has_twin).
 */
bool session_gives_way(struct peer *p, uint64_t now_ns, const struct seal_identity *another);
void session_take_frame(struct link *l, uint64_t now_ns, struct link_address from, uint32_t number, uint8_t *frame,
                        size_t bytes);
size_t session_output(struct link *l, struct peer *p, uint64_t now_ns, struct link_address *to, uint8_t *frame);
uint64_t session_deadline(const struct link *l, const struct peer *p);
void session_check(struct link *l, struct peer *p, uint64_t now_ns); /* silence, and what took too long */

/* send.c */
void send_acknowledged(struct link *l, struct session *s, uint64_t now_ns, uint32_t channel, uint32_t next,
                       uint64_t bits);
void send_fill(struct session *s, uint64_t now_ns, struct link_statistics *statistics, struct wire_writer *w);
bool send_ready(const struct session *s);
void send_check_timeout(struct session *s, uint64_t now_ns);
uint64_t send_deadline(const struct session *s);
void send_clear(struct link *l, struct session *s);

/* receive.c */
void receive_fragment(struct link *l, struct peer *p, uint32_t channel, struct wire_reader *r);
/* What is held is in turn, but there was no room for it: no memory, or too many events. The peer does not send it
 * again, since it knows that it is here. */
bool receive_waits(const struct session *s);
void receive_again(struct link *l, struct peer *p, uint64_t now_ns);
void receive_put_acks(struct session *s, struct wire_writer *w);
void receive_clear(struct link *l, struct session *s);

/* stall.c: has a channel waited for the same fragment since the last look? Keepalives see to it that this is asked. */
bool stall_found(const struct link *l, struct session *s, uint64_t now_ns);

/* pace.c: how much may be under way, and when what is lost is known to be */
void pace_start(struct session *s);
void pace_measured(struct session *s, uint64_t rtt_ns);
void pace_bounded(struct session *s, uint64_t now_ns, uint64_t first_sent_ns); /* a resent fragment has arrived */
void pace_received(struct session *s, bool in_order);
void pace_arrived(struct session *s);
void pace_lost(struct session *s, uint64_t now_ns, bool timed_out);
