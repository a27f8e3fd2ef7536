/* Numbers and address lists of shoal.conf. The kernel has checked them. */
#include "server.h"

#include <os/setting.h>

uint32_t setting_number(const char *key)
{
    uint32_t value = 0;
    for (const char *text = os_setting(key); text && *text >= '0' && *text <= '9'; text++)
        value = value * 10 + (uint32_t)(*text - '0');
    return value;
}

uint32_t setting_addresses(const char *key, ip4_addr_t *addresses_out, uint32_t capacity)
{
    const char *text = os_setting(key);
    uint32_t count = 0;
    while (text && *text && count < capacity) {
        char word[IP4ADDR_STRLEN_MAX] = "";
        for (size_t n = 0; n + 1 < sizeof word && (*text == '.' || (*text >= '0' && *text <= '9')); n++)
            word[n] = *text++;
        if (!word[0])
            text++;
        else if (ip4addr_aton(word, &addresses_out[count]))
            count++;
    }
    return count;
}

uint64_t setting_next_mac(const char **list)
{
    uint64_t mac = 0;
    uint32_t digits = 0;
    const char *at = *list;
    for (; *at && *at != ','; at++) {
        if (*at == ':' || *at == '-' || *at == ' ' || *at == '\t')
            continue;
        mac = mac << 4 | (uint64_t)(*at <= '9' ? *at - '0' : (*at | 0x20) - 'a' + 10);
        digits++;
    }
    *list = *at ? at + 1 : at;
    return digits == 2 * ETH_HWADDR_LEN ? __builtin_bswap64(mac) >> 16 : 0;
}
