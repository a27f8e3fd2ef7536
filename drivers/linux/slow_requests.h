/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Further requests for linux_disk_submit(), which a worker runs. One that the disk does not support fails. */
#pragma once

#include <shoal/port.h>

#define LINUX_DISCARD     (LINUX_FLUSH + 1)
#define LINUX_NVME_HEALTH (LINUX_FLUSH + 2)
#define LINUX_SCSI_LOG    (LINUX_FLUSH + 3) /* `sector` is the page */
