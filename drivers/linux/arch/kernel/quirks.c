/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Resets the devices that Shoal's kernel cannot reset, and whose driver expects to find them idle. A driver that was
 * killed leaves its device running, which does not happen on Linux. Bus mastering is still off here. */
#include <linux/if_ether.h>
#include <shoal/internal.h>

#include <drivers/net/vmxnet3/vmxnet3_defs.h>

enum { VMXNET3_COMMAND_BAR = 1 };

/* An active vmxnet3 ignores the rings of a second activation. */
static void reset_vmxnet3(struct pci_dev *function)
{
    void __iomem *registers = pci_ioremap_bar(function, VMXNET3_COMMAND_BAR);
    if (!registers)
        return;
    writel(VMXNET3_CMD_QUIESCE_DEV, registers + VMXNET3_REG_CMD);
    writel(VMXNET3_CMD_RESET_DEV, registers + VMXNET3_REG_CMD);
}
DECLARE_PCI_FIXUP_FINAL(PCI_VENDOR_ID_VMWARE, PCI_DEVICE_ID_VMWARE_VMXNET3, reset_vmxnet3);
