/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#pragma once

void shoal_delay_ns(unsigned long ns);

#define ndelay(ns) shoal_delay_ns(ns)
#define udelay(us) shoal_delay_ns((us) * 1000ul)
