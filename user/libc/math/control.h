/* The rounding mode and exception masks, which a new thread or process must be given. */
#pragma once

#include <stdint.h>

struct float_control {
    uint32_t sse;
    uint16_t x87;
};

static inline struct float_control float_control_get(void)
{
    struct float_control control;
    __asm__ volatile("stmxcsr %0; fnstcw %1" : "=m"(control.sse), "=m"(control.x87));
    return control;
}

static inline void float_control_set(struct float_control control)
{
    __asm__ volatile("ldmxcsr %0; fldcw %1" : : "m"(control.sse), "m"(control.x87));
}
