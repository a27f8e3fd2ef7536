/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#pragma once

extern struct task_struct *shoal_current;

static inline struct task_struct *get_current(void)
{
    return shoal_current;
}

#define current get_current()
