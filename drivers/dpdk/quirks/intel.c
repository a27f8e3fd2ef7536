/* i40e and ice ignore a reset of the whole chip, which its firmware or another port can start. It stops all queues. */
#include "../adapter.h"

#include <bus_pci_driver.h>
#include <ethdev_driver.h>
#include <rte_io.h>

/* Both families have GLGEN_RSTAT and PF_ATQLEN here. */
enum { RESET_STATUS = 0xb8188, RESET_IN_PROGRESS = 0x3, RESET_COUNTS = 0x3f0, ADMIN_QUEUE_LENGTH = 0x80200 };
#define ADMIN_QUEUE_ENABLED (1u << 31)

static const uint8_t *registers;
static uint32_t counts_at_probe;

static void probed(struct rte_eth_dev *device)
{
    registers = RTE_ETH_DEV_TO_PCI(device)->mem_resource[0].addr;
    counts_at_probe = rte_read32(registers + RESET_STATUS) & RESET_COUNTS;
}

static bool was_reset(void)
{
    return (rte_read32(registers + RESET_STATUS) & (RESET_IN_PROGRESS | RESET_COUNTS)) != counts_at_probe ||
           !(rte_read32(registers + ADMIN_QUEUE_LENGTH) & ADMIN_QUEUE_ENABLED);
}

struct dpdk_quirks dpdk_quirks = {.probed = probed, .was_reset = was_reset, .starts_with_jumbo_frames = true};
