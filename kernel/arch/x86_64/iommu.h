/* DMA remapping with Intel VT-d. A device reaches only what its driver passed to DEVICE_DMA, and what the firmware
 * reserved for it. Bus addresses equal physical addresses. */
#pragma once

#include <kernel/device.h>

/* After the PCI scan, while the device list holds PCI functions only. */
void iommu_init(void);

/* Undoes every device_dma_allow() of the device. */
void iommu_revoke(struct device *d);

/* Logs blocked accesses. */
void iommu_interrupt(void);
