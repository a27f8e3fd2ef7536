/* Replaces the firmware's page tables and jumps to the kernel. The loader runs a copy of this code below 4 GiB, since
 * it may itself lie above. CR4.LA57 can change only while paging is off, so the way leads through 32-bit mode.
 *
 * rdi: the kernel's argument; rsi: its entry; rdx: stack top; rcx: page tables; r8: CR4.LA57 for those tables.
 * All addresses are below 4 GiB. */

#define CR0_PG    0x80000000
#define CR4_LA57  0x1000
#define CR4_PCIDE 0x20000
#define CODE_64   8
#define DATA      16
#define CODE_32   24

    .text
    .balign 8
    .globl switch_paging, switch_paging_end
    .hidden switch_paging, switch_paging_end
switch_paging:
    cli
    leaq -16(%rdx), %rsp
    leaq gdt(%rip), %rax
    movw $(switch_paging_end - gdt - 1), (%rsp)
    movq %rax, 2(%rsp)
    lgdt (%rsp)
    movl $DATA, %eax
    movl %eax, %ds
    movl %eax, %es
    movl %eax, %ss
    movq %cr4, %rbx
    andl $~CR4_PCIDE, %ebx /* paging cannot be turned off with it */
    movq %rbx, %cr4
    andl $~CR4_LA57, %ebx
    orl %r8d, %ebx
    leaq 2f(%rip), %rbp
    leaq 1f(%rip), %rax
    pushq $CODE_32
    pushq %rax
    lretq

    .code32
1:  movl %cr0, %eax
    andl $~CR0_PG, %eax
    movl %eax, %cr0
    movl %ebx, %cr4
    movl %ecx, %cr3
    orl $CR0_PG, %eax
    movl %eax, %cr0
    pushl $CODE_64
    pushl %ebp
    lret

    .code64
2:  movl %edx, %esp /* the upper halves of registers are undefined after 32-bit mode */
    movl %edi, %edi
    movl %esi, %esi
    xorl %ebp, %ebp
    pushq %rbp
    jmp *%rsi

    .balign 8
gdt:
    .quad 0, 0x00af9b000000ffff, 0x00cf93000000ffff, 0x00cf9b000000ffff
switch_paging_end:

    .section .note.GNU-stack, "", @progbits
