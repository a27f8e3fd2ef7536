/* The part of DNS (RFC 1035) that a stub resolver needs from its server: one question, answered with addresses. Pure.
 */
#pragma once

#include <abi/types.h>

#define DNS_MESSAGE_BYTES 512u
#define DNS_NAME_MAX      253u

enum dns_type { DNS_A = 1, DNS_AAAA = 28 };
enum dns_result { DNS_FOUND = 0, DNS_MALFORMED = 1, DNS_FAILED = 2, DNS_NO_SUCH_NAME = 3, DNS_NOT_IMPLEMENTED = 4 };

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
/* Adds an address of the question's type, if it fits. */
void dns_add_address(struct dns_message *m, const void *address);
void dns_set_result(struct dns_message *m, enum dns_result result);
