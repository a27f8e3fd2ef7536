/* The servers whose objects a task can have. */
#include <abi/roles.h>
#include <idl/capture.h>
#include <idl/names.h>
#include <idl/process.h>

#include "mover.h"

err_t server_load(handle_t object, enum saved_kind what, uint64_t subject, const void *record, size_t bytes,
                  handle_t related, uint64_t *number_out, handle_t *made_out)
{
    return capture_load(object, DEADLINE_NEVER, what, subject, record ? record : "", (uint32_t)bytes, mover.authority,
                        related, number_out, made_out);
}

/* The process server refuses any user but the task's owner, unless that is an admin. */
static handle_t connect(enum server_kind server, uint32_t user)
{
    static const char *const paths[] = {[TO_DATA] = "/svc/fs", [TO_NET] = "/svc/net", [TO_IMAGES] = "/svc/images"};
    static const uint32_t slots[SERVERS] = {[TO_NAMES] = STARTUP_NAMES,     [TO_PROCESSES] = MOVER_CONTROL,
                                            [TO_OUTPUT] = MOVER_OUTPUT,     [TO_ERRORS] = MOVER_ERRORS,
                                            [TO_CLUSTER] = STARTUP_CLUSTER, [TO_REGISTRATION] = STARTUP_EXTRA};
    handle_t processes, handle = HANDLE_NONE;
    if (server == TO_NAMES && user != OWNER_ADMIN) {
        const struct saved_process_handle service = {.kind = badge_of_user(user), .user = user};
        must(server_load(mover.control, SAVED_PROCESS_HANDLE, 0, &service, sizeof service, HANDLE_NONE, NULL,
                         &processes),
             "act for the task's owner");
        must(process_names(processes, DEADLINE_NEVER, &handle), "act for the task's owner");
    } else if (server == TO_TERMINALS) { /* always with the owner's rights */
        (void)process_terminals(mover.control, DEADLINE_NEVER, &handle);
    } else if (slots[server]) {
        handle = os_startup_handle((enum startup_handle)slots[server]);
    } else {
        (void)names_open(server_for(TO_NAMES, user), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, paths[server], &handle,
                         NULL, NULL);
    }
    return handle;
}

handle_t server_for(enum server_kind server, uint32_t user)
{
    static struct map known;
    if (!map_get(&known, server, user))
        map_set(&known, server, user, 1ull << 32 | connect(server, user));
    return (handle_t)map_get(&known, server, user);
}

enum server_kind server_of(uint64_t serial, uint64_t badge)
{
    static struct handle_info infos[SERVERS];
    enum server_kind server = 0;
    for (; server < SERVERS; server++) {
        if (!infos[server].serial)
            (void)os_handle_info(server_for(server, OWNER_ADMIN), &infos[server]);
        bool any_badge = server <= TO_PROCESSES || server == TO_TERMINALS;
        if (infos[server].serial == serial && (any_badge || infos[server].badge == badge))
            break;
    }
    return server;
}
