/* PROBE(f) declares probe_f(), which the linker calls in place of f(), and real_f(). tests/sim/rules.mk finds the uses. */
#pragma once

#define PROBE(name) extern __typeof__(name) probe_##name __asm__("__wrap_" #name), real_##name __asm__("__real_" #name)
