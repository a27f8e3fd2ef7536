/* Replaces DPDK's inlined vector copy, which is large and slow to compile. */
#pragma once

#include <rte_vect.h>
#include <string.h>

#define rte_memcpy memcpy
