/* Looks a key up in the startup block's environment. */
#include <base/mem.h>
#include <os/setting.h>
#include <os/startup.h>

const char *os_setting(const char *key)
{
    const struct startup *startup = os_startup();
    const char *line = (const char *)startup + startup->envv_offset;
    size_t length = strlen(key);
    for (uint32_t i = 0; i < startup->envc; i++, line += strlen(line) + 1)
        if (strlen(line) > length && memcmp(line, key, length) == 0 && line[length] == '=')
            return line + length + 1;
    return NULL;
}
