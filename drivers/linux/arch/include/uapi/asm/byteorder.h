/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#include <linux/byteorder/little_endian.h>
