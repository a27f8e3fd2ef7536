/* newlib's, with a setlocale that rejects unknown locales. */
#pragma once
char *setlocale(int category, const char *name) __asm__("libc_setlocale");
#include_next <locale.h>
