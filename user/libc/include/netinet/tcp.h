/* Options of TCP sockets. */
#pragma once

#define TCP_NODELAY      1
#define TCP_MAXSEG       2 /* read-only */
#define TCP_KEEPIDLE     4
#define TCP_KEEPINTVL    5
#define TCP_KEEPCNT      6
#define TCP_DEFER_ACCEPT 9
#define TCP_USER_TIMEOUT 18
#define TCP_PEER_IS_OWN  0x5301 /* Shoal only; read-only */
