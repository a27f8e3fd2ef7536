/* A MAC address for people. */
#pragma once

#include <abi/types.h>

struct mac_text {
    char text[sizeof "00:00:00:00:00:00"];
};

/* `mac` has its first byte lowest. */
static inline struct mac_text mac_text(uint64_t mac)
{
    struct mac_text result = {"00:00:00:00:00:00"};
    for (char *at = result.text; at < result.text + sizeof result.text; at += 3, mac >>= 8) {
        at[0] = "0123456789abcdef"[mac >> 4 & 15];
        at[1] = "0123456789abcdef"[mac & 15];
    }
    return result;
}
