/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* An interrupt is a function call and there is no user mode, so no registers are ever saved. */
#pragma once

struct pt_regs {
};

#define user_mode(registers)           0
#define instruction_pointer(registers) 0ul
#define user_stack_pointer(registers)  0ul
#define profile_pc(registers)          0ul

struct task_struct;
void ptrace_disable(struct task_struct *task);
