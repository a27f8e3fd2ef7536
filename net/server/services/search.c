/* The search domains: those of `dns_search`, else DHCP's list (option 119, RFC 3397), else its domain (option 15). */
#include "../server.h"

#include <idl/net.h>
#include <os/setting.h>
#include <string.h>

enum { LABEL_MAX = 63, POINTER = 0xc0, DOMAINS_MAX = 3 };

static char from_list[NET_SEARCH_DOMAINS_MAX + 1], from_domain[NET_SEARCH_DOMAINS_MAX + 1];

static bool is_name_text(const uint8_t *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        if (!lwip_isdigit(text[i]) && !lwip_islower(text[i] | 0x20) && !(text[i] && strchr("-_.", text[i])))
            return false;
    return true;
}

/* Appends a name if it is well formed and fits. */
static void add_domain(char list[NET_SEARCH_DOMAINS_MAX + 1], const uint8_t *name, size_t bytes)
{
    size_t used = strlen(list), count = used > 0;
    for (size_t i = 0; i < used; i++)
        if (list[i] == ' ')
            count++;
    if (bytes && name[bytes - 1] == '.')
        bytes--;
    if (!bytes || count == DOMAINS_MAX || used + 1 + bytes > NET_SEARCH_DOMAINS_MAX || !is_name_text(name, bytes))
        return;
    if (used)
        list[used++] = ' ';
    memcpy(list + used, name, bytes);
    list[used + bytes] = 0;
}

static void add_words(char list[NET_SEARCH_DOMAINS_MAX + 1], const uint8_t *text, size_t bytes)
{
    for (size_t start = 0, at = 0; at <= bytes; at++) {
        if (at < bytes && text[at] && !strchr(", \t", text[at]))
            continue;
        add_domain(list, text + start, at - start);
        start = at + 1;
    }
}

/* Returns the offset of the next name, or 0. Each pointer must lead further back, so the walk ends. */
static size_t add_compressed(const uint8_t *data, size_t bytes, size_t at)
{
    uint8_t name[NET_SEARCH_DOMAINS_MAX];
    size_t used = 0, next = 0;
    for (size_t limit = at; at < bytes && data[at];) {
        if (data[at] >= POINTER && at + 1 < bytes) {
            if (!next)
                next = at + 2;
            at = (size_t)(data[at] - POINTER) << 8 | data[at + 1];
            if (at >= limit)
                return 0;
            limit = at;
            continue;
        }
        const size_t label = data[at++];
        if (label > LABEL_MAX || label > bytes - at || used + label + 1 > sizeof name)
            return 0;
        memcpy(name + used, data + at, label);
        used += label;
        name[used++] = '.';
        at += label;
    }
    if (at >= bytes)
        return 0;
    add_domain(from_list, name, used);
    return next ? next : at + 1;
}

void search_dhcp_list(const uint8_t *data, size_t bytes)
{
    from_list[0] = 0;
    for (size_t at = add_compressed(data, bytes, 0); at; at = add_compressed(data, bytes, at))
        continue;
}

void search_dhcp_domain(const uint8_t *data, size_t bytes)
{
    from_domain[0] = 0;
    add_words(from_domain, data, bytes);
}

err_t search_handle(struct request *r, const struct net_search_in *in, struct net_search_out *out)
{
    static char configured[NET_SEARCH_DOMAINS_MAX + 1];
    const char *setting = os_setting("dns_search");
    out->domains = from_list[0] ? from_list : from_domain;
    if (setting) {
        configured[0] = 0;
        if (strcmp(setting, "off") != 0)
            add_words(configured, (const uint8_t *)setting, strlen(setting));
        out->domains = configured;
    }
    out->domains_length = (uint32_t)strlen(out->domains);
    net_search_reply(request_keep(r), E_OK, out); /* at once: see `after` in main.c */
    return REPLY_LATER;
}
