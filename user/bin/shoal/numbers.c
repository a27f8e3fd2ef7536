#include "shoal.h"

#include <stdio.h>

const char *address_text(uint32_t ipv4)
{
    static char text[16];
    snprintf(text, sizeof text, "%u.%u.%u.%u", ipv4 & 255, ipv4 >> 8 & 255, ipv4 >> 16 & 255, ipv4 >> 24);
    return ipv4 ? text : "-";
}

const char *size_text(uint64_t bytes)
{
    static char texts[4][16];
    static unsigned turn;
    char *text = texts[turn++ % 4];
    if (bytes >= 10ull << 20)
        snprintf(text, 16, "%uM", (unsigned)(bytes >> 20));
    else
        snprintf(text, 16, "%uK", (unsigned)(bytes >> 10));
    return text;
}

const char *duration_text(uint64_t ns)
{
    static char texts[4][24];
    static unsigned turn;
    char *text = texts[turn++ % 4];
    uint64_t ms = ns / 1000000;
    if (ns == UINT64_MAX)
        return "?";
    if (ms < 10000)
        snprintf(text, 24, "%u.%03u s", (unsigned)(ms / 1000), (unsigned)(ms % 1000));
    else if (ms < 600000)
        snprintf(text, 24, "%u s", (unsigned)(ms / 1000));
    else
        snprintf(text, 24, "%u min", (unsigned)(ms / 60000));
    return text;
}
