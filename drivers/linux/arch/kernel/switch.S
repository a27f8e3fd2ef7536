/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* shoal_switch(value, from, to); see shoal/internal.h. */
    .text
    .globl shoal_switch
shoal_switch:
    .irp register, rbp, rbx, r12, r13, r14, r15
    push %\register
    .endr
    mov %rsp, (%rsi)
    mov %rdx, %rsp
    .irp register, r15, r14, r13, r12, rbx, rbp
    pop %\register
    .endr
    mov %rdi, %rax
    ret
