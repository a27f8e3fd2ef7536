/* The cluster address: docs/internals/network.md. */
#pragma once

#include <abi/system_keys.h>

/* This prefix and the address in dotted form name the election. Its value tells people who holds the address. */
#define CLUSTER_ADDRESS_PREFIX SYSTEM_KEY_PREFIX "address/"

#define CLUSTER_ADDRESS_RENEW_MS 200u /* the interval of net.renew_cluster_address */
