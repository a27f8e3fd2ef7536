/* The local ports of TCP. The server binds pcbs and chooses their ports by itself, because lwIP would search all pcbs.
 *   - A *binding* is one user's use of one address and port. It counts its pcbs, so a conflict is found without them.
 *   - A pcb holds its binding until lwIP frees it, which may be long after its socket has closed. The user pays for
 * both.
 *   - An ephemeral port counts once in a user's share, whoever chose it and however many connections it has.
 *   - `connect` gives one port to many connections of one user, if their destinations differ. It never uses a port of
 *     another user. So the share of ports leaves some for the others, for every destination and for `bind`. */
#pragma once

#include "../sockets/shares.h"

#include <port/lwip.h>

/* In place of tcp_bind. Port 0 chooses one. E_ADDR_IN_USE, E_FULL. */
err_t binding_bind(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *ip, uint16_t port);
/* Binds a CLOSED pcb for a connection from that address. It gets a port if it has none, and perhaps another one if
 * `may_change_port` is set. E_SOCKET_NOT_LOCAL: no port is available for this destination. E_FULL. */
err_t binding_connect(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *from, const ip_addr_t *to,
                      uint16_t to_port, bool may_change_port);
/* Lets the pcb of a new connection hold the port of its listener. E_FULL. */
err_t binding_accept(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *ip, uint16_t port);
/* In place of tcp_listen, which replaces the pcb. */
err_t binding_listen(struct tcp_pcb **pcb, uint8_t backlog);
void binding_drop(struct tcp_pcb *pcb); /* a CLOSED pcb loses its port */
/* Call this when SOF_REUSEADDR has changed, and when the pcb has entered TIME-WAIT. */
void binding_review(struct tcp_pcb *pcb);
