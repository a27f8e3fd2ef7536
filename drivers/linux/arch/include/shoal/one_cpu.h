/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* In a Linux for one CPU, a request to prefer that CPU for an interrupt fails, and bnxt_en then does not open its
 * interface. The function is inline, so build.sh puts this header before the driver's source. */
#pragma once

#include <linux/interrupt.h>

#define irq_set_affinity_hint(irq, cpus) ({ 0; })
