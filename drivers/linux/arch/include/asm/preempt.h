/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* A loop around cond_resched() must see the time pass. */
#pragma once

#include <asm-generic/preempt.h>
#include <asm/irqflags.h>

#define should_resched(offset) (shoal_poll(), should_resched(offset))
