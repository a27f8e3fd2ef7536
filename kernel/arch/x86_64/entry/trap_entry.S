/* Every way into the kernel and out of it, and the switch between kernel stacks. */

#include "offsets.h"

#define CPU_KERNEL_SP CPU_KERNEL_ENTRY_SP_OFFSET
#define CPU_USER_SP   CPU_USER_SP_SCRATCH_OFFSET

    .macro PUSH_REGISTERS
    pushq %rdi
    pushq %rsi
    pushq %rdx
    pushq %rcx
    pushq %rax
    pushq %r8
    pushq %r9
    pushq %r10
    pushq %r11
    pushq %rbx
    pushq %rbp
    pushq %r12
    pushq %r13
    pushq %r14
    pushq %r15
    .endm

    .macro POP_REGISTERS
    popq %r15
    popq %r14
    popq %r13
    popq %r12
    popq %rbp
    popq %rbx
    popq %r11
    popq %r10
    popq %r9
    popq %r8
    popq %rax
    popq %rcx
    popq %rdx
    popq %rsi
    popq %rdi
    .endm

/* When `measure` is on, protection.c writes a jump to `target` over the five bytes at `site`. */
    .macro DIVERT site, target, measure
    .pushsection .diversions, "a", @progbits
    .quad \site, \target, \measure
    .popsection
    .endm

/* The last step to user mode. VERW makes the processor overwrite its internal buffers, so nothing may touch memory with
 * secrets after it. */
    .macro SWAPGS_AND instruction
.Lsite\@:
    swapgs
    \instruction
    DIVERT .Lsite\@, \instruction\()_cleared, MEASURE_BUFFERS
    .endm

    .macro RETURN_FROM_SYSCALL
.Lreturn\@:
    SWAPGS_AND sysretq
    DIVERT .Lreturn\@, sysret_isolated, MEASURE_ISOLATION
    .endm

    .macro LOAD_KERNEL_ROOT scratch
    movq %gs:CPU_KERNEL_ROOT_OFFSET, \scratch
    movq \scratch, %cr3
    .endm

    .macro LOAD_USER_ROOT scratch
    movq %gs:CPU_ASPACE_OFFSET, \scratch
    movq ASPACE_USER_ROOT_OFFSET(\scratch), \scratch
    orq %gs:CPU_USER_CR3_BITS_OFFSET, \scratch
    movq \scratch, %cr3
    .endm

    .section .text.traps, "ax", @progbits
/* 256 entries of 16 bytes each. Vectors 8, 10-14, 17, 21, 29, 30 come with an error code. */
    .globl trap_entries
    .balign 16
trap_entries:
    .set vector, 0
    .rept 256
    .balign 16
    .if (vector == 8) || ((vector >= 10) && (vector <= 14)) || (vector == 17) || (vector == 21) || (vector == 29) || (vector == 30)
    .else
    pushq $0
    .endif
    pushq $vector
    .if vector == 1
    jmp trap_debug
    .elseif (vector == 2) || (vector == 8) || (vector == 18)
    jmp trap_paranoid
    .else
    jmp trap_common
    .endif
    .set vector, vector + 1
    .endr

/* Offsets from rsp while only the vector, the error code and the processor's own words are on the stack. */
#define PUSHED_CS    (FRAME_CS - FRAME_VECTOR)
#define PUSHED_BYTES (FRAME_BYTES - FRAME_VECTOR)

/* A load of SS delays a debug trap by one instruction, so it can arrive in syscall_entry before that has a stack. It
 * therefore has an IST stack, which a trap from user mode leaves for the thread's. */
trap_debug:
    testb $3, PUSHED_CS(%rsp)
    jz trap_paranoid
trap_debug_from_user:
    swapgs
    lfence
    DIVERT trap_debug_from_user, trap_isolated, MEASURE_ISOLATION
    pushq %rdi
    jmp trap_to_thread_stack

trap_common:
    testb $3, PUSHED_CS(%rsp)
    jz trap_fenced
trap_from_user:
    swapgs
    xchgw %ax, %ax /* room for the diversion */
trap_fenced:
    lfence /* no speculation with the wrong GS base */
    DIVERT trap_from_user, trap_isolated, MEASURE_ISOLATION
    PUSH_REGISTERS
    cld
    movq %rsp, %rdi
    call trap_dispatch
    .globl trap_return
trap_return:
    POP_REGISTERS
    addq $16, %rsp
    testb $3, FRAME_CS - FRAME_RIP(%rsp)
    jz 1f
trap_to_user:
    SWAPGS_AND iretq
    DIVERT trap_to_user, iret_isolated, MEASURE_ISOLATION
1:  iretq

/* On the entry stack and user mode's tables. */
trap_isolated:
    swapgs
    pushq %rdi
    LOAD_KERNEL_ROOT %rdi
trap_to_thread_stack:
    movq %rsp, %rdi
    movq %gs:CPU_KERNEL_SP, %rsp
    .irp at, PUSHED_BYTES, 48, 40, 32, 24, 16, 8
    pushq \at(%rdi)
    .endr
    movq (%rdi), %rdi
    jmp trap_fenced

iret_isolated:
    pushq %rdi
    movq %rsp, %rdi
    movq %gs:CPU_ENTRY_SP_OFFSET, %rsp
    .irp at, 40, 32, 24, 16, 8, 0
    pushq \at(%rdi)
    .endr
    LOAD_USER_ROOT %rdi
    popq %rdi
    SWAPGS_AND iretq

sysret_isolated:
    movq %rsp, %gs:CPU_USER_SP
    LOAD_USER_ROOT %rsp
    movq %gs:CPU_USER_SP, %rsp
    SWAPGS_AND sysretq

    .irp instruction, sysretq, iretq
\instruction\()_cleared:
    verw kernel_data_selector(%rip)
    swapgs
    \instruction
    .endr
kernel_data_selector:
    .short 0x10

/* These can hit between a swapgs and its use, so the saved CS does not tell whose GS base is loaded: the sign does, since
 * the kernel's lies in the upper half and no process can set its own. Under isolation, either kind of tables may be
 * loaded too. */
trap_paranoid:
    PUSH_REGISTERS
    cld
    movl $0xc0000101, %ecx /* GS base */
    rdmsr
    xorl %ebx, %ebx
    testl %edx, %edx
    js 1f
    swapgs
    movl $1, %ebx
1:  lfence
    movq %cr3, %r12
    movq %gs:CPU_ANY_ROOT_OFFSET, %rax
    movq %rax, %cr3
    movq %rsp, %rdi
    call trap_dispatch_paranoid
    movq %r12, %cr3
    testl %ebx, %ebx
    POP_REGISTERS
    leaq 16(%rsp), %rsp
    jz 1f
    SWAPGS_AND iretq
1:  iretq

    .globl syscall_entry_isolated
syscall_entry_isolated:
    swapgs
    movq %rsp, %gs:CPU_USER_SP
    LOAD_KERNEL_ROOT %rsp
    jmp syscall_on_kernel_root

    .globl syscall_entry
syscall_entry:
    swapgs
    movq %rsp, %gs:CPU_USER_SP
syscall_on_kernel_root:
    movq %gs:CPU_KERNEL_SP, %rsp
    pushq $0x23 /* user data */
    pushq %gs:CPU_USER_SP
    pushq %r11
    pushq $0x2b /* user code */
    pushq %rcx
    pushq $0
    pushq $0x100 /* VECTOR_SYSCALL */
    PUSH_REGISTERS
    movq %rsp, %rdi
    cmpq $NUMBER_OF_CALL, %rax
    je 1f
    cmpq $NUMBER_OF_REPLY_RECV, %rax
    je 2f
    cmpq $NUMBER_OF_YIELD, %rax
    jne syscall_locked
    call syscall_yield
    jmp syscall_return
    /* These calls are returned from only by a thread that rested in them, and then with the lock held. */
1:  call sys_call_unlocked
    jmp syscall_resume
2:  call sys_reply_recv_unlocked
    jmp syscall_resume

    .globl arch_unlocked_abandon
arch_unlocked_abandon:
    movq $0, %gs:CPU_UNLOCKED_OFFSET
    movq %gs:CPU_KERNEL_SP, %rsp
    subq $FRAME_BYTES, %rsp
    movq %rsp, %rdi
    movq FRAME_RBP(%rsp), %rbp /* for backtraces */
syscall_locked:
    call syscall_enter
syscall_resume:
    /* Here goes on who rested: see arch_rest(). Of the registers it has nothing but rsp. */
    call syscall_leave
syscall_left:
    /* The frame may have been replaced by one that did not come from a system call: then rcx and r11 matter. */
    cmpl $0x100, FRAME_VECTOR(%rsp)
    jne trap_return
syscall_return:
    popq %r15
    popq %r14
    popq %r13
    popq %r12
    popq %rbp
    popq %rbx
    movq FRAME_R10 - FRAME_R11(%rsp), %r10
    movq FRAME_R9 - FRAME_R11(%rsp), %r9
    movq FRAME_R8 - FRAME_R11(%rsp), %r8
    movq FRAME_RAX - FRAME_R11(%rsp), %rax
    movq FRAME_RDX - FRAME_R11(%rsp), %rdx
    movq FRAME_RSI - FRAME_R11(%rsp), %rsi
    movq FRAME_RDI - FRAME_R11(%rsp), %rdi
    movq FRAME_RIP - FRAME_R11(%rsp), %rcx
    movq FRAME_RFLAGS - FRAME_R11(%rsp), %r11
    movq FRAME_RSP - FRAME_R11(%rsp), %rsp
    RETURN_FROM_SYSCALL

/* syscall_finish(frame): returns from a system call that took no lock. */
    .globl syscall_finish
syscall_finish:
    movq %rdi, %rsp
    jmp syscall_left

/* syscall_deliver(to, from): returns to the frame `to` with the message in the frame `from`. Once the unlocked section
 * has ended, `from` may belong to another CPU. */
    .globl syscall_deliver
syscall_deliver:
    movq %rdi, %rsp
    movq FRAME_R10(%rsi), %r10
    movq FRAME_R8(%rsi), %r8
    movq FRAME_R9(%rsi), %r9
    movq FRAME_R12(%rsi), %r12
    movq FRAME_R13(%rsi), %r13
    movq FRAME_R14(%rsi), %r14
    movq FRAME_RSI(%rsi), %rsi
    xorl %eax, %eax
    movq %rax, %gs:CPU_UNLOCKED_OFFSET
    movq FRAME_R15(%rsp), %r15
    movq FRAME_RBP(%rsp), %rbp
    movq FRAME_RBX(%rsp), %rbx
    movq FRAME_RDX(%rsp), %rdx
    movq FRAME_RDI(%rsp), %rdi
    movq FRAME_RIP(%rsp), %rcx
    movq FRAME_RFLAGS(%rsp), %r11
    movq FRAME_RSP(%rsp), %rsp
    RETURN_FROM_SYSCALL

/* The compiler makes every indirect call and jump through this. */
    .text
    .globl __x86_indirect_thunk_r11
__x86_indirect_thunk_r11:
    jmp *%r11
    int3
    int3
    DIVERT __x86_indirect_thunk_r11, retpoline, MEASURE_RETPOLINE
/* A return is predicted to go back to its call, so speculation stays in the loop. */
retpoline:
    call 2f
1:  pause
    lfence
    jmp 1b
2:  movq %r11, (%rsp)
    ret

/* Fills the return predictor with harmless targets, in place of those that another process left. */
#define RETURN_STACK_DEPTH 32
    .globl return_stack_refill
return_stack_refill:
    .rept RETURN_STACK_DEPTH
    call 1f
    int3
1:
    .endr
    addq $(RETURN_STACK_DEPTH * 8), %rsp
    lfence
    ret

/* The first instructions of a thread, after its first switch. */
    .globl thread_enter_user
thread_enter_user:
    call thread_begin_user
    jmp trap_return
    .globl thread_enter_kernel
thread_enter_kernel:
    movq %rbx, %rdi
    movq %r12, %rsi
    call thread_begin_kernel
    ud2

/* switch_stacks(uint64_t *save_sp, uint64_t load_sp) */
    .globl switch_stacks
switch_stacks:
    pushq %rbp
    pushq %rbx
    pushq %r12
    pushq %r13
    pushq %r14
    pushq %r15
    movq %rsp, (%rdi)
    movq %rsi, %rdi
/* load_stack(uint64_t load_sp) */
    .globl load_stack
load_stack:
    movq %rdi, %rsp
    popq %r15
    popq %r14
    popq %r13
    popq %r12
    popq %rbx
    popq %rbp
    ret

    .section .note.GNU-stack, "", @progbits
