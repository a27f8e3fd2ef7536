/* memcpy and usercopy. They use no vector registers, which hold a program's values.
 *
 * The end of a range is loaded first and stored last, and the rest is copied in ascending order. So no loop handles
 * single bytes, and the destination may overlap the start of the source, which memmove relies on. */
#define STRING_BYTES 2048 /* below this, a string instruction starts too slowly */

/* An instruction that touches the range. In usercopy, a fault that cannot be cured continues at `failed`. */
    .macro ACCESS instruction:vararg
9:  \instruction
    .if may_fault
    .pushsection .fault_fixups, "a", @progbits
    .quad 9b, failed
    .popsection
    .endif
    .endm

    .macro BLOCK bytes
    .irp at, 0, 8, 16, 24, 32, 40, 48, 56, 64, 72, 80, 88, 96, 104, 112, 120
    .if \at < \bytes
    ACCESS movq \at(%rsi), %rcx
    ACCESS movq %rcx, \at(%rdi)
    .endif
    .endr
    addq $\bytes, %rsi
    addq $\bytes, %rdi
    .endm

/* Finishes a range of `width` bytes up to twice as many. A shorter one falls through. */
    .macro ENDS width, first, last
    cmpl $\width, %edx
    jb 8f
    ACCESS mov (%rsi), \first
    ACCESS mov -\width(%rsi, %rdx), \last
    ACCESS mov \first, (%rdi)
    ACCESS mov \last, -\width(%rdi, %rdx)
    ret
8:
    .endm

/* Copies rdx bytes from rsi to rdi, and returns rax unchanged. */
    .macro COPY
    cmpq $16, %rdx
    jbe 6f
    ACCESS movq -16(%rsi, %rdx), %r8
    ACCESS movq -8(%rsi, %rdx), %r9
    leaq (%rdi, %rdx), %r10
    decq %rdx /* the blocks leave 1 to 16 bytes */
    cmpq $128, %rdx
    jb 2f
    cmpq $STRING_BYTES - 1, %rdx
    jb 1f
    leaq 1(%rdx), %rcx
    shrq $3, %rcx
    ACCESS rep movsq
    jmp 4f
1:  BLOCK 128
    subl $128, %edx
    cmpl $128, %edx
    jae 1b
2:  .irp size, 64, 32, 16
    testb $\size, %dl
    jz 3f
    BLOCK \size
3:
    .endr
4:  ACCESS movq %r8, -16(%r10)
    ACCESS movq %r9, -8(%r10)
    ret
6:  ENDS 8, %r8, %r9
    ENDS 4, %r8d, %r9d
    ENDS 2, %r8w, %r9w
    ENDS 1, %r8b, %r9b
    ret
    .endm

    .text
    .globl memcpy, usercopy
    .type memcpy, @function
    .type usercopy, @function
    .p2align 4
memcpy:
    .set may_fault, 0
    movq %rdi, %rax
    COPY
    .size memcpy, . - memcpy

/* bool usercopy(void *to, const void *from, uint64_t bytes): false after a fault. The caller opened user memory. */
    .p2align 4
usercopy:
    .set may_fault, 1
    movl $1, %eax
    COPY
failed:
    xorl %eax, %eax
    ret
    .size usercopy, . - usercopy

    .section .note.GNU-stack, "", @progbits
