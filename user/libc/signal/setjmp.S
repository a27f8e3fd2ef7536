/* _setjmp and _longjmp, which save no signal mask: neither do newlib's setjmp and longjmp. */
    .text
    .globl _setjmp
    .type _setjmp, @function
_setjmp:
    jmp setjmp
    .globl _longjmp
    .type _longjmp, @function
_longjmp:
    jmp longjmp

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
