/* The network server: one thread, one lwIP. Sockets are objects behind badges; callers wait with kept Replies. */
#pragma once

#include <abi/peer.h>
#include <idl/capture.h>
#include <os/serve.h>
#include <os/watch.h>
#include <port/lwip.h>

enum { CONNECT_MS = 127000 }; /* as long as Linux repeats a SYN */

/* Bits of the server's Notification. Cards and the kernel both say "look at your rings". */
#define BIT_RINGS 1ull /* NETDEV_BIT_DATA, PEER_BIT_DATA */
#define BIT_LINK  2ull /* NETDEV_BIT_LINK */
#define BIT_TIMER 16ull

enum { DNS_PORT = 53 };

struct node_net {
    handle_t endpoint, notification;
    struct netif netif;
    bool card;     /* a driver is attached */
    bool offloads; /* it computes TCP checksums and cuts large frames */
    bool is_bond;
    uint32_t link_count; /* of the card; 1 without a bond */
    uint32_t vlan;       /* 0: frames have no tag */
    uint64_t received_frames, sent_frames, received_bytes, sent_bytes;
};

extern struct node_net net;

/* No socket may listen there: it could keep the buffers that are reserved for them. */
static inline bool is_vital_port(uint32_t port)
{
    enum { DHCP_CLIENT_PORT = 68 };
    return port == PEER_PORT || port == DHCP_CLIENT_PORT;
}

/* ---- card.c: the driver's client ---- */
/* The eighths of the ring to the driver that may be in use when a frame is added. The rest is for vital frames. */
enum traffic { TRAFFIC_BULK = 4, TRAFFIC_USUAL = 7 };
uint32_t card_link_of(const struct tcp_pcb *pcb);
/* If not, the server is woken when that changes. */
bool card_has_space(uint32_t link, enum traffic traffic);
void card_input(void);  /* works off a batch of frames, and wakes the server again if there are more */
void card_check(void);  /* attaches to the driver, or to its successor; called from time to time */
void card_flush(void);  /* wakes the driver if it sleeps on what was sent */
void card_link(void);   /* the carrier changed */
bool card_absent(void); /* the machine has none that a driver knows */
const char *card_state(void);
uint64_t card_lost(void);                       /* frames dropped on either side of the rings */
void card_bring_up(uint64_t mac, uint32_t mtu); /* a driver was attached, which has that MTU by default */
/* Prepares the NIC for that MTU and for net.vlan. Blocks. */
err_t card_configure(uint32_t mtu, uint32_t *granted_out);

/* ---- config.c, mtu.c, multicast.c ---- */
uint32_t setting_number(const char *key);                                                  /* 0: not given */
uint32_t setting_addresses(const char *key, ip4_addr_t *addresses_out, uint32_t capacity); /* returns their number */
/* Takes the first entry off a list, and returns it with its first byte lowest. 0: it is no MAC address. */
uint64_t setting_next_mac(const char **list);
void mtu_start(uint32_t nic_default); /* a driver was attached; blocks */
void mtu_from_dhcp(uint32_t mtu);     /* 0: none */
void multicast_schedule(void);        /* after lwIP has run */

/* ---- address.c ---- */
void address_start(void); /* after the card is there for the first time */
bool address_ready(void);
const char *address_state(void);
void address_tell(void); /* the supervisor, if it is news */

/* ---- dhcp_options.c: lwIP's dhcp.c is compiled to call these in place of udp_recv and netif_set_addr ---- */
void options_dhcp_listen(struct udp_pcb *pcb, udp_recv_fn receiver, void *context);
void options_dhcp_bind(struct netif *netif, const ip4_addr_t *address, const ip4_addr_t *netmask,
                       const ip4_addr_t *router);

/* ---- routes.c ---- */
void routes_from_dhcp(const uint8_t *data, size_t bytes);      /* replaces all routes */
const ip4_addr_t *routes_default(const ip4_addr_t *otherwise); /* the router of the route to 0.0.0.0/0 */
lwip_err_t routes_output(struct netif *netif, struct pbuf *packet, const ip4_addr_t *to);
bool routes_lack_neighbour(const ip4_addr_t *to); /* the first hop has not answered ARP */

/* ---- conflict.c ---- */
void conflict_watch(void);                                      /* the address or the carrier changed */
lwip_err_t conflict_input(struct pbuf *p, struct netif *netif); /* inspects a frame and passes it to lwIP */
const char *conflict_report(void); /* to append to the state; empty if there is no conflict */

/* ---- ntp.c ---- */
struct net_time_in;
struct net_time_out;
uint8_t ntp_header_byte(const struct pbuf *answer, uint16_t offset); /* for lwIP's client */
void ntp_configure(void);                                            /* before DHCP starts */
err_t ntp_handle_time(struct request *r, const struct net_time_in *in, struct net_time_out *out);

/* ---- ping.c, resolve.c ---- */
err_t ping_request(struct request *r, uint32_t ipv4, uint32_t bytes, uint32_t timeout_ms);
void ping_cancelled(void);
void resolve_start(void);
err_t resolve_request(struct request *r, const char *name, uint32_t *ipv4_out);
err_t resolve_ipv6_request(struct request *r, const char *name);
void resolve_cancelled(void);

/* ---- search.c ---- */
struct net_search_in;
struct net_search_out;
void search_dhcp_domain(const uint8_t *data, size_t bytes);
void search_dhcp_list(const uint8_t *data, size_t bytes);
err_t search_handle(struct request *r, const struct net_search_in *in, struct net_search_out *out);

/* ---- members/members.c ---- */
struct net_join_in;
struct net_join_out;
struct net_reconnect_in;
struct net_reconnect_out;
struct net_member_in;
struct net_member_out;
struct member *member_of_caller(const struct request *r); /* or NULL */
/* These two do nothing unless the caller is a member. Addresses are in host byte order. */
void members_show_address(const struct request *r, uint32_t *ipv4, uint32_t *netmask);
bool members_resolve(const struct request *r, const char *name, uint32_t *ipv4_out);
void members_closed(uint64_t badge);
err_t members_handle_join(struct request *r, const struct net_join_in *in, struct net_join_out *out);
err_t members_handle_reconnect(struct request *r, const struct net_reconnect_in *in, struct net_reconnect_out *out);
err_t members_handle_member(struct request *r, const struct net_member_in *in, struct net_member_out *out);

/* ---- sockets ---- */
/* The socket belongs to the user of the badge on which the request came, and to the member that has sent it. */
err_t sockets_create(const struct request *r, uint32_t family, uint32_t type, handle_t *handle_out);
/* An IPv4 socket as release 0.1 made it: it may broadcast without SOCKET_BROADCAST. */
err_t sockets_create_original(const struct request *r, uint32_t type, handle_t *handle_out);
err_t sockets_create_pair(const struct request *r, uint32_t type, handle_t *first_out, handle_t *second_out);
bool sockets_progress(void); /* serves the callers of sockets that changed; false if none had */
void sockets_closed(uint64_t badge);
extern const struct watch_ops waiting_watch_ops;
void sockets_cancelled(void);
uint32_t sockets_used(void);
const struct udp_pcb *udp_pcb_of_port(uint16_t port); /* any that has it, or NULL */
extern const struct socket_server socket_handlers;
extern const struct file_server file_handlers;

/* shared_memory.c, views.c */
err_t shared_memory_start(void);
void views_start(void);
bool views_yield(void); /* closes them all while the heap is low; false if it has closed none */
void views_show(void);  /* after sockets_progress */
extern const struct socket_view_server shared_memory_handlers;

/* saved.c */
extern const struct capture_server capture_handlers;
