/* Options of TCP sockets. */
#pragma once

#define TCP_NODELAY   1
#define TCP_MAXSEG    2 /* read-only */
#define TCP_KEEPIDLE  4
#define TCP_KEEPINTVL 5
#define TCP_KEEPCNT   6
