/* Between the files of the DNS server. */
#pragma once

#include "dns_message.h"

#define DNS_PORT 53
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

/* dns_forward.c. Blocks. Asks the network's servers in turn. False: there is no answer, and *result_out is what to
 * report. */
bool dns_forward(struct dns_exchange *x, enum dns_result *result_out);
/* A message over TCP, with its length in front. Receiving returns that length, or 0. */
bool dns_stream_send(int fd, const uint8_t *bytes, size_t length);
size_t dns_stream_receive(int fd, uint8_t *to, size_t capacity);
bool dns_set_timeout(int fd, uint32_t ms);
