    .text

/* uint64_t usercopy(void *to, const void *from, uint64_t bytes): how many bytes were not copied. The caller opened user
 * memory. A fault in it that cannot be cured goes on at the fixup with rcx holding what is left. */
    .globl usercopy
usercopy:
    leaq -128(%rdx), %rax /* unrolled from 128 bytes to 2 KiB, where a string instruction starts too slowly */
    cmpq $2048 - 128, %rax
    jae 6f
    .irp at, 0, 8, 16, 24, 32, 40, 48, 56, 64, 72, 80, 88, 96, 104, 112, 120
7:  movq \at(%rsi), %rax
8:  movq %rax, \at(%rdi)
    .pushsection .fault_fixups, "a", @progbits
    .quad 7b, 5f
    .quad 8b, 5f
    .popsection
    .endr
    addq $128, %rsi
    addq $128, %rdi
    subq $128, %rdx
    jmp usercopy
5:  movq %rdx, %rax
    ret
6:  movq %rdx, %rcx
    shrq $3, %rcx
    andl $7, %edx
1:  rep movsq
    movl %edx, %ecx
2:  rep movsb
    xorl %eax, %eax
    ret
3:  leaq (%rdx, %rcx, 8), %rax
    ret
4:  movq %rcx, %rax
    ret
    .pushsection .fault_fixups, "a", @progbits
    .quad 1b, 3b
    .quad 2b, 4b
    .popsection

    .section .note.GNU-stack, "", @progbits
