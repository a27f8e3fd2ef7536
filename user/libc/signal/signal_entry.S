/* Where the kernel enters a signal handler, with a struct signal_frame in rdi. The kernel saves only the general
 * registers, so this saves the floating-point and vector state, and gives the handler a clean one. */
#define AREA_BYTES   2688 /* up to AVX-512 */
#define COMPONENTS   0xe7
#define XSAVE_HEADER 512

    .text
    .globl signal_entry
    .type signal_entry, @function
signal_entry:
    movq %rdi, %rbx
    subq $AREA_BYTES, %rsp
    andq $-64, %rsp
    cmpb $0, signal_has_xsave(%rip)
    je 1f
    leaq XSAVE_HEADER(%rsp), %rdi
    movl $8, %ecx
    xorl %eax, %eax
    rep stosq
    movl $COMPONENTS, %eax
    xorl %edx, %edx
    xsave64 (%rsp)
    call dispatch
    movl $COMPONENTS, %eax
    xorl %edx, %edx
    xrstor64 (%rsp)
    jmp 2f
1:  fxsave64 (%rsp)
    call dispatch
    fxrstor64 (%rsp)
2:  movq %rbx, %rdi
    call signal_return
    ud2

dispatch:
    fninit
    movq %rbx, %rdi
    jmp signal_dispatch
    .section .note.GNU-stack, "", @progbits
