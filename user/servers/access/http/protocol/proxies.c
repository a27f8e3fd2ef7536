/* See proxies.h. */
#include "proxies.h"
#include "connections/connection.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

/* The configuration allows one spelling of an address. */
bool proxy_is_trusted(uint32_t address)
{
    char text[ADDRESS_TEXT_BYTES];
    const char *at = getenv("trusted_proxies");
    if (!at)
        return false;
    address_text(address, text);
    for (size_t bytes;; at += bytes) {
        at += strspn(at, ", \t");
        if (!*at)
            break;
        bytes = strcspn(at, ", \t");
        if (bytes == strlen(text) && strncmp(at, text, bytes) == 0)
            return true;
    }
    return false;
}

/* Some proxies write ADDRESS:PORT, or [ADDRESS]:PORT for IPv6. */
static char *bare_address(char *entry)
{
    entry += strspn(entry, " \t[");
    entry[strcspn(entry, " \t]")] = 0;
    char *colon = strchr(entry, ':');
    if (colon && !strchr(colon + 1, ':'))
        *colon = 0;
    return entry;
}

/* Returns whether the entry is an IPv4 address, and so may be another proxy. An invalid entry changes nothing. */
static bool take_entry(struct exchange *x, const char *entry)
{
    uint32_t words[4] = {0, 0, htonl(0xffff), 0}; /* IPv4 as IPv6 maps it */
    if (inet_pton(AF_INET, entry, &words[3]) != 1 && inet_pton(AF_INET6, entry, words) != 1)
        return false;
    if (!words[0] && !words[1] && words[2] == htonl(0xffff)) {
        x->peer = ntohl(words[3]);
        address_text(x->peer, x->address);
        return true;
    }
    x->peer = ntohl(words[0]) ^ ntohl(words[1]); /* one host can use all of its /64 */
    strlcpy(x->address, entry, sizeof x->address);
    return false;
}

void proxy_find_client(struct exchange *x, char *forwarded_for)
{
    address_text(x->peer, x->address);
    while (proxy_is_trusted(x->peer)) {
        char *comma = strrchr(forwarded_for, ',');
        if (!take_entry(x, bare_address(comma ? comma + 1 : forwarded_for)) || !comma)
            return;
        *comma = 0;
    }
}
