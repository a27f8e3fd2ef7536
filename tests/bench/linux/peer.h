/* The benchmark client of the Linux guests. Its commands and JSON output match Shoal's user/bin/bench. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* main.c */
uint64_t now_ns(void);
void require(bool holds, const char *what); /* exits with a message otherwise */
void record(uint64_t began_ns);             /* one operation has just ended */
int report(uint64_t began_ns, unsigned failed);

/* network.c. Node 0 is the local one. */
int dial(int type, unsigned node, uint16_t port);
int serve(void);
int round_trips(int type, unsigned count, unsigned node);
int bulk(unsigned mebibytes, unsigned node);

/* etcd.c */
int etcd_load(const char *operation, unsigned milliseconds, unsigned count);
int etcd_gap(unsigned limit_ms, unsigned long_ms);
