/* The part of DNS (RFC 1035) that a stub resolver needs from its server: one question, answered or passed on. Pure.
 */
#pragma once

#include <abi/types.h>
#include <stddef.h>

#define DNS_MESSAGE_BYTES 1536u /* the longest question, and an address for each node */
#define DNS_UDP_BYTES     4096u /* the longest datagram that is sent */
#define DNS_NAME_MAX      253u

enum dns_type { DNS_A = 1, DNS_PTR = 12, DNS_OPT = 41, DNS_ANY = 255 };
enum dns_result {
    DNS_FOUND = 0,
    DNS_MALFORMED = 1,
    DNS_FAILED = 2,
    DNS_NO_SUCH_NAME = 3,
    DNS_NOT_IMPLEMENTED = 4,
    DNS_REFUSED = 5,
    DNS_BAD_VERSION = 16
};

/* A query, which becomes its answer in place. */
struct dns_message {
    uint8_t bytes[DNS_MESSAGE_BYTES];
    uint32_t length;
    uint32_t type;
    uint32_t question_end;
    uint32_t udp_bytes;         /* the longest datagram for this client */
    bool has_opt, wants_dnssec; /* of EDNS, RFC 6891 */
    char name[DNS_NAME_MAX + 1];
};

/* Takes the first `length` bytes as a query, and makes them an answer without addresses. False: it deserves none.
 * Unless *result_out is DNS_FOUND, the question could not be read. */
bool dns_begin_answer(struct dns_message *m, enum dns_result *result_out);
/* These add a record: one name, or up to NODES_MAX addresses. Addresses are in network order. */
void dns_add_address(struct dns_message *m, uint32_t ipv4);
void dns_add_host_name(struct dns_message *m, const char *name);
/* The address that a name in in-addr.arpa stands for. False: it is no such name. */
bool dns_reversed_address(const struct dns_message *m, uint32_t *ipv4_out);
void dns_end_answer(struct dns_message *m, enum dns_result result);
/* Returns the length of an answer as a datagram. If it is too long for the client, it keeps the answer records that fit
 * and is marked as truncated. */
size_t dns_fit_datagram(uint8_t *answer, size_t bytes, const struct dns_message *query);
