/* sigsetjmp saves the mask, then continues as setjmp with the caller's stack. */
    .section .text.sigsetjmp, "ax", @progbits
    .globl sigsetjmp
    .type sigsetjmp, @function
sigsetjmp:
    pushq %rdi
    call sigsetjmp_save_mask
    popq %rdi
    jmp setjmp
    .section .note.GNU-stack, "", @progbits
