/* Between the files of the DNS server. */
#pragma once

#include "dns_message.h"

#include <netinet/in.h>

#define DNS_PORT        53
#define DNS_SERVERS_MAX 3u
#define DNS_ROUND_MS    4750u /* musl waits for 5 s, and glibc for twice that; the result must reach them before */
/* For each protocol. Fewer may wait for the network, so threads remain for the cluster's names. */
#define DNS_THREADS_MAX  160u
#define DNS_FORWARDS_MAX 128u

struct dns_exchange {
    bool is_tcp;
    uint8_t *bytes; /* the query, and then its answer */
    size_t length, capacity;
    struct dns_message own; /* the query as read, and then the cluster's answer */
};

/* dns_answer.c. Blocks. Replaces the query by its answer. False: it deserves none. */
bool dns_answer(struct dns_exchange *x);

struct dns_upstream {
    struct sockaddr_in servers[DNS_SERVERS_MAX];
    uint32_t count;
    uint32_t round_ms;
    bool (*has_other_answer)(const struct dns_exchange *x); /* if so, there is no second round */
};

/* dns_forward.c. Blocks. Replaces the query by a server's answer, cut to x->capacity. False: there is no answer, and
 * *result_out is what to report. */
bool dns_forward(struct dns_exchange *x, const struct dns_upstream *upstream, enum dns_result *result_out);
