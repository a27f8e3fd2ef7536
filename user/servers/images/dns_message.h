/* The part of DNS (RFC 1035) that a stub resolver needs from its server: one question, answered or passed on. Pure.
 */
#pragma once

#include <abi/types.h>
#include <stddef.h>

#define DNS_MESSAGE_BYTES 512u
#define DNS_NAME_MAX      253u

enum dns_type { DNS_A = 1, DNS_PTR = 12, DNS_ANY = 255 };
enum dns_result {
    DNS_FOUND = 0,
    DNS_MALFORMED = 1,
    DNS_FAILED = 2,
    DNS_NO_SUCH_NAME = 3,
    DNS_NOT_IMPLEMENTED = 4,
    DNS_REFUSED = 5
};

/* A query, which becomes its answer in place. */
struct dns_message {
    uint8_t bytes[DNS_MESSAGE_BYTES];
    uint32_t length;
    uint32_t type;
    char name[DNS_NAME_MAX + 1];
};

/* Takes the first `length` bytes as a query, and makes them an answer without addresses. False: it deserves none.
 * Unless *result_out is DNS_FOUND, the question could not be read. */
bool dns_begin_answer(struct dns_message *m, enum dns_result *result_out);
/* These add a record if it fits. Addresses are in network order. */
void dns_add_address(struct dns_message *m, uint32_t ipv4);
void dns_add_host_name(struct dns_message *m, const char *name);
/* The address that a name in in-addr.arpa stands for. False: it is no such name. */
bool dns_reversed_address(const struct dns_message *m, uint32_t *ipv4_out);
void dns_set_result(struct dns_message *m, enum dns_result result);

/* Whether a server's message answers this query. If so, it gets the query's id, and *result_out is set. */
bool dns_accept_answer(uint8_t *answer, size_t bytes, uint16_t sent_id, const struct dns_message *query,
                       enum dns_result *result_out);
