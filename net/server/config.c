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
