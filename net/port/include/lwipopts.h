/* lwIP as Shoal runs it: one thread, no operating system below it, raw interface. All of its memory comes from
 * port/heap.h. */
#pragma once

#define NO_SYS               1
#define SYS_LIGHTWEIGHT_PROT 0
#define LWIP_NETCONN         0
#define LWIP_SOCKET          0
#define LWIP_TIMERS          1
#define LWIP_STATS           0
#define LWIP_NETIF_HOSTNAME  0

#define LWIP_IPV4                  1
#define LWIP_IPV6                  1
#define IPV6_FRAG_COPYHEADER       1
#define LWIP_ND6_NUM_NEIGHBORS     72
#define LWIP_ND6_NUM_DESTINATIONS  72
#define LWIP_ARP                   1
#define LWIP_ICMP                  1
#define LWIP_RAW                   1
#define LWIP_DHCP                  1
#define LWIP_DNS                   1
#define LWIP_UDP                   1
#define LWIP_TCP                   1
#define LWIP_IGMP                  0
#define LWIP_AUTOIP                0
#define LWIP_NETIF_LINK_CALLBACK   1
#define LWIP_NETIF_STATUS_CALLBACK 1
#define LWIP_HAVE_LOOPIF           1
#define LWIP_NETIF_LOOPBACK        1
#define LWIP_LOOPBACK_MAX_PBUFS    0
#define LWIP_DHCP_DOES_ACD_CHECK   0 /* server/conflict.c checks without delaying the boot */
#define LWIP_DHCP_MAX_DNS_SERVERS  3
#define IP_REASSEMBLY              1
#define IP_FRAG                    1
#define IP_REASS_MAX_PBUFS         192
#define LWIP_BROADCAST_PING        0
#define SO_REUSE                   1
#define UDP_PCB_LISTS              8192 /* so at most eight ports have one list */
#define IP_SOF_BROADCAST           0
#define IP_SOF_BROADCAST_RECV      0

#ifndef LWIP_IPV6_MLD /* off for timeouts.c alone: server/multicast.c runs the timer only when it is needed */
#define LWIP_IPV6_MLD 1
#endif

#define DNS_MAX_SERVERS 3
#define DNS_TABLE_SIZE  32 /* lookups in flight, and cached answers */

#define LWIP_HOOK_FILENAME "port/hooks.h"

#define MEM_ALIGNMENT      8
#define MEM_LIBC_MALLOC    1
#define MEMP_MEM_MALLOC    1
#define PBUF_POOL_BUFSIZE  1536
#define ARP_QUEUE_LEN      48   /* the fragments of one full-size datagram */
#define ARP_TABLE_SIZE     1100 /* all nodes of a cluster and some more */
#define ARP_HINTS          2048
#define MEMP_NUM_ARP_QUEUE 3456 /* packets that wait for any neighbour */
#define ARP_QUEUEING       1

#define TCP_MSS                    8960 /* the limit; a connection gets what the MTU and its peer allow */
#define TCP_USUAL_MSS              1460
#define TCP_WND_UPDATE_THRESHOLD   (4 * TCP_USUAL_MSS)
#define LWIP_WND_SCALE             1
#define TCP_RCV_SCALE              7
#define TCP_WND                    (4 << 20) /* the limit; server/tcp sizes the windows and queues what is sent */
#define TCP_QUEUE_OOSEQ            1
#define TCP_OOSEQ_PBUFS_LIMIT(pcb) flow_reassembly_limit()
#define TCP_PCB_HASH_SIZE          256 /* at first; server/tcp/bindings.c enlarges the table */
#define TCP_IDLE_WHEEL_SIZE        1024
#define LWIP_TCP_PCB_NUM_EXT_ARGS  2
#define LWIP_TCP_SACK_OUT          1
#define LWIP_TCP_KEEPALIVE         1
#define TCP_LISTEN_BACKLOG         1
#define TCP_OVERSIZE               0

#define LWIP_TCP_SEGMENTATION_OFFLOAD 1
#define LWIP_CHECKSUM_CTRL_PER_NETIF  1

#define LWIP_CHKSUM       checksum_of
#define LWIP_HOOK_TCP_ISN port_initial_sequence
#define lwip_htons        __builtin_bswap16
#define lwip_htonl        __builtin_bswap32

/* server/ntp.c keeps the answers, and the node server steers the clock by them. */
#define LWIP_DHCP_GET_NTP_SRV                       1
#define LWIP_DHCP_MAX_NTP_SERVERS                   3
#define SNTP_SERVER_DNS                             1
#define SNTP_CHECK_RESPONSE                         2
#define SNTP_COMP_ROUNDTRIP                         1
#define SNTP_STARTUP_DELAY                          0
#define SNTP_RECV_TIMEOUT                           3000
#define SNTP_UPDATE_DELAY                           64000
#define SNTP_RETRY_TIMEOUT_MAX                      64000
#define SNTP_GET_SYSTEM_TIME_NTP(seconds, fraction) ((seconds) = (s32_t)ntp_now(&(fraction)))
#define SNTP_SET_SYSTEM_TIME_NTP(seconds, fraction) ntp_answered((u32_t)(seconds), fraction)
unsigned ntp_now(unsigned *fraction_out);
void ntp_answered(unsigned seconds, unsigned fraction);
