/* The addresses of a process, from low to high. An SDK program, and so the runtime for Linux programs, lies below 2
 * GiB.
 *
 * The kernel gives a mapping without an address the lowest free one from LOW_MAPS_VA on. If the process has a region
 * that starts at HIGH_MAPS_VA or above, the kernel tries from there first. That choice is thus inherited by a copy,
 * kept by a checkpoint and dropped by exec. A mapping that has OWN_MAPS_VA as its hint gets the lowest free address
 * from there on, if it fits below the heap.
 *
 * Programs of releases up to 0.5 have their IPC buffers and their heap below LOW_MAPS_VA. */
#pragma once

#include <abi/startup.h>

#define LOW_MAPS_VA    0x0000100000000000ull        /* up to STARTUP_VA, below which the first stack lies */
#define IPC_BUFFERS_VA (STARTUP_VA + (4ull << 20))  /* of all threads but the first */
#define OWN_MAPS_VA    (STARTUP_VA + (33ull << 30)) /* buffers and stacks of the runtime for Linux programs */
#define HEAP_VA        (STARTUP_VA + (40ull << 30)) /* the kernel places nothing in the way of its growth */
#define HEAP_BYTES     (4ull << 40)
#define HIGH_MAPS_VA   0x00007e8000000000ull /* up to the end: where all sanitizers accept a program's mappings */
