/* The servers that the runner finds under /svc. One endpoint stands for all. */
#include "machine.h"

#include <abi/saved.h>
#include <idl/capture.h>
#include <idl/names.h>
#include <idl/net.h>
#include <os/spawn.h>
#include <test/unreached.h>

__typeof__(capture_save) __wrap_capture_save, __real_capture_save;

static handle_t current;

/* No process has a share here. */
err_t __wrap_capture_save(handle_t service, uint64_t deadline, uint32_t what, uint64_t subject, uint64_t index,
                          handle_t authority, uint64_t *next_out, char *refusal_out, void *record_out,
                          uint32_t record_room, uint32_t *record_length_out, handle_t *related_out)
{
    if (what == SAVED_SHARE)
        return E_NOT_FOUND;
    return __real_capture_save(service, deadline, what, subject, index, authority, next_out, refusal_out, record_out,
                               record_room, record_length_out, related_out);
}

err_t names_open(handle_t service, uint64_t deadline, uint32_t flags, uint32_t mode, const char *path,
                 handle_t *file_out, uint32_t *kind_out, uint64_t *bytes_out)
{
    if (!current)
        current = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return os_handle_dup(current, RIGHTS_ALL, file_out);
}

err_t net_join(handle_t service, uint64_t deadline, uint64_t task, const void *secret, uint32_t secret_length,
               const void *nodes, uint32_t nodes_length, const void *identity, uint32_t identity_length,
               handle_t *membership_out)
{
    *membership_out = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return E_OK;
}

err_t net_reconnect(handle_t service, uint64_t deadline)
{
    return E_OK;
}

void servers_restart(void)
{
    handle_kill(current);
    os_handle_close(current);
    current = HANDLE_NONE;
}

err_t os_lookup(const char *name, uint64_t deadline, handle_t *endpoint_out)
{
    CHECK_STRING(name, "names");
    *endpoint_out = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return E_OK;
}

uint32_t os_spawn_status(const struct spawn_end *end)
{
    return end->cause == EXIT_EXITED ? end->code : 128 + end->code;
}

UNREACHED(control_join)
UNREACHED(control_root)
UNREACHED(control_signal)
UNREACHED(control_tree)
UNREACHED(control_waiting_text)
UNREACHED(fs_holders)
UNREACHED(images_visit)
UNREACHED(images_written)
UNREACHED(json_end)
UNREACHED(json_object)
UNREACHED(json_string)
UNREACHED(json_text)
UNREACHED(json_uint)
UNREACHED(names_unlink)
UNREACHED(process_find)
UNREACHED(process_kill)
UNREACHED(process_terminals)
UNREACHED(quotas_get)
UNREACHED(quotas_refused)
UNREACHED(scratch_refused)
UNREACHED(shoal_fd_open)
UNREACHED(terminal_create)
UNREACHED(terminal_open)
UNREACHED(terminal_resize)
UNREACHED(terminal_state)
