#include <abi/info.h>
#include <base/try.h>
#include <idl/flocks.h>
#include <os/flocks.h>
#include <os/log.h>
#include <os/spawn.h>
#include <os/syscall.h>

static err_t report(handle_t endpoint, uint64_t badge, uint32_t user, bool *has_killed_out)
{
    struct handle_info server;
    TRY(os_handle_info(endpoint, &server));
    for (;;) {
        handle_t processes;
        TRY(os_spawn_service(DEADLINE_NEVER, &processes));
        const err_t err = flocks_lost(processes, DEADLINE_NEVER, user, server.serial, badge, has_killed_out);
        const bool has_restarted = err == E_DROPPED || (err && !os_endpoint_is_alive(processes));
        os_handle_close(processes);
        if (!has_restarted)
            return err;
    }
}

bool os_report_lost_flock(handle_t endpoint, uint64_t badge, uint32_t user)
{
    bool has_killed = false;
    const err_t err = report(endpoint, badge, user, &has_killed);
    if (err) /* the server's end stops those programs too */
        os_panic("cannot report a lost flock: %s", os_error_text(err));
    return has_killed;
}
