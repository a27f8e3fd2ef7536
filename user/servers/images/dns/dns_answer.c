/* Who answers a query, in the order of getaddrinfo:
 *
 *   a node's name or address            the cluster
 *   a name in CLUSTER_DOMAIN            the cluster alone
 *   another name without a dot          a job; else the network's DNS
 *   anything else                       the network's DNS; else a job
 *
 * The network's answers pass through whole. Any answer that is too long for a datagram is marked as truncated, and the
 * client asks again over TCP. */
#include "dns.h"
#include "server.h"

#include <arpa/inet.h>
#include <idl/net.h>
#include <os/hosts.h>
#include <os/job.h>
#include <os/service.h>
#include <shoal/network.h>
#include <string.h>
#include <strings.h>

#define JOB_LOOKUP_MS 2000u /* the client asks again */

static void add_addresses(struct dns_message *m, const uint32_t *addresses, uint32_t count)
{
    for (uint32_t i = 0; i < count && (m->type == DNS_A || m->type == DNS_ANY); i++)
        dns_add_address(m, addresses[i]);
}

static bool find_node(struct dns_message *m, const char *label)
{
    char name[NODE_HOST_NAME_BYTES];
    uint32_t ipv4 = htonl(INADDR_LOOPBACK);
    if (strcasecmp(label, "localhost") == 0 || os_node_address(label, &ipv4)) {
        add_addresses(m, &ipv4, 1);
        return true;
    }
    if (!dns_reversed_address(m, &ipv4) || !os_node_host_name(ipv4, name))
        return false;
    if (m->type == DNS_PTR || m->type == DNS_ANY)
        dns_add_host_name(m, name);
    return true;
}

static enum dns_result find_job(struct dns_message *m)
{
    uint32_t addresses[NODES_MAX], count;
    const err_t err = os_job_addresses(m->name, os_deadline_ms(JOB_LOOKUP_MS), addresses, NODES_MAX, &count);
    if (!err)
        add_addresses(m, addresses, count);
    if (err == E_NOT_DELIVERED || err == E_TIMED_OUT)
        return DNS_FAILED;
    return err ? DNS_NO_SUCH_NAME : DNS_FOUND;
}

static bool is_job(const struct dns_exchange *x)
{
    struct dns_message copy = x->own;
    return find_job(&copy) == DNS_FOUND;
}

static bool ask_network(struct dns_exchange *x, enum dns_result *result_out)
{
    struct dns_upstream upstream = {.round_ms = DNS_ROUND_MS, .has_other_answer = is_job};
    uint32_t servers[DNS_SERVERS_MAX], bytes = 0;
    static_assert(sizeof servers == NET_INTERFACE_DNS_MAX, "every server fits");
    handle_t net;
    if (shoal_network(&net) == E_OK) {
        if (net_interface(net, DEADLINE_NEVER, NULL, NULL, servers, sizeof servers, &bytes) != E_OK)
            bytes = 0;
        os_handle_close(net);
    }
    for (uint32_t i = 0; i < bytes / sizeof *servers; i++)
        if (servers[i] != inet_addr(DNS_ADDRESS)) /* this server would ask itself for ever */
            upstream.servers[upstream.count++] =
                (struct sockaddr_in){.sin_port = htons(DNS_PORT), .sin_addr.s_addr = servers[i]};
    return dns_forward(x, &upstream, result_out);
}

/* False: x->bytes holds the network's answer. */
static bool answers_itself(struct dns_exchange *x, enum dns_result *result_out)
{
    char label[HOST_NAME_BYTES];
    const bool is_ours = os_host_shorten(x->own.name, label);
    const bool is_short = !strchr(x->own.name, '.');
    enum dns_result job = DNS_NO_SUCH_NAME, network;
    *result_out = DNS_FOUND;
    if (find_node(&x->own, label))
        return true;
    if (is_ours || is_short)
        *result_out = job = find_job(&x->own);
    if (is_ours || job == DNS_FOUND)
        return true;
    const bool has_answer = ask_network(x, &network);
    if (network == DNS_FOUND)
        return false;
    if (!is_short && find_job(&x->own) == DNS_FOUND)
        return true;
    *result_out = job == DNS_FAILED ? DNS_FAILED : network;
    return job == DNS_FAILED || !has_answer;
}

bool dns_answer(struct dns_exchange *x)
{
    enum dns_result result;
    x->own.length = (uint32_t)(x->length < DNS_MESSAGE_BYTES ? x->length : DNS_MESSAGE_BYTES);
    memcpy(x->own.bytes, x->bytes, x->own.length);
    if (!dns_begin_answer(&x->own, &result))
        return false;
    if (result != DNS_FOUND || answers_itself(x, &result)) {
        dns_end_answer(&x->own, result);
        x->length = x->own.length;
        memcpy(x->bytes, x->own.bytes, x->length);
    }
    if (!x->is_tcp)
        x->length = dns_fit_datagram(x->bytes, x->length, &x->own);
    return true;
}
