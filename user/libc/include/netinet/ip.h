/* Values for the IP_TOS and IP_TTL socket options. */
#pragma once

#include <netinet/in.h>

#define IPTOS_LOWDELAY    0x10
#define IPTOS_THROUGHPUT  0x08
#define IPTOS_RELIABILITY 0x04

#define IP_MAXPACKET 65535
#define IPDEFTTL     64
#define MAXTTL       255
