/* Comes before each source file, so that the kernel's code uses the test's registers. */
#pragma once

#include <arch/x86_64/cpu.h>

#define cpuid(leaf, subleaf)  model_cpuid(leaf)
#define msr_read(msr)         (*model_register(msr))
#define msr_write(msr, value) (*model_register(msr) = (value))

struct cpuid model_cpuid(uint32_t leaf);
uint64_t *model_register(uint32_t msr); /* fails the test where a processor would fault */
