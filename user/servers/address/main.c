/* Waits for the lock of the cluster address, gives it to the network server, and renews the address while this node is
 * fit to hold it. This process keeps no handle of the lock, so the lock passes on when the network server drops the
 * address or ends. */
#include "server.h"

#include <os/setting.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { TEXT_BYTES = 120, RETRY_S = 1, REFUSED_S = 10 };

static const char *address;
static char lock_name[64];

struct tenure {
    uint32_t node;
    uint64_t fence;
    uint64_t published_rival;
};

/* For `status` and the log, if it is news. */
static __attribute__((format(printf, 2, 3))) void tell(enum log_severity severity, const char *format, ...)
{
    static char told[TEXT_BYTES];
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (strcmp(text, told) != 0)
        os_progress_at(severity, text);
    memcpy(told, text, sizeof told);
}

static bool is_fit(handle_t net, uint32_t node)
{
    const struct unfitness found = fitness_check(net, node);
    if (found.reason)
        tell(found.severity, "cannot hold %s: %s", address, found.reason);
    return !found.reason;
}

/* The election's value. Returns its length. */
static uint32_t describe(uint32_t node, uint64_t rival, char text[TEXT_BYTES])
{
    const uint8_t *mac = (const uint8_t *)&rival;
    if (!rival)
        return (uint32_t)snprintf(text, TEXT_BYTES, "held by node %u", node);
    return (uint32_t)snprintf(text, TEXT_BYTES, "not held: the host %02x:%02x:%02x:%02x:%02x:%02x already uses it",
                              mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
}

/* The node keeps the lock during a conflict, since every other node would meet the same host. */
static void report(struct tenure *t, bool answers, uint64_t rival)
{
    char text[TEXT_BYTES];
    const uint32_t bytes = describe(t->node, rival, text);
    if (rival)
        tell(LOG_SEVERITY_ERROR, "%s is %s", address, text);
    else
        tell(LOG_SEVERITY_INFO, answers ? "holds %s" : "has the lock of %s, but does not answer for it now", address);
    if (rival != t->published_rival &&
        cluster_elected_set(shoal_cluster(), os_deadline_ms(LOCAL_MS), t->fence, lock_name, text, bytes) == E_OK)
        t->published_rival = rival;
}

static void renew_while_fit(handle_t net, struct tenure *t)
{
    bool answers;
    uint64_t rival;
    logins_watch(true);
    while (is_fit(net, t->node)) {
        if (net_renew_cluster_address(net, DEADLINE_NEVER, &answers, &rival)) {
            tell(LOG_SEVERITY_WARNING, "has lost %s", address);
            break;
        }
        report(t, answers, rival);
        usleep(CLUSTER_ADDRESS_RENEW_MS * 1000);
    }
    (void)net_drop_cluster_address(net, DEADLINE_NEVER);
    logins_watch(false);
}

static handle_t find_net(void)
{
    handle_t net;
    while (os_lookup("net", DEADLINE_NEVER, &net))
        sleep(RETRY_S);
    return net;
}

/* Closes the handle of the lock. The network server may have restarted during the wait for it. */
static void hold(struct tenure *t, handle_t lock)
{
    const handle_t net = find_net();
    const bool is_taken = is_fit(net, t->node) && net_hold_cluster_address(net, DEADLINE_NEVER, lock) == E_OK;
    os_handle_close(lock);
    if (is_taken)
        renew_while_fit(net, t);
    os_handle_close(net);
}

static void compete(const struct cluster_status *status)
{
    struct tenure t = {.node = status->node};
    char value[TEXT_BYTES];
    handle_t lock;
    const handle_t net = find_net();
    const bool may_compete = is_fit(net, t.node);
    os_handle_close(net);
    if (!may_compete)
        return;
    tell(LOG_SEVERITY_INFO, "stands by for %s", address);
    if (!line_has_place(lock_name, status))
        return;
    const err_t err = cluster_lock(shoal_cluster(), DEADLINE_NEVER, CLUSTER_ELECTION | CLUSTER_FOR_CLIENTS, false, 0, 0,
                                   0, lock_name, value, describe(t.node, 0, value), &t.fence, &lock);
    if (!err) {
        hold(&t, lock);
    } else if (err == E_FULL || err == E_WRONG_TYPE) {
        tell(LOG_SEVERITY_ERROR, "cannot hold %s: its lock was refused: %s", address, os_error_text(err));
        sleep(REFUSED_S);
    }
}

int main(void)
{
    struct cluster_status status;
    address = os_setting("cluster_address");
    if (!shoal_cluster() || !address)
        return 0;
    snprintf(lock_name, sizeof lock_name, CLUSTER_ADDRESS_PREFIX "%s", address);
    logins_start();
    for (;; sleep(RETRY_S)) {
        if (shoal_cluster_status(shoal_cluster(), DEADLINE_NEVER, &status) || status.state != CLUSTER_MEMBER ||
            !status.quorum)
            tell(LOG_SEVERITY_INFO, "cannot hold %s: this node has no quorum", address);
        else
            compete(&status);
    }
}
