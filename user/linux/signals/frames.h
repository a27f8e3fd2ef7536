/* The guest's registers and handlers, for signal frames and for tracers. */
#pragma once

#include <signal.h>

#include "../linux.h"

#define FLAG_TRAP    0x100u
#define FLAG_RESUME  0x10000u /* the next instruction passes its hardware breakpoint */
#define VECTOR_DEBUG 1u
#define VECTOR_TRAP  3u

/* clang-format off */
#define FOR_EACH_REGISTER(X) \
    X(r8) X(r9) X(r10) X(r11) X(r12) X(r13) X(r14) X(r15) X(rdi) X(rsi) X(rbp) X(rbx) X(rdx) X(rax) X(rcx) X(rsp) X(rip) X(rflags)
/* clang-format on */

#define VECTOR_BYTES_MAX 2688u /* up to AVX-512, which is all that the kernel enables */
#define LEGACY_BYTES     512u
#define XSAVE_MAGIC      0x46505853u
#define XSAVE_END_MAGIC  0x46505845u
#define COMPONENT_X87    1u
#define COMPONENT_SSE    2u
#define MXCSR_DEFAULT    0x1f80u

/* The area of XSAVE, with Linux's description of it in the part that the processor leaves to software. */
struct vectors {
    uint8_t x87_control[24];
    uint32_t mxcsr, mxcsr_mask;
    uint8_t x87[128], xmm[256], unused[48];
    uint32_t magic, bytes_with_end;
    uint64_t enabled;
    uint32_t bytes, padding[7];
    uint64_t present, reserved[7];
    uint8_t extended[VECTOR_BYTES_MAX - LEGACY_BYTES - 64];
};
static_assert(offsetof(struct vectors, present) == LEGACY_BYTES, "the XSAVE header");

void vectors_save(struct vectors *to); /* aligned to 64 bytes, and followed by 4 spare ones */
bool vectors_load(const struct vectors *from);

static inline bool has_handler(const struct linux_action *action)
{
    return action->handler > (uint64_t)SIG_IGN;
}

void enter_or_fault(int number, const struct linux_action *action, const struct linux_siginfo *info);
