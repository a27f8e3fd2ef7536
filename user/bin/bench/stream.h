/* The two ends of a pipe benchmark. Portable: the Linux guests run the same code. A block size of 0 uses stdio. */
#pragma once

int bench_source(unsigned mebibytes, unsigned block_kib);
int bench_drain(unsigned block_kib);
