/* Entering the guest, and the only instructions that may fault on its pointers. */
#define NUMBER_OF_ENTER 21 /* calls.c checks it */

    .text
/* struct sys_result guest_run(void *xmm). Linux keeps the XMM registers across a system call; C code does not. */
    .globl guest_run
    .type guest_run, @function
guest_run:
    .irp register, rbp, rbx, r12, r13, r14, r15, rdi
    pushq %\register
    .endr
    .irp n, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15
    movaps 16 * \n(%rdi), %xmm\n
    .endr
    movl $NUMBER_OF_ENTER, %eax
    syscall
    .irp register, rdi, r15, r14, r13, r12, rbx, rbp
    popq %\register
    .endr
    .irp n, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15
    movaps %xmm\n, 16 * \n(%rdi)
    .endr
    ret
    .size guest_run, . - guest_run

/* bool probe_read(const void *), bool probe_write(void *). After a fault the kernel continues at probe_failed. */
    .globl probe_read, probe_write, probe_copy, probe_failed
probe_read:
    movb (%rdi), %al
    movl $1, %eax
    ret
probe_write:
    lock orb $0, (%rdi)
    movl $1, %eax
    ret
/* Copies blocks of 64 bytes from the end down. The last one may overlap. */
probe_copy:
    subq $64, %rdx
1:  .irp n, 0, 1, 2, 3
    movups 16 * \n(%rsi, %rdx), %xmm0
    movups %xmm0, 16 * \n(%rdi, %rdx)
    .endr
    subq $64, %rdx
    jns 1b
    cmpq $-64, %rdx
    movl $0, %edx
    jne 1b
    movl $1, %eax
    ret
probe_failed:
    xorl %eax, %eax
    ret

    .section .note.GNU-stack, "", @progbits
