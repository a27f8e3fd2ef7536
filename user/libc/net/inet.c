/* IP addresses as text. */
#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const struct in6_addr in6addr_any = IN6ADDR_ANY_INIT, in6addr_loopback = IN6ADDR_LOOPBACK_INIT;

/* One to four numbers in C notation; the last one fills the remaining bytes. */
int inet_aton(const char *text, struct in_addr *address)
{
    uint32_t value = 0;
    for (int part = 0; part < 4 && isdigit((unsigned char)*text); part++) {
        char *end;
        unsigned long number = strtoul(text, &end, 0);
        if (!*end && number <= UINT32_MAX >> (8 * part)) {
            if (address)
                address->s_addr = htonl(value | (uint32_t)number);
            return 1;
        }
        if (*end != '.' || number > 255)
            break;
        value |= (uint32_t)number << (24 - 8 * part);
        text = end + 1;
    }
    return 0;
}

in_addr_t inet_addr(const char *text)
{
    struct in_addr address;
    return inet_aton(text, &address) ? address.s_addr : INADDR_NONE;
}

static bool parse_ipv4(const char *text, uint8_t *bytes)
{
    for (int part = 0; part < 4; part++) {
        size_t digits = strspn(text, "0123456789");
        if (digits < 1 || digits > 3 || (digits > 1 && *text == '0') || text[digits] != (part < 3 ? '.' : 0))
            return false;
        unsigned long number = strtoul(text, NULL, 10);
        if (number > 255)
            return false;
        bytes[part] = (uint8_t)number;
        text += digits + 1;
    }
    return true;
}

/* Parses the colon-separated groups in [text, end). Returns how many bytes they give, or -1. */
static int parse_groups(const char *text, const char *end, uint8_t bytes[16])
{
    if (text == end)
        return 0;
    for (int used = 0; used < 16;) {
        size_t digits = strspn(text, "0123456789abcdefABCDEF");
        if (text[digits] == '.')
            return used <= 12 && parse_ipv4(text, bytes + used) ? used + 4 : -1;
        if (digits < 1 || digits > 4)
            break;
        unsigned long group = strtoul(text, NULL, 16);
        bytes[used++] = (uint8_t)(group >> 8);
        bytes[used++] = (uint8_t)group;
        text += digits;
        if (text == end)
            return used;
        if (*text++ != ':')
            break;
    }
    return -1;
}

static bool parse_ipv6(const char *text, uint8_t bytes[16])
{
    const char *gap = strstr(text, "::"), *end = text + strlen(text);
    uint8_t tail[16];
    if (!gap)
        return parse_groups(text, end, bytes) == 16;
    int before = parse_groups(text, gap, bytes), after = parse_groups(gap + 2, end, tail);
    if (before < 0 || after < 0 || before + after >= 16)
        return false;
    memcpy(bytes + 16 - after, tail, (size_t)after);
    return true;
}

int inet_pton(int family, const char *restrict text, void *restrict address)
{
    uint8_t bytes[16] = {0};
    if (family != AF_INET && family != AF_INET6) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    if (!(family == AF_INET ? parse_ipv4(text, bytes) : parse_ipv6(text, bytes)))
        return 0;
    memcpy(address, bytes, family == AF_INET ? 4 : 16);
    return 1;
}

static int format_ipv4(char *text, const char *prefix, const uint8_t *a)
{
    return snprintf(text, INET6_ADDRSTRLEN, "%s%u.%u.%u.%u", prefix, a[0], a[1], a[2], a[3]);
}

/* RFC 5952: the first longest run of two or more zero groups becomes "::". */
static int format_ipv6(char *text, const struct in6_addr *address)
{
    int gap = -1, gap_end = -1, length = 0;
    if (IN6_IS_ADDR_V4MAPPED(address))
        return format_ipv4(text, "::ffff:", address->s6_addr + 12);
    for (int i = 0, run = 0; i < 8; i++) {
        run = address->s6_addr16[i] ? 0 : run + 1;
        if (run > 1 && run > gap_end - gap) {
            gap_end = i + 1;
            gap = gap_end - run;
        }
    }
    for (int i = 0; i < 8; i++) {
        size_t left = INET6_ADDRSTRLEN - (size_t)length;
        if (i == gap)
            length += snprintf(text + length, left, "::");
        else if (i < gap || i >= gap_end)
            length +=
                snprintf(text + length, left, "%s%x", i == 0 || i == gap_end ? "" : ":", ntohs(address->s6_addr16[i]));
    }
    return length;
}

const char *inet_ntop(int family, const void *restrict address, char *restrict text, socklen_t room)
{
    char made[INET6_ADDRSTRLEN];
    if (family != AF_INET && family != AF_INET6) {
        errno = EAFNOSUPPORT;
        return NULL;
    }
    size_t length = (size_t)(family == AF_INET ? format_ipv4(made, "", address) : format_ipv6(made, address));
    if (length >= room) {
        errno = ENOSPC;
        return NULL;
    }
    return memcpy(text, made, length + 1);
}

char *inet_ntoa(struct in_addr address)
{
    static __thread char text[INET_ADDRSTRLEN];
    return (char *)inet_ntop(AF_INET, &address, text, sizeof text);
}
