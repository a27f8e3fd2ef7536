/* Offers this node's process and names servers to the other nodes. A thread does that, since it may have to wait. */
#include "process.h"

#include <abi/cluster.h>
#include <idl/cluster.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>

#define AGAIN_MS 500u

static handle_t cluster(void)
{
    return os_startup_handle(STARTUP_CLUSTER);
}

/* Other nodes wait for an offer for as long as this node is up, so a shortage of memory must only delay it. */
static err_t offer_endpoint(const char *name, handle_t endpoint)
{
    const uint32_t never_woken = 0;
    for (;; os_futex_wait(&never_woken, 0, os_deadline_ms(AGAIN_MS))) {
        const err_t err = cluster_node_offer(cluster(), DEADLINE_NEVER, name, endpoint);
        if (err != E_NO_MEMORY)
            return err;
    }
}

static void offer(void *unused)
{
    static const char *const spaces[] = {"names", USER_SERVICE_PREFIX "names"};
    handle_t names, own;
    for (uint32_t i = 0; i < 2 && os_lookup(spaces[i], DEADLINE_NEVER, &names) == E_OK; i++) {
        offer_endpoint(spaces[i], names);
        os_handle_close(names);
    }
    if (os_handle_mint(server_state.endpoint, BADGE_USER_ROLE, CALLER_RIGHTS, &own) == E_OK) {
        offer_endpoint(USER_SERVICE_PREFIX "process", own);
        os_handle_close(own);
    }
    if (os_handle_mint(server_state.endpoint, badge_of_user(OWNER_UNPROVEN), CALLER_RIGHTS, &own) == E_OK) {
        offer_endpoint(LOGIN_SERVICE, own);
        os_handle_close(own);
    }
    if (os_handle_dup(server_state.endpoint, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, &own) == E_OK) {
        err_t err = offer_endpoint("process", own);
        if (err && err != E_NOT_SUPPORTED && err != E_BAD_SYSCALL)
            os_log_error("process: other nodes cannot start processes here: %s", os_error_text(err));
        os_handle_close(own);
    }
}

void offers_start(void)
{
    struct os_thread *thread;
    if (!cluster())
        return;
    const err_t err = os_thread_create(offer, NULL, 65536, PRIORITY_NORMAL, &thread);
    if (err)
        os_log_error("process: other nodes cannot start processes here: %s", os_error_text(err));
}
