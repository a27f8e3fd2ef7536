/* The files of MOUNT_BINDS. The directories above them seem to exist, even if they do not. */
#define _GNU_SOURCE
#include <abi/mounts.h>
#include <os/startup.h>
#include <string.h>

#include "volumes.h"

static char *binds, *binds_end; /* pairs of strings */

static const char *next_string(const char *text)
{
    return text + strlen(text) + 1;
}

void mount_binds_start(void)
{
    const struct startup *startup = os_startup();
    const char *variable = (const char *)startup + startup->envv_offset;
    uint32_t left = startup->envc;
    for (; left && strncmp(variable, MOUNT_BINDS "=", sizeof MOUNT_BINDS) != 0; left--)
        variable = next_string(variable);
    binds = binds_end = left ? strdup(variable + sizeof MOUNT_BINDS) : NULL;
    while (binds) {
        char *middle = strchr(binds_end, '\n');
        if (!middle)
            break;
        char *end = strchr(middle + 1, '\n');
        if (!end)
            break;
        *middle = *end = 0;
        binds_end = end + 1;
    }
}

void mount_binds_end(void)
{
    binds_end = binds;
}

const char *mount_binds_target(const char *absolute)
{
    for (const char *path = binds; path < binds_end; path = next_string(next_string(path)))
        if (strcmp(path, absolute) == 0)
            return next_string(path);
    return absolute;
}

bool mount_binds_are_below(const char *absolute)
{
    size_t length = strlen(absolute);
    if (length >= 2 && strcmp(absolute + length - 2, "/.") == 0)
        length--;
    if (absolute[length - 1] == '/')
        length--;
    for (const char *path = binds; path < binds_end; path = next_string(next_string(path)))
        if (strncmp(path, absolute, length) == 0 && path[length] == '/')
            return true;
    return false;
}

bool mount_binds_exist(void)
{
    return binds != binds_end;
}

static bool has_name(const char *path, const char *name, size_t bytes)
{
    for (;; path++) {
        path = strchr(path, '/');
        if (!path)
            break;
        if (strncmp(path + 1, name, bytes) == 0 && (!path[1 + bytes] || path[1 + bytes] == '/'))
            return true;
    }
    return false;
}

bool mount_binds_mention(const char *path)
{
    for (const char *bound = binds; bound < binds_end; bound = next_string(next_string(bound)))
        for (const char *name = path;; name += strcspn(name, "/")) {
            name += strspn(name, "/");
            if (!*name)
                break;
            if (has_name(bound, name, strcspn(name, "/")))
                return true;
        }
    return volumes_mention(path);
}
