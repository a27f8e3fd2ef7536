/* Nodes with links, a clock, and a wire between them that loses, doubles, delays and records what it carries. */
#pragma once

#include <link/link.h>
#include <test/check.h>
#include <test/random.h>

#define NODES      4u
#define MS         1000000ull
#define TRANSIT    4096u
#define SILENCE_MS 3000u
#define STALL_MS   (LINK_STALL_SILENCES * SILENCE_MS)
#define HELLO_MS   1000u

struct packet {
    uint64_t due_ns;
    uint32_t from, to; /* to NODES: everyone */
    uint32_t bytes;
    uint8_t data[SEAL_FRAME_MAX];
};

struct node {
    struct link *l;
    int32_t clock_ppm; /* how much faster than the world's its clock runs */
    bool asleep;       /* stands still; what comes meanwhile waits for it, as in a network card */
    size_t memory, memory_limit;
    uint64_t node_id;
    uint32_t most_events; /* that waited at once */
    uint64_t boot;
    uint32_t session[NODES]; /* with each node; 0: none */
    uint32_t peer[NODES];
    uint32_t ups, downs, refused;
    uint32_t reasons; /* bits, by enum link_refusal */
    struct link_event last_down;
    /* what came: see network.c */
    void (*message)(struct node *n, uint32_t from, const struct link_event *event);
    void (*ended)(struct node *n, uint32_t with, const struct link_event *event); /* a session; or NULL */
    void (*began)(struct node *n, uint32_t with);                                 /* likewise */
    uint32_t index;
};

struct network {
    struct random random;
    uint64_t now_ns;
    uint32_t tiny_steps; /* in a row, each of less than a microsecond */
    uint32_t node_count;
    uint64_t renew_ms, renew_bytes;                  /* of links opened from now on */
    bool entropy;                                    /* the same */
    uint32_t loss_percent, double_percent, delay_ms; /* delay: at most, at random: reorders */
    uint32_t latency_ms;                             /* of every frame, before that delay */
    uint32_t starve_percent;                         /* so often there is no memory */
    size_t block_most;      /* memory is so fragmented that there is no longer block; 0: it is not */
    size_t memory_limit;    /* of links opened from now on */
    bool cut[NODES][NODES]; /* from, to */
    uint32_t offers[NODES]; /* of links opened from now on */
    uint64_t log_id[NODES]; /* of links opened from now on, as the next two */
    struct noise_pair log_key[NODES];
    struct link_vet vet; /* without a context: the node that asks is that */
    struct node nodes[NODES];
    struct packet *transit;
    uint32_t transit_count;
    void (*tap)(struct packet *p); /* sees, and may change, all that is sent; NULL: nobody */
};

extern struct network net;

void network_start(uint32_t nodes, uint64_t seed);
void network_stop(void);
/* A power-on: a new boot id. key_byte 0: without a key. */
void network_boot(uint32_t node, const char *cluster, uint8_t key_byte, uint64_t node_id);
/* One more cluster key, all of it that byte; or one less. */
void network_key(uint32_t node, uint8_t key_byte);
void network_key_drop(uint32_t node, uint8_t key_byte);
void network_identify(uint32_t node); /* as log_id and log_key say now */
void network_round(uint32_t node);    /* takes its events and sends what it has, while time stands still */
void network_step(uint64_t end_ns);   /* a round of all, and on to what happens next, or to then */
void network_run(uint64_t ms);
bool network_linked(uint32_t a, uint32_t b);
void network_inject(uint32_t from, uint32_t to, const void *data, uint32_t bytes);
err_t network_send(uint32_t from, uint32_t to, uint32_t channel, const void *data, size_t bytes, uint32_t *number);

/* Like link_input(), but the datagram stays as it is. */
void input_copy(struct link *l, uint64_t now_ns, struct link_address from, const void *datagram, size_t bytes);
