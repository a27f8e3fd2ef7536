/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Corrects what single drivers wrongly expect of their device here. These functions run before the driver's probe,
 * while bus mastering is still off. */
#include <linux/netdevice.h>
#include <shoal/internal.h>

#include <drivers/net/vmxnet3/vmxnet3_defs.h>

enum { VMXNET3_COMMAND_BAR = 1, VMXNET3_ONLY_FIRST_REVISION = 1, VMXNET3_ONE_BUFFER_MTU = 3000 };

static int limit_mtu(struct notifier_block *block, unsigned long event, void *info)
{
    if (event == NETDEV_POST_INIT)
        netdev_notifier_info_to_dev(info)->max_mtu = VMXNET3_ONE_BUFFER_MTU;
    return NOTIFY_DONE;
}

/* A killed driver leaves the device active, and Shoal's kernel cannot reset it. It would ignore the next driver's
 * rings.
 *
 * QEMU's device, which has only the first revision, drops a frame that needs a second buffer unless it may also merge
 * frames. The bridge turns merging off. */
static void prepare_vmxnet3(struct pci_dev *function)
{
    static struct notifier_block events = {.notifier_call = limit_mtu};
    void __iomem *registers = pci_ioremap_bar(function, VMXNET3_COMMAND_BAR);
    if (!registers)
        return;
    writel(VMXNET3_CMD_QUIESCE_DEV, registers + VMXNET3_REG_CMD);
    writel(VMXNET3_CMD_RESET_DEV, registers + VMXNET3_REG_CMD);
    if (readl(registers + VMXNET3_REG_VRRS) == VMXNET3_ONLY_FIRST_REVISION)
        register_netdevice_notifier(&events);
}
DECLARE_PCI_FIXUP_FINAL(PCI_VENDOR_ID_VMWARE, PCI_DEVICE_ID_VMWARE_VMXNET3, prepare_vmxnet3);
