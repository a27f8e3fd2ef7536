/* DPDK's baseline, SSE4.2. The compiler's full header would double the time to compile each file. */
#pragma once

#include <nmmintrin.h>
