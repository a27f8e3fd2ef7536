#include "dns_message.h"

#include <base/ascii.h>
#include <stdlib.h>
#include <string.h>

/* Offsets in the header. */
enum { FLAGS = 2, RESULT = 3, QUESTION_COUNT = 4, ANSWER_COUNT = 6, HEADER_BYTES = 12 };
enum { IS_ANSWER = 0x80, OPCODE = 0x78, RECURSION_DESIRED = 0x01 }; /* in FLAGS */
enum { RECURSION_AVAILABLE = 0x80, RESULT_CODE = 0x0f };            /* in RESULT */
enum { LABEL_MAX = 63, CLASS_INTERNET = 1, NAME_POINTER = 0xc0 };

static uint32_t read_u16(const uint8_t *at)
{
    return (uint32_t)at[0] << 8 | at[1];
}

/* Returns the offset behind the name, or 0. */
static uint32_t read_name(struct dns_message *m)
{
    uint32_t at = HEADER_BYTES, used = 0;
    while (at < m->length && m->bytes[at]) {
        const uint32_t label = m->bytes[at++];
        if (label > LABEL_MAX || label > m->length - at || used + (used > 0) + label > DNS_NAME_MAX ||
            memchr(m->bytes + at, 0, label))
            return 0;
        if (used)
            m->name[used++] = '.';
        memcpy(m->name + used, m->bytes + at, label);
        used += label;
        at += label;
    }
    m->name[used] = 0;
    return at < m->length ? at + 1 : 0;
}

bool dns_begin_answer(struct dns_message *m, enum dns_result *result_out)
{
    if (m->length < HEADER_BYTES || m->bytes[FLAGS] & IS_ANSWER)
        return false;
    const uint32_t type_at = read_u16(m->bytes + QUESTION_COUNT) == 1 ? read_name(m) : 0;
    const bool readable = type_at && type_at + 4 <= m->length;
    const bool ordinary = readable && !(m->bytes[FLAGS] & OPCODE) && read_u16(m->bytes + type_at + 2) == CLASS_INTERNET;
    *result_out = ordinary ? DNS_FOUND : readable ? DNS_NOT_IMPLEMENTED : DNS_MALFORMED;
    m->type = readable ? read_u16(m->bytes + type_at) : 0;
    m->length = readable ? type_at + 4 : HEADER_BYTES;
    m->bytes[FLAGS] = IS_ANSWER | (m->bytes[FLAGS] & (OPCODE | RECURSION_DESIRED));
    memset(m->bytes + QUESTION_COUNT, 0, HEADER_BYTES - QUESTION_COUNT);
    m->bytes[QUESTION_COUNT + 1] = readable;
    return true;
}

/* The time to live is 0, because services move. */
static void add_record(struct dns_message *m, enum dns_type type, const void *data, uint8_t bytes)
{
    const uint8_t head[] = {NAME_POINTER, HEADER_BYTES, 0, (uint8_t)type, 0, CLASS_INTERNET, 0, 0, 0, 0, 0, bytes};
    if (m->length + sizeof head + bytes > sizeof m->bytes)
        return;
    memcpy(m->bytes + m->length, head, sizeof head);
    memcpy(m->bytes + m->length + sizeof head, data, bytes);
    m->length += sizeof head + bytes;
    m->bytes[ANSWER_COUNT + 1]++;
}

void dns_add_address(struct dns_message *m, uint32_t ipv4)
{
    add_record(m, DNS_A, &ipv4, sizeof ipv4);
}

void dns_add_host_name(struct dns_message *m, const char *name)
{
    uint8_t labels[DNS_NAME_MAX + 2];
    size_t used = 0;
    for (size_t label; *name; name += label + (name[label] == '.')) {
        label = strcspn(name, ".");
        if (!label || label > LABEL_MAX || used + label + 2 > sizeof labels)
            return;
        labels[used++] = (uint8_t)label;
        memcpy(labels + used, name, label);
        used += label;
    }
    labels[used++] = 0;
    add_record(m, DNS_PTR, labels, (uint8_t)used);
}

bool dns_reversed_address(const struct dns_message *m, uint32_t *ipv4_out)
{
    uint8_t address[sizeof *ipv4_out];
    const char *at = m->name;
    for (size_t i = sizeof address; i--;) {
        const size_t digits = strspn(at, "0123456789");
        if (!digits || digits > 3 || at[digits] != '.' || strtoul(at, NULL, 10) > UINT8_MAX)
            return false;
        address[i] = (uint8_t)strtoul(at, NULL, 10);
        at += digits + 1;
    }
    memcpy(ipv4_out, address, sizeof address);
    return ascii_same_in_any_case(at, "in-addr.arpa");
}

/* The client compares the question itself. */
bool dns_accept_answer(uint8_t *answer, size_t bytes, uint16_t sent_id, const struct dns_message *query,
                       enum dns_result *result_out)
{
    if (bytes < HEADER_BYTES || !(answer[FLAGS] & IS_ANSWER) || memcmp(answer, &sent_id, sizeof sent_id) != 0)
        return false;
    memcpy(answer, query->bytes, sizeof sent_id);
    *result_out = answer[RESULT] & RESULT_CODE;
    return true;
}

void dns_set_result(struct dns_message *m, enum dns_result result)
{
    m->bytes[RESULT] = (uint8_t)(RECURSION_AVAILABLE | result);
}
