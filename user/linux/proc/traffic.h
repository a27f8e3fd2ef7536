#pragma once

#include "proc.h"

/* In the order of Linux's rtnl_link_stats64. */
enum traffic_counter { RECEIVED_FRAMES, SENT_FRAMES, RECEIVED_BYTES, SENT_BYTES, TRAFFIC_COUNTERS = 24 };

struct traffic {
    uint64_t counters[TRAFFIC_COUNTERS];
};

/* Of the NIC. Errors, drops and loopback traffic are not counted. */
struct traffic traffic_now(void);
void write_traffic(FILE *to, int unused);
part_writer write_traffic_counter;
