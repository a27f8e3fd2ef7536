/* hw test: loads the NIC in use with echo requests from several threads. */
#include "checks.h"

#include <abi/cluster.h>
#include <idl/cluster.h>
#include <idl/net.h>
#include <os/log.h>
#include <os/nodes.h>
#include <os/startup.h>
#include <pthread.h>
#include <shoal/network.h>

enum { THREADS = 8, PACKETS = 2000, TIMEOUT_MS = 1000, FIRST_TRIES = 3 };
enum { LOST_MAX = PACKETS / 100, HEADER_BYTES = 28, PAYLOAD_BYTES = 1252 /* unfragmented at any MTU */ };

static handle_t net;
static uint32_t target;
static _Atomic uint32_t started, answered, lost;

static err_t echo(uint32_t payload_bytes, uint32_t tries)
{
    uint64_t round_trip_ns;
    err_t err = E_TIMED_OUT;
    while (err != E_OK && tries-- > 0)
        err = net_ping(net, DEADLINE_NEVER, target, payload_bytes, TIMEOUT_MS, &round_trip_ns);
    return err;
}

static bool passes_full_packets(const char *whom)
{
    uint32_t mtu, vlan, dns[NET_INTERFACE_DNS_MAX / sizeof(uint32_t)], bytes;
    if (net_interface(net, DEADLINE_NEVER, &mtu, &vlan, dns, sizeof dns, &bytes) != E_OK ||
        echo(mtu - HEADER_BYTES, FIRST_TRIES) == E_OK)
        return true;
    report("network", FAILED, "%s answers small packets but none of %u bytes; it or a switch has a lower MTU", whom,
           (unsigned)mtu);
    return false;
}

static void *send_echoes(void *unused)
{
    while (lost <= LOST_MAX && started++ < PACKETS) {
        if (echo(PAYLOAD_BYTES, 1) == E_OK)
            answered++;
        else
            lost++;
    }
    return NULL;
}

/* 0 if there is none. */
static uint32_t another_node(uint32_t own, bool *any_silent_out)
{
    static struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    uint32_t position = 0, next, bytes;
    while (cluster && os_nodes_page(cluster, DEADLINE_NEVER, position, &next, rows, sizeof rows, &bytes) == E_OK &&
           bytes >= sizeof rows[0] && next > position) {
        for (size_t i = 0; i < bytes / sizeof rows[0]; i++) {
            *any_silent_out |= rows[i].state == CLUSTER_NODE_UNHEARD;
            if (rows[i].state == CLUSTER_NODE_UP && rows[i].ipv4 && __builtin_bswap32(rows[i].ipv4) != own)
                return __builtin_bswap32(rows[i].ipv4);
        }
        position = next;
    }
    return 0;
}

static void load(const char *whom)
{
    pthread_t threads[THREADS - 1];
    uint32_t count = 0;
    const err_t err = echo(PAYLOAD_BYTES, FIRST_TRIES);
    if (err != E_OK) {
        report("network", FAILED, "%s does not answer ping (%s); `hw test HOST` tries another", whom,
               os_error_text(err));
        return;
    }
    if (!passes_full_packets(whom))
        return;
    const uint64_t start_ns = now_ns();
    while (count < THREADS - 1 && pthread_create(&threads[count], NULL, send_echoes, NULL) == 0)
        count++;
    send_echoes(NULL);
    for (uint32_t i = 0; i < count; i++)
        pthread_join(threads[i], NULL);
    report("network", lost > LOST_MAX ? FAILED : PASSED, "%u echoes with %s, %u at once: %u lost, %lu per second",
           (unsigned)(answered + lost), whom, (unsigned)count + 1, (unsigned)lost,
           (unsigned long)(answered * 1000000000ull / (now_ns() - start_ns + 1)));
}

static void choose_and_load(uint32_t host, uint32_t own, uint32_t gateway)
{
    bool any_silent = false;
    const uint32_t node = host ? 0 : another_node(own, &any_silent);
    const char *target_name = "the gateway";
    target = gateway;
    if (host) {
        target_name = "the host";
        target = host;
    } else if (node) {
        target_name = "another node";
        target = node;
    }
    if (target == own || target >> 24 == 127)
        report("network", SKIPPED, "the host is this machine, so no packet would pass the NIC");
    else if (target)
        load(target_name);
    else if (any_silent)
        report("network", FAILED, "no other node is reachable, and there is no gateway; `hw test HOST` tries another");
    else
        report("network", SKIPPED, "there is no other node and no gateway; use `hw test HOST`");
}

void check_network(uint32_t host)
{
    char state[NET_STATUS_TEXT_MAX + 1];
    uint32_t own = 0, gateway = 0;
    err_t err = shoal_network(&net);
    if (err == E_OK)
        err = net_status(net, DEADLINE_NEVER, &own, NULL, &gateway, NULL, state);
    if (err != E_OK)
        report("network", FAILED, "no network server: %s", os_error_text(err));
    else if (!own)
        report("network", FAILED, "%s", state);
    else
        choose_and_load(host, own, gateway);
    if (net)
        os_handle_close(net);
}
