/* Where the CPUs and the memory are. After INIT_CPUS only `free_pages` changes, when a program asks for it. */
#pragma once

#include <abi/topology.h>

extern struct topology topology;

void topology_init(void); /* once all CPUs run */
