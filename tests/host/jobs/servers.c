/* The servers that the runner finds under /svc. One endpoint stands for all. */
#include "machine.h"

#include <idl/names.h>

static handle_t current;

err_t names_open(handle_t service, uint64_t deadline, uint32_t flags, uint32_t mode, const char *path,
                 handle_t *file_out, uint32_t *kind_out, uint64_t *bytes_out)
{
    if (!current)
        current = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return os_handle_dup(current, 0, file_out);
}

void servers_restart(void)
{
    handle_kill(current);
    os_handle_close(current);
    current = HANDLE_NONE;
}
