/* The loop: messages, rings and lwIP's timers. */
#include "server.h"

#include "../peer/peer.h"
#include "bond/bond.h"
#include "interface/floating.h"
#include "tcp/flow.h"

#include <abi/socket.h>
#include <base/format.h>
#include <idl/file.h>
#include <idl/net.h>
#include <idl/socket.h>
#include <idl/socket_view.h>
#include <os/log.h>
#include <os/ring_server.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <port/heap.h>
#include <port/timer.h>

#include <string.h>

enum { CHECK_CARD_MS = 1000, NO_CARD_MS = 10000 };

struct node_net net = {.link_count = 1};
static uint64_t armed_ns = UINT64_MAX; /* when the Notification's timer will fire */

/* ---- the net service ---- */

static err_t handle_socket(struct request *r, const struct net_socket_in *in, struct net_socket_out *out)
{
    out->socket_give = true;
    return sockets_create_original(r, in->kind, &out->socket);
}

static err_t handle_open(struct request *r, const struct net_open_in *in, struct net_open_out *out)
{
    out->socket_give = true;
    return sockets_create(r, in->family, in->type, &out->socket);
}

static err_t handle_pair(struct request *r, const struct net_pair_in *in, struct net_pair_out *out)
{
    out->first_give = out->second_give = true;
    return sockets_create_pair(r, in->type, &out->first, &out->second);
}

static err_t handle_ipv6_addresses(struct request *r, const struct net_ipv6_addresses_in *in,
                                   struct net_ipv6_addresses_out *out)
{
    static uint8_t addresses[LWIP_IPV6_NUM_ADDRESSES][16];
    uint32_t count = 0;
    const int shown = member_of_caller(r) ? 0 : LWIP_IPV6_NUM_ADDRESSES;
    for (int i = 0; i < shown; i++)
        if (ip6_addr_isvalid(netif_ip6_addr_state(&net.netif, i)))
            memcpy(addresses[count++], netif_ip6_addr(&net.netif, i)->addr, sizeof addresses[0]);
    out->addresses = addresses[0];
    out->addresses_length = count * sizeof addresses[0];
    net_ipv6_addresses_reply(request_keep(r), E_OK, out);
    return REPLY_LATER;
}

static err_t handle_resolve_ipv6(struct request *r, const struct net_resolve_ipv6_in *in,
                                 struct net_resolve_ipv6_out *out)
{
    return resolve_ipv6_request(r, in->name);
}

static err_t handle_status(struct request *r, const struct net_status_in *in, struct net_status_out *out)
{
    static char text[400];
    out->ipv4 = lwip_ntohl(netif_ip4_addr(&net.netif)->addr);
    out->netmask = lwip_ntohl(netif_ip4_netmask(&net.netif)->addr);
    members_show_address(r, &out->ipv4, &out->netmask);
    out->gateway = lwip_ntohl(netif_ip4_gw(&net.netif)->addr);
    memcpy(&out->mac, net.netif.hwaddr, ETH_HWADDR_LEN);
    base_format(text, sizeof text, "%s; %u sockets; %llu frames lost", address_state(), (unsigned)sockets_used(),
                (unsigned long long)card_lost());
    out->text = text;
    out->text_length = (uint32_t)strlen(text);
    net_status_reply(request_keep(r), E_OK, out);
    return REPLY_LATER;
}

static err_t handle_interface(struct request *r, const struct net_interface_in *in, struct net_interface_out *out)
{
    static uint32_t servers[DNS_MAX_SERVERS];
    uint8_t count = 0;
    for (; count < DNS_MAX_SERVERS && !ip_addr_isany(dns_getserver(count)); count++)
        servers[count] = ip_addr_get_ip4_u32(dns_getserver(count));
    *out = (struct net_interface_out){
        .mtu = net.netif.mtu, .vlan = net.vlan, .dns = (const void *)servers, .dns_length = count * sizeof servers[0]};
    net_interface_reply(request_keep(r), E_OK, out);
    return REPLY_LATER;
}

static err_t handle_traffic(struct request *r, const struct net_traffic_in *in, struct net_traffic_out *out)
{
    *out = (struct net_traffic_out){net.received_frames, net.sent_frames, net.received_bytes, net.sent_bytes};
    return E_OK;
}

static err_t handle_ping(struct request *r, const struct net_ping_in *in, struct net_ping_out *out)
{
    return ping_request(r, in->ipv4, in->bytes, in->timeout_ms);
}

static err_t handle_resolve(struct request *r, const struct net_resolve_in *in, struct net_resolve_out *out)
{
    return resolve_request(r, in->name, &out->ipv4);
}

static const struct net_server net_handlers = {.socket = handle_socket,
                                               .status = handle_status,
                                               .ping = handle_ping,
                                               .resolve = handle_resolve,
                                               .open = handle_open,
                                               .pair = handle_pair,
                                               .interface = handle_interface,
                                               .ipv6_addresses = handle_ipv6_addresses,
                                               .resolve_ipv6 = handle_resolve_ipv6,
                                               .traffic = handle_traffic,
                                               .bond = bond_handle_list,
                                               .search = search_handle,
                                               .time = ntp_handle_time,
                                               .cluster_address = floating_handle_address,
                                               .hold_cluster_address = floating_handle_hold,
                                               .renew_cluster_address = floating_handle_renew,
                                               .drop_cluster_address = floating_handle_drop,
                                               .join = members_handle_join,
                                               .reconnect = members_handle_reconnect,
                                               .member = members_handle_member};

/* ---- the loop ---- */

static void watch_card(void *context)
{
    card_check();
    timer_forget_now();
    address_tell();
    heap_trim();
    sys_timeout(card_absent() ? NO_CARD_MS : CHECK_CARD_MS, watch_card, NULL);
}

static void arm_timer(uint64_t now)
{
    uint32_t sleep_ms = sys_timeouts_sleeptime();
    uint64_t at = sleep_ms == SYS_TIMEOUTS_SLEEPTIME_INFINITE ? UINT64_MAX : now + (uint64_t)sleep_ms * 1000000;
    if (timers_next_us() < at / 1000)
        at = timers_next_us() * 1000;
    if (at >= armed_ns && armed_ns > now)
        return; /* it fires early enough, and is then set anew */
    armed_ns = at;
    os_control(net.notification, OP_NOTIFICATION_TIMER, at, BIT_TIMER, 0, 0);
}

static void deliver_own_packets(void)
{
    for (struct netif *netif = netif_list; netif; netif = netif->next)
        if (netif->loop_first)
            netif_poll(netif);
}

/* After every message: time passes, frames leave, the others are woken. This overwrites the IPC buffer, so a handler
 * whose answer has inline bytes sends it itself. */
static void after(struct server *server)
{
    sys_check_timeouts();
    timers_run(timer_now_us());
    peer_output();
    do
        deliver_own_packets();
    while (sockets_progress() || flows_send() || views_yield());
    views_show();
    card_flush();
    peer_flush();
    multicast_schedule();
    arm_timer(timer_now_us() * 1000);
    timer_forget_now();
}

static void notified(struct server *server, uint64_t bits)
{
    if (bits & NOTIFY_REPLY_CANCELLED) {
        sockets_cancelled();
        ping_cancelled();
        resolve_cancelled();
    }
    if (bits & BIT_TIMER)
        armed_ns = UINT64_MAX;
    if (bits & BIT_LINK)
        card_link();
    if (bits & BIT_RINGS)
        card_input();
}

static void closed(struct server *server, uint64_t badge)
{
    sockets_closed(badge);
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct service services[] = {NET_SERVED_BY(&net_handlers),
                                              SOCKET_SERVED_BY(&socket_handlers),
                                              FILE_SERVED_BY(&file_handlers),
                                              CAPTURE_SERVED_BY(&capture_handlers),
                                              SOCKET_VIEW_SERVED_BY(&shared_memory_handlers),
                                              RING_END_SERVED_BY(&ring_end_handlers)};
    static struct server server = {
        .services = services, .service_count = 6, .notified = notified, .closed = closed, .after = after};
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &net.endpoint) != E_OK ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &net.notification) != E_OK)
        os_panic("net: no endpoint");
    heap_start();
    lwip_init();
    net.vlan = setting_number("vlan");
    bond_start();
    floating_start();
    views_start();
    resolve_start();
    ntp_configure();
    peer_start(net.notification);
    server.endpoint = net.endpoint;
    err_t err = os_server_bind(&server, net.notification);
    if (err == E_OK)
        err = watches_start(&server, &waiting_watch_ops);
    if (err == E_OK)
        err = shared_memory_start();
    if (err == E_OK)
        err = os_publish_for_users("net", net.endpoint);
    if (err == E_OK)
        err = os_publish("net", net.endpoint);
    watch_card(NULL);
    after(&server);
    if (err == E_OK)
        err = os_serve(&server);
    os_panic("net: %s", os_error_text(err));
}
