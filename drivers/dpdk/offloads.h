/* TCP checksums and segmentation in DPDK's terms. */
#pragma once

#include <driver/netdev.h>
#include <rte_ethdev.h>

struct dpdk_offloads {
    uint64_t rx, tx; /* for rte_eth_conf */
    struct netdev_offloads netdev;
};

struct dpdk_offloads dpdk_offloads_of(const struct rte_eth_dev_info *info);

/* A chain of buffers from `allocate`, ready for queue 0. NULL if the driver rejects it. */
struct rte_mbuf *dpdk_offloaded_frame(const struct rte_eth_dev *device, const struct netdev_tcp *tcp,
                                      const struct netdev_source *source, struct rte_mbuf *(*allocate)(void));

bool dpdk_is_verified(const struct rte_mbuf *frame);
