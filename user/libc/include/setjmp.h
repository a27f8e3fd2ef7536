/* newlib's, with the variants that save the signal mask. */
#pragma once
#include_next <setjmp.h>

typedef struct __sigjmp_buf {
    jmp_buf registers;
    unsigned long has_mask, mask;
} sigjmp_buf[1];

int _setjmp(jmp_buf buffer) __attribute__((returns_twice));
void _longjmp(jmp_buf buffer, int value) __attribute__((noreturn));
int sigsetjmp(sigjmp_buf buffer, int save_mask) __attribute__((returns_twice));
void siglongjmp(sigjmp_buf buffer, int value) __attribute__((noreturn));
