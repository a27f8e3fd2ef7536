/* DPDK includes this header for the protocol numbers that the C library lacks. */
#pragma once

#include <netinet/in.h>

#define IPPROTO_HOPOPTS  0
#define IPPROTO_IGMP     2
#define IPPROTO_IPIP     4
#define IPPROTO_ROUTING  43
#define IPPROTO_FRAGMENT 44
#define IPPROTO_GRE      47
#define IPPROTO_ESP      50
#define IPPROTO_AH       51
#define IPPROTO_NONE     59
#define IPPROTO_DSTOPTS  60
#define IPPROTO_SCTP     132
