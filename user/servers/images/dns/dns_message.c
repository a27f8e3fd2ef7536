#include "dns_message.h"

#include <abi/ids.h>
#include <base/ascii_compare.h>
#include <stdlib.h>
#include <string.h>

/* Offsets in the header. */
enum {
    FLAGS = 2,
    RESULT = 3,
    QUESTION_COUNT = 4,
    ANSWER_COUNT = 6,
    AUTHORITY_COUNT = 8,
    ADDITIONAL_COUNT = 10,
    HEADER_BYTES = 12
};
enum { IS_ANSWER = 0x80, OPCODE = 0x78, IS_TRUNCATED = 0x02, RECURSION_DESIRED = 0x01 }; /* in FLAGS */
enum { RECURSION_AVAILABLE = 0x80, RESULT_CODE = 0x0f };                                 /* in RESULT */
enum { LABEL_MAX = 63, CLASS_INTERNET = 1, NAME_POINTER = 0xc0 };
/* Offsets behind a record's name. */
enum { OPT_UDP_BYTES = 2, OPT_VERSION = 5, OPT_FLAGS = 6, DATA_LENGTH = 8, DATA = 10 };
enum { WANTS_DNSSEC = 0x80 }; /* in OPT_FLAGS */
enum { OPT_BYTES = 1 + DATA, ADDRESS_BYTES = 2 + DATA + 4, QUESTION_MAX = DNS_NAME_MAX + 6, PLAIN_UDP_BYTES = 512 };

static_assert(HEADER_BYTES + QUESTION_MAX + NODES_MAX * ADDRESS_BYTES + OPT_BYTES <= DNS_MESSAGE_BYTES,
              "a job on every node has a whole answer");

static uint32_t read_u16(const uint8_t *at)
{
    return (uint32_t)at[0] << 8 | at[1];
}

static void write_u16(uint8_t *at, uint32_t value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
}

/* Returns the offset behind a record's name, or 0 unless all before its data lies within `end`. */
static size_t record_fields(const uint8_t *bytes, size_t at, size_t end)
{
    while (at < end && bytes[at] && bytes[at] <= LABEL_MAX)
        at += 1u + bytes[at];
    if (at >= end)
        return 0;
    at += bytes[at] ? 2 : 1;
    return at + DATA <= end ? at : 0;
}

static size_t record_end(const uint8_t *bytes, size_t fields)
{
    return fields + DATA + read_u16(bytes + fields + DATA_LENGTH);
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

static enum dns_result read_opt(struct dns_message *m)
{
    uint32_t left = read_u16(m->bytes + ANSWER_COUNT) + read_u16(m->bytes + AUTHORITY_COUNT) +
                    read_u16(m->bytes + ADDITIONAL_COUNT);
    for (size_t at = m->question_end; left--; at = record_end(m->bytes, at)) {
        at = record_fields(m->bytes, at, m->length);
        if (!at)
            break;
        const uint8_t *fields = m->bytes + at;
        if (read_u16(fields) != DNS_OPT)
            continue;
        const uint32_t offer = read_u16(fields + OPT_UDP_BYTES);
        if (offer > PLAIN_UDP_BYTES)
            m->udp_bytes = offer < DNS_UDP_BYTES ? offer : DNS_UDP_BYTES;
        m->has_opt = true;
        m->wants_dnssec = fields[OPT_FLAGS] & WANTS_DNSSEC;
        return fields[OPT_VERSION] ? DNS_BAD_VERSION : DNS_FOUND;
    }
    return DNS_FOUND;
}

bool dns_begin_answer(struct dns_message *m, enum dns_result *result_out)
{
    if (m->length < HEADER_BYTES || m->bytes[FLAGS] & IS_ANSWER)
        return false;
    const uint32_t type_at = read_u16(m->bytes + QUESTION_COUNT) == 1 ? read_name(m) : 0;
    const bool readable = type_at && type_at + 4 <= m->length;
    const bool ordinary = readable && !(m->bytes[FLAGS] & OPCODE) && read_u16(m->bytes + type_at + 2) == CLASS_INTERNET;
    m->question_end = readable ? type_at + 4 : HEADER_BYTES;
    m->udp_bytes = PLAIN_UDP_BYTES;
    m->has_opt = m->wants_dnssec = false;
    *result_out = readable ? read_opt(m) : DNS_MALFORMED;
    if (readable && !ordinary)
        *result_out = DNS_NOT_IMPLEMENTED;
    m->type = readable ? read_u16(m->bytes + type_at) : 0;
    m->length = m->question_end;
    m->bytes[FLAGS] = IS_ANSWER | (m->bytes[FLAGS] & (OPCODE | RECURSION_DESIRED));
    memset(m->bytes + QUESTION_COUNT, 0, HEADER_BYTES - QUESTION_COUNT);
    m->bytes[QUESTION_COUNT + 1] = readable;
    return true;
}

/* The time to live is 0, because services move. */
static void add_record(struct dns_message *m, enum dns_type type, const void *data, uint8_t bytes)
{
    const uint8_t head[] = {NAME_POINTER, HEADER_BYTES, 0, (uint8_t)type, 0, CLASS_INTERNET, 0, 0, 0, 0, 0, bytes};
    if (m->length + sizeof head + bytes + OPT_BYTES > sizeof m->bytes) {
        m->bytes[FLAGS] |= IS_TRUNCATED;
        return;
    }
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

/* Appends an OPT record if the query had one. Returns the new length. */
static size_t add_opt(uint8_t *answer, size_t bytes, const struct dns_message *query, enum dns_result result)
{
    uint8_t opt[OPT_BYTES] = {0, 0, DNS_OPT, DNS_UDP_BYTES >> 8, DNS_UDP_BYTES & 0xff, (uint8_t)(result >> 4)};
    write_u16(answer + ADDITIONAL_COUNT, query->has_opt);
    if (!query->has_opt)
        return bytes;
    opt[1 + OPT_FLAGS] = query->wants_dnssec ? WANTS_DNSSEC : 0;
    memcpy(answer + bytes, opt, sizeof opt);
    return bytes + sizeof opt;
}

void dns_end_answer(struct dns_message *m, enum dns_result result)
{
    m->bytes[RESULT] = (uint8_t)(RECURSION_AVAILABLE | (result & RESULT_CODE));
    m->length = (uint32_t)add_opt(m->bytes, m->length, m, result);
}

/* Clients that cannot use TCP take the records that are left. */
size_t dns_fit_datagram(uint8_t *answer, size_t bytes, const struct dns_message *query)
{
    if (bytes <= query->udp_bytes)
        return bytes;
    const size_t limit = query->udp_bytes - (query->has_opt ? OPT_BYTES : 0);
    size_t end = read_u16(answer + QUESTION_COUNT) ? query->question_end : HEADER_BYTES;
    uint32_t kept = 0;
    for (; kept < read_u16(answer + ANSWER_COUNT); kept++) {
        const size_t fields = record_fields(answer, end, limit);
        if (!fields || record_end(answer, fields) > limit)
            break;
        end = record_end(answer, fields);
    }
    answer[FLAGS] |= IS_TRUNCATED;
    write_u16(answer + ANSWER_COUNT, kept);
    write_u16(answer + AUTHORITY_COUNT, 0);
    return add_opt(answer, end, query, DNS_FOUND);
}
