/* An undefined function fails the link of a test. This defines one that linked code names and that no test calls. */
#pragma once

#include <stdio.h>
#include <stdlib.h>

#define UNREACHED(name)                                                                                                \
    void unreached_##name(void) __asm__(#name);                                                                        \
    void unreached_##name(void)                                                                                        \
    {                                                                                                                  \
        fprintf(stderr, "%s: %s was called; link it or write a fake\n", __FILE__, #name);                              \
        abort();                                                                                                       \
    }
